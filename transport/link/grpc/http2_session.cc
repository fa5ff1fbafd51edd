#include "transport/link/grpc/http2_session.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <utility>

#include "absl/base/attributes.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/big_endian.h"
#include "base/check.h"
#include "base/erase_if.h"
#include "transport/link/grpc/stream_buffers.h"

namespace hawser {
namespace {

constexpr int32_t kWindowBytes = 0x7fffffff;
// One DATA frame can contain a whole gRPC message.
constexpr uint32_t kFrameBytesMax = 5 + FramesReader::kMessageBytesMax;

nghttp2_nv HeaderField(absl::string_view name, absl::string_view value) {
  const auto bytes = [](absl::string_view text) {
    return reinterpret_cast<uint8_t*>(const_cast<char*>(text.data()));
  };
  return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

// Returns how many bytes of a frame Http2Session examines. For a WINDOW_UPDATE frame, these are all
// its bytes. `bytes` contains the first bytes of the frame that have arrived.
size_t HeadBytes(absl::string_view bytes) {
  const bool is_window_update =
      bytes.size() >= Http2FrameHead::kBytes && Http2FrameHead::Parse(bytes).IsWindowUpdate();
  return Http2FrameHead::kBytes + (is_window_update ? DataStreams::kIncrementBytes : 0);
}

// Describes what another program speaks instead of HTTP/2, if its first bytes show that.
const char* OtherProtocol(absl::string_view first) {
  const absl::string_view line = first.substr(0, first.find('\n'));
  // Some web servers respond to the preface of HTTP/2 with a page that has no header.
  if (absl::StartsWith(first, "HTTP/1.") || absl::StartsWith(first, "<") ||
      absl::StrContains(line, " HTTP/1.")) {
    return "the other program speaks HTTP/1";
  }
  if (absl::StartsWith(first, "\x16\x03")) {
    return "the other program uses TLS, and this node does not (see tls_certificate_file)";
  }
  return "";
}

// Ends the stream once its source has ended. DataStreams sends the bytes of the source.
ssize_t EndSource(nghttp2_session* session, int32_t stream, uint8_t*, size_t, uint32_t* flags,
                  nghttp2_data_source* source, void*) {
  const Http2Source& ended = *static_cast<const Http2Source*>(source->ptr);
  if (!ended.ended()) return NGHTTP2_ERR_DEFERRED;
  *flags |= NGHTTP2_DATA_FLAG_EOF;
  if (nghttp2_session_check_server_session(session) != 0) {
    *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
    const std::string status = absl::StrCat(ended.grpc_status);
    const nghttp2_nv trailers[] = {HeaderField("grpc-status", status),
                                   HeaderField("grpc-message", ended.grpc_message)};
    if (nghttp2_submit_trailer(session, stream, trailers, ended.grpc_message.empty() ? 1 : 2) !=
        0) {
      return NGHTTP2_ERR_CALLBACK_FAILURE;
    }
  }
  return 0;
}

}  // namespace

bool Http2FrameHead::IsWindowUpdate() const {
  return type == NGHTTP2_WINDOW_UPDATE && bytes == DataStreams::kIncrementBytes;
}

void DataStreams::Remove(int32_t stream) {
  EraseIf(&streams_, [stream](const Stream& other) { return other.id == stream; });
}

bool DataStreams::Send() {
  bool ends = false;
  for (Stream& stream : streams_) {
    if (!stream.sends || stream.ended) continue;
    SendStream(&stream);
    if (!stream.source->ended()) continue;
    stream.ended = ends = true;
    nghttp2_session_resume_data(session_, stream.id);
  }
  return ends;
}

size_t DataStreams::NextBytes(Stream* stream) {
  const auto unsent = static_cast<int64_t>(stream->source->unsent.bytes());
  Windows& own = stream->windows;
  if (std::min(own.room, connection_.room) < unsent) {
    connection_.room = nghttp2_session_get_remote_window_size(session_) - connection_.debt;
    own.room = nghttp2_session_get_stream_remote_window_size(session_, stream->id) - own.debt;
    frame_bytes_max_ =
        nghttp2_session_get_remote_settings(session_, NGHTTP2_SETTINGS_MAX_FRAME_SIZE);
  }
  const int64_t bytes = std::min({unsent, own.room, connection_.room, int64_t{frame_bytes_max_}});
  return bytes > 0 ? static_cast<size_t>(bytes) : 0;
}

void DataStreams::SendStream(Stream* stream) {
  OutputQueue& unsent = stream->source->unsent;
  while (!unsent.empty()) {
    size_t bytes = NextBytes(stream);
    if (bytes == 0) return;
    for (Windows* windows : {&connection_, &stream->windows}) {
      windows->debt += static_cast<int64_t>(bytes);
      windows->room -= static_cast<int64_t>(bytes);
    }
    const Http2FrameHead head = {static_cast<uint32_t>(bytes), NGHTTP2_DATA, 0, stream->id};
    if (char* const space = unsent.Prepend(Http2FrameHead::kBytes)) {
      head.Write(space);
      bytes += Http2FrameHead::kBytes;
    } else {
      char copy[Http2FrameHead::kBytes];
      head.Write(copy);
      out_->PushCopy({copy, sizeof(copy)});
    }
    unsent.MoveTo(out_, bytes);
  }
}

[[gnu::noinline]] void DataStreams::SendWindowUpdate(int32_t stream, Windows* windows) {
  char frame[Http2FrameHead::kBytes + kIncrementBytes];
  Http2FrameHead{kIncrementBytes, NGHTTP2_WINDOW_UPDATE, 0, stream}.Write(frame);
  StoreBig32(static_cast<uint32_t>(windows->received), frame + Http2FrameHead::kBytes);
  out_->PushCopy({frame, sizeof(frame)});
  windows->received = 0;
}

uint32_t DataStreams::OnWindowUpdate(int32_t stream, uint32_t increment) {
  Stream* const found = Find(stream);
  if (stream != 0 && found == nullptr) return increment;
  Windows& windows = stream == 0 ? connection_ : found->windows;
  const auto repaid = static_cast<uint32_t>(std::min<int64_t>(windows.debt, increment));
  windows.debt -= repaid;
  windows.room = 0;
  return increment - repaid;
}

Http2Session::Http2Session(Role role, OutputQueue* out)
    : out_(out),
      session_(MakeSession(role, this)),
      streams_(session_, out),
      // The connection preface of a client precedes its first frame.
      frame_left_(role == Role::kServer ? NGHTTP2_CLIENT_MAGIC_LEN : 0) {
  const nghttp2_settings_entry settings[] = {
      {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kWindowBytes},
      {NGHTTP2_SETTINGS_MAX_FRAME_SIZE, kFrameBytesMax},
      {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, kHeaderBytesMax},
      role == Role::kClient
          ? nghttp2_settings_entry{NGHTTP2_SETTINGS_ENABLE_PUSH, 0}
          : nghttp2_settings_entry{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, kStreamsMax}};
  NoteSubmitted(nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings, 4));
  // Credit limits the sender, so the windows of HTTP/2 have the maximum size.
  NoteSubmitted(
      nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kWindowBytes));
}

Http2Session::~Http2Session() { nghttp2_session_del(session_); }

bool Http2Session::SpendControlFrames(int64_t count) {
  control_frames_left_ -= count;
  if (control_frames_left_ >= 0) return true;
  error_ = "too many frames without data";
  return false;
}

void Http2Session::RefillControlFrames() {
  control_frames_left_ = std::min(control_frames_left_ + kControlFramesPerData, kControlFramesMax);
}

int32_t Http2Session::Call(const std::string& authority, const std::string& path, bool tls,
                           Http2Source* source) {
  const nghttp2_nv fields[] = {HeaderField(":method", "POST"),
                               HeaderField(":scheme", tls ? "https" : "http"),
                               HeaderField(":path", path),
                               HeaderField(":authority", authority),
                               HeaderField("content-type", "application/grpc"),
                               HeaderField("te", "trailers"),
                               HeaderField("user-agent", "hawser")};
  nghttp2_data_provider provider{{}, &EndSource};
  provider.source.ptr = source;
  const int32_t stream =
      nghttp2_submit_request(session_, nullptr, fields, std::size(fields), &provider, nullptr);
  HAWSER_CHECK(stream > 0);
  streams_.Add(stream, source, /*receives=*/false);
  control_due_ = true;
  return stream;
}

void Http2Session::Accept(int32_t stream, Http2Source* source) {
  const nghttp2_nv fields[] = {HeaderField(":status", "200"),
                               HeaderField("content-type", "application/grpc")};
  nghttp2_data_provider provider{{}, &EndSource};
  provider.source.ptr = source;
  streams_.Add(stream, source, nghttp2_session_get_stream_remote_close(session_, stream) == 0);
  NoteSubmitted(nghttp2_submit_response(session_, stream, fields, 2, &provider));
  control_due_ = true;
}

void Http2Session::Refuse(int32_t stream, int grpc_status, absl::string_view message) {
  const std::string code = absl::StrCat(grpc_status);
  const std::string text = EncodeGrpcMessage(message);
  const nghttp2_nv fields[] = {HeaderField(":status", "200"),
                               HeaderField("content-type", "application/grpc"),
                               HeaderField("grpc-status", code), HeaderField("grpc-message", text)};
  NoteSubmitted(nghttp2_submit_response(session_, stream, fields, 4, nullptr));
  control_due_ = true;
}

void Http2Session::RefuseContentType(int32_t stream) {
  const nghttp2_nv field = HeaderField(":status", "415");
  NoteSubmitted(nghttp2_submit_response(session_, stream, &field, 1, nullptr));
  control_due_ = true;
}

void Http2Session::AppendGoaway() {
  if (std::exchange(goaway_sent_, true)) return;
  const uint32_t code = error_.empty() ? NGHTTP2_NO_ERROR : NGHTTP2_ENHANCE_YOUR_CALM;
  // nghttp2 cannot send frames after it has returned an error.
  std::string frame(Http2FrameHead::kBytes + 8, '\0');
  Http2FrameHead{static_cast<uint32_t>(8 + error_.size()), NGHTTP2_GOAWAY, 0, 0}.Write(&frame[0]);
  StoreBig32(static_cast<uint32_t>(nghttp2_session_get_last_proc_stream_id(session_)),
             &frame[Http2FrameHead::kBytes]);
  StoreBig32(code, &frame[Http2FrameHead::kBytes + 4]);
  out_->PushCopy(frame + error_);
}

bool Http2Session::Write() {
  if (std::exchange(control_due_, false) && (frame_lost_ || nghttp2_session_send(session_) != 0)) {
    return false;
  }
  const size_t bytes_before = out_->bytes();
  // nghttp2 sends the end of a stream after its last data.
  const bool ends = streams_.Send();
  if (out_->bytes() > bytes_before) RefillControlFrames();
  return !ends || nghttp2_session_send(session_) == 0;
}

bool Http2Session::over() const {
  return nghttp2_session_want_read(session_) == 0 && nghttp2_session_want_write(session_) == 0;
}

bool Http2Session::Read(absl::string_view* bytes, Data* data) {
  *data = Data();
  if (!std::exchange(has_read_, true)) {
    error_ = OtherProtocol(*bytes);
    if (!error_.empty()) return false;
  }
  do {
    if (frame_left_ == 0 && !paused_) {
      absl::string_view head;
      if (!TakeHead(bytes, &head)) return true;
      const bool valid = BeginFrame(head);
      head_.clear();
      if (!valid) return false;
    }
    const absl::string_view part = bytes->substr(0, frame_left_);
    size_t taken = part.size();
    if (data_stream_ == 0) {
      data_ = data;
      const bool valid = Pass(part, &taken);
      data_ = nullptr;
      if (!valid) return false;
      paused_ = data->stream != 0;
    } else if (!part.empty()) {
      *data = {data_stream_, part, false};
      streams_.OnReceived(data_stream_, part.size());
    }
    bytes->remove_prefix(taken);
    frame_left_ -= taken;
  } while (data->stream == 0 && !bytes->empty());
  return true;
}

bool Http2Session::HandlesData(const Http2FrameHead& frame) {
  if (frame.type != NGHTTP2_DATA || frame.flags != 0 || in_headers_) return false;
  const DataStreams::Stream* const stream = streams_.Find(frame.stream);
  return stream != nullptr && stream->receives && frame.bytes > 0 && frame.bytes <= kFrameBytesMax;
}

bool Http2Session::TakeHead(absl::string_view* bytes, absl::string_view* head) {
  if (head_.empty() && bytes->size() >= HeadBytes(*bytes)) {
    *head = bytes->substr(0, HeadBytes(*bytes));
    bytes->remove_prefix(head->size());
    return true;
  }
  while (head_.size() < HeadBytes(head_)) {
    if (bytes->empty()) return false;
    const absl::string_view part = bytes->substr(0, HeadBytes(head_) - head_.size());
    head_.append(part.data(), part.size());
    bytes->remove_prefix(part.size());
  }
  *head = head_;
  return true;
}

bool Http2Session::BeginFrame(absl::string_view head) {
  const Http2FrameHead frame = Http2FrameHead::Parse(head);
  frame_left_ = Http2FrameHead::kBytes + frame.bytes - head.size();
  data_stream_ = HandlesData(frame) ? frame.stream : 0;
  if (data_stream_ != 0) {
    RefillControlFrames();
    return true;
  }
  if (frame.type == NGHTTP2_HEADERS || frame.type == NGHTTP2_CONTINUATION) {
    in_headers_ = (frame.flags & NGHTTP2_FLAG_END_HEADERS) == 0;
  }
  std::string passed(head);
  if (frame.IsWindowUpdate() && !in_headers_) {
    char* const field = &passed[Http2FrameHead::kBytes];
    const uint32_t increment = LoadBig32(field) & 0x7fffffff;
    const uint32_t rest = streams_.OnWindowUpdate(frame.stream, increment);
    // The bytes that this node has sent limit the number of such frames. Some proxies send two for
    // every 4 KiB, so they must not use up the budget.
    if (rest == 0 && increment > 0) return true;
    StoreBig32(rest, field);
  }
  size_t taken;
  return Pass(passed, &taken);
}

ABSL_ATTRIBUTE_NOINLINE bool Http2Session::Pass(absl::string_view bytes, size_t* taken) {
  control_due_ = true;
  streams_.OnControlFrame();
  const ssize_t result = nghttp2_session_mem_recv(
      session_, reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
  if (result < 0) {
    if (error_.empty()) error_ = nghttp2_strerror(static_cast<int>(result));
    return false;
  }
  *taken = static_cast<size_t>(result);
  if (nghttp2_session_get_outbound_queue_size(session_) > kUnsentFramesMax) {
    error_ = "the peer causes responses and does not read them";
    return false;
  }
  return true;
}

}  // namespace hawser

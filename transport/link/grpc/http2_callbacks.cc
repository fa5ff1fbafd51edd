// The functions with which nghttp2 reports frames to an Http2Session.

#include <nghttp2/nghttp2.h>

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "transport/link/grpc/http2_session.h"
#include "transport/wire/clean_text.h"

// This function was added after nghttp2 1.52, but many distributions have backported it. Its
// address is null where it is missing.
extern "C" __attribute__((weak)) void nghttp2_option_set_stream_reset_rate_limit(
    nghttp2_option* option, uint64_t burst, uint64_t rate);

namespace hawser {
namespace {

// How many acknowledgements of SETTINGS and PING frames may be queued while the peer reads nothing.
constexpr size_t kAcksMax = 64;
// How many streams a client may reset in a burst, and per second after that.
constexpr uint64_t kResetsBurst = 32;
constexpr uint64_t kResetsPerSecond = 4;

// Returns the name of an HTTP/2 error code and `text`, or nothing if there is no error.
std::string DescribeError(uint32_t code, absl::string_view text) {
  if (code == NGHTTP2_NO_ERROR && text.empty()) return "";
  return absl::StrCat(nghttp2_http2_strerror(code), text.empty() ? "" : ": ", text);
}

}  // namespace

// Converts the calls of nghttp2 to events, data and output of an Http2Session. Has no instances.
class Http2Session::Callbacks {
 public:
  static const nghttp2_session_callbacks* All() {
    static const nghttp2_session_callbacks* const callbacks = Make();
    return callbacks;
  }

 private:
  static Http2Session* Self(void* user) { return static_cast<Http2Session*>(user); }

  static nghttp2_session_callbacks* Make() {
    nghttp2_session_callbacks* callbacks = nullptr;
    HAWSER_CHECK(nghttp2_session_callbacks_new(&callbacks) == 0);
    nghttp2_session_callbacks_set_send_callback(callbacks, &OnSend);
    nghttp2_session_callbacks_set_on_begin_frame_callback(callbacks, &OnFrameBegins);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, &OnHeadersBegin);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, &OnHeader);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, &OnFrame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, &OnData);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, &OnStreamClosed);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, &OnFrameSent);
    return callbacks;
  }

  static ssize_t OnSend(nghttp2_session*, const uint8_t* bytes, size_t length, int, void* user) {
    Self(user)->out_->PushCopy({reinterpret_cast<const char*>(bytes), length});
    return static_cast<ssize_t>(length);
  }

  static int OnFrameBegins(nghttp2_session*, const nghttp2_frame_hd* head, void* user) {
    Http2Session* const self = Self(user);
    // DATA frames count as well, because they may contain only padding or belong to a closed
    // stream.
    const bool allowed =
        self->SpendControlFrames(head->type == NGHTTP2_HEADERS ? kControlFramesPerCall : 1);
    if (head->type == NGHTTP2_DATA && head->length > 0) {
      self->frame_ends_stream_ = (head->flags & NGHTTP2_FLAG_END_STREAM) != 0;
    }
    return allowed ? 0 : NGHTTP2_ERR_CALLBACK_FAILURE;
  }

  // Sets the error and returns the code that makes nghttp2 end the session.
  static int Fail(Http2Session* self, const char* error) {
    self->error_ = error;
    return NGHTTP2_ERR_CALLBACK_FAILURE;
  }

  static int OnHeadersBegin(nghttp2_session*, const nghttp2_frame*, void* user) {
    Self(user)->headers_ = GrpcHeaders();
    Self(user)->header_bytes_ = 0;
    return 0;
  }

  static int OnHeader(nghttp2_session*, const nghttp2_frame*, const uint8_t* name,
                      size_t name_length, const uint8_t* value, size_t value_length, uint8_t,
                      void* user) {
    Http2Session* const self = Self(user);
    self->header_bytes_ += name_length + value_length + 32;
    if (self->header_bytes_ > kHeaderBytesMax) return Fail(self, "headers of more than 8 KiB");
    GrpcHeaders& headers = self->headers_;
    const std::pair<absl::string_view, std::string*> known[] = {
        {":method", &headers.method},
        {":path", &headers.path},
        {"content-type", &headers.content_type},
        {":status", &headers.status},
        {"grpc-status", &headers.grpc_status},
        {"grpc-message", &headers.grpc_message}};
    const absl::string_view field(reinterpret_cast<const char*>(name), name_length);
    for (const auto& [known_name, text] : known) {
      if (known_name == field) text->assign(reinterpret_cast<const char*>(value), value_length);
    }
    return 0;
  }

  static void Report(Http2Session* self, Http2Event::Kind kind, int32_t stream,
                     std::string error = {}) {
    GrpcHeaders headers =
        kind == Http2Event::Kind::kHeaders ? std::move(self->headers_) : GrpcHeaders();
    self->events_.push_back({kind, stream, std::move(error), std::move(headers)});
  }

  static int OnFrame(nghttp2_session*, const nghttp2_frame* frame, void* user) {
    Http2Session* const self = Self(user);
    const int32_t stream = frame->hd.stream_id;
    if (frame->hd.type == NGHTTP2_HEADERS) Report(self, Http2Event::Kind::kHeaders, stream);
    if (frame->hd.type == NGHTTP2_GOAWAY) {
      const std::string text = CleanText(TextOf(frame->goaway));
      Report(self, Http2Event::Kind::kGoingAway, 0, DescribeError(frame->goaway.error_code, text));
    }
    const bool may_end = frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA;
    if (!may_end) return 0;
    const bool ends = (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
    if (DataStreams::Stream* const data = self->streams_.Find(stream)) data->receives = !ends;
    if (ends) Report(self, Http2Event::Kind::kEnd, stream);
    return 0;
  }

  static int OnData(nghttp2_session*, uint8_t, int32_t stream, const uint8_t* bytes, size_t length,
                    void* user) {
    if (stream == Self(user)->refused_stream_) ResetRefused(Self(user));
    *Self(user)->data_ = {
        stream, {reinterpret_cast<const char*>(bytes), length}, Self(user)->frame_ends_stream_};
    Self(user)->RefillControlFrames();
    // Pausing returns control to Read, because handling the data may call nghttp2, which must not
    // happen inside a callback.
    return NGHTTP2_ERR_PAUSE;
  }

  static absl::string_view TextOf(const nghttp2_goaway& frame) {
    return {reinterpret_cast<const char*>(frame.opaque_data), frame.opaque_data_len};
  }

  static int OnFrameSent(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
    if (frame->hd.type == NGHTTP2_HEADERS) OnHeadersSent(session, frame, Self(user));
    if (frame->hd.type != NGHTTP2_GOAWAY) return 0;
    Self(user)->goaway_sent_ = true;
    // If nghttp2 ends the connection, its GOAWAY frame is the only place with the reason.
    if (frame->goaway.error_code == NGHTTP2_NO_ERROR) return 0;
    const absl::string_view text = TextOf(frame->goaway);
    // When the limit for reset streams is exceeded, the GOAWAY frame has no text.
    const bool resets = text.empty() && frame->goaway.error_code == NGHTTP2_INTERNAL_ERROR;
    Self(user)->error_ =
        resets ? "too many streams were reset" : DescribeError(frame->goaway.error_code, text);
    return 0;
  }

  static void OnHeadersSent(nghttp2_session* session, const nghttp2_frame* frame,
                            Http2Session* self) {
    const int32_t stream = frame->hd.stream_id;
    if (DataStreams::Stream* const data = self->streams_.Find(stream)) data->sends = true;
    const bool refused = frame->headers.cat == NGHTTP2_HCAT_RESPONSE &&
                         (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
    if (refused && nghttp2_session_get_stream_remote_close(session, stream) == 0) {
      ResetRefused(self);
      self->refused_stream_ = stream;
    }
  }

  // A client whose call was refused must not continue to send (RFC 9113, section 8.1). Together
  // with the response, the reset would make haproxy drop the response.
  static void ResetRefused(Http2Session* self) {
    const int32_t stream = std::exchange(self->refused_stream_, 0);
    if (stream == 0) return;
    nghttp2_submit_rst_stream(self->session_, NGHTTP2_FLAG_NONE, stream, NGHTTP2_NO_ERROR);
  }

  static int OnStreamClosed(nghttp2_session*, int32_t stream, uint32_t error, void* user) {
    Self(user)->streams_.Remove(stream);
    if (stream == Self(user)->refused_stream_) Self(user)->refused_stream_ = 0;
    Report(Self(user), Http2Event::Kind::kClosed, stream, DescribeError(error, ""));
    return 0;
  }
};

nghttp2_session* Http2Session::MakeSession(Role role, Http2Session* user) {
  nghttp2_option* options = nullptr;
  HAWSER_CHECK(nghttp2_option_new(&options) == 0);
  nghttp2_option_set_no_closed_streams(options, 1);
  nghttp2_option_set_max_outbound_ack(options, kAcksMax);
  if (&nghttp2_option_set_stream_reset_rate_limit != nullptr) {
    nghttp2_option_set_stream_reset_rate_limit(options, kResetsBurst, kResetsPerSecond);
  }
  const auto make =
      role == Role::kClient ? &nghttp2_session_client_new2 : &nghttp2_session_server_new2;
  nghttp2_session* session = nullptr;
  HAWSER_CHECK(make(&session, Callbacks::All(), user, options) == 0);
  nghttp2_option_del(options);
  return session;
}

}  // namespace hawser

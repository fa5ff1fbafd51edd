#ifndef HAWSER_TRANSPORT_LINK_GRPC_HTTP2_SESSION_H_
#define HAWSER_TRANSPORT_LINK_GRPC_HTTP2_SESSION_H_

// Http2Session implements the parts of HTTP/2 that gRPC uses, based on nghttp2. It converts
// received bytes to events and data, and calls to bytes to send. DataStreams sends and receives the
// DATA frames.

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/big_endian.h"
#include "transport/link/grpc/grpc_status.h"
#include "transport/link/grpc/stream_buffers.h"

struct nghttp2_session;

namespace hawser {

// The bytes that one stream sends.
struct Http2Source {
  // `memory` must outlive the source.
  explicit Http2Source(SendMemory* memory) : unsent(memory) {}

  // Returns true if all bytes were sent and no more will follow.
  bool ended() const { return closed && unsent.empty(); }

  OutputQueue unsent;
  bool closed = false;  // True if no more bytes will be added.
  // With what a server ends the stream.
  int grpc_status = 0;
  std::string grpc_message;
};

// The first bytes of each HTTP/2 frame (RFC 9113, section 4.1).
struct Http2FrameHead {
  static constexpr size_t kBytes = 9;

  uint32_t bytes = 0;  // The size of the rest of the frame.
  uint8_t type = 0;
  uint8_t flags = 0;
  int32_t stream = 0;  // 0 if the frame concerns the connection.

  // Returns true if this is a WINDOW_UPDATE frame of the correct size.
  bool IsWindowUpdate() const;

  // REQUIRES: head.size() >= kBytes.
  static Http2FrameHead Parse(absl::string_view head) {
    const uint32_t first = LoadBig32(head.data());
    // The highest bit of a stream number is reserved.
    return {first >> 8, static_cast<uint8_t>(first), static_cast<uint8_t>(head[4]),
            static_cast<int32_t>(LoadBig32(head.data() + 5) & 0x7fffffff)};
  }
  // Writes kBytes bytes to `out`.
  void Write(char* out) const {
    StoreBig32(bytes << 8 | type, out);
    out[4] = static_cast<char>(flags);
    StoreBig32(static_cast<uint32_t>(stream), out + 5);
  }
};

// The open streams of one HTTP/2 connection, with their flow control.
//
// DATA frames are almost all frames that a transport exchanges. nghttp2 needs about 1200
// instructions for each of them, which is as much as the rest of a link. It therefore handles only
// the other frames, and does not know how many bytes this class has sent and received:
//  - For received bytes, this class sends the WINDOW_UPDATE frames.
//  - Sent bytes are a debt. The window that is left is nghttp2's window minus the debt. The
//    WINDOW_UPDATE frames of the peer reduce the debt first, and nghttp2 gets the rest.
//
// Each Http2Session owns one instance. Loop thread only. Performs no I/O.
class DataStreams {
 public:
  // The size of a WINDOW_UPDATE frame without its head.
  static constexpr uint32_t kIncrementBytes = 4;

  struct Windows {
    int64_t debt = 0;      // Number of sent bytes that the peer has not acknowledged.
    int64_t received = 0;  // Number of received bytes since the last WINDOW_UPDATE frame.
    int64_t room = 0;      // How many bytes can be sent without asking nghttp2 for the window.
  };
  struct Stream {
    int32_t id;
    Http2Source* source;
    bool receives;       // True if the peer may send DATA frames.
    bool sends = false;  // True if this node may send DATA frames, because its headers were sent.
    bool ended = false;  // True if nghttp2 knows that the stream ends.
    Windows windows = {};
  };

  // `session` and `out` must outlive the object. `out` must end with a complete frame whenever a
  // method is called.
  DataStreams(nghttp2_session* session, OutputQueue* out) : session_(session), out_(out) {}

  // Adds a stream. If `receives`, the peer may send DATA frames. `source` must outlive the stream.
  void Add(int32_t stream, Http2Source* source, bool receives) {
    streams_.push_back({stream, source, receives});
  }
  void Remove(int32_t stream);
  // Returns nullptr if there is no such stream.
  Stream* Find(int32_t stream) {
    for (Stream& candidate : streams_) {
      if (candidate.id == stream) return &candidate;
    }
    return nullptr;
  }

  // Appends the bytes of all sources to the output, as far as the windows permit. Tells nghttp2 to
  // end the streams whose source has ended. Returns true if there is such a stream.
  bool Send();

  // Must be called for each part of a DATA frame that nghttp2 does not see.
  void OnReceived(int32_t stream, size_t bytes) {
    CountReceived(0, bytes, &connection_);
    if (Stream* const found = Find(stream)) CountReceived(stream, bytes, &found->windows);
  }

  // Must be called when nghttp2 has handled a frame, which may have changed a window.
  void OnControlFrame() {
    connection_.room = 0;
    for (Stream& stream : streams_) stream.windows.room = 0;
  }

  // Handles a WINDOW_UPDATE frame with `increment` for `stream`, or for the connection if `stream`
  // is 0. Returns the increment that nghttp2 must add to its window.
  uint32_t OnWindowUpdate(int32_t stream, uint32_t increment);

 private:
  // A WINDOW_UPDATE frame is sent after this number of received bytes. The windows have 2 GiB.
  static constexpr int64_t kUpdateBytes = int64_t{1} << 29;

  void SendStream(Stream* stream);
  // Returns the size of the next DATA frame, which is 0 if the windows are closed.
  size_t NextBytes(Stream* stream);
  void CountReceived(int32_t stream, size_t bytes, Windows* windows) {
    windows->received += static_cast<int64_t>(bytes);
    if (windows->received >= kUpdateBytes) SendWindowUpdate(stream, windows);
  }
  void SendWindowUpdate(int32_t stream, Windows* windows);

  nghttp2_session* const session_;
  OutputQueue* const out_;
  Windows connection_;
  uint32_t frame_bytes_max_ = 0;  // The size of the largest frame that the peer accepts.
  std::vector<Stream> streams_;
};

// An event of a stream or of the connection. Received data is not an event.
struct Http2Event {
  enum class Kind : uint8_t {
    kHeaders,    // A request, a response, or trailers were received; see `headers`.
    kEnd,        // The peer will send nothing more on the stream.
    kClosed,     // The stream is closed; `error` is empty unless it was reset.
    kGoingAway,  // The peer will close the connection, but open streams may continue. `error` is
                 // empty unless the peer has reported a reason.
  };
  Kind kind = Kind::kHeaders;
  int32_t stream = 0;
  std::string error;  // The name of an HTTP/2 error code, and the text of the peer.
  GrpcHeaders headers;
};

// The state of one HTTP/2 connection. DataStreams handles the DATA frames of open streams, and
// nghttp2 handles all other frames.
//
// Protects against floods of frames (docs/reference/attacks.md). nghttp2 limits CONTINUATION
// frames, settings, reset streams, and acknowledgements that the peer does not read. In addition,
// each received frame uses up a part of a budget, which is refilled when data is sent or received.
// A WINDOW_UPDATE frame that only returns what this node has sent is free.
//
// Each open GrpcConnection owns one instance. Loop thread only. Performs no I/O and reads no clock.
class Http2Session {
 public:
  enum class Role : uint8_t { kClient, kServer };

  // How many streams a client may have open.
  static constexpr uint32_t kStreamsMax = 4;
  // The maximum size of all header fields in one request. Each field counts 32 bytes more than it
  // has.
  static constexpr uint32_t kHeaderBytesMax = 8192;
  // The budget of received frames, how much of it is refilled when data is received or sent, and
  // how much a call uses up. All other frames use up 1.
  static constexpr int64_t kControlFramesMax = 1000;
  static constexpr int64_t kControlFramesPerData = 4;
  static constexpr int64_t kControlFramesPerCall = 16;
  // How many frames may be queued while the peer reads nothing.
  static constexpr size_t kUnsentFramesMax = 128;

  // Appends the bytes to send to `out`, which must outlive the session.
  Http2Session(Role role, OutputQueue* out);
  ~Http2Session();
  Http2Session(const Http2Session&) = delete;
  Http2Session& operator=(const Http2Session&) = delete;

  // Calls the gRPC method `path` on a new stream and returns the number of the stream. `source`
  // must outlive the stream.
  int32_t Call(const std::string& authority, const std::string& path, bool tls,
               Http2Source* source);
  // Accepts the call on `stream`. `source` must outlive the stream.
  void Accept(int32_t stream, Http2Source* source);
  // Refuses the call on `stream` with the gRPC status `grpc_status` and `message`.
  void Refuse(int32_t stream, int grpc_status, absl::string_view message);
  // Refuses a request on `stream` whose content is not gRPC.
  void RefuseContentType(int32_t stream);

  // Appends all frames that can be sent to the output. Returns false if the session has failed.
  bool Write();
  // Returns true if Write may have something to send because of received frames: responses to them,
  // or data that they permit to send.
  bool write_due() const { return control_due_; }
  // Appends a GOAWAY frame to the output, which informs the peer that this node closes the
  // connection, and why. Must be the last call.
  void AppendGoaway();
  // Returns true if the HTTP/2 connection has ended. If the peer violated the protocol, error()
  // returns how.
  bool over() const;

  // Received data of one stream.
  struct Data {
    int32_t stream = 0;  // 0 if there is no data.
    absl::string_view bytes;
    // True if the stream ends with this data. Read must then be called again, even without further
    // bytes, to get the kEnd event.
    bool ends_stream = false;
  };

  // Consumes bytes from the front of `*bytes` until it finds data or all bytes are consumed. The
  // events that TakeEvents returns after that happened before the data. Returns false if the peer
  // violated the protocol; error() returns how.
  bool Read(absl::string_view* bytes, Data* data);
  const std::string& error() const { return error_; }

  // Returns the events since the last call. Both Read and Write produce events.
  std::vector<Http2Event> TakeEvents() { return std::exchange(events_, {}); }
  bool has_events() const { return !events_.empty(); }

 private:
  class Callbacks;  // http2_callbacks.cc

  // Returns a new nghttp2 session that reports to `user`.
  static nghttp2_session* MakeSession(Role role, Http2Session* user);

  // Returns true if DataStreams handles the frame, and not nghttp2.
  bool HandlesData(const Http2FrameHead& frame);
  // Consumes the first bytes of a frame from the front of `*bytes`. Returns true and sets `*head`
  // if they are complete, otherwise keeps them in head_.
  bool TakeHead(absl::string_view* bytes, absl::string_view* head);
  // Starts to receive the frame that begins with `head`. Returns false if the peer violated the
  // protocol.
  bool BeginFrame(absl::string_view head);
  // Passes `bytes` to nghttp2 and sets `*taken` to how many it has consumed. Returns false if the
  // peer violated the protocol.
  bool Pass(absl::string_view bytes, size_t* taken);

  // Makes Write fail if nghttp2 has not accepted a frame, for which the peer would wait.
  void NoteSubmitted(int result) { frame_lost_ = frame_lost_ || result != 0; }
  // Uses up `count` of the budget of received frames. Returns false if it is exhausted.
  bool SpendControlFrames(int64_t count);
  // Refills the budget of received frames after data was received or sent.
  void RefillControlFrames();

  OutputQueue* const out_;
  nghttp2_session* const session_;
  DataStreams streams_;

  // The first bytes of a frame, if the others have not arrived yet.
  std::string head_;
  size_t frame_left_;        // Number of bytes after the head that were not received yet.
  int32_t data_stream_ = 0;  // The stream of a frame that DataStreams handles, otherwise 0.
  bool in_headers_ = false;  // True if only a CONTINUATION frame may follow.
  bool paused_ = false;      // True if nghttp2 has not finished the current DATA frame.

  // True if nghttp2 may have frames to send.
  bool control_due_ = true;
  int64_t control_frames_left_ = kControlFramesMax;
  bool has_read_ = false;
  bool goaway_sent_ = false;
  // The last call that was refused, if its client has not ended the stream; otherwise 0.
  int32_t refused_stream_ = 0;
  bool frame_ends_stream_ = false;  // True if the current DATA frame is the last one of its stream.
  bool frame_lost_ = false;         // See NoteSubmitted.
  std::string error_;

  std::vector<Http2Event> events_;
  Data* data_ = nullptr;  // The argument of Read while it runs.
  GrpcHeaders headers_;   // The fields of the current header block.
  size_t header_bytes_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_GRPC_HTTP2_SESSION_H_

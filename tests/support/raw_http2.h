#ifndef HAWSER_TESTS_SUPPORT_RAW_HTTP2_H_
#define HAWSER_TESTS_SUPPORT_RAW_HTTP2_H_

// A TCP connection on which a test sends HTTP/2 frames or invalid bytes.

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"

namespace hawser {

// One frame of HTTP/2.
struct Http2Frame {
  uint8_t type = 0;
  uint8_t flags = 0;
  uint32_t stream = 0;
  std::string body;

  std::string ToBytes() const;
};
inline constexpr uint8_t kHttp2DataFrame = 0;
inline constexpr uint8_t kHttp2Headers = 1;
inline constexpr uint8_t kHttp2Priority = 2;
inline constexpr uint8_t kHttp2Reset = 3;
inline constexpr uint8_t kHttp2Settings = 4;
inline constexpr uint8_t kHttp2Ping = 6;
inline constexpr uint8_t kHttp2Goaway = 7;
inline constexpr uint8_t kHttp2WindowUpdate = 8;
inline constexpr uint8_t kHttp2Continuation = 9;
// Flags of frames.
inline constexpr uint8_t kHttp2Ack = 1;  // For SETTINGS and PING.
inline constexpr uint8_t kHttp2EndHeaders = 4;

// The first bytes that every client sends.
inline constexpr char kHttp2Preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

// Returns an uncompressed header field.
std::string Http2Field(absl::string_view name, absl::string_view value);

// Returns the header fields of a call to `method`.
std::string Http2CallFields(absl::string_view method);

// Returns the HEADERS frame of a call to `method` on `stream`, which must be odd.
std::string Http2Call(absl::string_view method, uint32_t stream);

// Returns what a gRPC client sends first: preface, settings, and a call to `method` on stream 1.
std::string Http2CallOpening(absl::string_view method);

// Returns a DATA frame on stream 1.
std::string Http2Data(absl::string_view bytes);

// Returns `value` as 4 bytes, the most significant one first.
std::string BigEndian32(uint32_t value);

// Returns the 5 bytes in front of a gRPC message.
std::string GrpcMessageHead(uint32_t length);

// A blocking socket. Each method waits at most 10 s.
class RawTcp {
 public:
  // Connects to `address`, which has the form "127.x.y.z:port". Other hosts mean 127.0.0.1.
  explicit RawTcp(const std::string& address);
  ~RawTcp();
  RawTcp(const RawTcp&) = delete;
  RawTcp& operator=(const RawTcp&) = delete;

  bool connected() const { return connected_; }
  int descriptor() const { return fd_; }
  // Returns false if the other end has closed the connection.
  bool Send(absl::string_view bytes);
  // Returns false if the other end has closed the connection.
  bool Read(Http2Frame* frame);
  // Discards everything that arrives until the other end closes the connection. Returns false if it
  // does not close.
  bool WaitClosed();

 private:
  bool ReadBytes(char* out, size_t bytes);

  const int fd_;
  bool connected_ = false;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_RAW_HTTP2_H_

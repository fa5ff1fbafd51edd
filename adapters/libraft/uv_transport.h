#ifndef HAWSER_ADAPTERS_LIBRAFT_UV_TRANSPORT_H_
#define HAWSER_ADAPTERS_LIBRAFT_UV_TRANSPORT_H_

// Runs the raft_uv_transport of the application.

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "adapters/libraft/libraft.h"

namespace hawser::libraft {

struct UvStreamCloser {
  void operator()(uv_stream_t* stream) const;
};
// A connection that a raft_uv_transport has made.
using UvStream = std::unique_ptr<uv_stream_t, UvStreamCloser>;

// Stands between raft_uv and the application's raft_uv_transport. raft_uv initializes, starts and
// closes that transport as usual, but gets none of its connections.
//
// Each raft_io has one instance, which does nothing without Use. Must be used on the thread that
// runs the libuv loop.
class UvTransport {
 public:
  using Accepted = std::function<void(raft_id server, const char* address, UvStream stream)>;
  // `stream` is null unless `status` is 0.
  using Connected = std::function<void(UvStream stream, int status)>;

  UvTransport();
  UvTransport(const UvTransport&) = delete;
  UvTransport& operator=(const UvTransport&) = delete;

  // Returns the argument for raft_uv_init.
  raft_uv_transport* for_disk() { return &for_disk_; }

  // Must precede raft_init. Like raft_uv, this class takes over `application->data`.
  void Use(raft_uv_transport* application, Accepted accepted);

  // Runs `done` exactly once, possibly inside this call, and before raft_uv has closed. Must not be
  // called after raft_uv has begun to close.
  void Connect(raft_id server, const std::string& address, Connected done);

 private:
  static UvTransport* Of(raft_uv_transport* for_disk) {
    return static_cast<UvTransport*>(for_disk->impl);
  }
  int Init(raft_id id, const char* address);
  int Listen();
  void Close(raft_uv_transport_close_cb callback);
  void FinishClosing();

  raft_uv_transport for_disk_{};
  raft_uv_transport* application_ = nullptr;  // Null again when it has closed.
  Accepted accepted_;
  size_t open_connects_ = 0;
  raft_uv_transport_close_cb close_callback_ = nullptr;
};

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_UV_TRANSPORT_H_

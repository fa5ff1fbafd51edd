#ifndef HAWSER_TESTS_ADAPTERS_LIBRAFT_SHARED_PORT_H_
#define HAWSER_TESTS_ADAPTERS_LIBRAFT_SHARED_PORT_H_

// The raft_uv_transport of an application that serves its clients and Raft at one address.

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <map>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/libraft/libraft.h"
#include "gtest/gtest.h"

namespace hawser::libraft {

// Listens at an abstract Unix socket that is named after the server's address. Each connection
// begins with the id and the address of its sender. The id 0 is a client, which gets "rows".
// Like cowsql's transport, it neither cancels connects nor stops accepting when it is closed.
//
// Each server of a test has one instance, on the thread of the loop.
class SharedPort {
 public:
  SharedPort(uv_loop_t* loop, raft_id id, std::string address)
      : loop_(loop), id_(id), address_(std::move(address)) {
    const sockaddr_un name = NameOf(address_);
    EXPECT_EQ(bind(listener_, reinterpret_cast<const sockaddr*>(&name), sizeof(name)), 0);
    EXPECT_EQ(listen(listener_, 128), 0);
    uv_poll_init(loop, poll_, listener_);
    poll_->data = this;
    uv_poll_start(poll_, UV_READABLE, [](uv_poll_t* poll, int, int) {
      static_cast<SharedPort*>(poll->data)->Accept();
    });
    transport.impl = this;
    transport.init = [](raft_uv_transport*, raft_id, const char*) { return 0; };
    transport.listen = [](raft_uv_transport* self, raft_uv_accept_cb accepted) {
      static_cast<SharedPort*>(self->impl)->accepted_ = accepted;
      return 0;
    };
    transport.connect = [](raft_uv_transport* self, raft_uv_connect* request, raft_id to,
                           const char* at, raft_uv_connect_cb done) {
      request->cb = done;
      return static_cast<SharedPort*>(self->impl)->Connect(request, to, at);
    };
    transport.close = [](raft_uv_transport* self, raft_uv_transport_close_cb done) {
      static_cast<SharedPort*>(self->impl)->closed = true;
      done(self);
    };
  }
  ~SharedPort() {
    uv_close(reinterpret_cast<uv_handle_t*>(poll_),
             [](uv_handle_t* handle) { delete reinterpret_cast<uv_poll_t*>(handle); });
    close(listener_);
  }
  SharedPort(const SharedPort&) = delete;
  SharedPort& operator=(const SharedPort&) = delete;

  // Returns a socket to `to` that has introduced itself as `id` at `from`, or -1.
  static int Open(const std::string& to, raft_id id, const std::string& from) {
    const int opened = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
    const sockaddr_un name = NameOf(to);
    if (connect(opened, reinterpret_cast<const sockaddr*>(&name), sizeof(name)) != 0) {
      close(opened);
      return -1;
    }
    Sender sender = {id, {}};
    from.copy(sender.address, sizeof(sender.address) - 1);
    EXPECT_EQ(write(opened, &sender, sizeof(sender)), ssize_t{sizeof(sender)});
    return opened;
  }

  // Completes the connects that hang.
  void Release() {
    hangs.clear();
    for (const auto& [to, hung] : std::exchange(hanging, {})) {
      const int status = Connect(hung.first, to, hung.second);
      if (status != 0) hung.first->cb(hung.first, nullptr, status);
    }
  }

  raft_uv_transport transport{};
  std::set<raft_id> not_accepted;
  std::set<raft_id> not_dialed;
  std::set<raft_id> hangs;  // Connects to these servers wait in `hanging`.
  std::multimap<raft_id, std::pair<raft_uv_connect*, const char*>> hanging;
  int refusals = 0;
  bool closed = false;

 private:
  struct Sender {
    raft_id id;
    char address[56];
  };

  static sockaddr_un NameOf(const std::string& address) {
    sockaddr_un name = {AF_UNIX, {}};
    absl::StrCat(getpid(), " ", address).copy(name.sun_path + 1, sizeof(name.sun_path) - 1);
    return name;
  }

  uv_stream_t* StreamOf(int connected) {
    auto* const pipe = static_cast<uv_pipe_t*>(raft_malloc(sizeof(uv_pipe_t)));
    uv_pipe_init(loop_, pipe, 0);
    EXPECT_EQ(uv_pipe_open(pipe, connected), 0);
    return reinterpret_cast<uv_stream_t*>(pipe);
  }

  int Connect(raft_uv_connect* request, raft_id to, const char* address) {
    if (hangs.count(to) != 0) {
      hanging.insert({to, {request, address}});
      return 0;
    }
    if (not_dialed.count(to) != 0) {
      ++refusals;
      return RAFT_UNAUTHORIZED;
    }
    const int opened = Open(address, id_, address_);
    if (opened < 0) return RAFT_NOCONNECTION;
    request->cb(request, StreamOf(opened), 0);
    return 0;
  }

  void Accept() {
    const int accepted = accept(listener_, nullptr, nullptr);
    Sender sender{};
    ASSERT_EQ(read(accepted, &sender, sizeof(sender)), ssize_t{sizeof(sender)});
    if (sender.id == 0) {
      EXPECT_EQ(write(accepted, "rows", 4), 4);
    } else if (not_accepted.count(sender.id) != 0) {
      ++refusals;
    } else {
      return accepted_(&transport, sender.id, sender.address, StreamOf(accepted));
    }
    close(accepted);
  }

  uv_loop_t* const loop_;
  const raft_id id_;
  const std::string address_;
  const int listener_ = socket(AF_UNIX, SOCK_STREAM, 0);
  uv_poll_t* const poll_ = new uv_poll_t;  // Deleted by libuv's close callback.
  raft_uv_accept_cb accepted_ = nullptr;
};

}  // namespace hawser::libraft

#endif  // HAWSER_TESTS_ADAPTERS_LIBRAFT_SHARED_PORT_H_

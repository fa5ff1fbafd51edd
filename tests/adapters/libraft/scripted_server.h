#ifndef HAWSER_TESTS_ADAPTERS_LIBRAFT_SCRIPTED_SERVER_H_
#define HAWSER_TESTS_ADAPTERS_LIBRAFT_SCRIPTED_SERVER_H_

// The fixture of tests that use a raft_io in the place of libraft.

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "adapters/libraft/follower_progress.h"
#include "adapters/libraft/raft_messages.h"
#include "gtest/gtest.h"
#include "tests/adapters/libraft/raft_node.h"
#include "tests/support/loopback_address.h"
#include "tests/support/recording_raft.h"
#include "tests/support/test_directory.h"

// The tests set fields of `raft` that libraft 0.22 does not have.
#ifndef HAWSER_LIBRAFT_0_22

namespace hawser::libraft {

// Server 1 is a raft that is never started: the test calls its raft_io, gets the callbacks and sets
// its state. Server 2 is a plain transport. Both run on the thread of the test.
class ScriptedServerTest : public testing::Test {
 protected:
  static constexpr int kPending = -1;

  // A message that the raft_io has passed on. Its pointers are not valid any more.
  struct Received {
    raft_message message;
    std::string address;
    std::string snapshot;
  };

  ScriptedServerTest() {
    fsm_.version = 1;
    options_.transport.cluster_id = "test";
    options_.transport.link_policy = LinkPolicy::kGrpc;
    options_.transport.log_sink = [this](const LogLine& line) {
      const std::lock_guard<std::mutex> lock(mu_);
      log_.append(line.text.data(), line.text.size()).append("\n");
    };
  }
  void TearDown() override {
    // Server 2 stops sooner if server 1 responds to its farewell.
    std::atomic<bool> stopped{false};
    std::thread stops([&] {
      peer_.reset();
      stopped = true;
    });
    loop_.RunUntil([&] { return stopped.load(); });
    stops.join();
    Close();
    if (HasFailure()) ADD_FAILURE() << log_;
  }

  // Calls raft_init for `io_`, which must be initialized, and returns its result.
  int Init() {
    raft_uv_set_segment_size(DiskOf(&io_), 1 << 20);
    server_ = {};
    const int status = raft_init(&server_, &io_, &fsm_, 1, address_.c_str());
    server_.data = this;
    open_ = status == 0;
    if (!open_) CloseRaftIo(&io_);
    return status;
  }
  void Open() {
    ASSERT_EQ(InitRaftIo(&io_, loop_.get(), directory_.Path("").c_str(), options_), 0);
    ASSERT_EQ(Init(), 0) << raft_errmsg(&server_);
  }
  // Starts both servers, and waits until they are connected. Server 1 is a follower.
  void Start(unsigned tick_ms = 1) {
    if (!open_) Open();
    Options options = peer_options_;
    options.node_id = 2;
    options.cluster_id = "test";
    options.link_policy = LinkPolicy::kGrpc;
    options.loop_mode = LoopMode::kPoll;
    peer_ = *Transport::Create(options, &peer_raft_);
    before_peer_starts_();
    ASSERT_TRUE(peer_->AddPeer(1, {}).ok() && peer_->Start().ok());
    Configure({address_, peer_->listen_address()});
    server_.state = RAFT_FOLLOWER;
    const auto tick = [](raft_io* io) { ++Of(io)->ticks_; };
    ASSERT_EQ(io_.start(&io_, tick_ms, tick, &OnReceive), 0);
    ASSERT_TRUE(
        RunUntil([&] { return !peer_raft_.up.empty() && StreamTo(2).state == PeerState::kUp; }));
  }
  void BeginClosing() {
    if (server_.close_cb != nullptr) return;
    server_.state = RAFT_UNAVAILABLE;
    raft_close(&server_, [](raft* server) { Of(server->io)->open_ = false; });
  }
  void Close() {
    if (!open_) return;
    BeginClosing();
    ASSERT_TRUE(RunUntil([&] { return !open_; }));
    CloseRaftIo(&io_);
  }

  // Sets the configuration of server 1 to the servers 1, 2, ... at `addresses`.
  void Configure(const std::vector<std::string>& addresses) {
    raft_configuration_close(&server_.configuration);
    raft_configuration_init(&server_.configuration);
    raft_id id = 0;
    for (const std::string& address : addresses) {
      ASSERT_EQ(raft_configuration_add(&server_.configuration, ++id, address.c_str(), RAFT_VOTER),
                0);
    }
  }
  // Makes server 1 the leader. Returns what it knows about server 2, which has the state `state`.
  raft_progress* Lead(unsigned short state) {  // NOLINT(google-runtime-int): libraft's type.
    server_.state = RAFT_LEADER;
    server_.leader_state.progress = progress_;
    progress_[1].state = state;
    return &progress_[1];
  }

  bool RunUntil(const std::function<bool()>& done) {
    return loop_.RunUntil([&] {
      if (peer_ != nullptr) peer_->Poll(absl::InfinitePast());
      return done();
    });
  }
  void RunTicks(int count) {
    const int end = ticks_ + count;
    ASSERT_TRUE(RunUntil([&] { return ticks_ >= end; }));
  }

  // Returns a message for server 2.
  raft_message Message(int type) {
    raft_message message{};
    message.type = static_cast<decltype(message.type)>(type);
    message.server_id = 2;
    message.server_address = peer_->listen_address().c_str();
    return message;
  }
  // Sends a message of server 1. Returns where its callback stores the status.
  const int* Send(const raft_message& message) {
    Request& request = requests_.emplace_back();
    request.send.data = &request.status;
    EXPECT_EQ(io_.send(&io_, &request.send, &message, &StoreStatus<raft_io_send>), 0);
    return &request.status;
  }
  template <typename Ended>
  static void StoreStatus(Ended* request, int status) {
    *static_cast<int*>(request->data) = status;
  }
  // Waits for a callback, and returns its status.
  int Await(const int* status) {
    RunUntil([&] { return *status != kPending; });
    return *status;
  }

  // Returns the status of a stream of server 1. Its `node` is 0 if there is no such stream.
  PeerStatus StreamTo(NodeId node) {
    for (const PeerStatus& peer : TransportOf(&io_)->Describe().peers) {
      if (peer.node == node) return peer;
    }
    return {};
  }
  // Waits until `node` is a peer of server 1 with this address.
  bool AwaitPeer(NodeId node, const std::string& address) {
    return RunUntil([&] { return StreamTo(node).addresses == std::vector<std::string>{address}; });
  }
  bool Logged(const std::string& text) {
    const std::lock_guard<std::mutex> lock(mu_);
    return log_.find(text) != std::string::npos;
  }
  static ScriptedServerTest* Of(raft_io* io) {
    return static_cast<ScriptedServerTest*>(static_cast<raft*>(io->data)->data);
  }

  const TestDirectory directory_;
  const std::string address_ = NewLoopbackAddress();
  RaftIoOptions options_;
  TestLoop loop_;
  raft_io io_{};
  raft server_{};
  int ticks_ = 0;
  std::vector<Received> received_;
  std::function<void()> on_receive_ = [] {};
  Options peer_options_;
  std::function<void()> before_peer_starts_ = [] {};
  OneThreadRaft peer_raft_;
  std::unique_ptr<Transport> peer_;

 private:
  struct Request {
    raft_io_send send{};
    int status = kPending;
  };

  static void OnReceive(raft_io* io, raft_message* message) {
    Received received = {*message, message->server_address, ""};
    if (message->type == RAFT_IO_INSTALL_SNAPSHOT) {
      const raft_buffer& data = message->install_snapshot.data;
      received.snapshot.assign(static_cast<const char*>(data.base), data.len);
    }
    FreeRaftMessage(message);
    Of(io)->received_.push_back(received);
    Of(io)->on_receive_();
  }

  raft_fsm fsm_{};
  raft_progress progress_[3] = {};
  bool open_ = false;
  std::deque<Request> requests_;
  std::mutex mu_;
  std::string log_;
};

}  // namespace hawser::libraft

#endif  // HAWSER_LIBRAFT_0_22

#endif  // HAWSER_TESTS_ADAPTERS_LIBRAFT_SCRIPTED_SERVER_H_

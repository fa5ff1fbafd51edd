// Tests servers whose application makes the connections (hawser_raft_io_set_transport).

#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "absl/strings/match.h"
#include "adapters/libraft/hawser_raft_io.h"
#include "gtest/gtest.h"
#include "tests/adapters/libraft/raft_cluster.h"
#include "tests/adapters/libraft/shared_port.h"

namespace hawser::libraft {
namespace {

class SharedPortTest : public RaftClusterTest {
 protected:
  SharedPortTest() {
    settings_.io.transport.cluster_id = "cluster-test";
    settings_.before_init = [this](RaftNode* node) {
      ports_.try_emplace(node->id(), loop_.get(), node->id(), node->address());
      EXPECT_EQ(hawser_raft_io_set_transport(node->io(), &Port(node->id()).transport), 0);
    };
  }
  ~SharedPortTest() override {
    for (auto& [id, port] : ports_) port.Release();
    nodes_.clear();
  }

  SharedPort& Port(raft_id id) { return ports_.at(id); }

  RaftNode* NewNode() {
    nodes_.push_back(std::make_unique<RaftNode>(&loop_, nodes_.size() + 1, settings_));
    return nodes_.back().get();
  }

  // Starts server 1 as the only voter.
  RaftNode* StartAlone() {
    RaftNode* const node = NewNode();
    node->Start({node});
    EXPECT_EQ(AwaitLeader(), node);
    return node;
  }

  // Calls raft_add or raft_assign on server 1, and waits for the result.
  template <typename Function, typename Argument>
  void Change(Function function, raft_id id, Argument argument) {
    change_.data = nullptr;
    const auto done = [](raft_change* request, int status) {
      EXPECT_EQ(status, 0);
      request->data = request;
    };
    ASSERT_EQ(function(nodes_[0]->server(), &change_, id, argument, done), 0);
    ASSERT_TRUE(loop_.RunUntil([this] { return change_.data != nullptr; })) << Streams();
  }

  bool IsUp(raft_id from, raft_id to) {
    hawser_raft_io_stream stream;
    return hawser_raft_io_describe(nodes_[from - 1]->io(), to, &stream) == 0 && stream.up != 0;
  }

  bool AwaitReason(const std::string& text) {
    return loop_.RunUntil([&] { return absl::StrContains(Streams(), text); });
  }

  // Returns a socket on which server `id` at `from` has begun a handshake with `node`.
  static int Ask(const RaftNode* node, raft_id id, const std::string& from) {
    const int socket = SharedPort::Open(node->address(), id, from);
    EXPECT_EQ(write(socket, ("hawser1A" + std::string(40, '\0')).data(), 48), 48);
    return socket;
  }

  // Returns what arrives on `socket` until the server closes it.
  std::string ReadToEnd(int socket) {
    std::string all;
    const auto ended = [&] {
      char bytes[64];
      const ssize_t count = read(socket, bytes, sizeof(bytes));
      if (count > 0) all.append(bytes, count);
      return count == 0 || (count < 0 && errno != EAGAIN);
    };
    EXPECT_TRUE(loop_.RunUntil(ended, absl::Seconds(8)));  // Less than the handshake's limit.
    close(socket);
    return all;
  }

  // Expects that `rule` of server 1 keeps it apart from server 2, whichever of them dials.
  void ExpectApartWhile(std::set<raft_id>* rule) {
    rule->insert(2);
    ASSERT_TRUE(loop_.RunUntil(
        [&] { return IsUp(1, 2) || IsUp(2, 1) || (Port(1).refusals >= 6 && IsUp(1, 3)); }));
    EXPECT_FALSE(IsUp(1, 2) || IsUp(2, 1));
    rule->clear();
    EXPECT_TRUE(loop_.RunUntil([&] { return IsUp(1, 2) && IsUp(2, 1); })) << Streams();
  }

  RaftNode::Settings settings_;
  std::map<raft_id, SharedPort> ports_;
  raft_change change_{};
};

TEST_F(SharedPortTest, ServerJoinsAndRestartsOnThePortOfTheClients) {
  RaftNode* const leader = StartAlone();
  RaftNode* const joining = NewNode();
  joining->Start();
  Change(raft_add, 2, joining->address().c_str());
  Change(raft_assign, 2, RAFT_STANDBY);
  Commit(leader, 20);
  ExpectAllApplied();
  raft_id id = 0;
  const char* address = nullptr;
  raft_leader(joining->server(), &id, &address);
  EXPECT_STREQ(address, leader->address().c_str());
  EXPECT_EQ(ReadToEnd(SharedPort::Open(leader->address(), 0, "")), "rows");
  EXPECT_EQ(TransportOf(leader->io())->listen_address(), kNoListener);

  joining->Stop();
  EXPECT_EQ(ReadToEnd(SharedPort::Open(joining->address(), 1, leader->address())), "");
  Commit(leader, 20);
  joining->Start();
  ExpectAllApplied();
}

TEST_F(SharedPortTest, ClusterCommitsOverTheTcpTransportOfLibraft) {
  std::map<raft_id, raft_uv_transport> transports;
  settings_.before_init = [&](RaftNode* node) {
    raft_uv_transport* const transport = &transports[node->id()];
    SetVersion(transport);
    ASSERT_EQ(raft_uv_tcp_init(transport, loop_.get()), 0);
    EXPECT_EQ(hawser_raft_io_set_transport(node->io(), transport), 0);
  };
  MakeCluster(settings_);
  if (RaftNode* const leader = AwaitLeader()) Commit(leader, 20);
  ExpectAllApplied();
  nodes_.clear();
  for (auto& [id, transport] : transports) raft_uv_tcp_close(&transport);
}

TEST_F(SharedPortTest, ServerThatIsNotAcceptedGetsNoLink) {
  MakeCluster(settings_);
  ExpectApartWhile(&Port(1).not_accepted);
}

TEST_F(SharedPortTest, ServerThatIsNotDialedGetsNoLink) {
  MakeCluster(settings_);
  ExpectApartWhile(&Port(1).not_dialed);
}

TEST_F(SharedPortTest, CallerWithoutTheTokenIsDisconnected) {
  RaftNode* const node = StartAlone();
  SharedPort silent(loop_.get(), 2, "silent");
  silent.transport.listen(&silent.transport, [](raft_uv_transport* self, raft_id, const char*,
                                                uv_stream_t* back) { self->data = back; });
  const int socket = Ask(node, 2, "silent");
  ASSERT_TRUE(loop_.RunUntil([&] { return silent.transport.data != nullptr; }));
  // The transport would respond to the preface of HTTP/2.
  const std::string rest = "hawser1C" + std::string(40, '\0') + "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
  ASSERT_EQ(write(socket, rest.data(), rest.size()), 72);
  EXPECT_EQ(ReadToEnd(socket), "");
  uv_close(static_cast<uv_handle_t*>(silent.transport.data),
           [](uv_handle_t* back) { raft_free(back); });
}

TEST_F(SharedPortTest, RefusedConnectionBackIsRepeatedSoon) {
  StartAlone();
  NewNode()->Start();
  Port(1).not_accepted = {2};
  Change(raft_add, 2, nodes_[1]->address().c_str());
  ASSERT_TRUE(loop_.RunUntil([&] { return Port(1).refusals > 0; }));
  Port(1).not_accepted.clear();
  // The handshake's limit is longer.
  EXPECT_TRUE(loop_.RunUntil([&] { return IsUp(1, 2); }, absl::Seconds(8))) << Streams();
}

TEST_F(SharedPortTest, OtherServerAtTheAddressIsNamed) {
  StartAlone();
  NewNode()->Start();
  Change(raft_add, 7, nodes_[1]->address().c_str());
  EXPECT_TRUE(AwaitReason("server 2 is at this address")) << Streams();
}

TEST_F(SharedPortTest, ServerWithAnotherIdThanTheApplicationReportsGetsNoLink) {
  RaftNode* const first = NewNode();
  RaftNode* const second = NewNode();
  ports_.try_emplace(2, loop_.get(), /*id=*/9, second->address());
  first->Start({first, second});
  second->Start({first, second});
  const auto is_refused = [&] { return absl::StrContains(Streams(), "unauthenticated"); };
  ASSERT_TRUE(loop_.RunUntil([&] { return IsUp(1, 2) || is_refused(); })) << Streams();
  EXPECT_FALSE(IsUp(1, 2) || IsUp(2, 1));
}

TEST_F(SharedPortTest, StockServerIsRefusedInBothDirections) {
  RaftNode* const node = StartAlone();
  const int socket = SharedPort::Open(node->address(), 2, "stock");
  const uint64_t preamble[] = {RAFT_IO_REQUEST_VOTE, 40};
  ASSERT_EQ(write(socket, preamble, sizeof(preamble)), 16);
  EXPECT_EQ(ReadToEnd(socket), "");

  SharedPort port(loop_.get(), 2, "stock");
  SetVersion(&port.transport);
  const std::string directory = NewDirectory();
  raft_io io{};
  raft_fsm fsm{};
  fsm.version = 1;
  raft stock{};
  ASSERT_EQ(raft_uv_init(&io, loop_.get(), directory.c_str(), &port.transport), 0);
  ASSERT_EQ(raft_init(&stock, &io, &fsm, 2, "stock"), 0);
  ASSERT_EQ(raft_start(&stock), 0);
  Change(raft_add, 2, "stock");
  EXPECT_TRUE(AwaitReason("check that it uses Hawser")) << Streams();
  port.not_accepted = {1};
  raft_close(&stock, [](raft* closed) { closed->data = closed; });
  ASSERT_TRUE(loop_.RunUntil([&] { return stock.data != nullptr; }));
  raft_uv_close(&io);
  std::filesystem::remove_all(directory);
}

TEST_F(SharedPortTest, SparesShareOneConnectThatDelaysNoPromotion) {
  StartAlone();
  Port(1).hangs = {7, 8};
  Change(raft_add, 7, "seven");
  Change(raft_add, 8, "eight");
  NewNode()->Start();
  Change(raft_add, 2, nodes_[1]->address().c_str());
  Change(raft_assign, 2, RAFT_VOTER);
  EXPECT_TRUE(loop_.RunUntil([&] { return !Port(1).hanging.empty(); }));
  EXPECT_EQ(Port(1).hanging.size(), 1u);
}

TEST_F(SharedPortTest, SparesThatCallShareOneConnectBack) {
  RaftNode* const leader = StartAlone();
  Port(1).hangs = {5, 6, 7, 8};
  std::set<int> sockets;
  for (const raft_id id : Port(1).hangs) {
    Change(raft_add, id, std::to_string(id).c_str());
    sockets.insert(Ask(leader, id, std::to_string(id)));
  }
  NewNode()->Start();
  Change(raft_add, 2, nodes_[1]->address().c_str());
  Change(raft_assign, 2, RAFT_VOTER);
  EXPECT_TRUE(loop_.RunUntil([&] { return Port(1).hanging.size() >= 2; }));
  EXPECT_EQ(Port(1).hanging.size(), 2u);
  for (const int socket : sockets) close(socket);
}

TEST_F(SharedPortTest, ServerReturnsAtAnotherAddress) {
  RaftNode* const leader = StartAlone();
  NewNode()->Start();
  Change(raft_add, 2, nodes_[1]->address().c_str());
  Change(raft_assign, 2, RAFT_STANDBY);
  nodes_[1] = std::make_unique<RaftNode>(&loop_, 2, settings_);
  ports_.erase(2);
  nodes_[1]->Start();
  const auto remove = [](raft* server, raft_change* request, raft_id id, int, raft_change_cb done) {
    return raft_remove(server, request, id, done);
  };
  Change(remove, 2, 0);
  Change(raft_add, 2, nodes_[1]->address().c_str());
  Change(raft_assign, 2, RAFT_VOTER);
  Commit(leader, 20);
  ExpectAllApplied();
}

TEST_F(SharedPortTest, HungConnectIsNotRepeatedAndCloseWaitsForIt) {
  settings_.io.transport.tuning.hello_timeout_ms = 100;
  RaftNode* const node = NewNode();
  node->Start({node, NewNode()});
  nodes_[1]->Start();
  Port(1).hangs = {2};
  ASSERT_TRUE(loop_.RunUntil([&] { return !Port(1).hanging.empty(); }));
  EXPECT_FALSE(loop_.RunUntil([&] { return Port(1).hanging.size() != 1; }, absl::Seconds(0.3)));

  uv_timer_t timer;
  uv_timer_init(loop_.get(), &timer);
  timer.data = &Port(1);
  const auto release = [](uv_timer_t* handle) {
    auto* const port = static_cast<SharedPort*>(handle->data);
    if (port->closed) port->Release();
  };
  uv_timer_start(&timer, release, 200, 200);
  node->Stop();
  EXPECT_TRUE(Port(1).hanging.empty());
  uv_close(reinterpret_cast<uv_handle_t*>(&timer), nullptr);
  uv_run(loop_.get(), UV_RUN_NOWAIT);
}

TEST_F(SharedPortTest, LateTransportAndSecondPortAreRefused) {
  RaftNode* const node = StartAlone();
  raft_uv_transport unused{};
  EXPECT_EQ(hawser_raft_io_set_transport(node->io(), &unused), RAFT_INVALID);

  raft_io io;
  settings_.io.transport.listen_address = "127.0.0.1:0";
  ASSERT_EQ(InitRaftIo(&io, loop_.get(), node->directory().c_str(), settings_.io), 0);
  EXPECT_EQ(hawser_raft_io_set_transport(&io, nullptr), RAFT_INVALID);
  EXPECT_EQ(hawser_raft_io_set_transport(&io, &unused), 0);
  EXPECT_EQ(io.init(&io, 2, "two"), RAFT_INVALID);
  EXPECT_TRUE(absl::StrContains(io.errmsg, "listen_address")) << io.errmsg;
  CloseRaftIo(&io);
}

TEST_F(SharedPortTest, OwnAddressThatNoPeerCanUseIsRefused) {
  RaftNode* const node = StartAlone();
  for (const std::string& address : {std::string("a,b"), std::string(300, 'a')}) {
    raft_io io;
    raft_uv_transport unused{};
    ASSERT_EQ(InitRaftIo(&io, loop_.get(), node->directory().c_str(), settings_.io), 0);
    EXPECT_EQ(hawser_raft_io_set_transport(&io, &unused), 0);
    EXPECT_EQ(io.init(&io, 2, address.c_str()), RAFT_INVALID);
    EXPECT_TRUE(absl::StrContains(io.errmsg, "without commas")) << io.errmsg;
    CloseRaftIo(&io);
  }
}

}  // namespace
}  // namespace hawser::libraft

// Tests transports whose application makes the connections.

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "tests/support/recording_raft.h"
#include "tests/support/test_certificates.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"
#include "transport/link/address.h"
#include "transport/transport.h"

namespace hawser {
namespace {

using Sockets = std::array<int, 2>;

Sockets LocalPair() {
  Sockets ends = {-1, -1};
  EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
  return ends;
}

// Returns the dialing and the accepted end of a TCP connection. Both block.
Sockets TcpPair() {
  SocketAddress address;
  ToSocketAddress("127.0.0.1", 0, &address);
  socklen_t bytes = sizeof(sockaddr_in);
  const int listener = socket(AF_INET, SOCK_STREAM, 0);
  EXPECT_TRUE(bind(listener, address.get(), bytes) == 0 && listen(listener, 1) == 0);
  getsockname(listener, reinterpret_cast<sockaddr*>(&address.storage), &bytes);
  const int dialed = socket(AF_INET, SOCK_STREAM, 0);
  EXPECT_EQ(connect(dialed, address.get(), bytes), 0);
  const int accepted = accept(listener, nullptr, nullptr);
  close(listener);
  return {dialed, accepted};
}

// Returns true when the other end of `socket` is closed. Closes `socket`.
bool GetsClosed(int socket) {
  pollfd polled = {socket, POLLRDHUP, 0};
  const bool closed = poll(&polled, 1, 20000) == 1;
  close(socket);
  return closed;
}

class App : public RecordingRaft {
 public:
  using Dial = std::function<void(const DialRequest&)>;

  explicit App(NodeId id) {
    options.node_id = id;
    options.cluster_id = "test";
    options.listen_address = kNoListener;
  }
  ~App() override { Stop(); }
  void Start(NodeId peer, std::vector<std::string> addresses) {
    transport = Transport::Create(options, this).value();
    ASSERT_EQ(transport->AddPeer(peer, std::move(addresses)), absl::OkStatus());
    ASSERT_EQ(transport->Start(), absl::OkStatus());
  }
  void Stop() const {
    if (transport != nullptr) transport->Stop(absl::ZeroDuration());
  }
  void SetDial(Dial dial) {
    const std::lock_guard<std::mutex> lock(dial_mu_);
    dial_ = std::move(dial);
  }
  bool OnDial(const DialRequest& request) override {
    const std::lock_guard<std::mutex> lock(dial_mu_);
    ++dials;
    if (dial_) dial_(request);
    return dial_ != nullptr;
  }
  void OnEvidence(NodeId, Evidence evidence, uint64_t) override {
    if (evidence != Evidence::kHeard && first_evidence == Evidence::kHeard) {
      first_evidence = evidence;
    }
  }
  PeerStatus peer() const {
    const TransportStatus status = transport->Describe();
    return status.peers.empty() ? PeerStatus() : status.peers.front();
  }
  bool GetsUp() const {
    return WaitUntil([this] { return peer().state == PeerState::kUp; });
  }
  bool GetsReason(absl::string_view text) const {
    return WaitUntil([&] { return absl::StrContains(peer().reason_text, text); });
  }

  Options options;
  std::atomic<int> dials{0};
  std::atomic<Evidence> first_evidence{Evidence::kHeard};
  std::unique_ptr<Transport> transport;

 private:
  std::mutex dial_mu_;
  Dial dial_;
};

class HandedConnectionsTest : public ::testing::Test {
 protected:
  void TearDown() override {
    a_.Stop();
    Reset();
  }

  // Ends the last connection, as the network would.
  void Reset() {
    const int socket = last_socket_.exchange(-1);
    if (socket < 0) return;
    shutdown(socket, SHUT_RDWR);
    close(socket);
  }
  void Hand(uint64_t dial, Sockets ends) {
    if (const int earlier = last_socket_.exchange(dup(ends[0])); earlier >= 0) close(earlier);
    b_.transport->AddConnection({0, ends[1], -1, accepted_address_, nullptr, proven_})
        .IgnoreError();
    a_.transport->AddConnection({dial, ends[0], -1, dialed_address_}).IgnoreError();
  }
  // Connects node 1 to node 2 with the sockets of `pair`.
  void Connect(Sockets (*pair)(), const std::string& address = "app://second") {
    a_.SetDial([this, pair](const DialRequest& request) { Hand(request.id, pair()); });
    b_.Start(1, {});
    a_.Start(2, {address});
    ASSERT_TRUE(a_.GetsUp() && b_.GetsUp());
  }
  // Sends more than the sockets hold.
  void ExpectEntriesInBothDirections() {
    const auto data_of = [](size_t i) { return std::string(i * i * 997, static_cast<char>(i)); };
    constexpr size_t kCount = 40;
    for (size_t i = 0; i < kCount; ++i) {
      ASSERT_EQ(a_.transport->Send(2, 0, TestAppend(i, data_of(i)).view()), SendResult::kAccepted);
      ASSERT_EQ(b_.transport->Send(1, 0, TestAppend(i, data_of(i)).view()), SendResult::kAccepted);
    }
    for (App* app : {&a_, &b_}) {
      ASSERT_TRUE(
          app->WaitFor([](const Recorded& seen) { return seen.messages.size() == kCount; }));
      const Recorded seen = app->Seen();
      for (size_t i = 0; i < kCount; ++i) EXPECT_TRUE(seen.messages[i].data[0] == data_of(i)) << i;
    }
  }
  // Ends the connection to 127.0.0.1:1, and returns the evidence of node 1, whose dials
  // `refused_by` refuses.
  Evidence EvidenceAfterRefusal(const std::string& address, const std::string& refused_by) {
    a_.options.fast_election = b_.options.fast_election = FastElection::kDirect;
    a_.options.peer_suspect_ms = b_.options.peer_suspect_ms = 2000;
    dialed_address_ = "127.0.0.1:1";
    Connect(&TcpPair, address);
    a_.SetDial([this, refused_by](const DialRequest& request) {
      a_.transport->FailDial(request.id, "refused", refused_by);
    });
    Reset();
    EXPECT_TRUE(WaitUntil([this] { return a_.first_evidence != Evidence::kHeard; }));
    return a_.first_evidence;
  }

  std::string dialed_address_;
  std::string accepted_address_;
  std::atomic<NodeId> proven_{0};  // Of the connections that node 2 accepts.
  std::atomic<int> last_socket_{-1};
  App b_{2};
  App a_{1};
};

TEST_F(HandedConnectionsTest, TcpSocketCarriesEntriesAndShowsItsPath) {
  ASSERT_NO_FATAL_FAILURE(Connect(&TcpPair));
  ExpectEntriesInBothDirections();
  EXPECT_EQ(a_.transport->listen_address(), "none");
  EXPECT_EQ(a_.peer().links[0].remote_address, "app://second");
  EXPECT_TRUE(absl::StartsWith(b_.peer().links[0].remote_address, "127.0.0.1:"));
  EXPECT_GT(b_.peer().links[0].segments_sent, 0u);
  EXPECT_TRUE(absl::StrContains(a_.peer().rdma_text, "rdma_listen_address")) << a_.peer().rdma_text;
}

TEST_F(HandedConnectionsTest, ConnectionIsUsedOnlyByTheNodeThatHasProvenItsId) {
  proven_ = 3;
  a_.SetDial([this](const DialRequest& request) { Hand(request.id, TcpPair()); });
  b_.Start(1, {});
  a_.Start(2, {"app://second"});
  ASSERT_TRUE(a_.GetsReason("the connection is of node 3, not of node 1"));
  EXPECT_EQ(b_.peer().connects, 0u);
  proven_ = 1;
  ASSERT_TRUE(a_.transport->UpdatePeer(2, {"app://again"}).ok());
  EXPECT_TRUE(a_.GetsUp() && b_.GetsUp());
}

TEST_F(HandedConnectionsTest, NodeWithTheDefaultPortRefusesConnectionsOfTheApplication) {
  b_.options.listen_address = Options().listen_address;
  b_.Start(1, {});
  const Sockets ends = LocalPair();
  for (const absl::Status& status : {b_.transport->AddPeer(3, {"app://third"}),
                                     b_.transport->AddConnection({0, ends[0], -1, ""})}) {
    EXPECT_TRUE(absl::StrContains(status.message(), "set listen_address")) << status;
  }
  EXPECT_TRUE(GetsClosed(ends[1]));
}

TEST_F(HandedConnectionsTest, LinkOnLoopbackHasNoChecksums) {
  ASSERT_NO_FATAL_FAILURE(Connect(&TcpPair));
  EXPECT_FALSE(a_.peer().checksums || b_.peer().checksums);
}

// The other node sees loopback, as it does behind a proxy.
TEST_F(HandedConnectionsTest, LinkHasChecksumsIfTheDialingNodeSeesANetwork) {
  dialed_address_ = "192.0.2.1:7000";
  ASSERT_NO_FATAL_FAILURE(Connect(&TcpPair));
  EXPECT_TRUE(a_.peer().checksums && b_.peer().checksums);
  ExpectEntriesInBothDirections();
}

TEST_F(HandedConnectionsTest, LinkHasChecksumsIfTheAcceptingNodeSeesANetwork) {
  accepted_address_ = "192.0.2.1:7000";
  ASSERT_NO_FATAL_FAILURE(Connect(&TcpPair));
  EXPECT_TRUE(a_.peer().checksums && b_.peer().checksums);
  ExpectEntriesInBothDirections();
}

TEST_F(HandedConnectionsTest, SocketWithALowWaterMarkCarriesSmallFrames) {
  ASSERT_NO_FATAL_FAILURE(Connect([] {
    const Sockets ends = TcpPair();
    const int bytes = 4096;
    EXPECT_EQ(setsockopt(ends[0], SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof(bytes)), 0);
    return ends;
  }));
  ExpectEntriesInBothDirections();
}

TEST_F(HandedConnectionsTest, NeitherSocketLingersOnTheEventLoop) {
  b_.Start(1, {});
  const Sockets ends = TcpPair();
  linger time = {1, 30};
  socklen_t bytes = sizeof(time);
  for (const int end : ends) ASSERT_EQ(setsockopt(end, SOL_SOCKET, SO_LINGER, &time, bytes), 0);
  ASSERT_TRUE(b_.transport->AddConnection({0, dup(ends[0]), dup(ends[1]), ""}).ok());
  for (const int end : ends) {
    ASSERT_EQ(getsockopt(end, SOL_SOCKET, SO_LINGER, &time, &bytes), 0);
    EXPECT_EQ(time.l_onoff, 0);
    close(end);
  }
}

TEST_F(HandedConnectionsTest, SocketPairCarriesEntries) {
  ASSERT_NO_FATAL_FAILURE(Connect(&LocalPair));
  ExpectEntriesInBothDirections();
}

// The sender itself writes to an idle link, while the event loop sleeps.
TEST_F(HandedConnectionsTest, SocketPairThatTheSendingThreadFillsCarriesTheRest) {
  ASSERT_NO_FATAL_FAILURE(Connect([] {
    const Sockets ends = LocalPair();
    const int bytes = 1;
    setsockopt(ends[0], SOL_SOCKET, SO_SNDBUF, &bytes, sizeof(bytes));
    return ends;
  }));
  for (size_t sent = 1; sent <= 20; ++sent) {
    ASSERT_TRUE(WaitUntil([&] { return a_.peer().ledger.acknowledged.messages == sent - 1; }));
    ASSERT_EQ(a_.transport->Send(2, 0, TestAppend(sent, std::string(12000, 'x')).view()),
              SendResult::kAccepted);
    ASSERT_TRUE(b_.WaitFor([&](const Recorded& seen) { return seen.messages.size() == sent; }));
  }
  EXPECT_EQ(a_.peer().connects, 1u);
}

TEST_F(HandedConnectionsTest, ConnectionEndsAlthoughTheApplicationHasADuplicate) {
  b_.options.tuning.hello_timeout_ms = 100;
  b_.Start(1, {});
  const Sockets ends = TcpPair();
  const int duplicate = dup(ends[1]);
  ASSERT_TRUE(b_.transport->AddConnection({0, ends[1], -1, ""}).ok());
  EXPECT_TRUE(GetsClosed(ends[0]));
  EXPECT_TRUE(GetsClosed(duplicate));
}

TEST_F(HandedConnectionsTest, ConnectionsThatHaveWaitedTogetherDoNotDisplaceEachOther) {
  constexpr NodeId kCount = 40;
  b_.options.tuning.hello_connections_max = 16;
  a_.options.tuning.hello_timeout_ms = 60000;
  std::vector<int> accepted(kCount, -1);
  std::atomic<NodeId> dialed{0};
  a_.SetDial([&](const DialRequest& request) {
    if (dialed == kCount) return;
    const Sockets ends = LocalPair();
    accepted[dialed] = ends[1];
    ++dialed;
    a_.transport->AddConnection({request.id, ends[0], -1, ""}).IgnoreError();
  });
  a_.Start(2, {});
  for (NodeId id = 10; id < 10 + kCount; ++id) {
    EXPECT_TRUE(a_.transport->AddPeer(id, {"app://second"}).ok());
  }
  EXPECT_TRUE(WaitUntil([&] { return dialed == kCount; }));
  a_.SetDial([](const DialRequest&) {});
  b_.transport = Transport::Create(b_.options, &b_).value();
  for (const int socket : accepted) {
    pollfd polled = {socket, POLLIN, 0};
    ASSERT_EQ(poll(&polled, 1, 20000), 1);
    ASSERT_TRUE(b_.transport->AddConnection({0, socket, -1, ""}).ok());
  }
  ASSERT_TRUE(b_.transport->Start().ok());
  // Node 2 has read the HELLO of each connection if it reports that it is another node.
  EXPECT_TRUE(WaitUntil([&] {
    const std::vector<PeerStatus> peers = a_.transport->Describe().peers;
    return absl::c_count_if(peers, [](const PeerStatus& peer) {
             return peer.reason == CloseReason::kWrongNode;
           }) == kCount;
  }));
}

TEST_F(HandedConnectionsTest, AcceptingNodeSendsNothingBeforeTheDialingOne) {
  b_.options.tuning.hello_timeout_ms = 100;
  b_.Start(1, {});
  const Sockets ends = LocalPair();
  ASSERT_TRUE(b_.transport->AddConnection({0, ends[1], -1, ""}).ok());
  char byte = 0;
  EXPECT_EQ(read(ends[0], &byte, 1), 0);
  close(ends[0]);
}

TEST_F(HandedConnectionsTest, NetworkSocketGivesTheAddressAndIsClosedWithTheLink) {
  const Sockets network = TcpPair();
  a_.SetDial([&, first = true](const DialRequest& request) mutable {
    if (!std::exchange(first, false)) return;
    const Sockets ends = LocalPair();
    EXPECT_TRUE(b_.transport->AddConnection({0, ends[1], network[1], ""}).ok());
    EXPECT_TRUE(a_.transport->AddConnection({request.id, ends[0], -1, ""}).ok());
  });
  b_.Start(1, {});
  a_.Start(2, {"app://second"});
  ASSERT_TRUE(a_.GetsUp() && b_.GetsUp());
  ExpectEntriesInBothDirections();
  EXPECT_TRUE(absl::StartsWith(b_.peer().links[0].remote_address, "127.0.0.1:"));
  EXPECT_EQ(b_.peer().links[0].segments_sent, 0u) << "nothing was copied to the network socket";
  a_.Stop();
  EXPECT_TRUE(GetsClosed(network[0]));
}

TEST_F(HandedConnectionsTest, NodeWithTlsOnItsPortUsesNoneOnHandedConnections) {
  b_.options.listen_address = "127.0.0.1:0";
  WriteCertificates(TestCa().IssueNode(2), "handed", &b_.options);
  ASSERT_NO_FATAL_FAILURE(Connect(&TcpPair));
  ExpectEntriesInBothDirections();
}

TEST_F(HandedConnectionsTest, DialWithoutAResultIsRepeatedAfterALossAndLateOnesAreClosed) {
  // The first attempt lasts longer than the test.
  a_.options.tuning.hello_timeout_ms = 60000;
  ASSERT_NO_FATAL_FAILURE(Connect(&LocalPair));
  std::vector<uint64_t> open;
  a_.SetDial([&](const DialRequest& request) {
    EXPECT_EQ(request.address, "second");
    open.push_back(request.id);
    if (open.size() == 3) Hand(request.id, LocalPair());
  });
  const int before = a_.dials;
  Reset();
  ASSERT_TRUE(WaitUntil([&] { return a_.dials >= before + 3; }) && a_.GetsUp());
  a_.SetDial(nullptr);
  const Sockets late = LocalPair();
  const int duplicate = dup(late[0]);
  EXPECT_TRUE(a_.transport->AddConnection({open[0], late[0], -1, ""}).ok());
  EXPECT_TRUE(GetsClosed(late[1]));
  EXPECT_TRUE(GetsClosed(duplicate));
}

TEST_F(HandedConnectionsTest, DialThatTakesLongerThanAnAttemptConnects) {
  a_.options.tuning.hello_timeout_ms = 1000;
  a_.SetDial([this, earlier = uint64_t{0}](const DialRequest& request) mutable {
    EXPECT_EQ(request.timeout, absl::Seconds(5));
    if (earlier != 0) Hand(earlier, LocalPair());
    earlier = request.id;
  });
  b_.Start(1, {});
  a_.Start(2, {"app://second"});
  EXPECT_TRUE(a_.GetsUp());
  a_.SetDial(nullptr);
}

TEST_F(HandedConnectionsTest, ReasonOfAFailedDialIsInTheStatus) {
  a_.Start(2, {"app://second"});
  EXPECT_TRUE(a_.GetsReason("implement RaftHandler::OnDial"));
  a_.SetDial([this](const DialRequest& request) { a_.transport->FailDial(request.id, "no\nway"); });
  EXPECT_TRUE(a_.GetsReason("cannot connect to second: no?way"));
  a_.SetDial([](const DialRequest&) {});
  EXPECT_TRUE(a_.GetsReason("the application's dial has no result"));
}

TEST_F(HandedConnectionsTest, RefusalByThePeersMachineIsEvidence) {
  EXPECT_EQ(EvidenceAfterRefusal("app://name:1", "127.0.0.1:1"), Evidence::kRefused);
}

TEST_F(HandedConnectionsTest, RefusalByAnotherMachineIsNoEvidence) {
  EXPECT_EQ(EvidenceAfterRefusal("app://name:1", "127.0.0.2:1"), Evidence::kSilent);
}

TEST_F(HandedConnectionsTest, RefusalAtAnotherPortIsNoEvidence) {
  EXPECT_EQ(EvidenceAfterRefusal("app://name", "127.0.0.1:2"), Evidence::kSilent);
}

TEST_F(HandedConnectionsTest, FailureWithoutARefusalIsNoEvidence) {
  EXPECT_EQ(EvidenceAfterRefusal("app://127.0.0.1:1", ""), Evidence::kSilent);
}

TEST_F(HandedConnectionsTest, InvalidAddressesAreRefused) {
  a_.Start(2, {});
  for (const std::string& rest : {std::string(), std::string("a,b"), std::string("a\n"),
                                  std::string("\xff"), std::string(250, 'a')}) {
    EXPECT_TRUE(absl::IsInvalidArgument(a_.transport->UpdatePeer(2, {"app://" + rest}))) << rest;
  }
  EXPECT_TRUE(a_.transport->UpdatePeer(2, {"app://" + std::string(249, 'a')}).ok());
}

TEST_F(HandedConnectionsTest, DescriptorsAreClosedAfterEachError) {
  a_.transport = Transport::Create(a_.options, &a_).value();
  const auto add = [this](int socket, int network = -1) {
    return a_.transport->AddConnection({0, socket, network, ""});
  };
  Sockets pipe_ends = {};
  ASSERT_EQ(pipe(pipe_ends.data()), 0);
  Sockets ends = LocalPair();
  EXPECT_TRUE(absl::IsInvalidArgument(add(pipe_ends[1], ends[0])));
  EXPECT_TRUE(GetsClosed(pipe_ends[0]) && GetsClosed(ends[1]));
  EXPECT_TRUE(absl::IsInvalidArgument(add(-1)));
  EXPECT_TRUE(absl::IsUnavailable(add(socket(AF_INET, SOCK_STREAM, 0))));

  const Sockets waiting = LocalPair();
  EXPECT_TRUE(add(waiting[0]).ok());
  for (uint64_t dial = 1; dial < 1024; ++dial) a_.transport->FailDial(dial, "unknown");
  ends = LocalPair();
  EXPECT_TRUE(absl::IsResourceExhausted(add(ends[0])));
  EXPECT_TRUE(GetsClosed(ends[1]));

  a_.Stop();
  ends = LocalPair();
  EXPECT_TRUE(absl::IsFailedPrecondition(add(ends[0])));
  EXPECT_TRUE(GetsClosed(ends[1]) && GetsClosed(waiting[1]));
}

}  // namespace
}  // namespace hawser

// Tests the errors that the methods of Transport return, and the parts that its options switch on.

#include "transport/transport.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "absl/time/clock.h"
#include "tests/support/recording_raft.h"
#include "tests/support/test_certificates.h"
#include "tests/support/test_directory.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"

namespace hawser {
namespace {

Options GoodOptions() {
  Options options;
  options.node_id = 1;
  options.cluster_id = "test";
  return options;
}

// Expects that the message of `status` contains each of `parts`.
void ExpectSays(const absl::Status& status, absl::StatusCode code,
                const std::vector<std::string>& parts) {
  EXPECT_EQ(status.code(), code) << status;
  for (const std::string& part : parts) {
    EXPECT_NE(status.message().find(part), absl::string_view::npos)
        << "\"" << part << "\" is not in: " << status;
  }
}

class TransportTest : public ::testing::Test {
 protected:
  // An address at which no server listens.
  static constexpr char kNobody[] = "127.0.0.1:1";

  void Create(const Options& options = GoodOptions()) {
    auto transport = Transport::Create(options, &raft_);
    ASSERT_TRUE(transport.ok()) << transport.status();
    transport_ = *std::move(transport);
  }
  SendResult SendVote(NodeId node) {
    return transport_->Send(node, 0, TestMessage(MessageType::kVote), holds_.Next());
  }

  RecordingRaft raft_;
  HoldCounter holds_;
  std::unique_ptr<Transport> transport_;
};

TEST_F(TransportTest, SilenceLimitBelowThePingsIsRaisedWithAWarning) {
  std::string log;
  Options options = GoodOptions();
  options.peer_silent_ms = 20;
  options.link_policy = LinkPolicy::kGrpc;
  options.log_sink = [&log](const LogLine& line) {
    log.append(line.text.data(), line.text.size());
  };
  EXPECT_TRUE(Transport::Create(options, &raft_).ok());
  EXPECT_NE(log.find("peer_silent_ms is 20 ms, but 300 ms are used"), std::string::npos) << log;
}

TEST_F(TransportTest, LogNamesTheClusterWhileAnotherOneHasTheSameNode) {
  // Creates and destroys a transport, and returns what follows the text of its warning.
  const auto suffix_of = [this](NodeId node, const std::string& cluster) {
    std::string log;
    Options options;
    options.node_id = node;
    options.cluster_id = cluster;
    options.peer_silent_ms = 20;
    options.link_policy = LinkPolicy::kGrpc;
    options.log_sink = [&log](const LogLine& line) { log = std::string(line.text); };
    EXPECT_TRUE(Transport::Create(options, &raft_).ok());
    const std::string end = "every 100 ms";
    return log.substr(log.find(end) + end.size());
  };
  Options options = GoodOptions();
  options.node_id = 41;
  Create(options);
  EXPECT_EQ(suffix_of(41, "orders"), " (cluster orders)");
  EXPECT_EQ(suffix_of(41, "test"), "");
  EXPECT_EQ(suffix_of(42, "orders"), "");
  transport_.reset();
  EXPECT_EQ(suffix_of(41, "orders"), "");
}

// The comment of message_bytes_max has these numbers.
TEST_F(TransportTest, MessageCountsWithItsPayloadAndAFixedOverhead) {
  Options options = GoodOptions();
  options.message_bytes_max = 100000;
  Create(options);
  ASSERT_TRUE(transport_->AddPeer(2, {kNobody}).ok());
  ASSERT_TRUE(transport_->Start().ok());
  const auto send = [&](size_t bytes) {
    return transport_->Send(2, 0, TestAppend(1, std::string(bytes, 'x')).view());
  };
  EXPECT_NE(send(100000 - 224 - 42), SendResult::kTooLarge);
  EXPECT_EQ(send(100000 - 224 - 42 + 1), SendResult::kTooLarge);
}

TEST_F(TransportTest, LimitOfMessagesFollowsTheMemory) {
  const auto payload_bytes_max = [&](uint64_t memory_bytes_max) {
    Options options = GoodOptions();
    options.memory_bytes_max = memory_bytes_max;
    Create(options);
    return transport_->PayloadBytesMax(2, 1) + 224 + 42;
  };
  const auto third = static_cast<int64_t>(GoodOptions().memory_bytes_max_or_default() / 3);
  EXPECT_EQ(payload_bytes_max(0), std::min<int64_t>(third, (int64_t{2048} << 20) - (512 << 10)));
  EXPECT_EQ(payload_bytes_max(300 << 20), std::min<int64_t>(third, 300 << 20));
  EXPECT_EQ(payload_bytes_max(16 << 20), std::min<int64_t>(third, 256 << 20));
}

TEST_F(TransportTest, InvalidOptionsAreRejected) {
  const auto create = [&](void (*change)(Options*)) {
    Options options = GoodOptions();
    change(&options);
    return Transport::Create(options, &raft_).status();
  };
  constexpr auto kInvalid = absl::StatusCode::kInvalidArgument;
  ExpectSays(create([](Options* o) { o->node_id = 0; }), kInvalid, {"node_id", "from 1"});
  ExpectSays(create([](Options* o) { o->cluster_id = ""; }), kInvalid, {"cluster_id"});
  ExpectSays(create([](Options* o) { o->cluster_id = "a b"; }), kInvalid, {"cluster_id", "a b"});
  ExpectSays(create([](Options* o) { o->tuning.ack_delay_ms = 0; }), kInvalid,
             {"ack_delay_ms", "0 ms"});
  ExpectSays(create([](Options* o) { o->peers_max = 1000000; }), kInvalid,
             {"peers_max", "1000000"});
  ExpectSays(create([](Options* o) { o->tuning.grpc_frame_bytes_max = 100; }), kInvalid,
             {"grpc_frame_bytes_max", "100 bytes"});
  ExpectSays(create([](Options* o) { o->receive_window_bytes = 64 * 1024; }), kInvalid,
             {"receive_window_bytes"});
  ExpectSays(create([](Options* o) { o->listen_address = "nowhere"; }), kInvalid,
             {"nowhere", "host:port"});
  ExpectSays(create([](Options* o) { o->listen_address = "0.0.0.0:0"; }), kInvalid,
             {"0.0.0.0:0", "allow_insecure_network"});
  ExpectSays(create([](Options* o) { o->advertised_addresses = {"127.0.0.1:0"}; }), kInvalid,
             {"port 0"});
}

TEST_F(TransportTest, UnavailableRdmaIsRejectedWithTheReason) {
  Options options = GoodOptions();
  options.link_policy = LinkPolicy::kRdma;
  options.rdma_listen_address = "127.0.0.1:0";  // No RDMA device has this address.
  ExpectSays(Transport::Create(options, &raft_).status(), absl::StatusCode::kFailedPrecondition,
             {"link_policy is rdma", "cannot use RDMA"});
}

TEST_F(TransportTest, UnusableRdmaAddressIsLogged) {
  std::string log;
  Options options = GoodOptions();
  options.link_policy = LinkPolicy::kAuto;
  options.loop_mode = LoopMode::kPoll;
  options.rdma_listen_address = "mlx5_0";
  options.log_sink = [&log](const LogLine& line) { log += std::string(line.text); };
  EXPECT_TRUE(Transport::Create(options, &raft_).ok());
  EXPECT_NE(log.find("rdma_listen_address is set, but only gRPC is used: "), std::string::npos);
}

TEST_F(TransportTest, PortInUseIsRejected) {
  Create();
  Options options = GoodOptions();
  options.node_id = 2;
  options.listen_address = transport_->listen_address();
  ExpectSays(Transport::Create(options, &raft_).status(), absl::StatusCode::kUnavailable,
             {options.listen_address, "in use"});
}

TEST_F(TransportTest, ListenAddressOfAnotherHostIsRejected) {
  Options options = GoodOptions();
  options.listen_address = "192.0.2.1:7001";
  options.allow_insecure_network = true;
  ExpectSays(Transport::Create(options, &raft_).status(), absl::StatusCode::kUnavailable,
             {"192.0.2.1:7001", "not of this machine"});
}

TEST_F(TransportTest, InvalidPeersAreRejected) {
  Options options = GoodOptions();
  options.peers_max = 2;
  Create(options);
  const auto add = [&](NodeId node, const char* address) {
    return transport_->AddPeer(node, {address});
  };
  ExpectSays(add(0, kNobody), absl::StatusCode::kInvalidArgument, {"node 0"});
  ExpectSays(add(1, kNobody), absl::StatusCode::kInvalidArgument, {"node 1", "itself"});
  ExpectSays(add(2, "127.0.0.1"), absl::StatusCode::kInvalidArgument, {"no port"});
  ExpectSays(add(2, "127.0.0.1:99999"), absl::StatusCode::kInvalidArgument, {"port"});
  ExpectSays(add(2, "127.0.0.1:0"), absl::StatusCode::kInvalidArgument, {"port 0"});
  ExpectSays(add(2, ""), absl::StatusCode::kInvalidArgument, {"host:port"});
  ExpectSays(add(2, "example.org:7001"), absl::StatusCode::kInvalidArgument,
             {"loopback", "allow_insecure_network"});
  EXPECT_TRUE(add(2, kNobody).ok());
  ExpectSays(add(2, kNobody), absl::StatusCode::kAlreadyExists, {"node 2", "UpdatePeer"});
  EXPECT_TRUE(transport_->AddPeer(3, {}).ok());
  ExpectSays(add(4, kNobody), absl::StatusCode::kResourceExhausted, {"peers_max"});
  EXPECT_TRUE(transport_->RemovePeer(3).ok());
  EXPECT_TRUE(add(4, kNobody).ok());
}

TEST_F(TransportTest, MethodsForUnknownPeersReturnNotFound) {
  Create();
  ExpectSays(transport_->UpdatePeer(9, {kNobody}), absl::StatusCode::kNotFound, {"node 9"});
  ExpectSays(transport_->RemovePeer(9), absl::StatusCode::kNotFound, {"node 9"});
  ExpectSays(transport_->DrainPeer(9), absl::StatusCode::kNotFound, {"node 9"});
  ExpectSays(transport_->PinLink(9, LinkKind::kGrpc), absl::StatusCode::kNotFound, {"node 9"});
  ASSERT_TRUE(transport_->AddPeer(2, {kNobody}).ok());
  ExpectSays(transport_->UpdatePeer(2, {"nonsense"}), absl::StatusCode::kInvalidArgument,
             {"nonsense"});
  EXPECT_TRUE(transport_->UpdatePeer(2, {"127.0.0.1:2"}).ok());
}

TEST_F(TransportTest, PinningToUnavailableLinkIsRejected) {
  Create();
  ASSERT_TRUE(transport_->AddPeer(2, {kNobody}).ok());
  ExpectSays(transport_->PinLink(2, LinkKind::kRdma), absl::StatusCode::kFailedPrecondition,
             {"this node has no rdma"});
  EXPECT_TRUE(transport_->PinLink(2, LinkKind::kGrpc).ok());
  EXPECT_TRUE(transport_->PinLink(2, LinkKind::kNone).ok());
}

TEST_F(TransportTest, MethodsFailBeforeStartAndAfterStop) {
  Create();
  ASSERT_TRUE(transport_->AddPeer(2, {kNobody}).ok());
  EXPECT_EQ(SendVote(2), SendResult::kStopped);
  ASSERT_TRUE(transport_->Start().ok());
  ExpectSays(transport_->Start(), absl::StatusCode::kFailedPrecondition, {"Start"});
  transport_->Stop(absl::ZeroDuration());
  EXPECT_EQ(SendVote(2), SendResult::kStopped);
  EXPECT_EQ(holds_.released(), 0);
  ExpectSays(transport_->AddPeer(3, {kNobody}), absl::StatusCode::kFailedPrecondition, {"stopped"});
  ExpectSays(transport_->UpdatePeer(2, {kNobody}), absl::StatusCode::kFailedPrecondition,
             {"stopped"});
  transport_->Wake();
  transport_->Stop(absl::ZeroDuration());
  EXPECT_EQ(transport_->Describe().node, 1u);
}

TEST_F(TransportTest, TransportCanBeDestroyedWithoutStart) {
  Create();
  ASSERT_TRUE(transport_->AddPeer(2, {kNobody}).ok());
  EXPECT_EQ(transport_->Describe().node, 1u);
}

TEST_F(TransportTest, SendToUnknownOrInvalidNodeIsRejected) {
  Create();
  ASSERT_TRUE(transport_->Start().ok());
  EXPECT_EQ(SendVote(0), SendResult::kUnknownPeer);
  EXPECT_EQ(SendVote(1), SendResult::kUnknownPeer);
  EXPECT_EQ(SendVote(7), SendResult::kUnknownPeer);
  EXPECT_EQ(holds_.released(), 0);
}

// No other call is necessary between AddPeer and Send, as in the example of transport.h.
TEST_F(TransportTest, MessageIsAcceptedRightAfterAddPeer) {
  Create();
  ASSERT_TRUE(transport_->AddPeer(2, {kNobody}).ok());
  ASSERT_TRUE(transport_->Start().ok());
  EXPECT_EQ(SendVote(2), SendResult::kAccepted);
  ASSERT_TRUE(transport_->AddPeer(3, {kNobody}).ok());
  EXPECT_EQ(SendVote(3), SendResult::kAccepted);
  transport_->Stop(absl::ZeroDuration());
  EXPECT_EQ(holds_.released(), 2);
  EXPECT_EQ(transport_->Describe().peers[0].ledger.accepted.messages, 1u);
}

TEST_F(TransportTest, MessageIsRejectedRightAfterRemovePeer) {
  Create();
  ASSERT_TRUE(transport_->Start().ok());
  for (int i = 0; i < 50; ++i) {
    ASSERT_TRUE(transport_->AddPeer(2, {kNobody}).ok());
    ASSERT_TRUE(transport_->RemovePeer(2).ok());
    ASSERT_EQ(SendVote(2), SendResult::kUnknownPeer);
  }
}

TEST_F(TransportTest, InvalidMessagesAreRejected) {
  Options options = GoodOptions();
  options.message_bytes_max = 64 * 1024;
  options.message_entries_max = 10;
  Create(options);
  ASSERT_TRUE(transport_->AddPeer(2, {kNobody}).ok());
  ASSERT_TRUE(transport_->Start().ok());
  const auto send = [&](const MessageView& message) {
    return transport_->Send(2, 0, message, holds_.Next());
  };
  for (int type = 0; type < 256; ++type) {
    const auto message_type = static_cast<MessageType>(type);
    if (type < kMessageTypeCount && !IsLocalOnly(message_type)) continue;
    EXPECT_EQ(send(TestMessage(message_type)), SendResult::kLocalOnlyType) << type;
  }
  EXPECT_EQ(send(TestAppend(1, std::string(64 * 1024, 'x')).view()), SendResult::kTooLarge);

  MessageView message = TestMessage(MessageType::kApp);
  const std::vector<EntryView> entries(11);
  message.entries = entries;
  EXPECT_EQ(send(message), SendResult::kTooLarge);

  message = TestMessage(MessageType::kVote);
  message.zero_fields = 1 << 4;  // Contradicts the term, which is 7.
  EXPECT_EQ(send(message), SendResult::kMalformed);
  message.zero_fields = 1 << 15;  // There is no such field.
  EXPECT_EQ(send(message), SendResult::kMalformed);

  message = TestMessage(MessageType::kApp);
  EntryView entry;
  entry.type = static_cast<EntryType>(3);
  message.entries = absl::MakeConstSpan(&entry, 1);
  EXPECT_EQ(send(message), SendResult::kMalformed);

  message = TestMessage(MessageType::kVote);
  message.unknown_fields = "\x08";  // An incomplete field.
  EXPECT_EQ(send(message), SendResult::kMalformed);
  EXPECT_EQ(holds_.released(), 0);
}

TEST_F(TransportTest, PollAndWaitFdFailInThreadMode) {
  Create();
  ASSERT_TRUE(transport_->Start().ok());
  EXPECT_EQ(transport_->Poll(absl::InfinitePast()), -1);
  EXPECT_EQ(transport_->WaitFd(), -1);
}

TEST_F(TransportTest, SendResultsHaveNames) {
  EXPECT_STREQ(SendResultName(SendResult::kAccepted), "accepted");
  EXPECT_STREQ(SendResultName(SendResult::kMalformed), "malformed");
  EXPECT_STREQ(SendResultName(static_cast<SendResult>(200)), "unknown");
}

TEST_F(TransportTest, EmptyMemoryCannotBeRegistered) {
  Create();
  ExpectSays(transport_->RegisterMemory({}).status(), absl::StatusCode::kInvalidArgument,
             {"no memory"});
  char memory[64];
  auto registration = transport_->RegisterMemory(absl::MakeSpan(memory));
  ASSERT_TRUE(registration.ok());
  EXPECT_FALSE((*registration)->registered());
}

TEST_F(TransportTest, StatusSaysWhyThereIsNoRdma) {
  const auto reason = [&](const Options& options) {
    Create(options);
    EXPECT_TRUE(transport_->AddPeer(2, {}).ok() && transport_->Start().ok());
    WaitUntil([&] { return !transport_->Describe().peers.empty(); });
    return transport_->Describe().peers.at(0).rdma_text;
  };
  Options options = GoodOptions();
  EXPECT_NE(reason(options), "");
  options.link_policy = LinkPolicy::kGrpc;
  EXPECT_EQ(reason(options), "link_policy is grpc");
}

TEST_F(TransportTest, PayloadPoolCanBeUsedWithoutRdma) {
  Create();
  const absl::Span<char> buffer = transport_->payload_pool()->Allocate(100);
  ASSERT_GE(buffer.size(), 100u);
  transport_->payload_pool()->Free(buffer.data());
}

TEST_F(TransportTest, StatusHasTheExpiryOfTheCertificate) {
  Options options = GoodOptions();
  WriteCertificates(TestCa().IssueNode(1), "expiry", &options);
  Create(options);
  EXPECT_GT(transport_->Describe().certificate_expires_s, absl::ToUnixSeconds(absl::Now()));
}

TEST_F(TransportTest, OptionsSwitchOnRecordingAndCompression) {
  const TestDirectory directory;
  Options options = GoodOptions();
  options.compression = Compression::kOn;
  options.node_id = 2;
  RecordingRaft other_raft;
  const auto other = Transport::Create(options, &other_raft);
  ASSERT_TRUE(other.ok() && (*other)->AddPeer(1, {}).ok() && (*other)->Start().ok());
  options.node_id = 1;
  options.record_directory = directory.Path("");
  Create(options);
  ASSERT_TRUE(transport_->AddPeer(2, {(*other)->listen_address()}).ok());
  ASSERT_TRUE(transport_->Start().ok());
  ASSERT_TRUE(raft_.WaitFor([](const Recorded& seen) { return !seen.up.empty(); }));
  const TestAppend append(1, std::string(100'000, 'x'));
  ASSERT_EQ(transport_->Send(2, 0, append.view()), SendResult::kAccepted);
  EXPECT_TRUE(WaitUntil([&] { return other_raft.MessageCount() == 1; }));
  EXPECT_EQ(transport_->Describe().peers.at(0).compression.messages, 1u);
  transport_.reset();
  EXPECT_FALSE(directory.Names().empty());
}

}  // namespace
}  // namespace hawser

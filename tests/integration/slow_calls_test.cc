// Tests that nothing outside blocks the event loop: each call that can wait for a disk, a pipe or
// the name service is slow once, and other nodes still get responses in the meantime.

#include "tests/support/slow_calls.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/log.h"
#include "base/one_thread.h"
#include "tests/support/recording_raft.h"
#include "tests/support/store_at.h"
#include "tests/support/test_certificates.h"
#include "tests/support/test_directory.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"
#include "transport/content_io.h"
#include "transport/transport.h"

namespace hawser {
namespace {

// Responds to heartbeats, counts the responses, and stores snapshots.
class Raft : public RecordingRaft {
 public:
  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override {
    if (message.type == MessageType::kHeartbeat) {
      transport->Send(from, group, TestMessage(MessageType::kHeartbeatResp, 1));
    } else if (message.type == MessageType::kHeartbeatResp) {
      ++responses;
    }
  }
  std::unique_ptr<ContentWriter> OnSnapshot(NodeId /*from*/, GroupId /*group*/,
                                            const MessageView& /*message*/) override {
    return StoreAt(snapshot, disk.executor());
  }

  Transport* transport = nullptr;
  std::string snapshot;
  std::atomic<size_t> responses{0};
  OneThread disk;
};

// A node that uses certificates, a recorder and a disk.
struct Node {
  Node(NodeId id, const TestCa& ca) : id(id) {
    options.node_id = id;
    options.cluster_id = "test";
    options.peer_silent_ms = 10000;
    options.tuning.tls_reload_ms = 10;
    options.record_directory = directory.Path("");
    raft.snapshot = directory.Path("snapshot");
    WriteCertificates(ca.IssueNode(id), absl::StrCat("slow", id), &options);
    transport = *Transport::Create(options, &raft);
    raft.transport = transport.get();
  }

  bool IsUp() const {
    const TransportStatus status = transport->Describe();
    return status.peers.size() == 1 && status.peers[0].state == PeerState::kUp;
  }

  const NodeId id;
  const TestDirectory directory;
  Options options;
  Raft raft;
  std::unique_ptr<Transport> transport;
};

class SlowCallsTest : public ::testing::Test {
 protected:
  void Connect(absl::string_view host) {
    const std::string& address = b_.transport->listen_address();
    ASSERT_TRUE(b_.transport->AddPeer(1, {}).ok());
    ASSERT_TRUE(
        a_.transport->AddPeer(2, {absl::StrCat(host, address.substr(address.rfind(':')))}).ok());
    for (Node* node : {&a_, &b_}) ASSERT_TRUE(node->transport->Start().ok());
    ASSERT_TRUE(WaitUntil([&] { return a_.IsUp() && b_.IsUp(); }));
  }

  const TestCa ca_;
  Node a_{1, ca_};
  Node b_{2, ca_};
};

TEST_F(SlowCallsTest, OtherNodesGetResponsesMeanwhile) {
  Connect("127.0.0.1");
  std::atomic<bool> ended{false};
  std::thread heartbeats([&] {
    while (!ended) {
      b_.transport->Send(1, 0, TestMessage(MessageType::kHeartbeat, 1));
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  });
  a_.directory.Write("source", std::string(1000000, 'x'));
  {
    const SlowCalls calls([&] { return b_.raft.responses.load(); });
    // The node has another peer, whose name is looked up.
    ASSERT_TRUE(a_.transport->AddPeer(3, {"localhost:1"}).ok());
    Log(LogLevel::kInfo, "this line is written to stderr");
    const uint64_t connects = a_.transport->Describe().peers[0].connects;
    for (Node* node : {&a_, &b_}) {
      WriteCertificates(ca_.IssueNode(node->id), absl::StrCat("slow", node->id), &node->options);
    }
    std::atomic<int> status{-1};
    a_.transport->SendSnapshot(
        2, 0, TestSnapshot("").view(),
        ReadFile(a_.directory.Path("source"), a_.raft.disk.executor()), absl::InfiniteFuture(),
        [&](const CallResult& result) { status = static_cast<int>(result.status); });
    EXPECT_TRUE(WaitUntil([&] { return status == static_cast<int>(CallStatus::kOk); })) << status;
    // The new certificates need a new link, which is recorded to new files.
    EXPECT_TRUE(WaitUntil([&] { return a_.transport->Describe().peers[0].connects > connects; }));
    EXPECT_TRUE(WaitUntil([&] { return calls.waiting() == 0; }));
    EXPECT_EQ(absl::StrJoin(calls.blocking(), " "), "");
    const std::vector<std::string> slow = calls.slow();
    for (const char* name : {"getaddrinfo", "stat", "fopen", "open", "pwrite", "fsync", "write"}) {
      EXPECT_NE(std::find(slow.begin(), slow.end(), name), slow.end()) << name;
    }
  }
  ended = true;
  heartbeats.join();
  EXPECT_EQ(b_.raft.Seen().downs.size(), 0u);
}

TEST_F(SlowCallsTest, StopDoesNotWait) {
  Connect("127.0.0.1");
  const SlowCalls calls([] { return 0; });
  ASSERT_TRUE(WaitUntil([&] { return calls.waiting() > 0; }));
  a_.transport->Stop(absl::ZeroDuration());
  b_.transport->Stop(absl::ZeroDuration());
  EXPECT_GT(calls.waiting(), 0u);
}

}  // namespace
}  // namespace hawser

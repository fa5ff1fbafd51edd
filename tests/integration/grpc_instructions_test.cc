// Instructions per commit over a gRPC link.
//
// The nodes have a clock that stands still while instructions are counted: counting takes much
// longer than running, and pings would be counted as well.

#include <gtest/gtest.h>

#include <cstdint>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/support/instruction_counter.h"
#include "transport/link/grpc/grpc_provider.h"
#include "transport/link/poller.h"
#include "transport/node/node.h"

namespace hawser {
namespace {

class ManualClock final : public Clock {
 public:
  int64_t NowNs() const override { return runs ? SystemClock()->NowNs() : now_ns; }

  int64_t now_ns = 1000000000;
  bool runs = false;
};

// An EpollPoller on a ManualClock. Never waits.
class ManualPoller final : public Poller {
 public:
  explicit ManualPoller(const Clock* clock) : clock_(clock), epoll_(*EpollPoller::Create()) {}

  absl::Status Watch(int descriptor, uint32_t events, DescriptorEvents* user) override {
    return epoll_->Watch(descriptor, events, user);
  }
  void Forget(int descriptor, DescriptorEvents* user) override { epoll_->Forget(descriptor, user); }
  int Wait(int64_t /*deadline_ns*/) override { return epoll_->Wait(0); }
  bool woken() const override { return epoll_->woken(); }
  int Dispatch() override { return epoll_->Dispatch(); }
  void Wake() override { epoll_->Wake(); }
  int descriptor() const override { return epoll_->descriptor(); }
  void SetTimer(int64_t /*deadline_ns*/) override {}
  int64_t NowNs() const override { return clock_->NowNs(); }

 private:
  const Clock* const clock_;
  const std::unique_ptr<EpollPoller> epoll_;
};

// Responds to appends and remembers the newest response.
class RespondingRaft final : public RaftHandler {
 public:
  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease) override {
    if (message.type == MessageType::kAppResp) {
      responded = message.index;
      return;
    }
    MessageView response;
    response.type = MessageType::kAppResp;
    response.term = 7;
    response.index = message.index + 1;
    node->Send(from, group, response, {});
  }
  void OnUnreachable(NodeId, const LossReport&) override {}
  void OnPeerChange(NodeId, bool is_up, LinkKind, CloseReason) override { up = is_up; }

  Node* node = nullptr;
  uint64_t responded = 0;
  bool up = false;
};

class Member {
 public:
  Member(NodeId id, const Clock* clock) : poller_(clock) {
    Options options;
    options.node_id = id;
    options.cluster_id = "test";
    options.loop_mode = LoopMode::kPoll;
    grpc_ = *GrpcProvider::Create(options, &poller_);
    links_ = std::make_unique<LinkPoller>(&poller_, std::vector<LinkProvider*>{grpc_.get()});
    NodeParts parts;
    parts.handler = &raft;
    parts.links = links_.get();
    parts.grpc = grpc_.get();
    parts.clock = clock;
    parts.incarnation = id;
    node = std::make_unique<Node>(options, parts);
    raft.node = node.get();
  }
  const std::string& address() const { return grpc_->listen_address(); }

 private:
  ManualPoller poller_;
  std::unique_ptr<GrpcProvider> grpc_;
  std::unique_ptr<LinkPoller> links_;

 public:
  RespondingRaft raft;
  std::unique_ptr<Node> node;
};

class GrpcInstructionsTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(a_.node->AddPeer(2, {b_.address()}).ok());
    ASSERT_TRUE(b_.node->AddPeer(1, {}).ok());
    ASSERT_TRUE(a_.node->Start().ok());
    ASSERT_TRUE(b_.node->Start().ok());
    for (int i = 0; i < 1000000 && !(a_.raft.up && b_.raft.up); ++i) Turns();
    ASSERT_TRUE(a_.raft.up && b_.raft.up);
  }
  void TearDown() override {
    // Stop waits until links have sent their last frames, or some time has passed.
    clock_.runs = true;
    a_.node->Stop(0);
    b_.node->Stop(0);
  }

  void Turns() {
    clock_.now_ns += 1000;
    a_.node->Turn(0);
    b_.node->Turn(0);
  }

  // Replicates one entry of 64 bytes from node 1 to node 2.
  void Commit() {
    entry_.data = data_;
    entry_.term = append_.term = append_.log_term = 7;
    append_.type = MessageType::kApp;
    append_.index = append_.commit = index_;
    entry_.index = ++index_;
    append_.entries = absl::MakeConstSpan(&entry_, 1);
    a_.node->Send(2, 0, append_, {});
    a_.node->Turn(0);
    b_.node->Turn(0);
    a_.node->Turn(0);
  }

  ManualClock clock_;
  Member a_{1, &clock_};
  Member b_{2, &clock_};
  const std::string data_ = std::string(64, 'x');
  EntryView entry_;
  MessageView append_;
  uint64_t index_ = 0;
};

TEST_F(GrpcInstructionsTest, CommitTakesFewInstructions) {
  if (!InstructionsMatter()) GTEST_SKIP() << "only with --config=opt";
  for (int i = 0; i < 1000; ++i) {
    Commit();
    clock_.now_ns += 1000;
  }
  ASSERT_EQ(a_.raft.responded, index_);
  constexpr int kCommits = 2;
  const int64_t instructions = CountInstructions([this] {
    for (int i = 0; i < kCommits; ++i) Commit();
  });
  if (instructions < 0) GTEST_SKIP() << "cannot count instructions here";
  std::printf("instructions per commit, both nodes: %.0f\n",
              static_cast<double>(instructions) / kCommits);
  EXPECT_LE(instructions, kCommits * 10500);
}

}  // namespace
}  // namespace hawser

// Tests what a follower of the real libraft commits when an append ends before the commit index.

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/adapters/libraft/raft_node.h"
#include "tests/support/recording_raft.h"

namespace hawser::libraft {
namespace {

using ::testing::ElementsAre;

// Server 1 has stored three entries of term 1. The leader of term 3 has another third entry, and
// has committed it. A plain transport plays both leaders, and does not limit the commit index.
class CutAppendTest : public testing::Test {
 protected:
  void SetUp() override {
    RaftNode::Settings settings;
    settings.io.transport.cluster_id = "test";
    settings.snapshot_threshold = 4;
    settings.snapshot_trailing = 1;
    follower_ = std::make_unique<RaftNode>(&loop_, 1, settings);
    follower_->Start();
    Options options;
    options.node_id = 2;
    options.cluster_id = "test";
    options.loop_mode = LoopMode::kPoll;
    leader_ = *Transport::Create(options, &responses_);
    ASSERT_TRUE(leader_->AddPeer(1, {follower_->address()}).ok() && leader_->Start().ok());
    Await([&] { return !responses_.up.empty(); });
    Append(/*term=*/1, /*index=*/0,
           {Entry(1, "first   "), Entry(1, "second  "), Entry(1, "lost    ")},
           /*commit=*/0);
  }

  static EntryView Entry(uint64_t term, absl::string_view data) {
    EntryView entry;
    entry.term = term;
    entry.data = data;
    return entry;
  }
  void Await(const std::function<bool()>& done) {
    EXPECT_TRUE(loop_.RunUntil([&] {
      leader_->Poll(absl::InfinitePast());
      return done();
    }));
  }
  // Sends the entries after `index`, whose entry has the term 1, and waits for the response.
  void Append(uint64_t term, uint64_t index, std::vector<EntryView> entries, uint64_t commit) {
    MessageView view;
    view.type = MessageType::kApp;
    view.from = 2;
    view.to = 1;
    view.term = term;
    view.index = index;
    view.log_term = index == 0 ? 0 : 1;
    view.commit = commit;
    for (EntryView& entry : entries) entry.index = ++index;
    view.entries = entries;
    const size_t before = responses_.messages.size();
    ASSERT_EQ(leader_->Send(1, 0, view), SendResult::kAccepted);
    Await([&] { return responses_.messages.size() > before; });
  }
  // Expects that the follower has applied the common entries, and applies the leader's third entry
  // without a further message.
  void ExpectEntriesOfLeader() {
    ASSERT_THAT(follower_->applied(), ElementsAre("first   ", "second  "));
    Append(/*term=*/3, /*index=*/2, {Entry(2, "third   ")}, /*commit=*/3);
    Await([&] { return follower_->applied().size() == 3; });
    EXPECT_THAT(follower_->applied(), ElementsAre("first   ", "second  ", "third   "));
  }

  TestLoop loop_;
  std::unique_ptr<RaftNode> follower_;
  OneThreadRaft responses_;
  std::unique_ptr<Transport> leader_;
};

TEST_F(CutAppendTest, EntryAfterTheEndOfAnAppendIsNotCommitted) {
  Append(/*term=*/3, /*index=*/1, {Entry(1, "second  ")}, /*commit=*/3);
  ExpectEntriesOfLeader();
}

TEST_F(CutAppendTest, EntryAfterAnEmptyAppendIsNotCommitted) {
  Append(/*term=*/3, /*index=*/2, {}, /*commit=*/3);
  ExpectEntriesOfLeader();
}

TEST_F(CutAppendTest, FirstAppendAfterASnapshotIsNotStoredAgain) {
  Append(/*term=*/1, /*index=*/3, {Entry(1, "fourth  ")}, /*commit=*/4);
  const raft& server = *follower_->server();
  Await([&] { return SnapshotIndexOf(server) == 4 && !HandlesSnapshot(server); });
  Append(/*term=*/1, /*index=*/0, {Entry(1, "first   ")}, /*commit=*/1);
  Append(/*term=*/1, /*index=*/4, {Entry(1, "fifth   ")}, /*commit=*/5);
  Await([&] { return follower_->applied().size() == 5; });
  EXPECT_THAT(follower_->applied(),
              ElementsAre("first   ", "second  ", "lost    ", "fourth  ", "fifth   "));
}

}  // namespace
}  // namespace hawser::libraft

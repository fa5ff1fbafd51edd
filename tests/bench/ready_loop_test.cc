#include "bench/replication/ready_loop.h"

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "bench/replication/ready_thread.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/bench/default_workload.h"

namespace hawser::bench {
namespace {

using ::testing::HasSubstr;

// A follower of four groups on two threads, whose appends the test steps itself.
class ReadyFollowerTest : public testing::Test {
 protected:
  ReadyFollowerTest() {
    *setup_.mutable_workload() = DefaultWorkload();
    setup_.mutable_workload()->set_groups(4);
    setup_.mutable_workload()->set_threads(2);
    // NOLINTNEXTLINE(performance-unnecessary-value-param): MakeReadyNetwork has this signature.
    const auto keep_step = [](const bench::Setup&, ReadyNetwork::Step step, FailFn) {
      step_ = std::move(step);
      return std::unique_ptr<ReadyNetwork>();
    };
    follower_ =
        NewReadyFollower(setup_, keep_step, [this](const std::string& why) { error_ = why; });
  }

  // Returns the append with the entry `number`, from 1, of the group 0 or 2.
  raftpb::Message Append(uint64_t group, uint64_t number) const {
    raftpb::Message append;
    append.set_index(ThreadGroups(setup_, 0, nullptr).BaseIndexAt(group / 2) + number - 1);
    raftpb::Entry* const entry = append.add_entries();
    entry->set_index(append.index() + 1);
    entry->set_data(std::string(64, 'x'));
    StampData(group, entry->index(), entry->mutable_data());
    return append;
  }

  static inline ReadyNetwork::Step step_;
  bench::Setup setup_;
  std::string error_;
  std::unique_ptr<FollowerSide> follower_;
};

TEST_F(ReadyFollowerTest, GroupsMayOvertakeEachOtherButNotSkipAnEntry) {
  step_(0, 2, Append(2, 1));
  step_(0, 2, Append(2, 2));
  step_(0, 0, Append(0, 1));
  EXPECT_EQ(error_, "");
  step_(0, 0, Append(0, 3));
  EXPECT_THAT(error_, HasSubstr("expected previous index 1, got 2"));
}

TEST_F(ReadyFollowerTest, EachChangedByteIsAnError) {
  for (uint64_t place = 0; place < 64; ++place) {
    raftpb::Message append = Append(2, place + 1);
    (*append.mutable_entries(0)->mutable_data())[place] ^= 1;
    step_(0, 2, append);
    EXPECT_THAT(std::exchange(error_, ""), HasSubstr("of group 2 has wrong data")) << place;
  }
}

}  // namespace
}  // namespace hawser::bench

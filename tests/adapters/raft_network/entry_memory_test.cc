// Tests that the Raft's copy of a large entry stays within the free memory of a container.

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "raftpb/hawser_raftpb.pb.h"
#include "tests/adapters/raft_network/lone_groups.h"
#include "tests/support/imitated_container.h"

namespace hawser::raft_network_internal {
namespace {

using raftpb::Message;

TEST(EntryMemoryTest, EntriesThatHaveWaitedTogetherAreDroppedWhenTheContainerIsFull) {
  constexpr size_t kMiB = size_t{1} << 20;
  const std::string data(40 * kMiB, 'x');
  const ImitatedContainer container(130 * kMiB);
  std::vector<Message> log;
  RaftCallbacks<Message> raft;
  raft.step = [&](Message message) { log.push_back(std::move(message)); };
  LoneGroups<Message> lone(/*node=*/2, /*group=*/0, raft);

  EntryView entry;
  entry.data = data;
  MessageView append;
  append.type = MessageType::kApp;
  append.entries = {&entry, 1};
  for (int i = 0; i < 4; ++i) lone.groups.OnMessage(1, 0, append, Lease());
  lone.groups.Deliver(0, 0);
  EXPECT_EQ(log.size(), 1);
  EXPECT_FALSE(container.IsExceeded());
}

}  // namespace
}  // namespace hawser::raft_network_internal

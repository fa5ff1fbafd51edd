// Tests that the Raft's copy of a large entry stays within the free memory of a container.

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "adapters/raft_network/raft_groups.h"
#include "raftpb/hawser_raftpb.pb.h"
#include "tests/support/imitated_container.h"

namespace hawser::raft_network_internal {
namespace {

using raftpb::Message;

TEST(EntryMemoryTest, EntriesThatHaveWaitedTogetherAreDroppedWhenTheContainerIsFull) {
  constexpr size_t kMiB = size_t{1} << 20;
  const std::string data(40 * kMiB, 'x');
  const ImitatedContainer container(130 * kMiB);
  const Options options;
  const std::unique_ptr<Transport> no_transport;
  const NodeOf no_node_of;
  Inboxes<Message> inboxes(/*threads=*/1, nullptr, /*keeps_unknown=*/false);
  RemovalNotices<Message> notices(&inboxes);
  Warnings warnings(&options);
  Receiver<Message, DefaultFields<Message>> receiver(
      {&options, &no_transport, &inboxes, &notices, &warnings}, /*threads=*/1, nullptr);
  std::vector<Message> log;
  RaftCallbacks<Message> raft;
  raft.step = [&](Message message) { log.push_back(std::move(message)); };
  inboxes.Add(std::make_shared<Replica<Message>>(/*group=*/0, /*id=*/2, 0, raft, &no_node_of));

  EntryView entry;
  entry.data = data;
  MessageView append;
  append.type = MessageType::kApp;
  append.entries = {&entry, 1};
  for (int i = 0; i < 4; ++i) receiver.OnMessage(1, 0, append, Lease());
  receiver.Deliver(0, {});
  EXPECT_EQ(log.size(), 1);
  EXPECT_FALSE(container.IsExceeded());
}

}  // namespace
}  // namespace hawser::raft_network_internal

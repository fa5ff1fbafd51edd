#ifndef HAWSER_TESTS_ADAPTERS_RAFT_NETWORK_LONE_GROUPS_H_
#define HAWSER_TESTS_ADAPTERS_RAFT_NETWORK_LONE_GROUPS_H_

// A Groups without a node, to which a test passes the events of the transport.

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <utility>

#include "adapters/raft_network/core/groups.h"
#include "adapters/raft_network/internal/converted_raft.h"

namespace hawser::raft_network_internal {

// Has one thread, and the replica of one group.
template <typename Message>
struct LoneGroups {
  LoneGroups(NodeId node, GroupId group, RaftCallbacks<Message> raft) {
    Options options;
    options.node_id = node;
    groups.Configure(options);
    if (!raft.step) raft.step = [](const Message&) {};
    raft.report_unreachable = [](uint64_t) {};
    raft.report_snapshot = [](uint64_t, bool) {};
    raft.on_removed = [] {};
    PlainCallbacks callbacks = TakePlainCallbacks(&raft);
    auto converted = std::make_unique<ConvertedRaft<Message, Fields>>(&raft, &spare);
    EXPECT_TRUE(groups.AddGroup(group, 0, std::move(callbacks), std::move(converted)).ok());
  }

  using Fields = DefaultFields<Message>;

  SpareEntries<Message, Fields> spare;
  Groups groups{GroupSettings()};
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_TESTS_ADAPTERS_RAFT_NETWORK_LONE_GROUPS_H_

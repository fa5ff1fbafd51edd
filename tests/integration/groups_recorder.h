#ifndef HAWSER_TESTS_INTEGRATION_GROUPS_RECORDER_H_
#define HAWSER_TESTS_INTEGRATION_GROUPS_RECORDER_H_

// A node with RaftGroups whose Rafts only record what they get.

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "adapters/raft_network/raft_groups.h"
#include "tests/integration/raft_recorder.h"
#include "tests/support/wait_until.h"

namespace hawser::raft_recorder {

using Groups = RaftGroups<PlainMessage>;

struct Lists {
  std::vector<uint64_t> voters = {}, learners = {}, voters_outgoing = {}, learners_next = {};
};

inline PlainMessage Plain(MessageType type, uint64_t from, uint64_t to, uint64_t index = 0) {
  return {static_cast<uint8_t>(type), to, from, /*term=*/2, 0, index, 0, false, 0, {}, {}, {}};
}

// What the Raft of one group has got.
struct Replica {
  Groups::Raft Callbacks(uint64_t id = 0) {
    Groups::Raft raft = {[this](PlainMessage message) { messages.push_back(std::move(message)); },
                         [this](uint64_t replica) { unreachable.push_back(replica); },
                         [this](uint64_t, bool succeeded) { results.push_back(succeeded); },
                         [this] { ++removals; }};
    raft.replica = id;
    return raft;
  }

  std::vector<uint64_t> Indexes() const {
    std::vector<uint64_t> indexes;
    indexes.reserve(messages.size());
    for (const PlainMessage& message : messages) indexes.push_back(message.index);
    return indexes;
  }

  std::vector<PlainMessage> messages;
  std::vector<uint64_t> unreachable;
  std::vector<bool> results;
  int removals = 0;
};

struct GroupsNode {
  explicit GroupsNode(const Options& options, Groups::Settings settings = {})
      : id(options.node_id), threads(settings.threads), network(std::move(settings)) {
    EXPECT_TRUE(network.Start(options, {}).ok());
  }

  void Add(GroupId group, int thread = 0, uint64_t replica = 0) {
    EXPECT_TRUE(network.AddGroup(group, thread, replicas[group].Callbacks(replica)).ok());
  }

  void ConnectTo(GroupsNode* other) { Connect(&network, id, &other->network, other->id); }

  // Returns true when the event loop of `to` has got `count` messages of this node.
  bool AwaitAcknowledged(NodeId to, uint64_t count) {
    return WaitUntil(
        [&] { return PeerOf(network.transport(), to).ledger.acknowledged.messages >= count; });
  }

  const NodeId id;
  const int threads;
  std::map<GroupId, Replica> replicas;
  Groups network;
};

// Delivers for all threads of `nodes` on the thread of the test, until `done`.
inline bool DeliverUntil(const std::vector<GroupsNode*>& nodes, const std::function<bool()>& done) {
  return WaitUntil([&] {
    for (GroupsNode* const node : nodes) {
      for (int thread = 0; thread < node->threads; ++thread) node->network.Deliver(thread);
    }
    return done();
  });
}

}  // namespace hawser::raft_recorder

#endif  // HAWSER_TESTS_INTEGRATION_GROUPS_RECORDER_H_

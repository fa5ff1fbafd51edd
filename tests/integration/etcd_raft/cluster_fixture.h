#ifndef HAWSER_TESTS_INTEGRATION_ETCD_RAFT_CLUSTER_FIXTURE_H_
#define HAWSER_TESTS_INTEGRATION_ETCD_RAFT_CLUSTER_FIXTURE_H_

// The fixture of the tests that run etcd-raft over RaftGroups.

#include <gtest/gtest.h>

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "tests/integration/etcd_raft/conf_changes.h"
#include "tests/integration/etcd_raft/history.h"
#include "tests/integration/etcd_raft/node.h"
#include "tests/support/test_directory.h"

namespace hawser::etcd_raft {

// Runs all nodes on the thread of the test, so their Rafts do not tick while the machine stalls.
// A History checks each state of each replica. The Rafts can have election timers, so each step
// tolerates a change of leader. After a failure, the steps do nothing.
class ClusterFixture : public ::testing::Test {
 protected:
  ClusterFixture();
  ~ClusterFixture() override;

  // --- Nodes ---

  // Starts the nodes from their directories, on new ports.
  void Start(const std::vector<NodeId>& nodes);
  void Stop(NodeId node) { nodes_.erase(node); }
  // Stops a node, and drops the messages for it until its next start. They would otherwise wait,
  // and could spare it a snapshot.
  void StopAndDropMessages(NodeId node);
  void Restart(const std::vector<NodeId>& nodes);
  std::filesystem::path DirectoryOf(NodeId node) const;
  int LogLinesWith(absl::string_view text);

  // Returns null unless the node runs, and has a replica of the group.
  Replica* Find(NodeId node, GroupId group);
  // Returns a replica that must exist.
  Replica& At(NodeId node, GroupId group);
  // Returns the leader with the highest term, or null.
  Replica* Leader(GroupId group);

  // --- Time ---

  // Runs all nodes that are not in `paused_`, until `done` holds. Returns false after a deadline.
  [[nodiscard]] bool RunUntil(const std::function<bool()>& done);
  void RunTicks(int count);
  // Runs `action` on the leader, and again after a pause, until `done` holds.
  [[nodiscard]] bool Insist(GroupId group, const std::function<void(Replica&)>& action,
                            const std::function<bool()>& done);

  // --- Steps, which return when they have taken effect ---

  // Creates a group, whose first voter leads.
  void CreateGroup(GroupId group, const std::vector<NodeId>& voters);
  // Commits `command` at least once.
  void Write(GroupId group, const std::string& command);
  // Commits a change of one replica.
  void Change(GroupId group, const raftpb::ConfChangeV2& change);
  void Lead(GroupId group, NodeId node);
  // Waits until each member whose node runs has applied all entries, and compares its state.
  void ExpectEqualStates(GroupId group);
  // Lets each member whose node runs take a snapshot of all entries, and compact its log.
  void CompactLogs(GroupId group);

  // These three fields apply to the nodes that start afterwards.
  Options options_;
  ReplicaSettings settings_;
  OpenState open_state_;

  History history_;
  std::map<NodeId, std::unique_ptr<Node>> nodes_;  // Those that run.
  std::set<NodeId> paused_;

 private:
  const TestDirectory directory_;
  std::mutex log_mutex_;
  std::vector<std::string> log_;
  int64_t ticks_ = 0;
  absl::Time next_tick_;
};

}  // namespace hawser::etcd_raft

#endif  // HAWSER_TESTS_INTEGRATION_ETCD_RAFT_CLUSTER_FIXTURE_H_

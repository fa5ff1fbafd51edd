#ifndef HAWSER_TESTS_INTEGRATION_ETCD_RAFT_RAW_NODE_H_
#define HAWSER_TESTS_INTEGRATION_ETCD_RAFT_RAW_NODE_H_

// Lets C++ use the real etcd-raft as if it were a port.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "raftpb/hawser_raftpb.pb.h"
#include "tests/integration/etcd_raft/child_process.h"

namespace hawser::etcd_raft {

struct RaftConfig {
  std::string version = "3_6";             // Or "3_5".
  int election_ticks = 30;                 // A leader sends heartbeats at each tick.
  bool check_quorum = true;                // CheckQuorum and PreVote.
  int window = 256;                        // MaxInflightMsgs.
  uint64_t append_bytes_max = UINT64_MAX;  // MaxSizePerMsg.
};

struct RaftStatus {
  uint64_t term = 0;
  uint64_t leader = 0;
  uint64_t last_index = 0;  // Of the saved entries.
};

// The entries and the state that the log needs stay in the server until SaveReady.
struct Ready {
  std::optional<raftpb::Snapshot> snapshot;
  std::vector<raftpb::Message> messages;
  std::vector<raftpb::Entry> committed_entries;
};

// One RawNode of etcd-raft with its log. It runs in a process of its own (server/), so that
// sanitizers need not know Go's runtime. A method without a comment is that of etcd-raft. An error
// or a panic of the Raft aborts the test. Not thread-safe.
class RawNode {
 public:
  // Opens or creates the file `log`. The Raft replays the committed entries behind its snapshot.
  RawNode(uint64_t id, const std::string& log, const RaftConfig& config);

  void Bootstrap(const std::vector<uint64_t>& voters);
  // Stores both arguments in an empty log, and restarts the Raft from that log.
  void Initialize(const raftpb::Snapshot& snapshot, const raftpb::HardState& state);
  void Tick();
  void Campaign();
  void TransferLeader(uint64_t to);
  void Step(const raftpb::Message& message);
  void Propose(const std::string& data);
  void ProposeConfChange(const raftpb::ConfChangeV2& change);
  raftpb::ConfState ApplyConfChange(const raftpb::Entry& entry);
  void ReportUnreachable(uint64_t peer);
  void ReportSnapshot(uint64_t peer, bool succeeded);
  RaftStatus Status();
  raftpb::HardState HardState();
  // Returns the last index that `peer` has confirmed to this leader.
  uint64_t Matched(uint64_t peer);

  // Returns nothing if there is no Ready. Otherwise, SaveReady and Advance must follow.
  std::optional<Ready> TakeReady();
  // Stores the snapshot, the entries and the state of the Ready in the log.
  void SaveReady();
  void Advance();

  // Returns the snapshot in the log. Its index is 0 if there is none.
  raftpb::Snapshot Snapshot();
  void CreateSnapshot(uint64_t index, const raftpb::ConfState& members, const std::string& data);
  void Compact(uint64_t index);

 private:
  // server/record.go has the format of both.
  using Request = std::vector<absl::string_view>;
  using Response = std::vector<std::string>;

  Response Call(const Request& request);
  // Calls an operation after which the Raft can have a Ready.
  Response Change(const Request& request);

  ChildProcess server_;
  std::string encoded_request_;  // Keeps its memory, because sanitizers make allocations slow.
  bool may_have_ready_ = true;
};

}  // namespace hawser::etcd_raft

#endif  // HAWSER_TESTS_INTEGRATION_ETCD_RAFT_RAW_NODE_H_

#ifndef HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_MESSAGES_H_
#define HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_MESSAGES_H_

// The messages of the member's Raft, as plain structs with the fields and numbers of etcd-raft.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

namespace hawser::situations {

struct Entry {
  enum Type { kNormal = 0, kChange = 2 };

  Type type = kNormal;
  uint64_t term = 0;
  uint64_t index = 0;
  std::string data = {};
  std::string context = {};  // Identifies a forwarded proposal.
};

struct ConfState {
  std::vector<uint64_t> voters;
  std::vector<uint64_t> voters_outgoing;
};

struct Snapshot {
  struct Metadata {
    ConfState conf_state;
    uint64_t index = 0;
    uint64_t term = 0;
  };

  std::string data;
  Metadata metadata;
};

struct Message {
  enum Type {
    MsgProp = 2,
    MsgApp = 3,
    MsgAppResp = 4,
    MsgVote = 5,
    MsgVoteResp = 6,
    MsgSnap = 7,
    MsgHeartbeat = 8,
    MsgHeartbeatResp = 9,
    MsgTimeoutNow = 14,
    MsgReadIndex = 15,
    MsgReadIndexResp = 16,
    MsgPreVote = 17,
    MsgPreVoteResp = 18,
  };

  Type type = MsgProp;
  uint64_t to = 0;
  uint64_t from = 0;
  uint64_t term = 0;
  uint64_t log_term = 0;
  uint64_t index = 0;
  std::vector<Entry> entries = {};
  uint64_t commit = 0;
  Snapshot snapshot = {};
  bool reject = false;
  uint64_t reject_hint = 0;
  std::string context = {};
};

// Returns the incoming and the outgoing voters.
inline std::set<uint64_t> VotersOf(const ConfState& members) {
  std::set<uint64_t> ids(members.voters.begin(), members.voters.end());
  ids.insert(members.voters_outgoing.begin(), members.voters_outgoing.end());
  return ids;
}

// True if `agrees` holds for a majority of the voters, and of the outgoing voters.
inline bool HasQuorum(const ConfState& members, const std::function<bool(uint64_t)>& agrees) {
  const auto has_majority = [&](const std::vector<uint64_t>& ids) {
    return 2 * static_cast<size_t>(std::count_if(ids.begin(), ids.end(), agrees)) > ids.size();
  };
  return has_majority(members.voters) &&
         (members.voters_outgoing.empty() || has_majority(members.voters_outgoing));
}

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_MESSAGES_H_

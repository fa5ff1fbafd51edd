// The methods that only members with earlier releases of Hawser need.

#include <utility>

#include "absl/status/status.h"
#include "adapters/libraft/large_entry_sender.h"
#include "adapters/libraft/libraft.h"
#include "adapters/libraft/raft_messages.h"
#include "adapters/libraft/raft_network.h"

namespace hawser::libraft {

bool LargeEntrySender::MajorityRefuses(const raft_append_entries& append) const {
  const raft_configuration& configuration = server().configuration;
  unsigned voters = 0;
  unsigned refusing = 0;
  for (unsigned i = 0; i < configuration.n; ++i) {
    if (configuration.servers[i].role != RAFT_VOTER) continue;
    ++voters;
    const auto found = followers_.find(configuration.servers[i].id);
    if (found == followers_.end()) continue;
    const Follower& follower = found->second;
    if (follower.too_old && follower.leader_term == append.term &&
        follower.sent.index > append.leader_commit) {
      ++refusing;
    }
  }
  return refusing > voters / 2;
}

void RaftNetwork::ReceiveSnapshotInMessage(const raft_message& message) {
  OwnedRaftMessage snapshot(new raft_message(message));
  snapshot_installer_.Add(std::move(snapshot), [](const absl::Status&) {});
}

}  // namespace hawser::libraft

#ifndef HAWSER_ADAPTERS_LIBRAFT_LEADER_WATCH_H_
#define HAWSER_ADAPTERS_LIBRAFT_LEADER_WATCH_H_

// Lets libraft replace its leader early (docs/elections.md).

#include <cstdint>
#include <optional>
#include <utility>

#include "adapters/libraft/libraft.h"
#include "transport/transport.h"

namespace hawser::libraft {

// Makes a voter forget a leader that has gone, and makes it campaign when the transport asks for
// it.
//
// libraft has no function for either step, so this class writes to fields of `struct raft`. A
// follower grants votes while it has no `current_leader`, which the next append sets again. A tick
// starts a pre-vote when `randomized_election_timeout` has passed. A voter takes part when
// `last_stored` shows that it has stored everything that the old leader has sent.
// tests/adapters/libraft/leader_watch_test.cc checks these fields with the installed libraft.
//
// Each ServerNetwork owns one. Must be used on the thread that runs the libuv loop.
class LeaderWatch {
 public:
  // `io` is the raft_io that was passed to raft_init. It must outlive this object.
  LeaderWatch(raft_io* io, GroupId group) : io_(io), group_(group) {}

  // Record the callbacks of RaftHandler for Advance. They can arrive while libraft closes.
  void OnLeaderLost(const LeaderLoss& loss) { loss_ = Loss{loss, Stage::kFound}; }
  void OnCampaign(uint64_t term);

  // Must be called after libraft has received an append that `from` has sent in `term`.
  void OnAppend(Transport* transport, NodeId from, raft_term term);
  // Must be called when the transport has forgotten the leader, because the server is no member.
  void OnLeft() { reported_ = {}; }

  // Changes the state of libraft, and reports it to `transport`. Must be called before the loop
  // sleeps, outside of the functions of libraft, and not after raft_close.
  void Advance(Transport* transport, raft_io_tick_cb tick);

  // Passes the rejection of an append to libraft. After a fast election, makes libraft send the
  // missing entries at once. Otherwise the first write would wait for the next heartbeat. To do
  // so, sets libraft's heartbeat timeout to 0 while it handles the rejection.
  void PassRejection(raft_io_recv_cb receive, raft_message* message);

 private:
  enum class Stage : uint8_t {
    kFound,      // libraft may still be storing what the leader has sent.
    kConfirmed,  // libraft has forgotten the leader, and the transport knows that.
    kChosen,     // The transport has asked this voter to campaign.
  };

  struct Loss {
    LeaderLoss of_leader;
    Stage stage;
  };

  raft* server() const { return static_cast<raft*>(io_->data); }
  // Ends the loss, and reports `leader` unless the transport already knows it.
  void Follow(Transport* transport, NodeId leader);

  raft_io* const io_;
  const GroupId group_;
  std::pair<NodeId, raft_term> reported_;  // The arguments of the last ReportLeader.
  std::optional<Loss> loss_;               // Lasts until libraft has a leader again.
  std::optional<raft_time> elected_ms_;    // When this server has last succeeded a lost leader.
};

// Makes `follower` a server that knows no leader.
void ForgetLeader(raft* follower);

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_LEADER_WATCH_H_

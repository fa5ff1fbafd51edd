#ifndef HAWSER_BENCH_GROUPS_CLUSTER_H_
#define HAWSER_BENCH_GROUPS_CLUSTER_H_

// A node that leads many Raft groups, and its peers in other processes.

#include <sys/types.h>

#include <atomic>
#include <cstdint>
#include <ctime>
#include <memory>
#include <thread>
#include <vector>

#include "transport/transport.h"

namespace hawser::bench {

// What the leader has done since its start.
struct GroupCounts {
  double seconds = 0;
  double loop_seconds = 0;  // The CPU time of the event loop.
  double offered = 0;       // Messages, including those that were refused.
  double refused = 0;
  double responses = 0;
  double bytes = 0;  // Of the frames that were sent.

  GroupCounts operator-(const GroupCounts& earlier) const;
};

// Each group has two of the peers as followers, which respond to each message. The first peer has a
// process of its own, and the others share one.
//
// A process has one instance, and must have one thread when it creates it.
class GroupCluster : private RaftHandler {
 public:
  // Returns when all peers are connected. REQUIRES: `peers` >= 2.
  GroupCluster(uint64_t groups, int peers);
  ~GroupCluster() override;

  // Makes a thread send `rate` heartbeats in a second, to all groups in turn, until StopHeartbeats.
  void StartHeartbeats(double rate);
  void StopHeartbeats();
  // Gives all heartbeats a context, as for ReadIndex, so that none replaces an unsent one.
  // REQUIRES: heartbeats are stopped.
  void AddContext() { context_ = "read"; }
  // Sends a message of each group to its followers at once. Returns how many were refused.
  uint64_t SendToAll(MessageType type);
  // Sends an append of each group, slowly enough that no queue builds up.
  void WarmUp();
  // Replaces each group by a new one.
  void ReplaceGroups() { first_group_ += groups_; }
  // Makes the event loop wait in its next callback until Resume is called.
  void Pause();
  void Resume() { pause_ = false; }
  void KillFirstPeer();

  GroupCounts Counts();
  // Returns how many responses to votes and appends have arrived.
  uint64_t election_responses() const { return election_responses_; }

 private:
  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override;
  void OnUnreachable(NodeId node, const LossReport& report) override {}
  void OnPeerChange(NodeId node, bool up, LinkKind link, CloseReason reason) override;

  // Sends the messages `first` to `end` - 1 of an endless round through all groups and their
  // followers. Returns how many were refused.
  uint64_t Send(MessageType type, uint64_t first, uint64_t end);
  void SendHeartbeats(double rate);

  const uint64_t groups_;
  const int peers_;
  std::vector<pid_t> children_;
  absl::string_view context_;
  std::atomic<GroupId> first_group_{1};
  std::atomic<int> connected_{0};
  std::atomic<clockid_t> loop_clock_{0};
  std::atomic<uint64_t> offered_{0};
  std::atomic<uint64_t> refused_{0};
  std::atomic<uint64_t> responses_{0};
  std::atomic<uint64_t> election_responses_{0};
  std::atomic<bool> pause_{false};
  std::atomic<bool> paused_{false};
  std::atomic<bool> beating_{false};
  std::thread heartbeats_;
  std::unique_ptr<Transport> transport_;
};

// Sleeps for `seconds`.
void SleepSeconds(double seconds);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_GROUPS_CLUSTER_H_

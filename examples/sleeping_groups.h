#ifndef HAWSER_EXAMPLES_SLEEPING_GROUPS_H_
#define HAWSER_EXAMPLES_SLEEPING_GROUPS_H_

// Lets the idle groups of a RaftGroups sleep. docs/many_groups.md is the guide.
//
// A replica that sleeps does not tick, so it sends no heartbeats and misses none. Raft's log does
// not depend on ticks, so a mistake here can only delay a group. A leader lease does depend on
// them, so serve reads with ReadIndex.

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "absl/status/status.h"

namespace example {

// Each thread has one instance, which only that thread may use. A group must have the same thread
// number on all nodes, and replicas must have the ids of their nodes.
//
// Network is hawser::RaftGroups<Message>, and Message is a protobuf class. Raft needs PreVote,
// CheckQuorum, and these methods:
//
//   void Tick();
//   uint64_t Term();
//   uint64_t Leader();               // 0 if the replica knows none.
//   ConfState Members();
//   bool IsIdle();                   // Its whole log is applied, and no read or transfer waits.
//   bool HasWholeLog(uint64_t peer);  // Only for a leader.
template <typename Network, typename Message, typename Raft>
class SleepingGroups {
 public:
  // A leader sleeps after this many ticks without work.
  static constexpr int kIdleTicks = 2;
  // A peer's thread counts as hung after this many ticks without a pulse.
  static constexpr int kSilentTicks = 5;

  SleepingGroups(Network* network, uint64_t self, int thread)
      : network_(network), self_(self), thread_(thread) {}

  // Adds the group in which the threads with this number exchange their pulses.
  absl::Status Start() {
    const auto on_pulse = [this](const Message& pulse) {
      if (silent_ticks_.count(pulse.from()) == 0) return;
      if (!IsHeard(pulse.from())) changed_.insert(pulse.from());
      silent_ticks_[pulse.from()] = 0;
    };
    return network_->AddGroup(PulseGroup(), thread_,
                              {on_pulse, [](uint64_t) {}, [](uint64_t, bool) {}, [] {}});
  }

  // Must be called for each node with which this one shares a group.
  void AddPeer(uint64_t node) { silent_ticks_.emplace(node, kSilentTicks); }
  void RemovePeer(uint64_t node) { silent_ticks_.erase(node); }

  // Takes the place of the network's AddGroup. `raft` must stay valid until RemoveGroup.
  absl::Status AddGroup(uint64_t group, Raft* raft, typename Network::Raft callbacks) {
    callbacks.step = [this, group, step = std::move(callbacks.step)](Message message) {
      OnMessage(group, std::move(message), step);
    };
    callbacks.report_unreachable = [this, group, raft,
                                    report = callbacks.report_unreachable](uint64_t peer) {
      // The lost message can have been the last heartbeat.
      if (raft->Leader() == self_ && IsHeard(peer)) Wake(group);
      report(peer);
    };
    // A node can restart between two pulses. Its replicas then know no leader.
    callbacks.report_reachable = [this, group, raft,
                                  report = callbacks.report_reachable](uint64_t peer) {
      if (raft->Leader() == self_ || raft->Leader() == peer) Wake(group);
      if (report) report(peer);
    };
    const absl::Status status = network_->AddGroup(group, thread_, std::move(callbacks));
    if (!status.ok()) return status;
    rafts_[group] = raft;
    Wake(group);
    return status;
  }

  void RemoveGroup(uint64_t group) {
    network_->RemoveGroup(group);
    rafts_.erase(group);
    awake_.erase(group);
  }

  // Must be called for each proposal, read, campaign and transfer of the leadership.
  void Wake(uint64_t group) { awake_[group] = 0; }
  size_t awake() const { return awake_.size(); }

  // Sends the pulses, and ticks the Rafts that are awake.
  void Tick() {
    for (auto& [node, ticks] : silent_ticks_) {
      network_->Send(PulseGroup(), PulseFor(node));
      if (ticks < kSilentTicks && ++ticks == kSilentTicks) changed_.insert(node);
    }
    if (!changed_.empty()) WakeFor(std::exchange(changed_, {}));
    for (auto& [group, idle_ticks] : awake_) {
      idle_ticks = std::min(idle_ticks + 1, kIdleTicks);
      rafts_.at(group)->Tick();
    }
  }

  // Must get the messages of each Ready before they are sent. Marks the last heartbeats of an idle
  // leader, which then sleeps.
  void BeforeSend(uint64_t group, std::vector<Message>* messages) {
    const auto is_plain_heartbeat = [](const Message& message) {
      return message.type() == kHeartbeat && message.context().empty();
    };
    const auto awake = awake_.find(group);
    if (awake == awake_.end() || awake->second < kIdleTicks || messages->empty()) return;
    if (!std::all_of(messages->begin(), messages->end(), is_plain_heartbeat)) return;
    if (!MaySleep(rafts_.at(group))) return;
    for (Message& heartbeat : *messages) heartbeat.set_context(kMark);
    awake_.erase(awake);
  }

 private:
  using Type = decltype(Message().type());
  static constexpr Type kHeartbeat = static_cast<Type>(8);
  static constexpr Type kHeartbeatResp = static_cast<Type>(9);
  static constexpr Type kReadIndex = static_cast<Type>(15);
  static constexpr char kMark[] = "z";  // No read may have this context.

  uint64_t PulseGroup() const { return UINT64_MAX - thread_; }

  // Hawser sends a MsgReadIndex as urgent, and takes it for no sign of a leader or a follower.
  Message PulseFor(uint64_t node) const {
    Message pulse;
    pulse.set_type(kReadIndex);
    pulse.set_from(self_);
    pulse.set_to(node);
    return pulse;
  }

  bool IsHeard(uint64_t node) const {
    const auto found = silent_ticks_.find(node);
    return node == self_ || (found != silent_ticks_.end() && found->second < kSilentTicks);
  }

  bool MaySleep(Raft* raft) const {
    const auto members = raft->Members();
    const auto is_heard = [&](uint64_t id) { return IsHeard(id); };
    const auto is_behind = [&](uint64_t id) { return IsHeard(id) && !raft->HasWholeLog(id); };
    const auto& voters = members.voters();
    return raft->Leader() == self_ && raft->IsIdle() && members.voters_outgoing().empty() &&
           2 * std::count_if(voters.begin(), voters.end(), is_heard) > voters.size() &&
           std::none_of(voters.begin(), voters.end(), is_behind) &&
           std::none_of(members.learners().begin(), members.learners().end(), is_behind);
  }

  template <typename Step>
  void OnMessage(uint64_t group, Message message, const Step& step) {
    const uint64_t from = message.from();
    const uint64_t term = message.term();
    const bool is_last = message.type() == kHeartbeat && message.context() == kMark;
    if (is_last) message.clear_context();
    if (message.type() != kHeartbeatResp) Wake(group);
    step(std::move(message));
    if (!is_last || rafts_.count(group) == 0) return;
    Raft* const raft = rafts_.at(group);
    if (raft->Leader() == from && raft->Term() == term && IsHeard(from)) awake_.erase(group);
  }

  // Wakes the replicas whose leader or follower is on one of `nodes`, in one pass.
  void WakeFor(const std::set<uint64_t>& nodes) {
    const auto has_one = [&](const auto& ids) {
      return std::any_of(ids.begin(), ids.end(), [&](uint64_t id) { return nodes.count(id); });
    };
    for (const auto& [group, raft] : rafts_) {
      if (nodes.count(raft->Leader()) != 0) Wake(group);
      if (raft->Leader() != self_) continue;
      const auto members = raft->Members();
      if (has_one(members.voters()) || has_one(members.learners())) Wake(group);
    }
  }

  Network* const network_;
  const uint64_t self_;
  const int thread_;
  std::map<uint64_t, Raft*> rafts_;       // By group.
  std::map<uint64_t, int> awake_;         // The idle ticks of each group that is awake.
  std::map<uint64_t, int> silent_ticks_;  // By peer.
  std::set<uint64_t> changed_;            // The peers whose pulses have just stopped or begun.
};

}  // namespace example

#endif  // HAWSER_EXAMPLES_SLEEPING_GROUPS_H_

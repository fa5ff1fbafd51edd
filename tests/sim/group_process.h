#ifndef HAWSER_TESTS_SIM_GROUP_PROCESS_H_
#define HAWSER_TESTS_SIM_GROUP_PROCESS_H_

// One process in the simulation of RaftGroups: its node, its workers and their replicas.

#include <array>
#include <cstdint>
#include <memory>
#include <vector>

#include "absl/types/span.h"
#include "adapters/raft_network/core/groups.h"
#include "codec/message_view.h"
#include "tests/sim/group_raft.h"
#include "tests/sim/group_world.h"
#include "tests/support/fake_node.h"
#include "transport/types.h"

namespace hawser {

// A worker runs only when RaftGroups has woken it, or when one of its Rafts has messages. Workers
// run one at a time, so a seed always has the same events.
class GroupProcess {
 public:
  // What the replicas of this process have got from another node.
  struct Received {
    Tally stepped;
    bool is_exact = true;  // False if this process may have dropped a message.
  };

  // Starts the process. `rafts` has the replica of each group, and must outlive the process.
  GroupProcess(GroupWorld* world, NodeId id, uint64_t incarnation, std::vector<GroupRaft>* rafts);
  ~GroupProcess();
  GroupProcess(const GroupProcess&) = delete;
  GroupProcess& operator=(const GroupProcess&) = delete;

  NodeId id() const { return id_; }
  FakeNode& node() const { return *node_; }
  const Received& received(NodeId from) const { return received_[from]; }

  // Returns when a worker or the event loop has something to do.
  int64_t NextTurnNs() const;
  void Turn();
  // Returns true if all streams are up, and no message waits or travels.
  bool IsAtRest() const;

  // Returns the Raft of `group`, whose messages its worker will send, or null if it is removed.
  GroupRaft* Use(int group);
  // Makes a worker move or remove a group soon, between two calls of Deliver or inside `step`.
  void MoveSoon(int group);
  void RemoveSoon(int group);
  void StallWorker(int64_t until_ns);
  void StallWorkers(int64_t until_ns);
  // Ends stalls, moves and removals.
  void Calm();

 private:
  class Port;
  enum class Wish : uint8_t { kNone, kMove, kRemove };
  struct Place {
    int thread = raft_network_internal::kNoThread;
    uint32_t additions = 0;  // Tells a replica from those that were removed before.
    Wish wish = Wish::kNone;
    bool is_wish_for_step = false;
    bool is_listed = false;  // True if the group is in Worker::ready.
  };
  struct Worker {
    int64_t due_ns = kNever;
    int64_t stalled_until_ns = 0;
    std::vector<int> ready;  // The groups that may have messages or wishes.
  };

  void AddGroup(int group);
  void Wake(int thread);
  void List(int group);
  void MakeWish(int group, Wish wish);
  // Runs the event loop, and the worker `thread` while it sleeps, unless that is kNoThread.
  void RunLoop(int thread);
  void RunWorker(int thread);
  // Fails and returns false unless the replica exists, and its worker is running.
  bool CheckCallback(int group, uint32_t addition);
  void OnStep(int group, const MessageView& view);
  void Fulfil(int group);
  bool HasTakenRecords(int group);

  void SendReady(int thread);
  // Sends the messages of `groups` in one call.
  void Send(absl::Span<const int> groups);
  void AddLetter(int group, GroupLetter* letter, raft_network_internal::ViewOutbox* outbox);
  // Records what the admission of `to` has refused since the last call.
  void NoteRefusals(NodeId to);

  GroupWorld* const world_;
  const NodeId id_;
  std::vector<GroupRaft>& rafts_;
  std::vector<Place> places_;  // By group.
  std::vector<Worker> workers_;
  int running_ = raft_network_internal::kNoThread;
  std::vector<int> removed_;  // The groups that must be added again.
  int64_t add_ns_ = kNever;
  // These three are indexed by node.
  std::array<Received, 5> received_;
  std::array<std::array<uint64_t, kSendRefusalCount>, 5> refused_{};
  std::array<bool, 5> has_queued_bundle_{};
  std::unique_ptr<raft_network_internal::Groups> groups_;
  std::unique_ptr<FakeNode> node_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_GROUP_PROCESS_H_

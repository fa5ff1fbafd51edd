#ifndef HAWSER_TESTS_SIM_SEARCH_MEMBER_H_
#define HAWSER_TESTS_SIM_SEARCH_MEMBER_H_

// SearchMember is the application of one of the two nodes of a schedule.

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "tests/sim/search_promises.h"
#include "tests/sim/search_schedule.h"
#include "tests/sim/sim_timers.h"
#include "tests/sim/sim_trace.h"
#include "tests/support/fake_node.h"
#include "transport/content_io.h"
#include "transport/raft_handler.h"

namespace hawser {

// What the two members of a schedule share.
struct SearchShared {
  SearchShared(const SearchSetup* setup, bool traces)
      : setup(*setup), trace(&network, traces), promises(setup, &network, &trace) {}

  int64_t now_ns() const { return network.now_ns(); }
  void After(int64_t ns, SimTimers::Action action) { timers.At(now_ns() + ns, std::move(action)); }

  const SearchSetup& setup;
  FakeNetwork network;
  SimTrace trace;
  SearchPromises promises;
  SimTimers timers;
  int64_t dead_until_ns = 0;  // The end of EventKind::kDead.
};

// Sends like a Raft, responds to what arrives, and reports both to the SearchPromises.
//
// Each SearchWorld has two instances. An instance owns its node, and outlives its processes.
class SearchMember final : public RaftHandler {
 public:
  SearchMember(SearchShared* shared, NodeId id) : shared_(shared), id_(id) {}

  // --- Commands ---

  // Starts a new process. REQUIRES: node() is nullptr.
  void Start();
  // Stops the process, also inside a callback.
  void Stop();
  // Ends the process, as if it had died if `kill` is true, and destroys its node.
  void End(bool kill);
  void AddPeer();
  void RemovePeer();
  // Pins the stream to gRPC, or restores the pin of the setup.
  void PinToGrpc(bool pin);

  // --- Sending. The methods do nothing without a peer, or while the application is busy. ---

  // Sends appends of several sizes, a heartbeat and a call with an append.
  void SendRound();
  void SendBurst();
  void SendTransfers();
  void SendAppend(GroupId group, size_t bytes, bool lends = false);
  void SendUrgent(MessageType type);
  void Call();

  // --- Behaviour of the handler ---

  void HandleSlowly(int messages) { slow_messages_ = messages; }
  void KeepLeases() { keeps_leases_ = true; }
  void ReleaseLeases() {
    keeps_leases_ = false;
    leases_.clear();
  }
  // Runs at the end of the next callback, unless the peer is removed before.
  std::function<void()> in_callback;

  NodeId id() const { return id_; }
  NodeId other() const { return 3 - id_; }
  // Returns nullptr between two processes.
  FakeNode* node() const { return node_.get(); }
  // Returns nullptr if the event loop does not know the other node.
  const Peer* peer() const { return node_ == nullptr ? nullptr : node_->core().FindPeer(other()); }
  bool has_peer() const { return has_peer_; }
  bool up() const { return up_; }
  // Returns true if a slow handler has let the node run ahead of the network's time.
  bool is_ahead() const { return shared_->now_ns() < ahead_until_ns_; }
  int account() const { return account_; }
  // Returns the number of received calls whose content is incomplete.
  int awaited_contents() const { return awaited_contents_; }

  // Implements RaftHandler.
  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override;
  void OnCallAppend(NodeId from, GroupId group, const MessageView& message, Lease lease,
                    CallResponder responder) override;
  void OnUnreachable(NodeId node, const LossReport& report) override;
  void OnPeerChange(NodeId node, bool up, LinkKind link, CloseReason reason) override;
  std::unique_ptr<ContentWriter> OnSnapshot(NodeId from, GroupId group,
                                            const MessageView& message) override;

 private:
  using Type = SearchPromises::Type;

  bool leads() const { return id_ == shared_->setup.leader; }
  bool CanSend() const { return has_peer_ && (node_->in_turn() || !node_->busy()); }
  void RegisterEndpoints();
  void ForgetPeer();
  void EndCallback();
  uint64_t Add(Type type, GroupId group, size_t bytes);
  // Returns an append that refers to `entry`. Its commit index is `id`.
  MessageView MakeAppend(uint64_t id, GroupId group, EntryView* entry);
  // Returns a writer that releases `token` when the content is complete or given up.
  std::unique_ptr<ContentWriter> MakeWriter(uint64_t id, std::shared_ptr<void> token);

  SearchShared* const shared_;
  const NodeId id_;
  int account_ = 0;
  bool has_peer_ = false;
  bool up_ = false;
  int slow_messages_ = 0;
  int64_t ahead_until_ns_ = 0;
  int awaited_contents_ = 0;
  bool keeps_leases_ = false;
  std::vector<Lease> leases_;
  std::array<uint64_t, 3> next_index_{};  // By group.
  std::unique_ptr<FakeNode> node_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_SEARCH_MEMBER_H_

#include "bench/check/check_node.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/mutex.h"
#include "bench/check/check.pb.h"
#include "bench/check/checked_data.h"
#include "bench/check/own_cuts.h"
#include "bench/contestants/hawser_node.h"
#include "bench/replication/control_channel.h"
#include "bench/replication/member_process.h"
#include "bench/replication/remote_setup.h"
#include "bench/support/clock.h"
#include "transport/content_io.h"

namespace hawser::bench::check {
namespace {

// The number of entries that can lack a response.
constexpr uint64_t kWindowEntries = 32;
constexpr std::chrono::milliseconds kPauseAfterRefusal{1};

// Returns a Hold for memory that outlives the transport.
Hold LastingHold() {
  return Hold{[](void*) {}, nullptr};
}

// A CheckNode exchanges entries with the other node. The term of an entry is its
// Traffic::size_bits, from which the receiver computes what it must get.
//
// There is one per process. It owns the transport, and a thread that sends the entries.
//
// Threads: the main thread calls the public methods, and the transport's thread the callbacks.
class CheckNode : private RaftHandler {
 public:
  explicit CheckNode(const Setup& setup)
      : setup_(setup),
        peer_(setup.node() == kLeaderNode ? FollowerNode(0) : kLeaderNode),
        own_data_(setup.node()),
        peer_data_(peer_),
        node_(setup, LoopMode::kThread, LinkKind::kRdma) {}

  ~CheckNode() override {
    {
      MutexLock lock(&mu_);
      stopping_ = true;
    }
    changed_.NotifyAll();
    if (sender_.joinable()) sender_.join();
    node_.Stop();
  }

  // Returns the port at which the node listens.
  absl::StatusOr<int> Start() {
    if (absl::Status allowed = CheckRemoteSetup(setup_, kMemberControlFd); !allowed.ok()) {
      return allowed;
    }
    node_.StopLogging();
    if (absl::Status prepared = PrepareCuts(); !prepared.ok()) return prepared;
    const absl::StatusOr<int> port = node_.Listen(this);
    if (!port.ok()) return port.status();
    const std::vector<std::string> addresses(setup_.followers().begin(), setup_.followers().end());
    if (absl::Status added = node_.AddPeer(peer_, addresses); !added.ok()) return added;
    sender_ = std::thread([this] { SendEntries(); });
    return *port;
  }

  void Apply(const NodeRequest& request) {
    if (request.send_snapshot()) SendSnapshot();
    if (request.end_cut()) EndCut();
    MutexLock lock(&mu_);
    if (request.has_traffic()) {
      traffic_ = request.traffic();
      changed_.NotifyAll();
    }
    if (request.cut()) BeginCut();
    if (request.reset_gap()) state_.set_longest_gap_us(0);
  }

  NodeState State() {
    const TransportStatus status = node_.transport().Describe();
    MutexLock lock(&mu_);
    NodeState state = state_;
    state.set_cut_error(cut_error);
    state.set_outstanding(traffic_.entries() + state.sent() - answered_ + snapshots_running_);
    for (const PeerStatus& peer : status.peers) {
      state.set_connected(peer.state == PeerState::kUp);
      state.set_on_rdma(peer.link == LinkKind::kRdma);
      state.set_upgrades(peer.upgrades);
      state.set_rdma_text(peer.rdma_text);
      state.set_fallback_cause(peer.last_fallback.cause);
    }
    return state;
  }

 private:
  MessageView Message(MessageType type, uint64_t index) const {
    MessageView message;
    message.type = type;
    message.from = setup_.node();
    message.to = peer_;
    message.term = kTerm;
    message.index = index;
    return message;
  }

  void SendEntries() {
    for (std::chrono::microseconds pause{0};; std::this_thread::sleep_for(pause)) {
      MutexLock lock(&mu_);
      while (!stopping_ &&
             (traffic_.entries() == 0 || state_.sent() - answered_ >= kWindowEntries)) {
        changed_.Wait(&mu_);
      }
      if (stopping_) return;
      pause = SendEntry() ? std::chrono::microseconds(traffic_.gap_us()) : kPauseAfterRefusal;
    }
  }

  bool SendEntry() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    const uint32_t size_bits = std::min(traffic_.size_bits(), kSizeBitsMax);
    EntryView entry;
    entry.index = state_.sent() + 1;
    entry.term = size_bits;
    entry.data = own_data_.Entry(entry.index, size_bits);
    MessageView append = Message(MessageType::kApp, state_.sent());
    append.entries = absl::MakeConstSpan(&entry, 1);
    // Lent and copied entries take different paths through the transport.
    const bool is_lent = entry.index / SizeCycle(size_bits) % 2 == 0;
    const SendResult result =
        node_.transport().Send(peer_, 0, append, is_lent ? LastingHold() : Hold());
    if (result != SendResult::kAccepted) return false;
    state_.set_sent(entry.index);
    traffic_.set_entries(traffic_.entries() - 1);
    return true;
  }

  void SendSnapshot() {
    {
      MutexLock lock(&mu_);
      ++snapshots_running_;
    }
    node_.transport().SendSnapshot(
        peer_, 0, Message(MessageType::kSnap, ++snapshots_sent_),
        ReadMemory(own_data_.Snapshot(), LastingHold()), absl::InfiniteFuture(),
        [this](CallResult result) {
          MutexLock lock(&mu_);
          --snapshots_running_;
          if (result.status == CallStatus::kOk) return;
          state_.set_snapshot_error(absl::StrCat(CallStatusName(result.status), ": ", result.text));
        });
  }

  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override {
    MutexLock lock(&mu_);
    if (message.type == MessageType::kAppResp) {
      answered_ = std::max(answered_, message.index);
      changed_.NotifyAll();
      return;
    }
    for (const EntryView& entry : message.entries) Compare(entry);
    const int64_t now_ns = NowNs();
    const int64_t gap_us = (now_ns - std::exchange(arrival_ns_, now_ns)) / 1000;
    state_.set_longest_gap_us(std::max(state_.longest_gap_us(), gap_us));
    node_.transport().Send(peer_, 0, Message(MessageType::kAppResp, last_index_));
  }

  void Compare(const EntryView& entry) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    const std::string name = absl::StrCat("entry ", entry.index);
    if (entry.index <= last_index_) {
      RecordWrong(name, absl::StrCat("has arrived after entry ", last_index_));
    } else if (entry.term > kSizeBitsMax) {
      RecordWrong(name, "has a changed term");
    } else {
      const auto size_bits = static_cast<uint32_t>(entry.term);
      RecordWrong(name, DifferenceOf(entry.data, peer_data_.Entry(entry.index, size_bits)));
    }
    last_index_ = entry.index;
    state_.set_received(state_.received() + 1);
    state_.set_received_bytes(state_.received_bytes() + entry.data.size());
  }

  // Does nothing if `difference` is empty.
  void RecordWrong(absl::string_view name, absl::string_view difference)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    if (difference.empty() || !state_.wrong().empty()) return;
    state_.set_wrong(absl::StrCat(name, " ", difference));
  }

  std::unique_ptr<ContentWriter> OnSnapshot(NodeId from, GroupId group,
                                            const MessageView& message) override {
    return WriteMemory(
        kSnapshotBytes, [this](const std::string& content, ContentWriter::Done done) {
          {
            MutexLock lock(&mu_);
            RecordWrong("the snapshot", DifferenceOf(content, peer_data_.Snapshot()));
            state_.set_received_snapshots(state_.received_snapshots() + 1);
          }
          std::move(done)(absl::OkStatus());
        });
  }

  void OnUnreachable(NodeId node, const LossReport& report) override {
    MutexLock lock(&mu_);
    for (const Tally& tally : report.by_reason) state_.set_lost(state_.lost() + tally.messages);
    answered_ = state_.sent();
    changed_.NotifyAll();
  }

  const Setup setup_;
  const NodeId peer_;
  const CheckedData own_data_;
  const CheckedData peer_data_;
  uint64_t snapshots_sent_ = 0;

  Mutex mu_;
  CondVar changed_;
  Traffic traffic_ ABSL_GUARDED_BY(mu_);
  NodeState state_ ABSL_GUARDED_BY(mu_);
  // The last entry of this node for which it no longer awaits a response.
  uint64_t answered_ ABSL_GUARDED_BY(mu_) = 0;
  uint64_t snapshots_running_ ABSL_GUARDED_BY(mu_) = 0;
  // The last entry of the peer, and when it has arrived.
  uint64_t last_index_ ABSL_GUARDED_BY(mu_) = 0;
  int64_t arrival_ns_ ABSL_GUARDED_BY(mu_) = NowNs();
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  std::thread sender_;

  // Must be the last data member, so that its callbacks end before the others are destroyed.
  HawserNode node_;
};

}  // namespace

int RunNode() {
  ControlChannel control(kMemberControlFd);
  absl::StatusOr<std::string> message = control.Receive();
  Setup setup;
  if (!message.ok() || !setup.ParseFromString(*message)) return 1;
  CheckNode node(setup);
  NodeState state;
  const absl::StatusOr<int> port = node.Start();
  if (!port.ok()) {
    state.set_error(std::string(port.status().message()));
    control.Send(state.SerializeAsString()).IgnoreError();
    return 1;
  }
  state.set_port(*port);
  while (control.Send(state.SerializeAsString()).ok()) {
    NodeRequest request;
    message = control.Receive();
    if (!message.ok() || !request.ParseFromString(*message)) break;
    node.Apply(request);
    state = node.State();
  }
  return 0;
}

}  // namespace hawser::bench::check

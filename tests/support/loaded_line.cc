#include "tests/support/loaded_line.h"

#include <algorithm>
#include <deque>
#include <string>

#include "base/check.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

constexpr int64_t kBytesPerMbit = 125000;
constexpr size_t kPieceBytes = 128 * 1024;
constexpr int kPiecesMax = 32;

double Milliseconds(int64_t ns) { return static_cast<double>(ns) / kMs; }

class LineRun {
 public:
  explicit LineRun(const LoadedLine& line) : line_(line) {
    sender_ = AddNode(line.sender, line.sender_late_ms);
    receiver_ = AddNode(line.receiver, line.receiver_late_ms);
    Shape();
    if (line.tcp.has_value()) cluster_.network.SetTcp(Address(1), Address(2), *line.tcp);
    HAWSER_CHECK(cluster_.Connect(sender_, receiver_) && sender_->PinLink(2, line.link).ok());
    HAWSER_CHECK(cluster_.RunUntil([this] { return sender_->Describe(2).link == line_.link; }));
    cluster_.RunFor(1000);
    cluster_.network.SetForeignDelay(Address(1), Address(2), line.foreign);
    cluster_.network.SetWriteTime(Address(1), Address(2), line.write_ms * kMs);
    heard_ns_ = now_ns();
  }

  LineResult Measure() {
    Run(1000 * line_.warm_up_s);
    line_.calm(&line_);
    Run(1000 * line_.calm_s);
    line_.change(&line_);
    Shape();
    sums_ = {};
    Run(1000 * line_.seconds);
    const auto bytes = static_cast<double>(line_.mbit * kBytesPerMbit * line_.seconds);
    LineResult result;
    result.entry_share = static_cast<double>(sums_.commits * line_.entry_bytes) / bytes;
    result.snapshot_share = static_cast<double>(sums_.pieces * kPieceBytes) / bytes;
    result.commit_ms = Milliseconds(sums_.commit_ns) / sums_.commits;
    result.heartbeat_ms = Milliseconds(sums_.heartbeat_ns) / sums_.heartbeats;
    result.longest_heartbeat_ms = Milliseconds(sums_.longest_heartbeat_ns);
    result.silence_ms = Milliseconds(std::max(silence_ns_, now_ns() - heard_ns_));
    result.status = sender_->Describe(2);
    return result;
  }

 private:
  struct Sums {
    int commits = 0;
    int pieces = 0;
    int heartbeats = 0;
    int64_t commit_ns = 0;
    int64_t heartbeat_ns = 0;
    int64_t longest_heartbeat_ns = 0;
  };

  int64_t now_ns() const { return cluster_.network.now_ns(); }
  std::string Address(NodeId node) const {
    return FakeAddress(node) + (line_.link == LinkKind::kRdma ? "/rdma" : "");
  }

  FakeNode* AddNode(const Options& options, int64_t late_ms) {
    FakeNodeParts parts;
    parts.rdma_ports = line_.link == LinkKind::kRdma ? 1 : 0;
    if (late_ms != 0) parts.poll_every_ns = late_ms * kMs;
    FakeNode* const node = cluster_.Add(options, parts);
    node->raft.on_message = [this](NodeId, GroupId, const MessageView& message, Lease*) {
      OnMessage(message);
    };
    return node;
  }

  void Shape() {
    for (const NodeId from : {1, 2}) {
      cluster_.network.SetBandwidth(Address(from), Address(3 - from), line_.mbit * kBytesPerMbit);
      cluster_.network.SetBuffered(Address(from), Address(3 - from), true);
      cluster_.network.SetDelay(Address(from), Address(3 - from), line_.round_trip_ms * kMs / 2);
    }
  }

  void OnMessage(const MessageView& message) {
    if (line_.handler_mbit != 0) {
      receiver_->Spend(static_cast<int64_t>(PayloadBytes(message)) * 8000 / line_.handler_mbit);
    }
    if (message.type == MessageType::kApp) {
      receiver_->Send(1, 0, TestMessage(MessageType::kAppResp, message.index + 1));
    } else if (message.type == MessageType::kAppResp) {
      ++sums_.commits;
      sums_.commit_ns += now_ns() - proposed_ns_.front();
      proposed_ns_.pop_front();
    } else if (message.type == MessageType::kSnap) {
      ++sums_.pieces;
      --pieces_;
    } else {
      const int64_t ns =
          now_ns() - static_cast<int64_t>(message.commit) - line_.round_trip_ms * kMs / 2;
      ++sums_.heartbeats;
      sums_.heartbeat_ns += ns;
      sums_.longest_heartbeat_ns = std::max(sums_.longest_heartbeat_ns, ns);
      silence_ns_ = std::max(silence_ns_, now_ns() - heard_ns_);
      heard_ns_ = now_ns();
    }
  }

  bool Send(const MessageView& message) {
    return sender_->Send(2, 0, message, {[](void*) {}, nullptr}) == SendResult::kAccepted;
  }

  // Returns the commit index of the next append. Its growth matters only to a recovery.
  uint64_t CommitIndex() const {
    if (!line_.is_catch_up) return line_.has_snapshot ? index_ - proposed_ns_.size() : 0;
    constexpr uint64_t kFarAhead = 1 << 30;
    return line_.is_needed ? kFarAhead : index_ + 1;
  }

  bool Propose() {
    const TestAppend append(index_);
    MessageView message = append.view();
    EntryView entry = message.entries[0];
    entry.data = absl::string_view(payload_).substr(0, line_.entry_bytes);
    message.entries = absl::MakeConstSpan(&entry, 1);
    message.commit = CommitIndex();
    if (!Send(message)) return false;
    ++index_;
    proposed_ns_.push_back(now_ns());
    return true;
  }

  void SendPieces() {
    SnapshotView piece;
    piece.data = absl::string_view(payload_).substr(0, kPieceBytes);
    MessageView message = TestMessage(MessageType::kSnap);
    message.snapshot = &piece;
    while (pieces_ < kPiecesMax && Send(message)) ++pieces_;
  }

  void Run(int64_t ms) {
    const auto is_due = [this](int64_t every_ms) { return every_ms != 0 && ms_ % every_ms == 0; };
    for (const int64_t end_ms = ms_ + ms; ms_ < end_ms; ++ms_) {
      if (is_due(100)) {
        MessageView heartbeat = TestMessage(MessageType::kHeartbeat);
        heartbeat.commit = now_ns();
        Send(heartbeat);
      }
      if (is_due(line_.entry_every_ms)) Propose();
      const size_t clients = line_.entry_every_ms == 0 ? line_.clients : 0;
      while (proposed_ns_.size() < clients && Propose()) continue;
      if (line_.has_snapshot) SendPieces();
      if (is_due(line_.loss_every_ms)) {
        cluster_.network.HoldUp(Address(1), Address(2),
                                now_ns() + line_.round_trip_ms * kMs * 3 / 2);
      }
      cluster_.RunFor(1);
      sender_->raft.messages.clear();
      receiver_->raft.messages.clear();
    }
  }

  LoadedLine line_;
  const std::string payload_ = std::string(std::max(line_.entry_bytes, kPieceBytes), 'x');
  FakeCluster cluster_;
  FakeNode* sender_ = nullptr;
  FakeNode* receiver_ = nullptr;
  int64_t ms_ = 0;
  uint64_t index_ = 1;
  std::deque<int64_t> proposed_ns_;  // Of the entries without a response.
  int pieces_ = 0;                   // Those of the snapshot that have not arrived.
  int64_t heard_ns_ = 0;
  int64_t silence_ns_ = 0;
  Sums sums_;
};

}  // namespace

LineResult Measure(const LoadedLine& line) { return LineRun(line).Measure(); }

}  // namespace hawser

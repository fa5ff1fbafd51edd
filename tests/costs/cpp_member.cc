#include <unistd.h>

#include <atomic>
#include <string>
#include <thread>
#include <vector>

#include "hawser/transport/transport.h"
#include "tests/costs/counting.h"
#include "tests/costs/member.h"

namespace lockstep {
namespace {

using hawser::MessageType;
using hawser::NodeId;

class CppMember : public Member, private hawser::RaftHandler {
 public:
  CppMember(const hawser::Options& options, Sender sender) : options_(options), sender_(sender) {
    auto created = hawser::Transport::Create(options, this);
    Check(created.ok(), created.status().ToString());
    transport_ = *std::move(created);
    Check(transport_->Start().ok(), "Start");
    while (options.loop_mode == hawser::LoopMode::kShared && !has_loop_) AskForLoop();
    out_.from = options.node_id;
    out_.term = 1;
  }

  std::string address() override { return transport_->listen_address(); }

  void Connect(uint64_t peer, const std::string& address) override {
    Check(transport_->AddPeer(peer, {}).ok(), "AddPeer");
    while (!has_opened_devices_) LookAtDevices();
    if (!address.empty()) Check(transport_->UpdatePeer(peer, {address}).ok(), "UpdatePeer");
  }

  void Turn(bool counted) override {
    if (options_.loop_mode == hawser::LoopMode::kShared) {
      const Counting counting(counted);
      transport_->Poll(absl::InfinitePast());
      SendAppends();
      // A single append was written inside Send.
      if (log.depth > 1) transport_->Poll(absl::InfinitePast());
    } else if (options_.loop_mode == hawser::LoopMode::kPoll) {
      const Counting counting(counted);
      SendAppends();
      transport_->Poll(absl::InfinitePast());
    } else if (links > 0) {
      gate_.RunUntilIdle(counted);
      if (SendAppendsFromThisThread(counted)) gate_.RunUntilIdle(counted);
    }
  }

 private:
  // The transport's thread leaves the loop to a thread that waits in Poll while a callback runs. It
  // never takes the loop back, because the clock stands still.
  void AskForLoop() {
    std::thread caller([this] {
      usleep(1000);
      // The call is refused, but its callback runs in the event loop.
      transport_->Call(/*node=*/0, "none", "", absl::InfiniteFuture(),
                       [this](const hawser::CallResult&) { has_loop_ = gettid() == getpid(); });
    });
    transport_->Poll(absl::InfiniteFuture());
    caller.join();
  }

  // A member that connects before it has opened its devices announces them with a later timer. The
  // other link would carry keepalives meanwhile, which shift its completions and so its counts.
  void LookAtDevices() {
    usleep(1000);
    if (options_.loop_mode != hawser::LoopMode::kThread) transport_->Poll(absl::InfinitePast());
    const std::vector<hawser::PeerStatus> peers = transport_->Describe().peers;
    has_opened_devices_ =
        !peers.empty() && peers[0].rdma_text.find("being opened") == std::string::npos;
  }

  // Returns true if an append was due.
  bool SendAppendsFromThisThread(bool counted) {
    const Counting counting(counted);
    const uint64_t sent = log.sent;
    SendAppends();
    return log.sent != sent;
  }

  void SendAppends() {
    log.Fill([this](NodeId to) {
      for (uint64_t i = 0; i < log.batch; ++i) {
        entries_[i].term = 1;
        entries_[i].index = log.sent + 1 + i;
        entries_[i].data = {kEntryData, sizeof(kEntryData)};
      }
      out_.entries = {entries_, log.batch};
      out_.log_term = 1;
      out_.commit = log.committed;
      Send(to, MessageType::kApp, log.sent);
    });
  }

  void Send(NodeId to, MessageType type, uint64_t index) {
    out_.type = type;
    out_.to = to;
    out_.index = index;
    if (transport_->Send(to, 0, out_) != hawser::SendResult::kAccepted) Check(false, "Send");
  }

  void OnMessage(NodeId from, hawser::GroupId, const hawser::MessageView& message,
                 hawser::Lease) override {
    if (message.type == MessageType::kApp) {
      Send(from, MessageType::kAppResp, message.index + message.entries.size());
      return;
    }
    log.Commit(message.index);
    if (sender_ == Sender::kLoop) SendAppends();
  }

  void OnUnreachable(NodeId, const hawser::LossReport&) override {}

  void OnPeerChange(NodeId, bool up, hawser::LinkKind kind, hawser::CloseReason) override {
    const bool wants_rdma = options_.link_policy == hawser::LinkPolicy::kRdma;
    if (!up || wants_rdma != (kind == hawser::LinkKind::kRdma)) return;
    if (options_.loop_mode == hawser::LoopMode::kThread) gate_.Attach();
    ++links;
  }

  const hawser::Options options_;
  const Sender sender_;
  bool has_opened_devices_ = options_.link_policy != hawser::LinkPolicy::kRdma;
  std::atomic<bool> has_loop_{false};
  LoopGate gate_;
  std::unique_ptr<hawser::Transport> transport_;
  hawser::MessageView out_;
  hawser::EntryView entries_[kBatchMax];
};

}  // namespace

std::unique_ptr<Member> MakeCppMember(const hawser::Options& options, Sender sender) {
  return std::make_unique<CppMember>(options, sender);
}

}  // namespace lockstep

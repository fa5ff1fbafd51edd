// Hawser: the public interface of an installed library. A request is an append with one entry. If
// the variable IN_PLACE is set, the entry is in registered memory, and slots have 64 KiB.

#include <cstdlib>
#include <cstring>
#include <utility>
#include <vector>

#include "bench/rdma_libraries/end.h"
#include "hawser/transport/transport.h"

namespace hawser::bench {
namespace {

class HawserEnd : public End, private RaftHandler {
 public:
  explicit HawserEnd(const Side& side) : peer_(side.is_client ? 2 : 1) {
    const std::string port = ":" + std::to_string(side.port);
    Options options;
    options.node_id = 3 - peer_;
    options.cluster_id = "bench";
    options.listen_address = side.host + port;
    options.allow_insecure_network = true;
    options.link_policy = LinkPolicy::kRdma;
    options.loop_mode = LoopMode::kPoll;
    options.tuning.rdma_spin_us_max = 0;
    const bool in_place = std::getenv("IN_PLACE") != nullptr;
    if (in_place) options.rdma_slot_bytes = 64 * 1024;
    transport_ = Transport::Create(options, this).value();
    Require(transport_->AddPeer(peer_, {side.peer_host + port}).ok(), "AddPeer");
    Require(transport_->Start().ok(), "Start");
    while (!up_) transport_->Poll(absl::InfiniteFuture());
    payload_ =
        in_place ? transport_->payload_pool()->Allocate(kRequestBytesMax) : absl::MakeSpan(memory_);
    Require(!payload_.empty(), "Allocate");
    std::memset(payload_.data(), 0, payload_.size());
  }

  void Send(size_t count, size_t bytes) override {
    EntryView entry;
    entry.data = absl::string_view(payload_.data(), bytes);
    MessageView append;
    append.type = MessageType::kApp;
    append.term = append.log_term = entry.term = 1;
    append.entries = absl::MakeConstSpan(&entry, 1);
    for (size_t i = 0; i < count; ++i) {
      append.index = last_index_;
      entry.index = ++last_index_;
      // The payload lives as long as the process, so its Hold releases nothing.
      Require(transport_->Send(peer_, 0, append, {[](void*) {}, nullptr}) == SendResult::kAccepted,
              "Send");
    }
  }

  size_t Receive(size_t) override {
    while (received_ == 0) transport_->Poll(absl::InfiniteFuture());
    return std::exchange(received_, 0);
  }

  // OnMessage sends the responses.
  size_t Respond(size_t bytes) override { return Receive(bytes); }

 private:
  void OnMessage(NodeId, GroupId, const MessageView& message, Lease) override {
    ++received_;
    if (message.type != MessageType::kApp) return;
    MessageView response;
    response.type = MessageType::kAppResp;
    response.term = 1;
    response.index = message.index + message.entries.size();
    Require(transport_->Send(peer_, 0, response) == SendResult::kAccepted, "Send");
  }

  void OnPeerChange(NodeId, bool up, LinkKind kind, CloseReason) override {
    const bool was_up = std::exchange(up_, up && kind == LinkKind::kRdma);
    Require(up_ || !was_up, "the link");
  }

  void OnUnreachable(NodeId, const LossReport&) override { Require(!up_, "a message"); }

  const NodeId peer_;
  std::unique_ptr<Transport> transport_;
  std::vector<char> memory_ = std::vector<char>(kRequestBytesMax);
  absl::Span<char> payload_;
  bool up_ = false;
  uint64_t last_index_ = 0;
  size_t received_ = 0;
};

}  // namespace

std::unique_ptr<End> Connect(const Side& side) { return std::make_unique<HawserEnd>(side); }

}  // namespace hawser::bench

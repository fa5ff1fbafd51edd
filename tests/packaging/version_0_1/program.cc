// A program for the public C++ API of version 0.1. It must build with every later version, so this
// file is only extended. It uses every function, callback and option of that version.

#include <cstdio>
#include <memory>
#include <string>
#include <utility>

#include "absl/time/clock.h"
#include "hawser/transport/content_io.h"
#include "hawser/transport/transport.h"
#include "hawser/transport/typed_call.h"

namespace {

using hawser::GroupId;
using hawser::MessageView;
using hawser::NodeId;

class Raft : public hawser::RaftHandler {
 public:
  void OnMessage(NodeId, GroupId, const MessageView&, hawser::Lease lease) override {
    const hawser::Lease shared = lease.Share();
    bytes += shared.held_bytes() + (shared.empty() ? 0 : 1);
  }
  void OnUnreachable(NodeId, const hawser::LossReport& report) override {
    for (const hawser::GroupLoss& group : report.groups) bytes += group.messages + group.snapshot;
  }
  void OnSnapshotAcknowledged(NodeId, GroupId) override {}
  std::unique_ptr<hawser::ContentWriter> OnSnapshot(NodeId, GroupId, const MessageView&) override {
    // NOLINTNEXTLINE(performance-unnecessary-value-param)
    return hawser::WriteMemory(1000, [](std::string, hawser::ContentWriter::Done done) {
      std::move(done)(absl::OkStatus());
    });
  }
  void OnWritable(NodeId) override {}
  void OnPeerChange(NodeId, bool, hawser::LinkKind, hawser::CloseReason) override {}
  void OnRefused(NodeId, hawser::CloseReason, absl::string_view) override {}
  hawser::UnknownPeerVerdict OnUnknownPeer(NodeId, absl::Span<const std::string>) override {
    return hawser::UnknownPeerVerdict::kUnlessRemoved;
  }
  bool IsRemoved(NodeId) override { return false; }
  void OnCallAppend(NodeId, GroupId, const MessageView& message, hawser::Lease,
                    hawser::CallResponder responder) override {
    std::move(responder).Reply(message);
  }

  size_t bytes = 0;
};

// Any type with the two functions of a protobuf message.
struct Text {
  bool SerializeToString(std::string* out) const {
    *out = text;
    return true;
  }
  bool ParseFromArray(const void* data, int size) {
    text.assign(static_cast<const char*>(data), static_cast<size_t>(size));
    return true;
  }
  std::string text;
};

hawser::Options AllOptions() {
  hawser::Options options;
  options.node_id = 1;
  options.cluster_id = "version-0.1";
  options.listen_address = "127.0.0.1:0";
  options.advertised_addresses = {};
  options.allow_insecure_network = false;
  options.tls_certificate_file = options.tls_key_file = options.tls_ca_file = "";
  options.tls_identities = {};
  options.loop_mode = hawser::LoopMode::kPoll;
  options.link_policy = hawser::LinkPolicy::kAuto;
  options.rdma_security = hawser::RdmaSecurity::kUnset;
  options.spin_us = 0;
  options.checksums = true;
  options.log_sink = [](const hawser::LogLine&) {};
  options.record_directory = options.rdma_listen_address = "";
  options.rdma_slot_bytes = 8 * 1024;
  options.rdma_receive_slots = 256;
  options.rdma_pool_bytes = 4 * 1024 * 1024;
  options.message_bytes_max = 256 * 1024 * 1024;
  options.message_entries_max = 65536;
  options.calls_max = 4096;
  options.peers_max = 128;
  options.content_bytes_per_s_max = options.peer_content_bytes_per_s_max = 0;
  options.append_queue_bytes_max = options.bulk_queue_bytes_max = 256 * 1024 * 1024;
  options.receive_window_bytes = 16 * 1024 * 1024;
  options.leased_bytes_max = 64 * 1024 * 1024;
  options.peer_silent_ms = 5000;
  return options;
}

void UseCalls(hawser::Transport* node) {
  const auto ignore = [](const hawser::CallResult&) {};
  const absl::Time now = absl::Now();
  MessageView message;
  message.type = hawser::MessageType::kApp;
  node->RegisterEndpoint(
          "echo", [](const hawser::Caller&, absl::string_view request, hawser::Lease,
                     hawser::CallResponder responder) { std::move(responder).Reply(request); })
      .IgnoreError();
  node->RegisterContentEndpoint(
          "content",
          [](const hawser::Caller&, absl::string_view) {
            return absl::StatusOr<hawser::CallContent>(absl::UnimplementedError("none"));
          })
      .IgnoreError();
  hawser::RegisterTyped<Text, Text>(
      node, "typed",
      [](const hawser::Caller&, const Text& request, hawser::TypedResponder<Text> responder) {
        std::move(responder).Reply(request);
      })
      .IgnoreError();
  node->Cancel(node->Call(2, "echo", "request", now, ignore));
  node->Cancel(node->CallAppend(2, 0, message, {}, now, ignore));
  node->Cancel(node->CallWithContent(2, "content", "", {}, now, ignore));
  message.type = hawser::MessageType::kSnap;
  const hawser::SnapshotView snapshot;
  message.snapshot = &snapshot;
  node->SendSnapshot(2, 0, message, hawser::ReadMemory("snapshot", {}), now, ignore);
  hawser::CallTyped<Text>(node, 2, "typed", Text{"request"}, now,
                          [](hawser::CallStatus, absl::string_view, const Text&) {});
}

}  // namespace

int main() {
  Raft raft;
  const hawser::Options options = AllOptions();
  if (!options.Validate().ok()) return 1;
  auto created = hawser::Transport::Create(options, &raft);
  if (!created.ok()) return 1;
  hawser::Transport* const node = created->get();
  if (!node->AddPeer(2, {"127.0.0.1:1"}).ok() || !node->Start().ok()) return 1;
  node->UpdatePeer(2, {"127.0.0.1:2"}).IgnoreError();
  node->PinLink(2, hawser::LinkKind::kGrpc).IgnoreError();
  node->MeasureLinks(2).IgnoreError();
  UseCalls(node);

  MessageView heartbeat;
  heartbeat.type = hawser::MessageType::kHeartbeat;
  heartbeat.from = 1;
  heartbeat.to = 2;
  node->SendTogether([&] { node->Send(2, 0, heartbeat); });
  const absl::Span<char> payload = node->payload_pool()->Allocate(4096);
  const hawser::Hold hold = node->payload_pool()->HoldFor(payload.data());
  hold.release(hold.argument);
  char memory[64];
  const bool registers = node->RegisterMemory(absl::MakeSpan(memory)).ok();

  node->Wake();
  node->Poll(absl::Now());
  const hawser::TransportStatus status = node->Describe();
  const bool knows_peer = status.peers.size() == 1 && status.peers[0].node == 2;
  node->DrainPeer(2).IgnoreError();
  node->RemovePeer(2).IgnoreError();
  const bool has_address = !node->listen_address().empty() && node->WaitFd() >= 0;
  node->Stop(absl::ZeroDuration());
  std::printf("%d %d %d\n", registers, knows_peer, has_address);
}

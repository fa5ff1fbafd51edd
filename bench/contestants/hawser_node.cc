#include "bench/contestants/hawser_node.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "base/log.h"
#include "bench/support/network.h"
#include "bench/support/tls_files.h"
#include "transport/link/address.h"

namespace hawser::bench {
namespace {

constexpr absl::Duration kStopPatience = absl::Milliseconds(200);
constexpr absl::Duration kLinkPatience = absl::Seconds(20);
// Longer than any pause within a measurement.
constexpr uint32_t kSpinUs = 1'000'000;
// Longer than an emulated machine pauses on a busy machine.
constexpr uint32_t kPeerSilentMs = 20'000;

Compression CompressionOf(absl::string_view contestant) {
  if (contestant == "hawser_zstd") return Compression::kOn;
  if (contestant == "hawser_stream") return Compression::kStream;
  return contestant == "hawser_auto" ? Compression::kAuto : Compression::kOff;
}

}  // namespace

absl::StatusOr<Options> HawserNode::MakeOptions() const {
  Options options;
  options.node_id = setup_.node();
  options.cluster_id = kClusterId;
  options.listen_address = HostPort(setup_.host(), 0);
  options.loop_mode = mode_;
  options.compression = CompressionOf(setup_.workload().contestant());
  options.merge_runs = setup_.workload().contestant() == "hawser_merged";
  options.peer_silent_ms = kPeerSilentMs;
  options.link_policy = link_ == LinkKind::kGrpc ? LinkPolicy::kGrpc : LinkPolicy::kAuto;
  if (link_ == LinkKind::kRdma) options.rdma_listen_address = options.listen_address;
  if (setup_.workload().emulated()) options.rdma_listen_address = HostPort(kEmulatedCardHost, 0);
  if (setup_.workload().spin()) options.spin_us = options.tuning.rdma_spin_us_max = kSpinUs;
  if (setup_.has_tls()) {
    const absl::StatusOr<TlsFiles> files = MakeTlsFiles(setup_.tls());
    if (!files.ok()) return files.status();
    options.tls_certificate_file = files->certificate;
    options.tls_key_file = files->key;
    options.tls_ca_file = files->ca;
  } else {
    options.allow_insecure_network = true;
  }
  options.record_directory = setup_.record_directory();
  for (const std::string& option : setup_.workload().options()) {
    const auto [name, value] = SplitOption(option);
    if (absl::Status set = options.Set(name, value); !set.ok()) return set;
  }
  return options;
}

absl::StatusOr<int> HawserNode::Listen(RaftHandler* handler) {
  const absl::StatusOr<Options> options = MakeOptions();
  if (!options.ok()) return options.status();
  absl::StatusOr<std::unique_ptr<Transport>> transport = Transport::Create(*options, handler);
  if (!transport.ok()) return transport.status();
  owned_ = *std::move(transport);
  transport_ = owned_.get();
  if (absl::Status started = transport_->Start(); !started.ok()) return started;
  return Attach(transport_);
}

absl::StatusOr<int> HawserNode::Attach(Transport* started) {
  transport_ = started;
  if (absl::Status served = ServeAdmin(); !served.ok()) return served;
  return ParseAddress(transport_->listen_address())->port;
}

absl::Status HawserNode::ServeAdmin() {
  if (setup_.admin_address().empty()) return absl::OkStatus();
  std::vector<GroupMember> members = {{kLeaderNode, /*votes=*/true, ""}};
  for (int i = 0; i < setup_.workload().followers(); ++i) {
    members.push_back({FollowerNode(i), /*votes=*/true, ""});
  }
  // All groups have these members, so one of them is enough for the verdict.
  if (absl::Status set = transport_->SetMembers(0, std::move(members)); !set.ok()) return set;
  admin::AdminOptions options;
  options.listen_address = setup_.admin_address();
  absl::StatusOr<std::unique_ptr<admin::AdminServer>> server =
      admin::AdminServer::Start(transport_, options);
  if (!server.ok()) return server.status();
  admin_ = *std::move(server);
  return absl::OkStatus();
}

absl::Status HawserNode::AddPeer(uint64_t node, std::vector<std::string> addresses) {
  absl::Status added = transport_->AddPeer(node, std::move(addresses));
  return added.ok() && link_ == LinkKind::kRdma ? transport_->PinLink(node, link_) : added;
}

absl::Status HawserNode::WaitForLinks() {
  const absl::Time deadline = absl::Now() + kLinkPatience;
  for (;;) {
    const std::vector<PeerStatus> peers = transport_->Describe().peers;
    const auto waiting = std::find_if(
        peers.begin(), peers.end(), [this](const PeerStatus& peer) { return peer.link != link_; });
    if (waiting == peers.end()) return absl::OkStatus();
    if (absl::Now() > deadline) {
      return absl::DeadlineExceededError(absl::StrCat("no ", LinkKindName(link_), " link to node ",
                                                      waiting->node, ": ", waiting->rdma_text));
    }
    if (polls()) transport_->Poll(absl::Now() + absl::Milliseconds(1));
    if (!polls()) absl::SleepFor(absl::Milliseconds(1));
  }
}

std::string HawserNode::TakeDeparture() {
  if (link_ != LinkKind::kRdma) return "";
  const std::vector<PeerStatus> before = std::exchange(peers_before_, transport_->Describe().peers);
  for (size_t i = 0; i < std::min(before.size(), peers_before_.size()); ++i) {
    const PeerStatus& now = peers_before_[i];
    // A stream that has left RDMA and is back has made an upgrade.
    if (now.link == link_ && now.upgrades == before[i].upgrades) continue;
    const std::string& cause = now.fallbacks > 0 ? now.last_fallback.cause : now.rdma_text;
    return absl::StrCat("a stream fell back to gRPC", cause.empty() ? "" : ": ", cause);
  }
  return "";
}

void HawserNode::StopLogging() {
  SetLogSink([](const LogLine&) {});
}

void HawserNode::Stop() {
  admin_.reset();
  if (transport_ != nullptr) transport_->Stop(kStopPatience);
}

void HawserNode::Detach() {
  Stop();
  transport_ = nullptr;
}

void HawserNode::PollUntil(const std::function<bool()>& done) {
  const absl::Time deadline =
      setup_.workload().spin() ? absl::InfinitePast() : absl::InfiniteFuture();
  while (!done()) transport_->Poll(deadline);
}

void HawserNode::Wake() {
  if (polls()) transport_->Wake();
}

}  // namespace hawser::bench

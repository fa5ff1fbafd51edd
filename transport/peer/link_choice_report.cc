// The methods of LinkChoice that report why a link is missing, to the operator and to the peer.

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "transport/peer/link_choice.h"

namespace hawser {
namespace {

// A peer that works sends a keepalive more often.
constexpr int64_t kRespondsWithinNs = 1000 * kMs;
// Even a busy peer with little credit sends one more often.
constexpr int64_t kLinkSilentNs = 2500 * kMs;
// How long a stream may need to replace its gRPC link.
constexpr int64_t kGrpcGraceNs = 5000 * kMs;
// A busy host can need many seconds to open its devices. After this time, a driver hangs.
constexpr int64_t kOpeningNsMax = 60000 * kMs;

constexpr absl::string_view kQuarantineText =
    "the link has failed too often, and waits for rdma_quarantine_ms; the last failure was ";

// Returns true if `link` exists, and the peer responds on it.
bool IsResponsive(const Session* link) {
  return link != nullptr && link->keepalive().silent_ns() < kLinkSilentNs &&
         !link->keepalive().Stalled();
}

// Returns true if the peer's cause adds nothing to `own`, which has the form "reason: text".
bool IsEcho(absl::string_view cause, absl::string_view own) {
  const size_t colon = own.find(": ");
  return colon != absl::string_view::npos && absl::EndsWith(cause, own.substr(colon)) &&
         !absl::StartsWith(cause, kQuarantineText);
}

}  // namespace

bool LinkChoice::HasWorkingRdma() const {
  const Session* const rdma = links_->link(LinkKind::kRdma);
  return rdma != nullptr && rdma->keepalive().HasPong(1);
}

RdmaExpectation::Facts LinkChoice::FactsOf(LinkKind used) const {
  RdmaExpectation::Facts facts;
  facts.now_ns = turn_->now_ns();
  const Session* const grpc = links_->link(LinkKind::kGrpc);
  const bool is_carried = used == LinkKind::kRdma && links_->link(LinkKind::kRdma) == nullptr;
  facts.link = is_carried ? LinkKind::kNone : used;
  facts.peer_responds = grpc != nullptr && grpc->keepalive().silent_ns() < kRespondsWithinNs;
  const bool peer_forbids =
      grpc != nullptr && (grpc->remote_hello().features & kFeatureRdmaOnly) == 0;
  facts.declined = shared_->rdma_obstacle == LinkReason::kGrpcOnly || peer_forbids ||
                   pinned_ == LinkKind::kGrpc || remote_notice_.pinned_to_grpc;
  const bool is_starting = shared_->rdma != nullptr && !HasDevice() &&
                           shared_->rdma->absence() == kDevicesAreBeingOpened &&
                           facts.now_ns - selection_.since_ns < kOpeningNsMax;
  facts.configured = !turn_->options().rdma_listen_address.empty() && !is_starting;
  facts.opens_device = !turn_->options().rdma_listen_address.empty() && is_starting;
  facts.has_device = HasDevice();
  facts.peer_has_device = !paths_.remote().empty();
  facts.peer_misses_device = remote_notice_.misses_device;
  facts.link_works = HasWorkingRdma() && selection_.reason != LinkReason::kRdmaFlapping;
  return facts;
}

std::string LinkChoice::OwnCause() const {
  if (shared_->rdma == nullptr) return shared_->rdma_absent;
  if (!HasDevice()) return shared_->rdma->absence();
  if (selection_.reason == LinkReason::kRdmaFlapping) {
    return absl::StrCat(kQuarantineText, rdma_text_);
  }
  const bool is_slower = HasWorkingRdma() && selection_.retry_reason == LinkReason::kRdmaSlower;
  return is_slower ? "the RDMA path works, but has become slower than gRPC" : rdma_text_;
}

bool LinkChoice::IsCauseReported() const {
  // Only the node with the lower id makes attempts, and each node knows its own device.
  const bool peer_knows = paths_.remote().empty() || peer_ < turn_->options().node_id;
  return HasDevice() && peer_knows && !HasWorkingRdma() && !remote_notice_.cause.empty() &&
         !IsEcho(remote_notice_.cause, rdma_text_);
}

std::string LinkChoice::Cause(bool fallen_back) const {
  if (IsCauseReported()) return ReportedText(turn_->NameOf(peer_), remote_notice_.cause);
  if (fallen_back && HasDevice() && paths_.remote().empty()) {
    return absl::StrCat("node ", turn_->NameOf(peer_),
                        " has no RDMA address any more; its status has the cause");
  }
  std::string cause = OwnCause();
  if (!fallen_back || !cause.empty()) return cause;
  return absl::StrCat("node ", turn_->NameOf(peer_),
                      " has made no RDMA link; its status has the cause");
}

bool LinkChoice::IsOnlyRdmaWorking(LinkKind used) const {
  return used == LinkKind::kRdma && IsResponsive(links_->link(LinkKind::kRdma)) &&
         !IsResponsive(links_->link(LinkKind::kGrpc));
}

void LinkChoice::ReportGrpc(LinkKind used) {
  only_rdma_ns_ = IsOnlyRdmaWorking(used) ? std::min(only_rdma_ns_, turn_->now_ns()) : kNever;
  const bool lacks_grpc = turn_->now_ns() - kGrpcGraceNs >= only_rdma_ns_;
  if (std::exchange(lacks_grpc_, lacks_grpc) == lacks_grpc) return;
  const std::string peer = absl::StrCat("peer ", turn_->NameOf(peer_));
  if (lacks_grpc) {
    Log(LogLevel::kWarning,
        absl::StrCat(peer, ": no gRPC link works, so a failure of RDMA would stop the stream"));
  } else if (IsResponsive(links_->link(LinkKind::kGrpc))) {
    Log(LogLevel::kInfo, absl::StrCat(peer, ": a gRPC link works again"));
  }
}

void LinkChoice::Report(LinkKind used) {
  ReportGrpc(used);
  const RdmaExpectation::Facts facts = FactsOf(used);
  expectation_.Look(facts);
  if (facts.link == LinkKind::kRdma && !logged_cause_.empty()) {
    logged_cause_.clear();
    cause_log_.Reset();
  }
  if (expectation_.IsUnmet(facts)) {
    std::string cause = Cause(/*fallen_back=*/true);
    if (cause != logged_cause_ && cause_log_.ShouldLog(cause)) {
      Log(LogLevel::kWarning,
          absl::StrCat("peer ", turn_->NameOf(peer_), ": uses gRPC instead of RDMA: ", cause));
    }
    logged_cause_ = std::move(cause);
  }
  Session* const grpc = links_->link(LinkKind::kGrpc);
  if (grpc != nullptr) grpc->AnnounceRdmaNotice(OwnNotice(facts));
}

RdmaNotice LinkChoice::OwnNotice(const RdmaExpectation::Facts& facts) const {
  RdmaNotice notice;
  notice.misses_device = expectation_.MissesDevice(facts);
  // A peer that neither has nor misses RDMA needs no explanation.
  if (!facts.peer_has_device && !facts.peer_misses_device && !notice.misses_device) return notice;
  notice.pinned_to_grpc = pinned_ == LinkKind::kGrpc;
  if (HasWorkingRdma()) return notice;
  const bool dials = turn_->options().node_id < peer_;
  const bool has_failed =
      selection_.delay_ns != 0 || selection_.reason == LinkReason::kRdmaFlapping;
  if (facts.has_device && notice.pinned_to_grpc) {
    notice.cause = "the stream is pinned to gRPC";
  } else if (!facts.has_device || (dials && has_failed)) {
    notice.cause = OwnCause();
  }
  return notice;
}

}  // namespace hawser

#include "admin/diagnosis/wording.h"

#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "base/shares_text.h"
#include "base/units_text.h"
#include "transport/link_reason.h"

namespace hawser::admin {
namespace {

bool HasLinkReason(const Stream& stream, LinkReason reason) {
  return stream.link_reason() == LinkReasonText(reason);
}

// Attempts to connect alternate between these two reasons.
bool RetriesRdma(const Stream& stream) {
  return HasLinkReason(stream, LinkReason::kRdmaFailed) ||
         HasLinkReason(stream, LinkReason::kRdmaDialing);
}

}  // namespace

std::string Counted(uint64_t count, absl::string_view noun) {
  if (count == 1) return absl::StrCat("1 ", noun);
  const bool ends_with_y = absl::ConsumeSuffix(&noun, "y");
  return absl::StrCat(count, " ", noun, ends_with_y ? "ies" : "s");
}

bool IsGrpcOnly(const Stream& stream) {
  return HasLinkReason(stream, LinkReason::kNoRdmaHere) ||
         HasLinkReason(stream, LinkReason::kGrpcOnly);
}

bool HasEmulatedRdma(const StreamList& list) {
  return absl::c_any_of(list.streams(), [](const Stream& each) { return each.rdma_emulated(); });
}

std::string LinksNote(const StreamList& list) {
  if (HasEmulatedRdma(list)) return "with emulated RDMA";
  return absl::c_any_of(list.streams(), &IsGrpcOnly) ? "without RDMA" : "";
}

bool IsInFallback(const Stream& stream) {
  const bool continues = stream.has_last_fallback() && stream.link() == LINK_GRPC &&
                         stream.last_fallback().age_ms() <= stream.link_age_ms();
  return continues && (stream.fallen_back() || RetriesRdma(stream));
}

std::string CauseForGrpc(const Stream& stream) {
  if (stream.fallen_back()) return absl::StrCat("rdma failed: ", stream.rdma_text());
  if (stream.link() == LINK_GRPC && stream.rdma_text_is_reported() &&
      !HasLinkReason(stream, LinkReason::kPinned)) {
    return stream.rdma_text();
  }
  if (!RetriesRdma(stream)) return "";
  // An older fallback has not led to the current link.
  if (stream.has_last_fallback() && stream.last_fallback().age_ms() <= stream.link_age_ms()) {
    return absl::StrCat("rdma failed: ", stream.last_fallback().cause());
  }
  for (const RdmaPath& path : stream.rdma_paths()) {
    if (!path.failure().empty()) return absl::StrCat("rdma failed: ", path.failure());
  }
  return "";
}

std::string LinkReasonNote(const Stream& stream) {
  const std::string cause = CauseForGrpc(stream);
  return cause.empty() ? stream.link_reason() : cause;
}

std::string LinkNote(const Stream& stream) {
  const bool obvious = IsGrpcOnly(stream) || HasLinkReason(stream, LinkReason::kNoLink) ||
                       HasLinkReason(stream, LinkReason::kRdmaBest);
  return obvious && !stream.fallen_back() ? "" : LinkReasonNote(stream);
}

bool IsLinkUp(const Stream& stream, LinkKind kind) {
  return absl::c_any_of(stream.links(),
                        [kind](const Link& link) { return link.kind() == kind && link.up(); });
}

MessageKind AppendsOf(const Traffic& traffic) {
  for (const MessageKind& kind : traffic.kinds()) {
    if (kind.type() == "MsgApp") return kind;
  }
  return {};
}

std::string FallbackCost(int64_t pause_us, uint64_t messages_lost) {
  return absl::StrCat("paused ", DurationText(pause_us), ", lost ",
                      Counted(messages_lost, "message"));
}

std::string PollingNote(const Node& node) {
  if (!node.has_polling()) return "";
  const Polling& polling = node.polling();
  const std::string rdma =
      absl::StrCat("for up to ", DurationText(polling.rdma_spin_us_max()), " while RDMA is busy");
  if (polling.spin_us() == 0) {
    return polling.rdma_spin_us_max() == 0 ? "does not poll" : "polls " + rdma;
  }
  return absl::StrCat("polls for ", DurationText(polling.spin_us()), " after each event",
                      polling.rdma_spin_us_max() > polling.spin_us() ? ", and " + rdma : "");
}

std::string SlowNote(const Delay& delay) {
  if (delay.cause().empty()) return "";
  return absl::StrCat("slow: ", absl::StrReplaceAll(delay.cause(), {{"_", " "}}));
}

std::string WaitsNote(const Stream& stream) {
  std::vector<NamedShare> shares;
  for (const Wait& wait : stream.waits()) shares.push_back({wait.reason(), wait.recent_share()});
  return SharesText(std::move(shares));
}

}  // namespace hawser::admin

#include "admin/diagnosis/wording.h"

#include <cmath>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "transport/link_reason.h"

namespace hawser::admin {
namespace {

bool HasLinkReason(const Stream& stream, LinkReason reason) {
  return stream.link_reason() == LinkReasonText(reason);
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

std::string LinksNote(const StreamList& list) {
  return absl::c_any_of(list.streams(), &IsGrpcOnly) ? "without RDMA" : "";
}

std::string LinkNote(const Stream& stream) {
  const bool obvious = IsGrpcOnly(stream) || HasLinkReason(stream, LinkReason::kNoLink) ||
                       HasLinkReason(stream, LinkReason::kRdmaBest);
  return obvious ? "" : stream.link_reason();
}

std::string SlowNote(const Delay& delay) {
  if (delay.cause().empty()) return "";
  return absl::StrCat("slow: ", absl::StrReplaceAll(delay.cause(), {{"_", " "}}));
}

std::string WaitsNote(const Stream& stream) {
  std::vector<Wait> waits(stream.waits().begin(), stream.waits().end());
  absl::c_stable_sort(
      waits, [](const Wait& a, const Wait& b) { return a.recent_share() > b.recent_share(); });
  std::string note;
  for (const Wait& wait : waits) {
    if (wait.recent_share() < 0.01) break;
    absl::StrAppend(&note, note.empty() ? "" : ", ", wait.reason(), " ",
                    std::lround(100 * wait.recent_share()), " %");
  }
  return note;
}

}  // namespace hawser::admin

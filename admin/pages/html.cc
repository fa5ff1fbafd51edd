#include "admin/pages/html.h"

#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/wording.h"
#include "base/units_text.h"

namespace hawser::admin {
namespace {

// Entries that were just sent are not worth mentioning.
constexpr int64_t kBehindMsMin = 500;

}  // namespace

std::string EscapeHtml(absl::string_view text) {
  return absl::StrReplaceAll(
      text, {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}, {"\"", "&quot;"}, {"'", "&#39;"}});
}

std::string TextHtml(absl::string_view text) {
  std::vector<std::string> words = absl::StrSplit(text, ' ');
  for (size_t i = 0; i < words.size(); ++i) {
    std::string& word = words[i];
    const bool is_command = i + 2 < words.size() && words[i + 1] == "link" &&
                            (absl::StartsWith(words[i + 2], "show") || words[i + 2] == "add");
    if (is_command || word.find_first_not_of(",:;", 4) != std::string::npos) continue;
    if (absl::StartsWith(word, "rdma")) word.replace(0, 4, "RDMA");
    if (absl::StartsWith(word, "grpc")) word.replace(0, 4, "gRPC");
  }
  return EscapeHtml(absl::StrJoin(words, " "));
}

std::string HtmlCell(absl::string_view label, absl::string_view html) {
  return absl::StrCat("<td data-label=\"", EscapeHtml(label), "\"><div>", html, "</div></td>");
}

std::string Cell(absl::string_view label, absl::string_view text, absl::string_view small) {
  return HtmlCell(label, absl::StrCat(EscapeHtml(text), small.empty() ? "" : "<small>",
                                      EscapeHtml(small), small.empty() ? "" : "</small>"));
}

std::string NameCell(absl::string_view label, absl::string_view html, absl::string_view small) {
  return absl::StrCat("<td data-label=\"", EscapeHtml(label), "\"><div class=name>", html,
                      small.empty() ? "" : absl::StrCat("<small>", EscapeHtml(small), "</small>"),
                      "</div></td>");
}

std::string PeerCell(const Stream& stream) {
  return NameCell("",
                  absl::StrCat("<b><a href=\"/peer/", stream.node(), "\">Peer ",
                               EscapeHtml(NameOf(stream)), "</a></b>"),
                  stream.not_member() ? "not a member" : "");
}

std::string GroupLink(uint64_t group, absl::string_view prefix) {
  return absl::StrCat("<a href=\"/group/", group, "\">", prefix, group, "</a>");
}

std::string AdviceHtml(const Problem& problem) {
  if (problem.advice().empty()) return "";
  return absl::StrCat("<span class=advice>", EscapeHtml(problem.advice()),
                      " <span class=quiet>Runbook: ", EscapeHtml(problem.runbook()),
                      "</span></span>");
}

std::string Badge(bool good, absl::string_view text) {
  return absl::StrCat("<span class=\"badge ", good ? "good" : "bad", "\">", EscapeHtml(text),
                      "</span>");
}

std::string LinkName(const Stream& stream, LinkKind kind) {
  if (kind == LINK_RDMA) return stream.rdma_emulated() ? "RDMA (emulated)" : "RDMA";
  return kind == LINK_GRPC ? "gRPC" : kNoValue;
}

std::string ClockText(int64_t time_ms) {
  return absl::FormatTime("%H:%M:%S", absl::FromUnixMillis(time_ms), absl::UTCTimeZone());
}

std::string UsText(double us) {
  return us == 0 ? kNoValue : DurationText(static_cast<int64_t>(us));
}
std::string RateText(double per_s) { return absl::StrCat(CountOfText(per_s), "/s"); }
std::string ByteRateText(double per_s) {
  return absl::StrCat(BytesText(static_cast<uint64_t>(per_s)), "/s");
}
std::string CountOfText(double count) { return CountText(static_cast<uint64_t>(count)); }

std::string ShareText(uint64_t part, uint64_t whole) {
  if (whole == 0) return kNoValue;
  const uint64_t permille = 1000 * part / whole;
  return absl::StrCat(permille / 10, ".", permille % 10, " %");
}

std::string BehindCell(const Behind* behind, bool responds) {
  if (behind == nullptr) return Cell("Behind", kNoValue);
  if (behind->age_ms() < kBehindMsMin) {
    const bool is_known = !behind->unknown() && responds && !behind->gets_snapshot();
    return Cell("Behind", is_known ? "up to date" : "unknown");
  }
  return Cell("Behind", EntriesText(*behind),
              absl::StrCat(BytesText(behind->bytes()), ", ", AgeText(behind->age_ms()),
                           behind->group() == 0 ? "" : absl::StrCat(", group ", behind->group())));
}

std::string DelayCell(const Delay& delay) {
  return Cell("Response", UsText(static_cast<double>(delay.response_us())), SlowNote(delay));
}

}  // namespace hawser::admin

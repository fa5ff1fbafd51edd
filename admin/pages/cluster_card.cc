#include "admin/pages/cluster_card.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "admin/diagnosis/advice.h"
#include "admin/diagnosis/cluster.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/remote_text.h"
#include "admin/diagnosis/wording.h"
#include "admin/pages/html.h"
#include "base/units_text.h"

namespace hawser::admin {
namespace {

// Returns the part of "host:port" before the port.
absl::string_view HostOf(absl::string_view address) {
  return address.substr(0, address.rfind(':'));
}

bool IsLoopbackHost(absl::string_view host) {
  return absl::StartsWith(host, "127.") || host == "[::1]" || host == "localhost";
}

bool IsAnyHost(absl::string_view host) { return host == "0.0.0.0" || host == "[::]"; }

// Returns the address of the status page of `member`, or "" if it is unknown or if only the machine
// of the member can reach it.
std::string PageOf(const Member& member, const StreamList& list) {
  const std::string& address = member.report().http_address();
  if (address.empty()) return "";
  std::string host(HostOf(address));
  const std::string port = address.substr(host.size());
  for (const Member& own : list.cluster().members()) {
    // Two nodes with the same port are on different machines.
    if (own.node() == list.node().node() && own.node() != member.node() && IsLoopbackHost(host) &&
        (!IsLoopbackHost(HostOf(own.report().http_address())) ||
         absl::EndsWith(own.report().http_address(), port))) {
      return "";
    }
  }
  for (const Stream& stream : list.streams()) {
    if (stream.node() != member.node() || !IsAnyHost(host)) continue;
    for (const std::string& peer : stream.addresses()) host = std::string(HostOf(HostPortOf(peer)));
  }
  if (host.empty()) return "";
  return absl::StrCat(member.report().uses_tls() ? "https://" : "http://", host, port, "/");
}

std::string NodeCell(const Member& member, const StreamList& list) {
  const bool own = member.node() == list.node().node();
  const std::string page = own ? "" : PageOf(member, list);
  std::string name = absl::StrCat("Node ", EscapeHtml(NameOf(member)));
  if (!page.empty()) name = absl::StrCat("<a href=\"", EscapeHtml(page), "\">", name, "</a>");
  std::vector<std::string> notes;
  if (own) notes.emplace_back("this page");
  if (member.non_voter()) notes.emplace_back("no vote");
  if (member.over_stock()) notes.emplace_back("stock transport");
  const std::string& version = member.report().version();
  if (!version.empty()) notes.push_back(absl::StrCat("version ", version));
  return NameCell("", absl::StrCat("<b>", name, "</b>"), absl::StrJoin(notes, ", "));
}

std::string RoleCell(const Member& member, const StreamList& list) {
  std::string figures;
  for (const Figure& figure : member.report().application().figures()) {
    absl::StrAppendFormat(&figures, "%s%s %.10g", figures.empty() ? "" : ", ", figure.name(),
                          figure.value());
  }
  if (!figures.empty() && member.node() != list.node().node()) {
    absl::StrAppend(&figures, "; up to ", AgeText(member.report().age_ms() + kSharedMs), " old");
  }
  const std::string text = RoleText(member);
  const bool follows = Responds(member) && member.has_behind() && !member.behind().unknown();
  return Cell("Role", !text.empty() ? text : follows ? "follower" : kNoValue, figures);
}

// Returns the state of `member`, which has no color if it is neither known to be good nor bad.
std::string StateBadge(const Member& member) {
  if (member.problem().empty() &&
      (member.state() == kMemberUnknown || HasUnknownDistance(member))) {
    return absl::StrCat("<span class=badge>", EscapeHtml(member.state()), "</span>");
  }
  return Badge(member.state() == kMemberUp && member.problem().empty(), member.state());
}

std::string MemberRow(const Member& member, const StreamList& list) {
  std::string problem = TextHtml(member.problem());
  if (HasLateThread(list.cluster(), member.node())) problem = "has a late thread";
  if (!problem.empty()) problem = absl::StrCat("<small class=bad>", problem, "</small>");
  return absl::StrCat(
      "<tr data-key=", member.node(), ">", NodeCell(member, list),
      "<td class=text data-label=State><div>", StateBadge(member), problem, "</div></td>",
      RoleCell(member, list),
      BehindCell(member.has_behind() ? &member.behind() : nullptr, Responds(member)),
      DelayCell(member.delay()), "</tr>\n");
}

// Returns the text of `problem`, in which its groups are links.
std::string ProblemHtml(const Problem& problem) {
  const absl::string_view text = problem.text();
  const std::string ids = absl::StrCat(": ", absl::StrJoin(problem.groups(), ", "));
  const size_t begin = text.rfind(ids);
  if (problem.groups().empty() || begin == absl::string_view::npos) return TextHtml(text);
  const auto append = [](std::string* out, uint64_t group) { *out += GroupLink(group); };
  return absl::StrCat(TextHtml(text.substr(0, begin)), ": ",
                      absl::StrJoin(problem.groups(), ", ", append),
                      TextHtml(text.substr(begin + ids.size())));
}

}  // namespace

std::string Banner(const Cluster& cluster) {
  const auto banner = [&](absl::string_view color, absl::string_view html) {
    return absl::StrCat("<div class=\"banner", color, "\" id=health><b>",
                        EscapeHtml(cluster.summary()), "</b> ", html, "</div>\n");
  };
  if (cluster.problems().empty()) {
    const bool is_good = IsCertain(cluster) && AreVotersLinked(cluster);
    return is_good ? banner(" good", "This node is healthy.") : banner("", "");
  }
  std::string items;
  bool only_warnings = cluster.working() >= cluster.needed();
  for (int i = 0; i < cluster.problems_size(); ++i) {
    const Problem& problem = cluster.problems(i);
    only_warnings = only_warnings && IsWarning(problem.kind());
    absl::StrAppend(&items, "<li data-key=", problem.kind(), "-", problem.node(), ">",
                    ProblemHtml(problem),
                    SharesAdviceWithNext(cluster, i) ? "" : AdviceHtml(problem), "</li>");
  }
  return banner(only_warnings ? " warn" : " bad", absl::StrCat("<ul>", items, "</ul>"));
}

std::string ClusterCard(const StreamList& list) {
  if (list.cluster().members().empty()) return "";
  std::string rows;
  for (const Member& member : list.cluster().members()) rows += MemberRow(member, list);
  return absl::StrCat(
      "<section class=card data-key=cluster><h2>Cluster</h2><table class=rows "
      "id=cluster><tr><th><th>State<th>Role"
      "<th>Behind<th>Response</tr>\n",
      rows, "</table>",
      list.node().behind_note().empty()
          ? ""
          : absl::StrCat("<p class=note>", EscapeHtml(list.node().behind_note()), "</p>"),
      "</section>\n");
}

}  // namespace hawser::admin

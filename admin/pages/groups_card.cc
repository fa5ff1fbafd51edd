#include "admin/pages/groups_card.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "admin/diagnosis/advice.h"
#include "admin/diagnosis/group_lists.h"
#include "admin/diagnosis/group_wording.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/wording.h"
#include "admin/pages/html.h"
#include "base/units_text.h"

namespace hawser::admin {
namespace {

// Returns the class for a condition: red, yellow, or none if it is no problem.
const char* ColorOf(const Problem& problem) {
  if (problem.kind() == PROBLEM_NONE) return "";
  return IsWarning(problem.kind()) ? " warn" : " bad";
}

std::string ListRows(const GroupList& list, const Cluster& cluster, int rows_max) {
  const std::string key = absl::StrCat(list.condition(), "-", list.node(), "-", list.thread(), "-");
  const std::string badge = absl::StrCat("<span class=\"badge", ColorOf(ProblemOf(list, cluster)),
                                         "\">", ConditionName(list.condition()), "</span>");
  const int shown = std::min(list.groups_size(), rows_max);
  std::string rows;
  for (int i = 0; i < shown; ++i) {
    const ListedGroup& listed = list.groups(i);
    absl::StrAppend(&rows, "<tr data-key=", key, listed.group(), ">",
                    HtmlCell("", absl::StrCat("<b>", GroupLink(listed.group(), "Group "), "</b>")),
                    HtmlCell("State", badge), NameCell("Node", EscapeHtml(NodeText(list, cluster))),
                    Cell("For", listed.age_ms() == 0 ? kNoValue : AgeText(listed.age_ms())),
                    "<td class=text data-label=Details><div>", EscapeHtml(listed.detail()),
                    "</div></td></tr>\n");
  }
  const std::string more = MoreText(list, shown);
  if (more.empty()) return rows;
  return absl::StrCat(rows, "<tr data-key=", key, "more><td class=quiet colspan=5>", more, ", ",
                      list.count(), " in all</td></tr>\n");
}

std::string ReplicaRow(const GroupView& view, const Replica& replica) {
  const std::string& state = replica.state();
  const bool is_good = state == "leader" || state == "follower";
  const char* const color = is_good ? "good" : state == "catching up" ? "warn" : "bad";
  return absl::StrCat(
      "<tr data-key=", replica.node(), ">",
      NameCell("", absl::StrCat("<b>Node ", EscapeHtml(NameOrId(replica.name(), replica.node())),
                                "</b>")),
      Cell("Role", replica.role()),
      HtmlCell("State", state.empty() ? kNoValue
                                      : absl::StrCat("<span class=\"badge ", color, "\">",
                                                     EscapeHtml(state), "</span>")),
      Cell("Position", PositionText(view, replica)),
      Cell("Snapshot", replica.snapshot().empty() ? kNoValue : replica.snapshot()),
      Cell("Thread", ThreadText(replica)), "</tr>\n");
}

std::string ConditionsHtml(const GroupView& view, const Cluster& cluster) {
  std::string html;
  for (const GroupList& list : view.lists()) {
    const Problem problem = AdvisedProblemOf(list, cluster);
    absl::StrAppend(&html, "<p class=\"finding", ColorOf(problem), "\" data-key=", list.condition(),
                    "-", list.node(), ">", EscapeHtml(ConditionText(list, cluster)),
                    AdviceHtml(problem), "</p>");
  }
  return html;
}

}  // namespace

std::string GroupListsCard(const Cluster& cluster, int rows_max) {
  std::string rows;
  for (const GroupList& list : cluster.groups().lists()) rows += ListRows(list, cluster, rows_max);
  const bool is_whole = rows_max >= kListedGroupsMax;
  const std::string table = rows.empty()
                                ? absl::StrCat("<p class=note>", NoListsText(cluster), "</p>")
                                : absl::StrCat(
                                      "<table class=rows id=groups><tr><th><th>State<th>Node<th>For"
                                      "<th>Details</tr>\n",
                                      rows, "</table>");
  return absl::StrCat(
      "<section class=card data-key=lists><h2>", is_whole ? "Groups" : "<a href=/groups>Groups</a>",
      " <span class=quiet>that have a problem or catch up, in the whole cluster</span></h2>", table,
      is_whole ? "<p class=note data-key=hint>The page /group/ID shows any group. \"hawserctl "
                 "groups\" has longer lists.</p>"
               : "",
      "</section>\n");
}

std::string GroupCard(const GroupView& view, const Cluster& cluster) {
  std::string rows;
  for (const Replica& replica : view.replicas()) rows += ReplicaRow(view, replica);
  const std::string unseen = UnseenText(view);
  const bool waits = !unseen.empty() || view.replicas().empty();
  return absl::StrCat("<section class=card id=group><h2>Group ", view.group(),
                      " <span class=quiet>of <a href=/groups>all groups</a></span></h2><p "
                      "class=finding data-key=leader>",
                      EscapeHtml(LeaderText(view)), "</p>", ConditionsHtml(view, cluster),
                      rows.empty()
                          ? ""
                          : absl::StrCat("<table class=rows id=replicas><tr><th><th>Role<th>State"
                                         "<th>Position<th>Snapshot<th>Thread</tr>\n",
                                         rows, "</table>"),
                      waits ? absl::StrCat("<p class=note data-key=unseen>", EscapeHtml(unseen),
                                           " The other nodes need up to 6 s to respond.</p>")
                            : "",
                      "</section>\n");
}

}  // namespace hawser::admin

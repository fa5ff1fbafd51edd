// The command groups.

#include <cstdio>
#include <string>

#include "absl/algorithm/container.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "admin/diagnosis/group_view.h"
#include "admin/diagnosis/group_wording.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/wording.h"
#include "base/units_text.h"
#include "tools/hawserctl/client.h"
#include "tools/hawserctl/cluster_survey.h"
#include "tools/hawserctl/command.h"
#include "tools/hawserctl/table.h"

namespace hawser::ctl {
namespace {

using Lists = google::protobuf::RepeatedPtrField<admin::GroupList>;

std::string AdviceLine(const admin::Problem& problem) {
  if (problem.advice().empty()) return "";
  return absl::StrCat("    ", problem.advice(), " Runbook: ", problem.runbook(), ".\n");
}

std::string ListsText(const admin::Cluster& cluster, size_t columns) {
  std::string text = absl::StrCat(cluster.summary(), "\n");
  if (cluster.groups().lists().empty()) {
    return absl::StrCat(text, admin::NoListsText(cluster), "\n");
  }
  Rows rows = {{"GROUP", "STATE", "NODE", "FOR", "DETAILS"}};
  for (const admin::GroupList& list : cluster.groups().lists()) {
    const admin::Problem problem = admin::AdvisedProblemOf(list, cluster);
    absl::StrAppend(&text, problem.text(), "\n", AdviceLine(problem));
    const std::string state = admin::ConditionName(list.condition());
    const std::string node = FittingName(admin::NodeText(list, cluster), columns);
    for (const admin::ListedGroup& listed : list.groups()) {
      rows.push_back({absl::StrCat(listed.group()), state, node,
                      listed.age_ms() == 0 ? admin::kNoValue : AgeText(listed.age_ms()),
                      listed.detail()});
    }
    const std::string more = admin::MoreText(list, list.groups_size());
    if (!more.empty()) rows.push_back({"...", state, node, admin::kNoValue, more});
  }
  return absl::StrCat(text, "\n", FittingTable(rows, columns, {}));
}

std::string ViewText(const admin::GroupView& view, const admin::Cluster& cluster, size_t columns) {
  std::string text = absl::StrCat("Group ", view.group(), ". ", admin::LeaderText(view), "\n");
  for (const admin::GroupList& list : view.lists()) {
    absl::StrAppend(&text, admin::ConditionText(list, cluster), "\n",
                    AdviceLine(admin::AdvisedProblemOf(list, cluster)));
  }
  if (view.replicas().empty()) return text;
  const auto or_none = [](const std::string& cell) {
    return cell.empty() ? admin::kNoValue : cell;
  };
  Rows rows = {{"NODE", "ROLE", "STATE", "POSITION", "THREAD", "SNAPSHOT"}};
  for (const admin::Replica& replica : view.replicas()) {
    rows.push_back({FittingName(admin::NameOrId(replica.name(), replica.node()), columns),
                    replica.role(), or_none(replica.state()), admin::PositionText(view, replica),
                    admin::ThreadText(replica), or_none(replica.snapshot())});
  }
  const std::string unseen = admin::UnseenText(view);
  return absl::StrCat(text, FittingTable(rows, columns, {}), unseen, unseen.empty() ? "" : "\n");
}

// Prints `json` or `text`, and returns the exit code for `lists`.
int Print(const ToolFlags& flags, const google::protobuf::Message& json, const std::string& text,
          const Lists& lists) {
  if (flags.json) {
    if (const int error = PrintJson(json, /*compact=*/false); error != 0) return error;
  } else {
    std::fputs(text.c_str(), stdout);
  }
  const auto is_note = [](const admin::GroupList& list) {
    return list.condition() == admin::GROUP_LEARNER_CATCHES_UP;
  };
  return absl::c_all_of(lists, is_note) ? kExitOk : kExitFailed;
}

}  // namespace

int RunGroups(const ToolFlags& flags, Arguments arguments) {
  uint64_t group = 0;
  if (arguments.size() > 1 || (arguments.size() == 1 && !absl::SimpleAtoi(arguments[0], &group))) {
    return Complain(kExitUsage, "groups takes the number of one group, or no arguments");
  }
  ClusterSurvey survey(flags);
  if (const int error = survey.Run(); error != 0) return error;
  const admin::Cluster cluster = survey.Judge();
  if (arguments.empty()) {
    const int code = Print(flags, cluster.groups(),
                           ListsText(cluster, TerminalColumns()) + survey.FailuresText(),
                           cluster.groups().lists());
    return cluster.groups().has_weakest() ? code : kExitFailed;
  }
  const admin::GroupView view = admin::JoinViews(group, survey.ViewsOf(group), cluster);
  const int code = Print(flags, view, ViewText(view, cluster, TerminalColumns()), view.lists());
  return view.replicas().empty() ? kExitFailed : code;
}

}  // namespace hawser::ctl

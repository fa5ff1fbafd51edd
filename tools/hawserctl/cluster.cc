// The commands health and cluster.

#include <cstdio>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "admin/diagnosis/health.h"
#include "tools/hawserctl/client.h"
#include "tools/hawserctl/cluster_survey.h"
#include "tools/hawserctl/cluster_text.h"
#include "tools/hawserctl/command.h"
#include "tools/hawserctl/report.pb.h"

namespace hawser::ctl {

int RunHealth(const ToolFlags& flags, Arguments arguments) {
  if (!arguments.empty()) return Complain(kExitUsage, "health takes no arguments");
  admin::StreamList list;
  if (const int error = Call(flags, &Stub::ListStreams, {}, &list); error != 0) return error;
  const std::vector<std::string> problems = admin::ProblemsOf(list, absl::Now());
  if (flags.json) {
    HealthReport report;
    report.set_node(list.node().node());
    report.set_healthy(problems.empty());
    for (const std::string& problem : problems) report.add_problems(problem);
    if (const int error = PrintJson(report, /*compact=*/false); error != 0) return error;
  } else {
    std::puts(problems.empty() ? "healthy" : absl::StrJoin(problems, "\n").c_str());
    std::fflush(stdout);
    for (const std::string& problem : admin::ProblemsElsewhere(list, absl::Now())) {
      std::fprintf(stderr, "elsewhere in the cluster: %s\n", problem.c_str());
    }
  }
  return problems.empty() ? kExitOk : kExitFailed;
}

int RunCluster(const ToolFlags& flags, Arguments arguments) {
  if (!arguments.empty()) return Complain(kExitUsage, "cluster takes no arguments");
  ClusterSurvey survey(flags);
  if (const int error = survey.Run(); error != 0) return error;
  const admin::Cluster cluster = survey.Judge();
  if (flags.json) {
    if (const int error = PrintJson(cluster, /*compact=*/false); error != 0) return error;
  } else {
    std::fputs(ClusterText(cluster, survey.responses()).c_str(), stdout);
    std::fputs(survey.FailuresText().c_str(), stdout);
  }
  const bool complete = IsComplete(cluster, survey.responses());
  return cluster.healthy() && (!flags.strict || complete) ? kExitOk : kExitFailed;
}

}  // namespace hawser::ctl

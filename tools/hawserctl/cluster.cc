// The commands health and cluster.

#include <algorithm>
#include <cstdio>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/remote_text.h"
#include "tools/hawserctl/client.h"
#include "tools/hawserctl/cluster_text.h"
#include "tools/hawserctl/command.h"
#include "tools/hawserctl/report.pb.h"

namespace hawser::ctl {
namespace {

// A server responds with a status that is up to AdminOptions::interval_ms old, 200 ms by default.
constexpr absl::Duration kStatusAgeMax = absl::Milliseconds(250);

// Asks the admin servers of a cluster.
class ClusterSurvey {
 public:
  explicit ClusterSurvey(const ToolFlags& flags)
      : flags_(flags), given_(absl::StrSplit(flags.address, ',')) {}

  // Asks the given servers, and then the nodes that these name. Returns false and prints the
  // reasons if no given server responds.
  bool Run() {
    for (const std::string& address : given_) {
      const NodeResponse response = Ask(address);
      if (response.error.empty()) {
        if (first_ == 0) first_ = response.list.node().node();
        cluster_ids_.insert(response.list.node().cluster_id());
        Add(response.list.node().node(), response);
      } else {
        failures_.push_back(absl::StrCat(address, ": ", response.error));
      }
    }
    if (responses_.empty()) {
      Complain(kExitUnreachable, absl::StrCat("no response from an admin server at ",
                                              absl::StrJoin(failures_, "; ")));
      return false;
    }
    while (!unasked_.empty()) {
      const uint64_t node = unasked_.extract(unasked_.begin()).value();
      if (responses_.count(node) == 0) Add(node, AskPeer(node));
    }
    Refresh();
    return true;
  }

  // The first node that has responded.
  uint64_t first() const { return first_; }
  const Responses& responses() const { return responses_; }
  // The clusters of the given servers that have responded.
  const std::set<std::string>& cluster_ids() const { return cluster_ids_; }

  // Returns a line for each given server that has not responded, if it can be that of a node whose
  // address is not known.
  std::string FailuresText() const {
    const bool all_known =
        absl::c_none_of(responses_, [](const auto& entry) { return entry.second.address.empty(); });
    if (all_known) return "";
    std::string text;
    for (const std::string& failure : failures_) {
      absl::StrAppend(&text, "no response from an admin server at ", failure, "\n");
    }
    return text;
  }

 private:
  // Asks the first node again, or with --strict all nodes, if another one has not responded. They
  // may have noticed a failure while this program was waiting.
  void Refresh() {
    const bool all = std::all_of(responses_.begin(), responses_.end(),
                                 [](const auto& entry) { return entry.second.error.empty(); });
    if (all) return;
    // Only a status from after the start of this command shows whether that node was restarted.
    if (flags_.strict) absl::SleepFor(started_ + kStatusAgeMax - absl::Now());
    for (auto& [node, response] : responses_) {
      if (!response.error.empty() || (node != first_ && !flags_.strict)) continue;
      const bool is_given = absl::c_linear_search(given_, response.address);
      const NodeResponse newer = is_given ? Ask(response.address) : AskPeer(node);
      if (newer.error.empty()) response = newer;
    }
  }

  // Asks the server at `address`, which must be that of `node` unless `node` is 0.
  NodeResponse Ask(const std::string& address, uint64_t node = 0) const {
    NodeResponse response;
    response.address = address;
    const absl::StatusOr<std::unique_ptr<Client>> client = Client::CreateAt(flags_, address, node);
    if (!client.ok()) {
      response.error = std::string(client.status().message());
      return response;
    }
    const grpc::Status status =
        (**client)->ListStreams((*client)->Context().get(), {}, &response.list);
    admin::CleanTexts(&response.list);
    if (!status.ok()) response.error = (*client)->Cause(status);
    response.lacks_token = (*client)->WasTokenWithheld(status);
    return response;
  }

  // Asks the server of a peer at each address where it may listen. If the server does not respond,
  // returns the failure at the first address that cannot be that of another node, or at one whose
  // server needs the token.
  NodeResponse AskPeer(uint64_t node) const {
    const std::string& cluster_id = responses_.at(first_).list.node().cluster_id();
    NodeResponse failure;
    failure.error = "it was not found";
    for (const std::string& address : expected_.at(node)) {
      NodeResponse response = Ask(address, node);
      if (response.error.empty()) {
        const admin::Node& found = response.list.node();
        if (found.node() == node && found.cluster_id() == cluster_id) return response;
      } else if ((failure.address.empty() || response.lacks_token) &&
                 !IsExpectedOfAnother(node, address)) {
        failure = std::move(response);
      }
    }
    return failure;
  }

  // Returns true if the server of a node other than `node` listens at `address`, or may do so.
  bool IsExpectedOfAnother(uint64_t node, const std::string& address) const {
    return absl::c_any_of(expected_, [&](const auto& entry) {
      return entry.first != node && absl::c_linear_search(entry.second, address);
    });
  }

  void Add(uint64_t node, const NodeResponse& response) {
    responses_[node] = response;
    Expect(node, response.address);
    // The nodes of a cluster report to each other where their admin servers listen.
    for (const admin::Member& member : response.list.cluster().members()) {
      const std::string& reported = member.report().admin_address();
      Expect(member.node(), admin::IsHostPort(reported) ? reported : "");
    }
    for (const admin::Stream& stream : response.list.streams()) {
      if (stream.not_member()) continue;
      // A follower need not have its leader as a peer.
      if (stream.provisional() && !admin::Responds(stream)) continue;
      for (const std::string& address : stream.addresses()) {
        Expect(stream.node(), PeerServerAt(address, responses_.at(first_).address));
      }
    }
  }

  void Expect(uint64_t node, const std::string& address) {
    unasked_.insert(node);
    std::vector<std::string>& addresses = expected_[node];
    const bool known = absl::c_linear_search(addresses, address);
    if (!address.empty() && !known) addresses.push_back(address);
  }

  const ToolFlags flags_;
  const absl::Time started_ = absl::Now();
  const std::vector<std::string> given_;  // The addresses in --address.
  uint64_t first_ = 0;
  Responses responses_;
  std::set<std::string> cluster_ids_;
  std::vector<std::string> failures_;  // The given servers that have not responded, and why.
  // The addresses at which the admin server of each node may listen.
  std::map<uint64_t, std::vector<std::string>> expected_;
  std::set<uint64_t> unasked_;  // The nodes that responses have named and Run has not handled.
};

}  // namespace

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
  if (!survey.Run()) return kExitUnreachable;
  if (survey.cluster_ids().size() > 1) {
    return Complain(kExitUsage, absl::StrCat("--address has nodes of several clusters: ",
                                             absl::StrJoin(survey.cluster_ids(), ", "),
                                             "; run the command once for each cluster"));
  }
  const admin::Cluster cluster = JudgeCluster(survey.first(), survey.responses(), absl::Now());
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

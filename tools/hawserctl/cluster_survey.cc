#include "tools/hawserctl/cluster_survey.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/remote_text.h"
#include "tools/hawserctl/client.h"

namespace hawser::ctl {
namespace {

// A server responds with a status that is up to AdminOptions::interval_ms old, 200 ms by default.
constexpr absl::Duration kStatusAgeMax = absl::Milliseconds(250);

}  // namespace

ClusterSurvey::ClusterSurvey(const ToolFlags& flags)
    : flags_(flags), given_(absl::StrSplit(flags.address, ',')) {}

int ClusterSurvey::Run() {
  std::set<std::string> cluster_ids;
  for (const std::string& address : given_) {
    const NodeResponse response = Ask(address);
    if (response.error.empty()) {
      if (first_ == 0) first_ = response.list.node().node();
      cluster_ids.insert(response.list.node().cluster_id());
      Add(response.list.node().node(), response);
    } else {
      failures_.push_back(absl::StrCat(address, ": ", response.error));
    }
  }
  if (responses_.empty()) {
    return Complain(kExitUnreachable, absl::StrCat("no response from an admin server at ",
                                                   absl::StrJoin(failures_, "; ")));
  }
  if (cluster_ids.size() > 1) {
    return Complain(kExitUsage, absl::StrCat("--address has nodes of several clusters: ",
                                             absl::StrJoin(cluster_ids, ", "),
                                             "; run the command once for each cluster"));
  }
  while (!unasked_.empty()) {
    const uint64_t node = unasked_.extract(unasked_.begin()).value();
    if (responses_.count(node) == 0) Add(node, AskPeer(node));
  }
  Refresh();
  return kExitOk;
}

std::vector<admin::GroupView> ClusterSurvey::ViewsOf(uint64_t group) const {
  admin::GetGroupRequest request;
  request.set_group(group);
  std::vector<admin::GroupView> views;
  for (const auto& [node, response] : responses_) {
    if (!response.error.empty()) continue;
    const bool is_given = absl::c_linear_search(given_, response.address);
    const absl::StatusOr<std::unique_ptr<Client>> client =
        Client::CreateAt(flags_, response.address, is_given ? 0 : node);
    admin::GroupView view;
    if (!client.ok() || !(**client)->GetGroup((*client)->Context().get(), request, &view).ok()) {
      continue;
    }
    admin::CleanTexts(&view);
    views.push_back(std::move(view));
  }
  return views;
}

std::string ClusterSurvey::FailuresText() const {
  const bool all_known =
      absl::c_none_of(responses_, [](const auto& entry) { return entry.second.address.empty(); });
  if (all_known) return "";
  std::string text;
  for (const std::string& failure : failures_) {
    absl::StrAppend(&text, "no response from an admin server at ", failure, "\n");
  }
  return text;
}

void ClusterSurvey::Refresh() {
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

NodeResponse ClusterSurvey::Ask(const std::string& address, uint64_t node) const {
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

NodeResponse ClusterSurvey::AskPeer(uint64_t node) const {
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

bool ClusterSurvey::IsExpectedOfAnother(uint64_t node, const std::string& address) const {
  return absl::c_any_of(expected_, [&](const auto& entry) {
    return entry.first != node && absl::c_linear_search(entry.second, address);
  });
}

void ClusterSurvey::Add(uint64_t node, const NodeResponse& response) {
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

void ClusterSurvey::Expect(uint64_t node, const std::string& address) {
  unasked_.insert(node);
  std::vector<std::string>& addresses = expected_[node];
  const bool known = absl::c_linear_search(addresses, address);
  if (!address.empty() && !known) addresses.push_back(address);
}

}  // namespace hawser::ctl

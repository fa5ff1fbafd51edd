#ifndef HAWSER_TOOLS_HAWSERCTL_CLUSTER_SURVEY_H_
#define HAWSER_TOOLS_HAWSERCTL_CLUSTER_SURVEY_H_

// ClusterSurvey finds and asks the admin servers of a cluster.

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/time/clock.h"
#include "admin/admin.pb.h"
#include "tools/hawserctl/cluster_text.h"
#include "tools/hawserctl/command.h"

namespace hawser::ctl {

class ClusterSurvey {
 public:
  explicit ClusterSurvey(const ToolFlags& flags);

  // Asks the given servers, and then the nodes that these name. Returns 0, or prints an error and
  // returns the exit code if no given server responds, or if they belong to several clusters.
  int Run();

  const Responses& responses() const { return responses_; }
  // Returns the cluster as the first node that has responded sees it.
  admin::Cluster Judge() const { return JudgeCluster(first_, responses_, absl::Now()); }
  // Asks each server that has responded for its view of `group`. Leaves out those that fail.
  std::vector<admin::GroupView> ViewsOf(uint64_t group) const;

  // Returns a line for each given server that has not responded, if it can be that of a node whose
  // address is not known.
  std::string FailuresText() const;

 private:
  // Asks the first node again, or with --strict all nodes, if another one has not responded. They
  // may have noticed a failure while this program was waiting.
  void Refresh();
  // Asks the server at `address`, which must be that of `node` unless `node` is 0.
  NodeResponse Ask(const std::string& address, uint64_t node = 0) const;
  // Asks the server of a peer at each address where it may listen. If the server does not respond,
  // returns the failure at the first address that cannot be that of another node, or at one whose
  // server needs the token.
  NodeResponse AskPeer(uint64_t node) const;
  // Returns true if the server of a node other than `node` listens at `address`, or may do so.
  bool IsExpectedOfAnother(uint64_t node, const std::string& address) const;
  void Add(uint64_t node, const NodeResponse& response);
  void Expect(uint64_t node, const std::string& address);

  const ToolFlags flags_;
  const absl::Time started_ = absl::Now();
  const std::vector<std::string> given_;  // The addresses in --address.
  uint64_t first_ = 0;
  Responses responses_;
  std::vector<std::string> failures_;  // The given servers that have not responded, and why.
  // The addresses at which the admin server of each node may listen.
  std::map<uint64_t, std::vector<std::string>> expected_;
  std::set<uint64_t> unasked_;  // The nodes that responses have named and Run has not handled.
};

}  // namespace hawser::ctl

#endif  // HAWSER_TOOLS_HAWSERCTL_CLUSTER_SURVEY_H_

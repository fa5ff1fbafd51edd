#ifndef HAWSER_TOOLS_HAWSERCTL_CLUSTER_TEXT_H_
#define HAWSER_TOOLS_HAWSERCTL_CLUSTER_TEXT_H_

// Judges a cluster by what the admin servers of its nodes report, and formats the result.

#include <cstdint>
#include <map>
#include <string>

#include "absl/time/time.h"
#include "admin/admin.pb.h"

namespace hawser::ctl {

// The response of a node's admin server, or the reason why there is none.
struct NodeResponse {
  std::string address;  // Empty if the server was not found.
  std::string error;
  admin::StreamList list;    // Empty if there is an error.
  bool lacks_token = false;  // See Client::WasTokenWithheld.
};
using Responses = std::map<uint64_t, NodeResponse>;  // By node.

// Returns the state of the cluster as the node `first`, which must have responded, sees it. Nodes
// that do not know the members get those of another node.
admin::Cluster JudgeCluster(uint64_t first, Responses responses, absl::Time now);

// Returns true if the state and the lag of each voter are known, no voter lacks a link to another
// one, and no response is from before a restart that another one shows. `cluster` is the result of
// JudgeCluster for `responses`.
bool IsComplete(const admin::Cluster& cluster, const Responses& responses);

// Returns the verdict, the other findings, and a line for each node.
std::string ClusterText(const admin::Cluster& cluster, const Responses& responses);

}  // namespace hawser::ctl

#endif  // HAWSER_TOOLS_HAWSERCTL_CLUSTER_TEXT_H_

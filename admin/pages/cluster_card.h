#ifndef HAWSER_ADMIN_PAGES_CLUSTER_CARD_H_
#define HAWSER_ADMIN_PAGES_CLUSTER_CARD_H_

// The parts of the status page that show the whole cluster.

#include <string>

#include "admin/admin.pb.h"

namespace hawser::admin {

// Returns the verdict for the cluster, and each problem with its advice.
std::string Banner(const Cluster& cluster);

// Returns a card with a row for each member. The rows link to the status pages of the members.
std::string ClusterCard(const StreamList& list);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_PAGES_CLUSTER_CARD_H_

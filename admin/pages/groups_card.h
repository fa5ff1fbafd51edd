#ifndef HAWSER_ADMIN_PAGES_GROUPS_CARD_H_
#define HAWSER_ADMIN_PAGES_GROUPS_CARD_H_

// The parts of the status pages that show Raft groups.

#include <cstdint>
#include <string>

#include "admin/admin.pb.h"

namespace hawser::admin {

// Returns a table of the groups that `cluster` lists, with up to `rows_max` of each list.
std::string GroupListsCard(const Cluster& cluster, int rows_max);

// Returns the members of one group, and its problems with their advice.
std::string GroupCard(const GroupView& view, const Cluster& cluster);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_PAGES_GROUPS_CARD_H_

#ifndef HAWSER_ADMIN_DIAGNOSIS_GROUP_WORDING_H_
#define HAWSER_ADMIN_DIAGNOSIS_GROUP_WORDING_H_

// Words about groups that the status page and hawserctl have in common.

#include <string>

#include "admin/admin.pb.h"

namespace hawser::admin {

// Returns "no quorum", "stuck replica" and so on.
const char* ConditionName(GroupCondition condition);

// Returns the problem that `list` describes, without a period and without advice. Its kind is
// PROBLEM_NONE if the list is only a note. `cluster` has the names, and the threads of the nodes.
Problem ProblemOf(const GroupList& list, const Cluster& cluster);
// Like ProblemOf, with the period and the advice.
Problem AdvisedProblemOf(const GroupList& list, const Cluster& cluster);

// Returns a sentence about the only group in `list`.
std::string ConditionText(const GroupList& list, const Cluster& cluster);
// Returns why `cluster` has no lists, as a sentence.
std::string NoListsText(const Cluster& cluster);
// Returns the name of the node of `list`, or kNoValue if it has none.
std::string NodeText(const GroupList& list, const Cluster& cluster);
// Returns "and 7 more", or "" if `list` has at most `shown` groups in all.
std::string MoreText(const GroupList& list, int shown);

// Returns a sentence with the leader, the term and the end of the log.
std::string LeaderText(const GroupView& view);
// Returns a sentence about the members that have not responded, or "".
std::string UnseenText(const GroupView& view);
// The following functions return kNoValue if there is nothing to say.
std::string PositionText(const GroupView& view, const Replica& replica);
std::string ThreadText(const Replica& replica);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_GROUP_WORDING_H_

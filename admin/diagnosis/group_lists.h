#ifndef HAWSER_ADMIN_DIAGNOSIS_GROUP_LISTS_H_
#define HAWSER_ADMIN_DIAGNOSIS_GROUP_LISTS_H_

// Builds, adds and cuts the lists of a GroupSummary. No I/O.

#include <cstdint>
#include <map>
#include <set>
#include <tuple>

#include "admin/admin.pb.h"

namespace hawser::admin {

// How many groups of a list a node publishes, and how many of them a sentence names.
inline constexpr int kListedGroupsMax = 100;
inline constexpr int kNamedGroupsMax = 5;

// Keeps one GroupList for each condition, node and thread.
class GroupLists {
 public:
  GroupList& FindOrAdd(GroupCondition condition, uint64_t node, uint32_t thread);
  // Adds the count and the groups of `more`.
  void Add(const GroupList& more);
  // Returns the lists in their order, each with its first kListedGroupsMax groups.
  google::protobuf::RepeatedPtrField<GroupList> Take();

 private:
  std::map<std::tuple<GroupCondition, uint64_t, uint32_t>, GroupList> lists_;
};

// Leaves at most `groups_max` groups in each list. The counts stay.
void CutLists(int groups_max, GroupSummary* summary);
// Returns the sum of the counts of the lists with `condition`.
uint64_t CountOf(const GroupSummary& summary, GroupCondition condition);

// Returns the first few groups in which the node of `summary` hears no leader. Only the views of
// the other nodes show whether such a group has one.
std::set<uint64_t> GroupsInDoubt(const GroupSummary& summary);

// Returns how many further voters can fail. The result is negative without a quorum.
int SpareOf(const GroupQuorum& quorum);
// Makes `quorum` the weakest one of `summary` if it is weaker, or as weak and has a lower id.
void OfferWeakest(const GroupQuorum& quorum, GroupSummary* summary);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_GROUP_LISTS_H_

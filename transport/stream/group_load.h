#ifndef HAWSER_TRANSPORT_STREAM_GROUP_LOAD_H_
#define HAWSER_TRANSPORT_STREAM_GROUP_LOAD_H_

// GroupLoad finds the Raft groups that have the most messages.

#include <algorithm>
#include <cstdint>
#include <random>
#include <vector>

#include "absl/base/attributes.h"
#include "absl/base/optimization.h"
#include "codec/message_view.h"
#include "transport/memory/message_pool.h"
#include "transport/status.h"
#include "transport/types.h"

namespace hawser {

// Estimates the messages and bytes of the busiest groups in a fixed amount of memory.
//
// One message in 64 is a sample, at random, and counts 64 times. If a new group appears and there
// is no free place, it takes the place and the counts of the group with the fewest messages. This
// is the algorithm Space-Saving (Metwally, Agrawal and El Abbadi, 2005): it keeps every group with
// more than 1/kGroupsMax of the messages.
// Each node has one instance. Loop thread only.
class GroupLoad {
 public:
  static constexpr size_t kGroupsMax = 32;

  // Counts a message that is sent.
  void Count(GroupId group, const MessageView& message) {
    if (ABSL_PREDICT_FALSE(--until_sample_ == 0)) Sample(group, PayloadBytes(message));
  }

  // Returns the groups, the busiest first.
  std::vector<GroupStatus> Busiest() const {
    std::vector<GroupStatus> groups = groups_;
    std::sort(groups.begin(), groups.end(),
              [](const GroupStatus& a, const GroupStatus& b) { return HasFewer(b, a); });
    return groups;
  }

 private:
  static constexpr uint32_t kSampleEvery = 64;

  static bool HasFewer(const GroupStatus& a, const GroupStatus& b) {
    return a.messages < b.messages;
  }

  ABSL_ATTRIBUTE_NOINLINE void Sample(GroupId group, uint64_t payload_bytes) {
    // A fixed distance would always find the same groups if an application sends in a fixed order.
    until_sample_ = 1 + random_() % (2 * kSampleEvery - 1);
    auto found = std::find_if(groups_.begin(), groups_.end(),
                              [group](const GroupStatus& each) { return each.group == group; });
    if (found == groups_.end()) {
      found = groups_.size() < kGroupsMax
                  ? groups_.insert(found, GroupStatus())
                  : std::min_element(groups_.begin(), groups_.end(), &HasFewer);
      found->group = group;
    }
    found->messages += kSampleEvery;
    found->bytes += kSampleEvery * payload_bytes;
  }

  uint32_t until_sample_ = 1;
  std::minstd_rand random_;
  std::vector<GroupStatus> groups_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_GROUP_LOAD_H_

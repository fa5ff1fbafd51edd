#include "admin/server/group_poller.h"

#include <algorithm>
#include <limits>

#include "absl/time/clock.h"

namespace hawser::admin {
namespace {

// With 20,000 groups a second, the event loop spends a few percent of its time on them.
constexpr int64_t kMsForPart = 25;
constexpr int64_t kPartsMax = 40;
// An application that runs the event loop itself gets it back between two parts.
constexpr absl::Duration kBetweenParts = absl::Microseconds(500);

}  // namespace

void GroupPoller::Update(const Cluster& cluster, int64_t now_ms, StreamList* list) {
  const bool is_blocked = list->node().blocked_ms() > 0;
  {
    MutexLock lock(&mu_);
    watch_.set_surroundings(Surroundings(*list, cluster));
    is_blocked_ = is_blocked;
  }
  int64_t parts = std::min((now_ms - std::exchange(updated_ms_, now_ms)) / kMsForPart, kPartsMax);
  while (!is_blocked && ReadPart(now_ms) && --parts > 0) absl::SleepFor(kBetweenParts);
  MutexLock lock(&mu_);
  if (std::optional<GroupSummary> summary = watch_.Summary(now_ms)) {
    *list->mutable_node()->mutable_group_summary() = *std::move(summary);
  }
}

bool GroupPoller::ReadPart(int64_t now_ms) {
  GroupId first = 0;
  {
    MutexLock lock(&mu_);
    first = watch_.next();
  }
  GroupStates part;
  if (!source_(first, kPartGroups, &part)) return false;
  const bool is_last = part.groups.size() < kPartGroups ||
                       part.groups.back().group == std::numeric_limits<GroupId>::max();
  MutexLock lock(&mu_);
  watch_.Add(part, is_last, now_ms);
  return !is_last;
}

std::optional<GroupView> GroupPoller::ViewOf(GroupId group, int64_t now_ms) {
  {
    MutexLock lock(&mu_);
    if (is_blocked_) return std::nullopt;
  }
  GroupStates part;
  if (!source_(group, 1, &part)) return std::nullopt;
  MutexLock lock(&mu_);
  return watch_.ViewOf(group, part, now_ms);
}

}  // namespace hawser::admin

#include "admin/diagnosis/group_watch.h"

#include "admin/diagnosis/group_judge.h"

namespace hawser::admin {
namespace {

// By this time, the groups of a thread have usually lost their leaders or followers.
constexpr int64_t kLateThreadMs = 5000;

}  // namespace

void GroupWatch::UpdateThreads(const std::vector<ThreadState>& threads, int64_t now_ms) {
  waiting_.resize(threads.size());
  threads_.resize(threads.size());
  for (uint32_t i = 0; i < threads.size(); ++i) {
    Waiting& waiting = waiting_[i];
    const bool waits = threads[i].has_work && threads[i].groups > 0;
    if (!waits || waiting.deliveries != threads[i].deliveries) {
      waiting = {threads[i].deliveries, {}};
    }
    if (waits && !waiting.since_ms.has_value()) waiting.since_ms = now_ms;
    const int64_t waited_ms = now_ms - waiting.since_ms.value_or(now_ms);
    threads_[i].set_thread(i);
    threads_[i].set_groups(threads[i].groups);
    threads_[i].set_late_ms(waited_ms >= kLateThreadMs ? waited_ms : 0);
  }
}

void GroupWatch::Add(const GroupStates& part, bool is_last, int64_t now_ms) {
  UpdateThreads(part.threads, now_ms);
  if (next_ == 0) began_ms_ = now_ms;
  auto at = histories_.lower_bound(next_);
  for (const GroupState& group : part.groups) {
    while (at != histories_.end() && at->first < group.group) at = histories_.erase(at);
    at = histories_.try_emplace(at, group.group);
    at->second.Update(group, around_, now_ms);
    GroupJudge(group, at->second, around_, threads_, now_ms).Count(&found_, &lists_);
    next_ = group.group + 1;
    ++at;
  }
  if (!is_last) return;
  histories_.erase(at, histories_.end());
  *found_.mutable_lists() = lists_.Take();
  found_.mutable_threads()->Add(threads_.begin(), threads_.end());
  summary_ = std::exchange(found_, {});
  summary_began_ms_ = began_ms_;
  next_ = 0;
}

std::optional<GroupSummary> GroupWatch::Summary(int64_t now_ms) const {
  std::optional<GroupSummary> summary = summary_;
  if (summary.has_value()) summary->set_age_ms(now_ms - summary_began_ms_);
  return summary;
}

GroupView GroupWatch::ViewOf(GroupId group, const GroupStates& part, int64_t now_ms) const {
  if (part.groups.empty() || part.groups[0].group != group) {
    GroupView view;
    view.set_group(group);
    view.add_seen_by(around_.self());
    return view;
  }
  const auto found = histories_.find(group);
  GroupHistory history = found == histories_.end() ? GroupHistory() : found->second;
  history.Update(part.groups[0], around_, now_ms);
  return GroupJudge(part.groups[0], history, around_, threads_, now_ms).View();
}

}  // namespace hawser::admin

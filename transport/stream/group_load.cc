#include "transport/stream/group_load.h"

#include <algorithm>

#include "absl/base/attributes.h"
#include "base/erase_if.h"

namespace hawser {
namespace {

constexpr uint32_t kGroupSampleEvery = 128;
// A window has about 32,768 messages.
constexpr uint32_t kWindowSamples = 256;
constexpr size_t kCountersMax = 2 * kWindowSamples;
// A group that is not listed needs so many messages in each window.
constexpr uint64_t kBusyMessagesMin = 128;
// Each window reduces the weight of earlier messages by 1/kWeightWindows.
constexpr uint64_t kWeightWindows = 8;
constexpr uint64_t kListedWeightMin = kWeightWindows * kBusyMessagesMin;
// A group leaves the list after so many windows in a row with fewer than kQuietMessages.
constexpr uint32_t kQuietWindowsMax = 64;
constexpr uint64_t kQuietMessages = kBusyMessagesMin / 2;

}  // namespace

std::vector<GroupStatus> GroupLoad::Busiest() const {
  std::vector<GroupStatus> groups;
  for (const Counter& counter : counters_) {
    if (!counter.listed) continue;
    groups.push_back({counter.group, counter.sent.messages - counter.unlisted.messages,
                      counter.sent.bytes - counter.unlisted.bytes, counter.restarts});
  }
  std::sort(groups.begin(), groups.end(),
            [](const GroupStatus& a, const GroupStatus& b) { return a.messages > b.messages; });
  return groups;
}

ABSL_ATTRIBUTE_NOINLINE void GroupLoad::Sample(GroupId group, Tally sent) {
  if (const size_t number = cells_[CellOf(group)]; number == 0) {
    AddCounter(group, sent);
  } else if (!counters_[number - 1].listed) {
    TryList(&counters_[number - 1]);
  }
  while (until_sample_ <= 0) {
    // A fixed distance would always find the same groups if an application sends in a fixed order.
    until_sample_ += 1 + static_cast<int64_t>(random_() % (2 * kGroupSampleEvery - 1));
    if (++samples_ == kWindowSamples) EndWindow();
  }
}

void GroupLoad::AddCounter(GroupId group, Tally sent) {
  if (counters_.size() == kCountersMax) return;
  if (!crowded_ && counters_.size() == kGroupsMax) {
    crowded_ = true;
    counters_.reserve(kCountersMax);
    for (Counter& counter : counters_) counter.listed = counter.weight() >= kListedWeightMin;
  }
  cells_[CellOf(group)] = static_cast<uint16_t>(counters_.size() + 1);
  Counter& counter = counters_.emplace_back();
  counter.group = group;
  counter.sent = sent;
  counter.listed = !crowded_;
}

void GroupLoad::TryList(Counter* counter) {
  if (counter->weight() < kListedWeightMin) return;
  size_t listed = 0;
  Counter* lightest = nullptr;
  for (Counter& other : counters_) {
    if (!other.listed) continue;
    ++listed;
    if (lightest == nullptr || other.weight() < lightest->weight()) lightest = &other;
  }
  if (listed == kGroupsMax) {
    if (counter->weight() <= 2 * lightest->weight()) return;
    lightest->listed = false;
  }
  counter->listed = true;
  // Earlier messages would look like a burst to whoever computes rates.
  counter->unlisted = counter->sent;
}

void GroupLoad::EndWindow() {
  samples_ = 0;
  if (crowded_) {
    EraseIf(&counters_, [](const Counter& counter) {
      return counter.listed ? counter.quiet_windows >= kQuietWindowsMax
                            : counter.in_window() < kBusyMessagesMin;
    });
    cells_.fill(0);
    for (size_t i = 0; i < counters_.size(); ++i) {
      cells_[CellOf(counters_[i].group)] = static_cast<uint16_t>(i + 1);
    }
  }
  for (Counter& counter : counters_) {
    counter.quiet_windows = counter.in_window() < kQuietMessages ? counter.quiet_windows + 1 : 0;
    counter.earlier = counter.weight() - counter.weight() / kWeightWindows;
    counter.window_start = counter.sent.messages;
  }
}

}  // namespace hawser

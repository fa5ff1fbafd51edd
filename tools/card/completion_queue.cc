#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "tools/card/counts.h"
#include "tools/card/queues.h"

namespace hawser::card {

CompletionChannel::CompletionChannel(Descriptor events)
    : ibv_comp_channel{Device(), events.get(), 0}, events_(std::move(events)) {}

void CompletionChannel::Add(CompletionQueue* queue) {
  const std::lock_guard<std::mutex> lock(mutex_);
  queues_.push_back(queue);
}

void CompletionChannel::Remove(CompletionQueue* queue) {
  const std::lock_guard<std::mutex> lock(mutex_);
  queues_.erase(std::find(queues_.begin(), queues_.end(), queue));
  pollfd readable = {fd, POLLIN, 0};
  eventfd_t one;
  while (queue->notifier().TakeEvent() && poll(&readable, 1, 0) > 0) eventfd_read(fd, &one);
}

bool CompletionChannel::InUse() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return !queues_.empty();
}

CompletionQueue* CompletionChannel::TakeEvent() {
  // libibverbs reads the descriptor, too, so this is counted as a system call.
  for (eventfd_t one; read(fd, &one, sizeof(one)) > 0;) {
    const std::lock_guard<std::mutex> lock(mutex_);
    for (CompletionQueue* const queue : queues_) {
      if (!queue->notifier().TakeEvent()) continue;
      Count(kNotifications);
      return queue;
    }
  }
  return nullptr;
}

void CompletionQueue::Add(QueuePair* pair) {
  const std::lock_guard<std::mutex> lock(mutex_);
  pairs_.push_back(pair);
}

void CompletionQueue::Remove(QueuePair* pair) {
  const std::lock_guard<std::mutex> lock(mutex_);
  pairs_.erase(std::remove(pairs_.begin(), pairs_.end(), pair), pairs_.end());
}

bool CompletionQueue::InUse() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return !pairs_.empty();
}

int CompletionQueue::Poll(int count, ibv_wc* completions) {
  Count(kPolls);
  const std::lock_guard<std::mutex> lock(mutex_);
  int found = 0;
  // The pairs take turns, so that a busy one does not hide the others.
  for (size_t i = 0; i < pairs_.size() && found < count; ++i) {
    if (++next_pair_ >= pairs_.size()) next_pair_ = 0;
    found += pairs_[next_pair_]->Poll(count - found, completions + found);
  }
  return found;
}

void CompletionQueue::Arm(bool solicited_only) {
  Count(kArms);
  const std::lock_guard<std::mutex> lock(mutex_);
  notifier_.Arm(solicited_only);
  for (QueuePair* const pair : pairs_) pair->NotifyOfDelayed();
}

}  // namespace hawser::card

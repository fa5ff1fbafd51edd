#include "transport/stream/batch_runs.h"

#include <algorithm>
#include <array>

#include "base/check.h"
#include "codec/message_codec.h"
#include "transport/memory/message_pool.h"
#include "transport/stream/message_run.h"

namespace hawser {
namespace {

// Returns the next message to the node of `message`, or null if `end`, another group or the
// messages to many other nodes come first.
BatchMessage* NextToSameNode(BatchMessage* message, const BatchMessage* end) {
  constexpr ptrdiff_t kNodesMax = 16;
  for (BatchMessage* next = message + 1;
       next != end && next->group == message->group && next - message <= kNodesMax; ++next) {
    if (next->node == message->node) return next;
  }
  return nullptr;
}

// A follower ignores a whole append that begins below its commit index, and would lose the later
// entries of the run with it. It can have learned that index only from this leader, if the append
// follows an entry of the leader's term.
bool MayBeginSentRun(const BatchMessage& first) {
  const MessageView& message = first.message;
  if (!first.hold.empty() || message.entries.size() > kRunEntriesMax) return false;
  return message.type != MessageType::kApp ||
         (message.log_term == message.term && message.index >= message.commit);
}

// Lets the empty `run` stand for `first` and the messages that continue it. Returns the last one.
[[gnu::flatten]] BatchMessage* CollectRun(BatchMessage* first, const BatchMessage* end,
                                          MessageRun* run) {
  BatchMessage* last = first;
  BatchMessage* next = NextToSameNode(first, end);
  if (next == nullptr || !MayBeginSentRun(*first)) return last;
  if (!first->message.entries.empty()) run->Reserve();
  if (!run->Begin({first->group, first->message, PayloadBytes(first->message)})) return last;
  while (next != nullptr && next->hold.empty() &&
         run->Continue(next->group, next->message, PayloadBytes(next->message))) {
    last = next;
    next = NextToSameNode(last, end);
  }
  return last;
}

}  // namespace

void SendInRuns(absl::Span<BatchMessage> messages,
                absl::FunctionRef<SendResult(const BatchMessage&, const MessageView&)> send) {
  HAWSER_CHECK(messages.size() <= kRunBatchMessagesMax);
  std::array<bool, kRunBatchMessagesMax> is_merged;
  std::fill_n(is_merged.begin(), messages.size(), false);
  MessageRun run({kRunBytesMax, kRunEntriesMax}, MessageRun::EntryFields::kAny);
  for (BatchMessage& first : messages) {
    if (is_merged[&first - messages.begin()]) continue;
    const BatchMessage* const last = CollectRun(&first, messages.end(), &run);
    first.result = send(first, last == &first ? first.message : run.Merged().message);
    run.Clear();
    for (BatchMessage* later = &first + 1; later <= last; ++later) {
      if (later->node != first.node) continue;
      later->result = first.result;
      is_merged[later - messages.begin()] = true;
    }
  }
}

}  // namespace hawser

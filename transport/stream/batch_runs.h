#ifndef HAWSER_TRANSPORT_STREAM_BATCH_RUNS_H_
#define HAWSER_TRANSPORT_STREAM_BATCH_RUNS_H_

// The rule of Options::flow_rules that merges the messages of a batch. Performs no I/O.

#include <cstddef>

#include "absl/functional/function_ref.h"
#include "absl/types/span.h"
#include "codec/message_view.h"
#include "transport/batch.h"
#include "transport/send_result.h"

namespace hawser {

// Longer runs save little, and a follower cannot begin while the rest of a run is on its way.
inline constexpr size_t kRunBytesMax = 32000;
inline constexpr size_t kRunEntriesMax = 16;
inline constexpr size_t kRunBatchMessagesMax = 1024;

// Calls `send` for each of `messages`, or once for a run of them, and sets their results. `send`
// gets the first message of the run and the view that stands for all. The messages to each node
// keep their order.
//
// A Ready of etcd-raft has an append for each entry and follower, or a response for each append. A
// run is what MessageRun can merge, among the neighboring messages of one group that have no Hold.
// REQUIRES: there are at most kRunBatchMessagesMax messages.
void SendInRuns(absl::Span<BatchMessage> messages,
                absl::FunctionRef<SendResult(const BatchMessage&, const MessageView&)> send);

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_BATCH_RUNS_H_

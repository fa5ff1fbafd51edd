#include "transport/peer/array_check.h"

#include <algorithm>
#include <utility>

#include "absl/base/attributes.h"

namespace hawser {

void ArrayCheck::Lend(const MessageView& message,
                      absl::FunctionRef<void(const MessageView&)> deliver) {
  if (message.entries.size() > entries_.capacity()) {
    outgrown_.push_back(std::exchange(entries_, {}));
    entries_.reserve(2 * message.entries.size());
  }
  entries_.assign(message.entries.begin(), message.entries.end());
  responses_.assign(message.responses.begin(), message.responses.end());
  message_ = message;
  message_.entries = entries_;
  message_.responses = responses_;
  if (message.snapshot != nullptr) {
    snapshot_ = *message.snapshot;
    message_.snapshot = &snapshot_;
  }
  deliver(message_);

  constexpr absl::string_view kText =
      "HAWSER_SELF_CHECK: this message was read after its callback; keep it in an OwnedMessage";
  // The indexes stay, because a Raft would skip an entry with a wrong one, and never show the text.
  for (EntryView& entry : entries_) entry.data = kText;
  std::fill(responses_.begin(), responses_.end(), kText);
  snapshot_ = {kText, kText, {}};
  message_ = MessageView();
  message_.context = kText;
}

// Unless this function is cold, the linker takes it for the likely handler of every message.
ABSL_ATTRIBUTE_COLD void ArrayCheck::OnMessage(NodeId from, GroupId group,
                                               const MessageView& message, Lease lease) {
  Lend(message,
       [&](const MessageView& lent) { handler_->OnMessage(from, group, lent, std::move(lease)); });
}

}  // namespace hawser

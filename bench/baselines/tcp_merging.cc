#include "bench/baselines/tcp_merging.h"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace hawser::bench {
namespace {

// Returns an upper limit for the encoded size of the entries.
size_t BytesOfEntries(const raftpb::Message& message) {
  constexpr size_t kOtherFieldsBytes = 32;
  size_t bytes = 0;
  for (const raftpb::Entry& entry : message.entries()) {
    bytes += entry.data().size() + kOtherFieldsBytes;
  }
  return bytes;
}

}  // namespace

raftpb::Message* MessageRun::Add(raftpb::Message* next) {
  const size_t bytes = BytesOfEntries(*next);
  bytes_ += bytes;
  if (message_ != nullptr && bytes_ <= kBytesMax && Merge(next)) return nullptr;
  bytes_ = bytes;
  return std::exchange(message_, next);
}

raftpb::Message* MessageRun::Take() { return std::exchange(message_, nullptr); }

bool MessageRun::Merge(raftpb::Message* next) {
  if (next->type() != message_->type() || next->term() != message_->term()) return false;
  if (next->type() == raftpb::MsgAppResp && !next->reject() && !message_->reject()) {
    message_ = next;
    return true;
  }
  const auto entries = static_cast<uint64_t>(message_->entries_size());
  if (next->type() != raftpb::MsgApp || next->index() != message_->index() + entries) return false;
  // Only the last entry can leave a message cheaply.
  auto* const from = next->mutable_entries();
  std::reverse(from->pointer_begin(), from->pointer_end());
  while (!from->empty()) message_->mutable_entries()->AddAllocated(from->ReleaseLast());
  message_->set_commit(next->commit());
  return true;
}

}  // namespace hawser::bench

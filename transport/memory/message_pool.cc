#include "transport/memory/message_pool.h"

#include <cstring>
#include <limits>
#include <memory>
#include <new>
#include <utility>

#include "base/large_blocks.h"
#include "transport/memory/compressed_payload.h"

namespace hawser {

size_t StructBytes(const MessageView& message) {
  return message.entries.size() * sizeof(EntryView) +
         (message.snapshot == nullptr ? 0 : sizeof(SnapshotView)) +
         message.responses.size() * sizeof(absl::string_view);
}

void CopyContent(char* structs, char* payload, MessageView* message) {
  // A field that is absent (data() is null) remains absent, and an empty field remains present.
  const auto copy = [&payload](absl::string_view* bytes) {
    if (payload == nullptr || bytes->data() == nullptr) return;
    std::memcpy(payload, bytes->data(), bytes->size());
    *bytes = absl::string_view(payload, bytes->size());
    payload += bytes->size();
  };
  auto* const entries = reinterpret_cast<EntryView*>(structs);
  std::uninitialized_copy(message->entries.begin(), message->entries.end(), entries);
  message->entries = absl::MakeConstSpan(entries, message->entries.size());
  auto* const responses = reinterpret_cast<absl::string_view*>(entries + message->entries.size());
  std::uninitialized_copy(message->responses.begin(), message->responses.end(), responses);
  message->responses = absl::MakeConstSpan(responses, message->responses.size());
  for (size_t i = 0; i < message->entries.size(); ++i) {
    copy(&entries[i].data);
    copy(&entries[i].unknown_fields);
  }
  for (size_t i = 0; i < message->responses.size(); ++i) copy(&responses[i]);
  if (message->snapshot != nullptr) {
    auto* snapshot = new (responses + message->responses.size()) SnapshotView(*message->snapshot);
    copy(&snapshot->data);
    copy(&snapshot->metadata);
    copy(&snapshot->unknown_fields);
    message->snapshot = snapshot;
  }
  copy(&message->context);
  copy(&message->unknown_fields);
}

uint64_t PayloadBytesOfAny(const MessageView& message) {
  uint64_t bytes = message.context.size() + message.unknown_fields.size();
  for (const EntryView& entry : message.entries) {
    bytes += entry.data.size() + entry.unknown_fields.size();
  }
  if (message.snapshot != nullptr) {
    bytes += message.snapshot->data.size() + message.snapshot->metadata.size() +
             message.snapshot->unknown_fields.size();
  }
  for (const absl::string_view response : message.responses) bytes += response.size();
  return bytes;
}

void MessagePool::Free(QueuedMessage* message) {
  FreeBlock(message, kSmallestBytes << message->size_class);
}

MessagePool::~MessagePool() {
  // After two periods, all memory is unneeded.
  for (int period = 0; period <= 2; ++period) {
    FreeUnneeded(std::numeric_limits<int>::max());
    Age();
  }
  ReleaseIdleBlocks(/*idle_ns=*/0);
}

int MessagePool::Trim(int64_t now_ns) {
  const int freed = FreeUnneeded(kTrimmedMax);
  if (freed > 0 || now_ns < next_period_ns_) return freed;
  next_period_ns_ = now_ns + kTrimNs;
  Age();
  return FreeUnneeded(kTrimmedMax);
}

void MessagePool::Age() {
  for (int i = 0; i < kKeptClasses; ++i) unneeded_[i] = loop_free_[i].Age();
  if (free_periods_.load(std::memory_order_relaxed) == 0) return;
  MutexLock lock(&mu_);
  free_periods_.fetch_sub(1, std::memory_order_relaxed);
  for (int i = 0; i < kKeptClasses; ++i) unneeded_[kKeptClasses + i] = free_[i].Age();
}

int MessagePool::FreeUnneeded(int count_max) {
  int freed = 0;
  for (QueuedMessage*& list : unneeded_) {
    for (; list != nullptr && freed < count_max; ++freed) Free(std::exchange(list, list->next));
  }
  return freed;
}

QueuedMessage* MessagePool::Make(const MessageView& message, Hold hold, bool on_loop_thread) {
  const uint64_t payload_bytes = PayloadBytes(message);
  const size_t struct_bytes = StructBytes(message);
  const size_t room = struct_bytes + (hold.empty() ? payload_bytes : 0);
  int size_class = 0;
  while ((kSmallestBytes << size_class) < sizeof(QueuedMessage) + room) ++size_class;
  void* memory = nullptr;
  if (size_class < kKeptClasses && on_loop_thread) {
    memory = loop_free_[size_class].Take();
  } else if (size_class < kKeptClasses) {
    MutexLock lock(&mu_);
    memory = free_[size_class].Take();
  }
  if (memory == nullptr) memory = AllocateBlock(kSmallestBytes << size_class);
  if (memory == nullptr) return nullptr;
  auto* const queued = new (memory) QueuedMessage(message, hold, payload_bytes);
  queued->pool = this;
  queued->size_class = static_cast<uint8_t>(size_class);
  queued->of_loop_thread = on_loop_thread;
  char* const structs = reinterpret_cast<char*>(queued + 1);
  CopyContent(structs, hold.empty() ? structs + struct_bytes : nullptr, &queued->view);
  return queued;
}

void MessagePool::Release(QueuedMessage* message) {
  if (--message->users != 0) return;
  delete std::exchange(message->compressed, nullptr);
  if (!message->hold.empty()) message->hold.release(message->hold.argument);
  if (message->size_class >= kKeptClasses) return Free(message);
  if (message->of_loop_thread) return loop_free_[message->size_class].Put(message);
  MutexLock lock(&mu_);
  free_[message->size_class].Put(message);
  free_periods_.store(2, std::memory_order_relaxed);
}

}  // namespace hawser

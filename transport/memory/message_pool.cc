#include "transport/memory/message_pool.h"

#include <cstring>
#include <limits>
#include <memory>
#include <new>
#include <utility>

#include "absl/base/attributes.h"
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

void* MessagePool::Allocate(int size_class) {
  return size_class < SlabAllocator::kClasses ? slabs_.Allocate(size_class)
                                              : AllocateBlock(BytesOf(size_class));
}

[[gnu::noinline]] void MessagePool::Free(QueuedMessage* message) {
  const int size_class = message->size_class;
  if (size_class < SlabAllocator::kClasses) return slabs_.Free(message, size_class);
  FreeBlock(message, BytesOf(size_class));
}

MessagePool::~MessagePool() {
  ReleaseHolds();
  ShareReleased();
  // After two periods, all memory is unneeded.
  Age();
  Age();
  FreeUnneeded(std::numeric_limits<int>::max());
  ReleaseIdleBlocks(/*idle_ns=*/0);
}

int MessagePool::Trim(int64_t now_ns) {
  ShareReleased();
  if (unneeded_.empty() && now_ns >= next_period_ns_) {
    next_period_ns_ = now_ns + kTrimNs;
    Age();
    // What is still in use after a burst can be spread over all of its slabs.
    if (slabs_.IsSparse()) Age();
  }
  slabs_.Collect();
  return FreeUnneeded(kTrimmedMax);
}

ABSL_ATTRIBUTE_NOINLINE void MessagePool::Share() {
  if (!TryLock()) return;
  has_released_ = false;
  size_t bytes = 0;
  for (int i = 0; i < kKeptClasses; ++i) {
    if (released_[i].empty()) continue;
    bytes += released_[i].size() * BytesOf(i);
    shared_free_[i].recent.Prepend(&released_[i]);
  }
  loop_bytes_ -= bytes;
  shared_bytes_.fetch_add(bytes, std::memory_order_relaxed);
  mu_.Unlock();
}

void MessagePool::Age() {
  for (FreeList& list : loop_free_) list.Age(&unneeded_);
  if (shared_bytes_.load(std::memory_order_relaxed) == 0 || !TryLock()) return;
  size_t bytes = 0;
  for (int i = 0; i < kKeptClasses; ++i) {
    bytes += shared_free_[i].old.size() * BytesOf(i);
    shared_free_[i].Age(&unneeded_);
  }
  loop_bytes_ += bytes;
  shared_bytes_.fetch_sub(bytes, std::memory_order_relaxed);
  mu_.Unlock();
}

int MessagePool::FreeUnneeded(int count_max) {
  int freed = 0;
  for (; !unneeded_.empty() && freed < count_max; ++freed) {
    QueuedMessage* const message = unneeded_.Pop();
    loop_bytes_ -= BytesOf(message->size_class);
    Free(message);
  }
  return freed;
}

void* MessagePool::TakeKept(int size_class, bool on_loop_thread) {
  if (size_class >= kKeptClasses) return nullptr;
  if (on_loop_thread) {
    void* const memory = loop_free_[size_class].Take();
    if (memory != nullptr) loop_bytes_ -= BytesOf(size_class);
    return memory;
  }
  if (!TryLock()) return nullptr;
  void* const memory = shared_free_[size_class].Take();
  if (memory != nullptr) {
    const size_t bytes = shared_bytes_.load(std::memory_order_relaxed);
    shared_bytes_.store(bytes - BytesOf(size_class), std::memory_order_relaxed);
  }
  mu_.Unlock();
  return memory;
}

inline QueuedMessage* MessagePool::CopyTo(void* memory, const MessageView& message, Hold hold,
                                          uint64_t payload_bytes) {
  auto* const queued = new (memory) QueuedMessage(message, hold, payload_bytes);
  queued->pool = this;
  char* const structs = reinterpret_cast<char*>(queued + 1);
  CopyContent(structs, hold.empty() ? structs + StructBytes(message) : nullptr, &queued->view);
  return queued;
}

QueuedMessage* MessagePool::Make(const MessageView& message, Hold hold, bool on_loop_thread) {
  static_assert(sizeof(QueuedMessage) <= kSmallestBytes, "a heartbeat needs the smallest size");
  const uint64_t payload_bytes = PayloadBytes(message);
  const size_t room = StructBytes(message) + (hold.empty() ? payload_bytes : 0);
  int size_class = 0;
  while (BytesOf(size_class) < sizeof(QueuedMessage) + room) ++size_class;
  void* memory = TakeKept(size_class, on_loop_thread);
  if (memory == nullptr) memory = Allocate(size_class);
  if (memory == nullptr) return nullptr;
  QueuedMessage* const queued = CopyTo(memory, message, hold, payload_bytes);
  queued->size_class = static_cast<uint8_t>(size_class);
  queued->of_loop_thread = on_loop_thread;
  return queued;
}

QueuedMessage* MessagePool::MakeInPiece(const MessageView& message, Piece* piece) {
  constexpr size_t kWordBytes = alignof(QueuedMessage);
  const uint64_t payload_bytes = PayloadBytes(message);
  const uint64_t bytes = kWordBytes + sizeof(QueuedMessage) + StructBytes(message) +
                         (payload_bytes + kWordBytes - 1) / kWordBytes * kWordBytes;
  if (bytes > BytesOf(kPieceClass) / 8) return Make(message, Hold());
  if (piece->head == nullptr || piece->used_bytes + bytes > BytesOf(kPieceClass)) {
    void* memory = TakeKept(kPieceClass, /*on_loop_thread=*/false);
    if (memory == nullptr) memory = Allocate(kPieceClass);
    if (memory == nullptr) return nullptr;
    *piece = {new (memory) QueuedMessage(), sizeof(QueuedMessage)};
    piece->head->size_class = kPieceClass;
    piece->head->users = 0;
  }
  char* const begin = reinterpret_cast<char*>(piece->head) + piece->used_bytes;
  piece->used_bytes += bytes;
  ++piece->head->users;
  new (begin) QueuedMessage*(piece->head);
  QueuedMessage* const queued = CopyTo(begin + kWordBytes, message, Hold(), payload_bytes);
  queued->size_class = kInPiece;
  return queued;
}

void MessagePool::Release(QueuedMessage* message) {
  if (--message->users != 0) return;
  delete std::exchange(message->compressed, nullptr);
  ReleaseLater(message->hold);
  if (message->size_class == kInPiece) {
    message = reinterpret_cast<QueuedMessage**>(message)[-1];
    if (--message->users != 0) return;
  }
  const size_t bytes = BytesOf(message->size_class);
  const size_t kept_bytes = loop_bytes_ + shared_bytes_.load(std::memory_order_relaxed);
  if (message->size_class >= kKeptClasses || kept_bytes + bytes > kKeptBytesMax) {
    return Free(message);
  }
  loop_bytes_ += bytes;
  if (message->of_loop_thread) return loop_free_[message->size_class].recent.PushFront(message);
  released_[message->size_class].PushFront(message);
  has_released_ = true;
}

ABSL_ATTRIBUTE_NOINLINE void MessagePool::ReleaseHolds() {
  const size_t count = due_holds_.size();
  for (size_t i = 0; i < count; ++i) {
    const Hold hold = due_holds_[i];
    hold.release(hold.argument);
  }
  due_holds_.erase(due_holds_.begin(), due_holds_.begin() + static_cast<ptrdiff_t>(count));
}

void MessagePool::Discard(QueuedMessage* message) {
  if (!message->hold.empty()) message->hold.release(message->hold.argument);
  message->pool->Free(message);
}

}  // namespace hawser

#ifndef HAWSER_TRANSPORT_MEMORY_MESSAGE_POOL_H_
#define HAWSER_TRANSPORT_MEMORY_MESSAGE_POOL_H_

// Memory for messages that wait to be sent.

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/linked_list.h"
#include "base/mutex.h"
#include "codec/bundle.h"
#include "codec/message_view.h"
#include "transport/lane.h"
#include "transport/memory/slab_allocator.h"
#include "transport/ownership.h"
#include "transport/types.h"

namespace hawser {

class MessagePool;
class AdmissionControl;
class CompressedPayload;
struct OutgoingCall;

// How a message belongs to a call.
enum class CallRole : uint8_t {
  kNone,
  kCall,      // The request of a Call.
  kAppend,    // The request of a CallAppend.
  kResponse,  // The response to a Call or CallAppend.
};

// Returns true if OnUnreachable does not report the loss of such a message, because only the end of
// the call does.
inline bool IsUntold(CallRole role) { return role != CallRole::kNone && role != CallRole::kAppend; }

// A message that was accepted and waits to be sent. Belongs to a MessagePool.
struct QueuedMessage {
  QueuedMessage() = default;
  QueuedMessage(const MessageView& message, Hold message_hold, uint64_t bytes)
      : view(message), hold(message_hold), payload_bytes(bytes) {}

  QueuedMessage* next = nullptr;
  Lane lane = Lane::kUrgent;
  CallRole role = CallRole::kNone;
  uint8_t size_class = 0;
  bool of_loop_thread = false;  // Make was called on the loop thread.
  // The number of its users: the queue, and each frame whose link reads the payload in place.
  uint32_t users = 1;
  uint32_t removals = 0;              // AdmissionControl::removals when the message was accepted.
  uint32_t array_bytes = 0;           // What AdmissionControl::AddArrays has counted.
  QueuedMessage* previous = nullptr;  // In a SendQueue. Before that, only a hint for prefetching.
  AdmissionControl* admission = nullptr;  // Tells Core::Enqueue the peer.
  MessageView view;
  Hold hold;
  GroupId group = 0;
  uint64_t payload_bytes = 0;
  int64_t accepted_ns = 0;
  // The number of the call that is sent with the message; 0 if there is none. Used for CallAppend
  // and for responses that are Raft messages.
  uint64_t call = 0;
  // The call that waits for a response to this message. The message owns it until CallTable::Admit.
  OutgoingCall* caller = nullptr;
  // The compressed payload, which the message owns, or nullptr.
  CompressedPayload* compressed = nullptr;
  MessagePool* pool = nullptr;
};

using MessageList = LinkedList<QueuedMessage>;

inline bool IsBundle(const QueuedMessage& message) { return message.view.type == kBundleType; }

// Returns what `message` counts for in queues and in the ledger. A bundle counts as its records.
inline Tally TallyOf(const QueuedMessage& message) {
  if (!IsBundle(message)) return {1, message.payload_bytes};
  const BundleTotals totals = TotalsOf(message.view);
  return {totals.messages, totals.payload_bytes};
}

// Returns the number of payload bytes: the data of entries, the context, the snapshot, nested
// messages and unknown fields.
uint64_t PayloadBytesOfAny(const MessageView& message);
inline uint64_t PayloadBytes(const MessageView& message) {
  if (message.entries.size() != 1 || message.snapshot != nullptr || !message.responses.empty()) {
    return PayloadBytesOfAny(message);
  }
  const EntryView& entry = message.entries[0];
  return entry.data.size() + entry.unknown_fields.size() + message.context.size() +
         message.unknown_fields.size();
}

// Returns the size of the structs to which a message refers: entries, snapshot and responses.
size_t StructBytes(const MessageView& message);

// Copies the structs to which `*message` refers to `structs`, which must have StructBytes bytes and
// their alignment. Copies the payload to `payload`, which must have PayloadBytes bytes, or
// does not copy it if `payload` is nullptr. `*message` refers to the copies afterwards.
void CopyContent(char* structs, char* payload, MessageView* message);

// Allocates QueuedMessages. The structs of a message are always copied. The payload is copied if
// there is no Hold.
//
// Each node has one instance. The sizes of the allocations are powers of two. The pool keeps
// those of up to 1 MiB for reuse until Trim frees them, kKeptBytesMax in all. FreeBlock keeps
// larger ones for a while. Queues and links free messages in the middle of their work, so the Holds
// of the application wait for ReleaseHolds. Make, MakeInPiece and Discard can be called on any
// thread, the other methods on the loop thread.
class MessagePool {
 public:
  MessagePool() = default;
  ~MessagePool();
  MessagePool(const MessagePool&) = delete;
  MessagePool& operator=(const MessagePool&) = delete;

  // Returns a copy of `message`, or nullptr if there is no memory. Messages that are made and
  // released on the loop thread need no lock.
  QueuedMessage* Make(const MessageView& message, Hold hold, bool on_loop_thread = false);

  // Memory for several messages. It begins with a QueuedMessage whose users they are.
  struct Piece {
    QueuedMessage* head = nullptr;
    size_t used_bytes = 0;
  };
  // Like Make without a Hold, but copies a small message into `piece`, or replaces that if it is
  // full. The event loop must not get any of its messages before the last call with `piece`.
  QueuedMessage* MakeInPiece(const MessageView& message, Piece* piece);

  // Returns a Hold that a link must release when it no longer reads the payload of `message` in
  // place. Until then, the payload stays valid.
  static Hold Pin(QueuedMessage* message) {
    ++message->users;
    return {&MessagePool::Unpin, message};
  }
  // Frees a message and makes its Hold due, as soon as no link reads the payload.
  void Release(QueuedMessage* message);
  // Makes `hold` due, unless it is empty.
  void ReleaseLater(Hold hold) {
    if (hold.empty()) return;
    // push_back would read both fields at once from the stack, and stall until they are written.
    Hold& due = due_holds_.emplace_back();
    due.release = hold.release;
    due.argument = hold.argument;
  }
  bool has_due_holds() const { return !due_holds_.empty(); }
  // Releases the Holds that are due, but not those that become due in the meantime. REQUIRES: the
  // application may call every method of the transport now.
  void ReleaseHolds();
  // Frees a result of Make that the loop thread never had, and releases its Hold.
  static void Discard(QueuedMessage* message);
  // Lets other threads use the memory of their released messages again. This takes one lock for all
  // messages of a turn.
  void ShareReleased() {
    if (has_released_) Share();
  }
  // Frees a limited part of the memory that was not needed for one or two kTrimNs. Returns how many
  // allocations it has freed.
  int Trim(int64_t now_ns);

  static constexpr int64_t kTrimNs = 2'000'000'000;
  static constexpr int kTrimmedMax = 4096;
  static constexpr size_t kKeptBytesMax = size_t{64} << 20;

 private:
  static constexpr size_t kSmallestBytes = SlabAllocator::kSmallestBytes;
  static constexpr int kKeptClasses = 13;  // Up to 256 B << 12 = 1 MiB.
  static constexpr int kPieceClass = 5;    // 8 KiB.
  // The size_class of a message in a piece. A pointer to the head of that piece precedes it.
  static constexpr uint8_t kInPiece = UINT8_MAX;

  // Memory of one size for reuse.
  struct FreeList {
    QueuedMessage* Take() { return recent.empty() ? old.Pop() : recent.Pop(); }
    // Begins a period of Trim, and moves what was not needed in the last one to `unneeded`.
    void Age(MessageList* unneeded) {
      unneeded->Append(&old);
      old.Append(&recent);
    }

    MessageList recent;  // Released in this period.
    MessageList old;     // Released in the period before.
  };

  static size_t BytesOf(int size_class) { return kSmallestBytes << size_class; }
  // Returns false if mu_ stays locked for longer than a running thread needs it. No thread waits
  // for a sender that is paused with the lock.
  bool TryLock() ABSL_EXCLUSIVE_TRYLOCK_FUNCTION(true, mu_) {
    for (int attempt = 0; attempt < 256; ++attempt) {
      if (mu_.TryLock()) return true;
    }
    return false;
  }
  // Copies `message` to `memory`, which has room for its content.
  QueuedMessage* CopyTo(void* memory, const MessageView& message, Hold hold,
                        uint64_t payload_bytes);
  // Returns memory that was kept for reuse, or nullptr.
  void* TakeKept(int size_class, bool on_loop_thread);
  void Share();
  // Moves what was not needed for a period to unneeded_.
  void Age();
  // Frees up to `count_max` allocations of unneeded_, and returns their number.
  int FreeUnneeded(int count_max);
  void* Allocate(int size_class);
  void Free(QueuedMessage* message);
  static void Unpin(void* message) {
    static_cast<QueuedMessage*>(message)->pool->Release(static_cast<QueuedMessage*>(message));
  }

  SlabAllocator slabs_;
  // All arrays are by size class.
  Mutex mu_;
  std::array<FreeList, kKeptClasses> shared_free_ ABSL_GUARDED_BY(mu_);
  // The size of shared_free_. Changed under mu_, and read without it, so that the loop thread takes
  // no lock while no other thread sends.
  std::atomic<size_t> shared_bytes_{0};
  // Only the loop thread uses the members below.
  std::array<FreeList, kKeptClasses> loop_free_;
  std::array<MessageList, kKeptClasses> released_;  // For shared_free_.
  bool has_released_ = false;
  std::vector<Hold> due_holds_;
  MessageList unneeded_;
  size_t loop_bytes_ = 0;  // The size of loop_free_, released_ and unneeded_.
  int64_t next_period_ns_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_MEMORY_MESSAGE_POOL_H_

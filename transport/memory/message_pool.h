#ifndef HAWSER_TRANSPORT_MEMORY_MESSAGE_POOL_H_
#define HAWSER_TRANSPORT_MEMORY_MESSAGE_POOL_H_

// Memory for messages that wait to be sent.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/mutex.h"
#include "codec/message_view.h"
#include "transport/lane.h"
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
  QueuedMessage* previous = nullptr;      // Set while the message is in a SendQueue.
  AdmissionControl* admission = nullptr;  // Tells Core::Enqueue the peer.
  MessageView view;
  Hold hold;
  GroupId group = 0;
  uint64_t payload_bytes = 0;
  int64_t accepted_ns = 0;
  Lane lane = Lane::kUrgent;
  CallRole role = CallRole::kNone;
  // The number of the call that is sent with the message; 0 if there is none. Used for CallAppend
  // and for responses that are Raft messages.
  uint64_t call = 0;
  // The call that waits for a response to this message. The message owns it until CallTable::Admit.
  OutgoingCall* caller = nullptr;
  // The compressed payload, which the message owns, or nullptr.
  CompressedPayload* compressed = nullptr;
  // The number of its users: the queue, and each frame whose link reads the payload in place.
  uint32_t users = 1;
  MessagePool* pool = nullptr;
  uint8_t size_class = 0;
  bool of_loop_thread = false;  // Make was called on the loop thread.
};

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
// the alignment of malloc. Copies the payload to `payload`, which must have PayloadBytes bytes, or
// does not copy it if `payload` is nullptr. `*message` refers to the copies afterwards.
void CopyContent(char* structs, char* payload, MessageView* message);

// Allocates QueuedMessages. The structs of a message are always copied. The payload is copied if
// there is no Hold.
//
// Each node has one instance. The sizes of the allocations are powers of two. The pool keeps
// those of up to 1 MiB for reuse until Trim frees them, and FreeBlock keeps larger ones for a
// while. Make can be called on any thread. Release can be called on any thread until the loop
// thread has the message, and then only there.
class MessagePool {
 public:
  MessagePool() = default;
  ~MessagePool();
  MessagePool(const MessagePool&) = delete;
  MessagePool& operator=(const MessagePool&) = delete;

  // Returns a copy of `message`, or nullptr if there is no memory. Messages that are made and
  // released on the loop thread need no lock.
  QueuedMessage* Make(const MessageView& message, Hold hold, bool on_loop_thread = false);
  // Returns a Hold that a link must release when it no longer reads the payload of `message` in
  // place. Until then, the payload stays valid.
  static Hold Pin(QueuedMessage* message) {
    ++message->users;
    return {&MessagePool::Unpin, message};
  }
  // Frees a message and releases its Hold, as soon as no link reads the payload.
  void Release(QueuedMessage* message);
  // Frees a limited part of the memory that was not needed for one or two kTrimNs. Returns how many
  // allocations it has freed. Loop thread only.
  int Trim(int64_t now_ns);

  static constexpr int64_t kTrimNs = 2'000'000'000;
  static constexpr int kTrimmedMax = 4096;

 private:
  static constexpr size_t kSmallestBytes = 512;
  static constexpr int kKeptClasses = 12;  // Up to 512 B << 11 = 1 MiB.

  // Memory for reuse, linked by `next`.
  struct FreeList {
    QueuedMessage* Take() {
      QueuedMessage*& list = recent != nullptr ? recent : old;
      return list == nullptr ? nullptr : std::exchange(list, list->next);
    }
    void Put(QueuedMessage* message) { message->next = std::exchange(recent, message); }
    // Begins a period of Trim, and returns what was not needed in the last one.
    QueuedMessage* Age() { return std::exchange(old, std::exchange(recent, nullptr)); }

    QueuedMessage* recent = nullptr;  // Released in this period.
    QueuedMessage* old = nullptr;     // Released in the period before.
  };

  // Moves what was not needed for a period to unneeded_, which must be empty.
  void Age();
  // Frees up to `count_max` allocations of unneeded_, and returns their number.
  int FreeUnneeded(int count_max);
  static void Free(QueuedMessage* message);
  static void Unpin(void* message) {
    static_cast<QueuedMessage*>(message)->pool->Release(static_cast<QueuedMessage*>(message));
  }

  Mutex mu_;
  FreeList free_[kKeptClasses] ABSL_GUARDED_BY(mu_);  // By size class.
  // In how many periods free_ is empty. Changed under mu_, and read without it, so that the loop
  // thread takes no lock while no other thread sends.
  std::atomic<int> free_periods_{0};
  // Only the loop thread uses the members below.
  FreeList loop_free_[kKeptClasses];
  QueuedMessage* unneeded_[2 * kKeptClasses] = {};  // A list for each FreeList.
  int64_t next_period_ns_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_MEMORY_MESSAGE_POOL_H_

#ifndef HAWSER_TRANSPORT_WIRE_FRAGMENT_JOINER_H_
#define HAWSER_TRANSPORT_WIRE_FRAGMENT_JOINER_H_

// FragmentJoiner joins the fragments of a message that is larger than a frame.

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <utility>

#include "absl/strings/string_view.h"
#include "base/check.h"
#include "base/little_endian.h"
#include "transport/close_reason.h"
#include "transport/memory/receive_memory.h"
#include "transport/ownership.h"
#include "transport/wire/frame.h"

namespace hawser {

// Copies the fragments of one message at a time into a block of memory, on which the application
// can keep a lease.
//
// The first fragment contains the size of the message. The memory is allocated then, if the size is
// allowed. The kernel provides its pages only when fragments arrive.
// Each peer has one instance for each lane. Loop thread only; the complete block can be released on
// any thread.
class FragmentJoiner {
 public:
  FragmentJoiner() = default;
  ~FragmentJoiner() { Reset(); }
  FragmentJoiner(const FragmentJoiner&) = delete;
  FragmentJoiner& operator=(const FragmentJoiner&) = delete;

  // Adds a fragment. Returns kNone, kMessageTooLarge, kResourceExhausted, or kBadFrame if the
  // fragment is not the next one or does not fit into the message.
  CloseReason Add(const FrameHeader& header, absl::string_view body, size_t message_bytes_max) {
    if (header.first != (block_ == nullptr)) return CloseReason::kBadFrame;
    if (header.first) {
      // DecodeFrame has not seen the size of a body that was expanded.
      if (body.size() <= sizeof(uint32_t)) return CloseReason::kBadFrame;
      const uint32_t total = LoadLittle<uint32_t>(body.data());
      body.remove_prefix(sizeof(total));
      if (total > message_bytes_max) return CloseReason::kMessageTooLarge;
      if (total == 0) return CloseReason::kBadFrame;
      message_bytes_ = total;
      block_ = ReceiveBlock::Make(total);
      if (block_ == nullptr) return CloseReason::kResourceExhausted;
      filled_ = 0;
      next_ = 0;
    }
    if (header.count != next_ || body.size() > block_->size() - filled_) {
      return CloseReason::kBadFrame;
    }
    char* const place = block_->data() + filled_;
    if (body.data() != place) std::memcpy(place, body.data(), body.size());
    filled_ += body.size();
    next_ = NextFragment(next_);
    // The last fragment must complete the message, and no other fragment may.
    return header.last == complete() ? CloseReason::kNone : CloseReason::kBadFrame;
  }

  // Returns the memory to which Add would copy a further fragment of `bytes` bytes, or nullptr. Add
  // does not copy a body that is there already.
  char* PlaceOfNext(size_t bytes) const {
    return busy() && bytes <= block_->size() - filled_ ? block_->data() + filled_ : nullptr;
  }

  // Returns true after the last fragment. Then Take returns the block, with one reference, and sets
  // `*message` to its content.
  bool complete() const { return busy() && filled_ == block_->size(); }
  ReceiveBuffer* Take(absl::string_view* message) {
    HAWSER_CHECK(complete());
    *message = absl::string_view(block_->data(), block_->size());
    return std::exchange(block_, nullptr);
  }

  // Returns the size of the last message that has begun, even if there was no memory for it.
  size_t message_bytes() const { return message_bytes_; }
  // Returns true if fragments are missing. Then the lane cannot carry a DATA frame.
  bool busy() const { return block_ != nullptr; }
  void Reset() {
    if (block_ != nullptr) std::exchange(block_, nullptr)->Unref();
  }

 private:
  ReceiveBlock* block_ = nullptr;
  size_t message_bytes_ = 0;
  size_t filled_ = 0;
  uint16_t next_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_WIRE_FRAGMENT_JOINER_H_

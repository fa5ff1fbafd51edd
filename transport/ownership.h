#ifndef HAWSER_TRANSPORT_OWNERSHIP_H_
#define HAWSER_TRANSPORT_OWNERSHIP_H_

// Ownership of the bytes of messages: Hold for messages that are sent, Lease for received messages.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/base/attributes.h"

namespace hawser {

// Counts the received data that an application keeps. Implemented by LeaseAccount.
class ReceiveAccount {
 public:
  virtual ~ReceiveAccount() = default;
  virtual void Charge(uint64_t bytes) = 0;
  // Can be called on any thread.
  virtual void Uncharge(uint64_t bytes) = 0;
};

// A function that Hawser calls when it no longer needs the bytes of a message that was sent.
//
// With a Hold, Send does not copy the bytes to which the string_views of the message refer. They
// must not change until Hawser calls `release(argument)`. This happens exactly once, on the thread
// of the event loop and not inside Send, after the bytes were sent, the message was lost, or the
// transport has stopped. If Send refuses the message, `release` is not called. Send always copies
// the structs: the MessageView, its array of entries and its snapshot. With an empty Hold, which is
// the default, Send copies the bytes as well.
//
// Small payloads are copied into a frame. Their Holds are released when the event loop ends its
// next turn, which can be the one that handles the acknowledgement. Payloads of 4 KiB and more can
// be sent without a copy. gRPC links can need the bytes until the peer acknowledges them, which it
// does with its next message, after 64 KiB, or after 5 ms. RDMA links need them until the NIC has
// sent them, and can only do this with registered memory (payload_pool.h).
//
// The Holds of lost messages are released before OnUnreachable reports the loss. If a link that has
// failed or was closed may still read the bytes, their Holds are released up to 200 ms later. An
// RDMA device that does not respond can delay this further.
struct Hold {
  void (*release)(void* argument) = nullptr;
  void* argument = nullptr;

  bool empty() const { return release == nullptr; }
};

// A buffer of received data, with a reference count. Links create the buffers. Applications only
// use Lease.
//
// Threads: Ref and Unref can be called on any thread, the other methods only while the event loop
// delivers or reuses the buffer. Free runs on the thread that calls the last Unref.
class ReceiveBuffer {
 public:
  void Ref() { refs_.fetch_add(1, std::memory_order_relaxed); }
  void Unref() {
    if (refs_.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
    EndCharge();
    Free();
  }
  // Returns true if there are other references than that of the caller.
  bool shared() const { return refs_.load(std::memory_order_acquire) > 1; }

  // Like Ref, for a Lease that is made from a borrowed one (Lease::Borrow).
  void Lend() {
    lent_ = true;
    Ref();
  }
  // Returns true if Lend was called since the last call of this function.
  bool TakeLent() { return lent_ && std::exchange(lent_, false); }

  // Returns the size of the memory that a lease on this buffer keeps.
  virtual size_t held_bytes() const = 0;

  // Charges held_bytes() to `account` until the last reference is released. Only the first call
  // has an effect. REQUIRES: the caller has a reference.
  void ChargeTo(const std::shared_ptr<ReceiveAccount>& account);
  // Like ChargeTo, but also keeps `memory` until the charge ends, and charges `bytes` for it.
  void Keep(const std::shared_ptr<ReceiveAccount>& account,
            const std::shared_ptr<const void>& memory, size_t bytes);
  // Ends the charge of a buffer that its link uses again, or that the program adopts.
  // REQUIRES: !shared().
  void EndCharge() {
    if (account_ != nullptr) Uncharge();
  }

 protected:
  ReceiveBuffer() = default;
  virtual ~ReceiveBuffer() = default;

  // Destroys the buffer or makes it available for reuse.
  virtual void Free() = 0;

  // Restores the initial reference of a buffer that is reused.
  void ResetRefs() { refs_.store(1, std::memory_order_relaxed); }

 private:
  void Uncharge();

  std::atomic<uint32_t> refs_{1};
  bool lent_ = false;
  std::shared_ptr<ReceiveAccount> account_;
  size_t charged_bytes_ = 0;
  std::vector<std::shared_ptr<const void>> kept_;  // Empty without `account_`.
};

// Keeps a received message. Empty if the MessageView refers to nothing outside of itself.
//
// The arrays and the bytes to which a MessageView refers are valid while the Lease or a Share of it
// exists. A Lease can be released on any thread at any time, even after the peer or the transport
// has gone. The memory counts towards the limit of the peer (Options::leased_bytes_max). Data that
// must be kept for long should therefore be copied.
class Lease {
 public:
  Lease() = default;
  // Takes over one reference to `buffer`.
  explicit Lease(ReceiveBuffer* buffer) : buffer_(buffer) {}
  // Returns a Lease that uses a reference of the caller, which must exist for as long. A Lease that
  // is moved from it has a reference of its own. Data that the application does not keep therefore
  // causes no atomic operation.
  static Lease Borrow(ReceiveBuffer* buffer) {
    Lease lease(buffer);
    lease.borrowed_ = true;
    return lease;
  }
  Lease(Lease&& other) noexcept : buffer_(other.Detach()) {}
  Lease& operator=(Lease&& other) noexcept {
    if (this != &other) {
      Release();
      buffer_ = other.Detach();
    }
    return *this;
  }
  Lease(const Lease&) = delete;
  Lease& operator=(const Lease&) = delete;
  ~Lease() { Release(); }

  // Returns another lease on the same data.
  Lease Share() const {
    if (buffer_ != nullptr) borrowed_ ? buffer_->Lend() : buffer_->Ref();
    return Lease(buffer_);
  }

  // Releases the data. The Lease is empty afterwards.
  ABSL_ATTRIBUTE_HOT void Release() {
    ReceiveBuffer* const buffer = std::exchange(buffer_, nullptr);
    if (buffer != nullptr && !std::exchange(borrowed_, false)) buffer->Unref();
  }

  // Returns the buffer without releasing it, and empties the Lease. Lease(buffer) restores the
  // Lease. This is for applications that must keep it as a plain pointer, for example in a C
  // interface.
  ReceiveBuffer* Detach() {
    if (std::exchange(borrowed_, false)) buffer_->Lend();
    return std::exchange(buffer_, nullptr);
  }

  bool empty() const { return buffer_ == nullptr; }
  ReceiveBuffer* buffer() const { return buffer_; }
  size_t held_bytes() const { return buffer_ == nullptr ? 0 : buffer_->held_bytes(); }

 private:
  ReceiveBuffer* buffer_ = nullptr;
  bool borrowed_ = false;  // True if the reference belongs to somebody else.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_OWNERSHIP_H_

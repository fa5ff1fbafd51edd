#ifndef HAWSER_ADAPTERS_C_LENT_ENTRIES_H_
#define HAWSER_ADAPTERS_C_LENT_ENTRIES_H_

// Keeps the received entries that a program gets by their address.

#include <cstddef>
#include <vector>

#include "codec/message_view.h"
#include "transport/ownership.h"

namespace hawser {

// The entries of one hawser_turn that have HAWSER_AT_ADDRESS. Not thread-safe.
class LentEntries {
 public:
  // Keeps the entries of `message` until Clear.
  void Add(const MessageView& message, Lease lease);
  void Clear() {
    leases_.clear();
    adoptable_.clear();
  }
  // Returns the size of the receive memory that the entries keep.
  size_t HeldBytes() const {
    size_t bytes = 0;
    for (const Lease& lease : leases_) bytes += lease.held_bytes();
    return bytes;
  }
  // Implements hawser_adopt_entry. REQUIRES: the turn has ended.
  bool Adopt(const void* data);

 private:
  struct Adoptable {
    const void* data;
    size_t lease;  // A position in leases_.
  };

  std::vector<Lease> leases_;
  std::vector<Adoptable> adoptable_;
};

// Implements hawser_free_entry. Thread-safe.
void FreeAdoptedEntry(const void* data);

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_LENT_ENTRIES_H_

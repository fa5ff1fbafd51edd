#include "adapters/c/lent_entries.h"

#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "adapters/c/hawser.h"
#include "base/mutex.h"

namespace hawser {
namespace {

// The adopted entries of the process, which can outlive their nodes.
struct AdoptedEntries {
  Mutex mu;
  absl::flat_hash_map<const void*, Lease> leases ABSL_GUARDED_BY(mu);  // By address.
};

AdoptedEntries& AllAdoptedEntries() {
  static auto* const entries = new AdoptedEntries;
  return *entries;
}

}  // namespace

void LentEntries::Add(const MessageView& message, Lease lease) {
  for (const EntryView& entry : message.entries) {
    if (entry.data.size() >= HAWSER_ADOPT_BYTES_MIN) {
      adoptable_.push_back({entry.data.data(), leases_.size()});
    }
  }
  leases_.push_back(std::move(lease));
}

bool LentEntries::Adopt(const void* data) {
  for (const Adoptable& entry : adoptable_) {
    if (entry.data != data) continue;
    // No frame holds such an entry, so its buffer has only this message, and no link reuses it.
    // With the charge, an entry in the program's log would stop the appends of its peer.
    const Lease& lease = leases_[entry.lease];
    lease.buffer()->EndCharge();
    AdoptedEntries& adopted = AllAdoptedEntries();
    MutexLock lock(&adopted.mu);
    return adopted.leases.try_emplace(data, lease.Share()).second;
  }
  return false;
}

void FreeAdoptedEntry(const void* data) {
  Lease lease;  // Released after the lock, because freeing a large block takes long.
  AdoptedEntries& adopted = AllAdoptedEntries();
  MutexLock lock(&adopted.mu);
  if (auto entry = adopted.leases.extract(data)) lease = std::move(entry.mapped());
}

}  // namespace hawser

#include "transport/memory/checked_hold.h"

#include <cstdint>
#include <cstdlib>
#include <memory>
#include <utility>
#include <vector>

#include "base/check.h"
#include "codec/crc32c.h"

namespace hawser {
namespace {

// The memory that a Hold keeps, and its checksum at the time at which it was lent.
class LentMemory {
 public:
  static Hold Watch(std::vector<absl::string_view> segments, Hold hold) {
    return {&Release, new LentMemory(std::move(segments), hold)};
  }

 private:
  LentMemory(std::vector<absl::string_view> segments, Hold hold)
      : segments_(std::move(segments)), hold_(hold), checksum_(Checksum()) {}

  static void Release(void* argument) {
    const std::unique_ptr<LentMemory> lent(static_cast<LentMemory*>(argument));
    if (lent->Checksum() != lent->checksum_) {
      CheckFailed(__FILE__, __LINE__,
                  "HAWSER_SELF_CHECK: the application has changed memory that it has lent to "
                  "Hawser before the memory was released");
    }
    lent->hold_.release(lent->hold_.argument);
  }

  uint32_t Checksum() const {
    uint32_t checksum = 0;
    for (const absl::string_view segment : segments_) {
      if (!segment.empty()) checksum = Crc32cExtend(checksum, segment);
    }
    return checksum;
  }

  const std::vector<absl::string_view> segments_;
  const Hold hold_;
  const uint32_t checksum_;
};

}  // namespace

bool IsSelfCheckOn() {
  const absl::string_view value = absl::NullSafeStringView(std::getenv("HAWSER_SELF_CHECK"));
#ifdef NDEBUG
  return value == "1";
#else
  return value != "0";
#endif
}

Hold CheckedHold(absl::string_view payload, Hold hold) {
  return LentMemory::Watch({payload}, hold);
}

Hold CheckedHold(const MessageView& message, Hold hold) {
  std::vector<absl::string_view> segments = {message.context, message.unknown_fields};
  for (const EntryView& entry : message.entries) {
    segments.insert(segments.end(), {entry.data, entry.unknown_fields});
  }
  if (const SnapshotView* const snapshot = message.snapshot) {
    segments.insert(segments.end(), {snapshot->data, snapshot->metadata, snapshot->unknown_fields});
  }
  segments.insert(segments.end(), message.responses.begin(), message.responses.end());
  return LentMemory::Watch(std::move(segments), hold);
}

void DropCheck(Hold checked) { delete static_cast<LentMemory*>(checked.argument); }

}  // namespace hawser

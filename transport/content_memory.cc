// The reader and the writer of content in memory.

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/large_blocks.h"
#include "transport/content_io.h"
#include "transport/memory/checked_hold.h"
#include "transport/memory/held_copy.h"

namespace hawser {
namespace {

// Content is sent in segments of this size, so that the memory of the application is needed only
// until the last segment was accepted, and the progress is visible.
constexpr size_t kMemorySegmentBytes = 1024 * 1024;

class MemoryReader final : public ContentReader {
 public:
  MemoryReader(absl::string_view bytes, Hold hold) : total_(bytes.size()), rest_(bytes) {
    status_ = CopyUnlessHeld(&rest_, &hold);
    if (!hold.empty()) memory_.reset(hold.argument, hold.release);
  }

  void Read(Done done) override {
    if (!status_.ok()) return std::move(done)(status_);
    ContentSegment segment;
    segment.total_bytes = total_;
    segment.bytes = rest_.substr(0, kMemorySegmentBytes);
    rest_.remove_prefix(segment.bytes.size());
    if (!segment.bytes.empty()) {
      segment.hold = {[](void* share) { delete static_cast<SharedMemory*>(share); },
                      new SharedMemory(memory_)};
    }
    // The segments keep the memory from now on.
    if (rest_.empty()) memory_.reset();
    std::move(done)(segment);
  }

  ContentSize ExpectedSize() const override {
    return {total_, total_, /*may_have_descriptor=*/false};
  }

 private:
  using SharedMemory = std::shared_ptr<void>;

  const size_t total_;
  absl::string_view rest_;
  absl::Status status_;
  SharedMemory memory_;  // Releases the Hold of the application. Each segment shares it.
};

class MemoryWriter final : public ContentWriter {
 public:
  MemoryWriter(size_t bytes_max, ContentFinished finished)
      : bytes_max_(bytes_max), finished_(std::move(finished)) {}

  void Write(absl::string_view bytes, Lease /*lease*/, Done done) override {
    if (bytes.size() > bytes_max_ - content_.size()) {
      return std::move(done)(absl::ResourceExhaustedError(
          absl::StrCat("the content has more than ", bytes_max_, " bytes")));
    }
    const size_t size = content_.size() + bytes.size();
    // From the size 0, the first segment would not count toward the growth of all writers.
    if (!Reserve(&content_, size) || !HasMemoryToGrow(std::max<size_t>(content_.size(), 1), size)) {
      return std::move(done)(absl::ResourceExhaustedError("there is no memory for the content"));
    }
    content_.append(bytes.data(), bytes.size());
    std::move(done)(absl::OkStatus());
  }
  void Finish(Done done) override { std::move(finished_)(std::move(content_), std::move(done)); }

 private:
  const size_t bytes_max_;
  ContentFinished finished_;
  std::string content_;
};

}  // namespace

std::unique_ptr<ContentReader> ReadMemory(absl::string_view bytes, Hold hold) {
  if (!hold.empty() && IsSelfCheckOn()) hold = CheckedHold(bytes, hold);
  return std::make_unique<MemoryReader>(bytes, hold);
}

std::unique_ptr<ContentWriter> WriteMemory(size_t bytes_max, ContentFinished finished) {
  return std::make_unique<MemoryWriter>(bytes_max, std::move(finished));
}

bool HasMemoryToGrow(size_t bytes, size_t new_bytes) {
  // Each message asks for a new buffer, so that case shares no state between threads.
  if (bytes == 0 || new_bytes <= bytes) return CanFillMemory(bytes, new_bytes);
  // All buffers share one headroom, so their growth counts as that of one buffer. A refusal leaves
  // the count unchanged: no buffer passes the next multiple of kCheckedBytesMin without a check.
  static std::atomic<size_t> unchecked_bytes{0};
  const size_t growth = new_bytes - bytes;
  size_t before = unchecked_bytes.load();
  do {
    if (!CanFillMemory(before, before + growth)) return false;
  } while (!unchecked_bytes.compare_exchange_weak(before, (before + growth) % kCheckedBytesMin));
  return true;
}

}  // namespace hawser

#ifndef HAWSER_ADAPTERS_LIBRAFT_DESCRIPTOR_WATCH_H_
#define HAWSER_ADAPTERS_LIBRAFT_DESCRIPTOR_WATCH_H_

// Notices when the process is at its limit of open files.

#include <sys/eventfd.h>
#include <unistd.h>

#include <cstdint>

namespace hawser::libraft {

// Decides whether raft_uv can expect the descriptors that it needs to move to the next segment.
//
// Clients that have used up the descriptors also take those that become free, before the thread of
// raft_uv has opened its file. A shortage therefore ends only after a period without one.
//
// Each WriteQueue owns one. Not thread-safe.
class DescriptorWatch {
 public:
  // Probes unless the last probe is recent.
  void Sample(uint64_t now_ms) {
    if (now_ms >= next_sample_ms_) Probe(now_ms);
  }

  // True if descriptors are lacking now, or were lacking recently.
  bool HasShortage(uint64_t now_ms) {
    now_ms < shortage_end_ms_ ? Sample(now_ms) : Probe(now_ms);
    return now_ms < shortage_end_ms_;
  }

 private:
  static constexpr int kDescriptorsMin = 4;  // The old file, a writer, a new file, the directory.
  static constexpr uint64_t kSampleMs = 50;
  static constexpr uint64_t kCalmMs = 2000;

  static bool CanOpen(int count) {
    const int probe = eventfd(0, EFD_CLOEXEC);
    if (probe < 0) return false;
    const bool has_others = count == 1 || CanOpen(count - 1);
    close(probe);
    return has_others;
  }

  void Probe(uint64_t now_ms) {
    next_sample_ms_ = now_ms + kSampleMs;
    if (!CanOpen(kDescriptorsMin)) shortage_end_ms_ = now_ms + kCalmMs;
  }

  uint64_t next_sample_ms_ = 0;
  uint64_t shortage_end_ms_ = 0;
};

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_DESCRIPTOR_WATCH_H_

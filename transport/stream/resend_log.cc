#include "transport/stream/resend_log.h"

#include <new>
#include <utility>

namespace hawser {

void ResendLog::Stop() {
  active_ = false;
  while (!segments_.empty()) ReleaseFront();
}

void ResendLog::ReleaseGranted() {
  while (!segments_.empty() && credit_->HasArrived(segments_.front().spent)) ReleaseFront();
}

void ResendLog::CopyPayloads() {
  for (size_t i = 1; i < segments_.size(); ++i) {
    Segment& segment = segments_[i];
    if (segment.frame != segments_[i - 1].frame) continue;
    char* const copy = new (std::nothrow) char[segment.bytes.size()];
    if (copy == nullptr) return Stop();
    segment.bytes = {copy, segment.bytes.copy(copy, segment.bytes.size())};
    const auto release = [](void* bytes) { delete[] static_cast<char*>(bytes); };
    const Hold hold = std::exchange(segment.hold, {release, copy});
    hold.release(hold.argument);
  }
}

ResendLog::Tail ResendLog::GetTail() const {
  Tail tail;
  for (size_t i = 0; i < segments_.size(); ++i) {
    if (i == 0 || segments_[i].frame != segments_[i - 1].frame) tail.frames.emplace_back();
    tail.frames.back().push_back(segments_[i].bytes);
  }
  tail.frames_before = active_ ? frames_ - tail.frames.size() : UINT64_MAX;
  return tail;
}

}  // namespace hawser

#include "codec/codec_counters.h"

#include <algorithm>

#include "codec/raftpb_wire.h"

namespace hawser {
namespace {

constexpr int64_t kSampleEvery = CodecCounters::kSampleEvery;

// Returns how many of `messages` messages the last sample stands for, including itself.
int64_t SinceSample(uint64_t messages) {
  return messages == 0 ? 0 : static_cast<int64_t>(messages - 1) % kSampleEvery + 1;
}

}  // namespace

uint64_t CodecCounters::Kind::RaftpbBytes() const {
  const int64_t saved = saved_before_ + saved_by_predicted_ * SinceSample(predicted) +
                        saved_by_missed_ * SinceSample(missed);
  return static_cast<uint64_t>(std::max<int64_t>(0, static_cast<int64_t>(bytes) + saved));
}

[[gnu::noinline]] void CodecCounters::Count(const MessageView& message, bool predicted,
                                            size_t bytes) {
  Kind& kind = kinds[static_cast<size_t>(message.type)];
  kind.bytes += bytes;
  uint64_t& messages = predicted ? kind.predicted : kind.missed;
  if (messages++ % kSampleEvery == 0) {
    int64_t& saved = predicted ? kind.saved_by_predicted_ : kind.saved_by_missed_;
    kind.saved_before_ += saved * kSampleEvery;
    saved = static_cast<int64_t>(RaftpbSize(message)) - static_cast<int64_t>(bytes);
  }
}

}  // namespace hawser

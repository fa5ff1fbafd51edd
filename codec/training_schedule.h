#ifndef HAWSER_CODEC_TRAINING_SCHEDULE_H_
#define HAWSER_CODEC_TRAINING_SCHEDULE_H_

// TrainingSchedule decides when another compression dictionary is tried.

#include <algorithm>
#include <cmath>
#include <cstdint>

namespace hawser {

// Watches how well payloads shrink, one MiB at a time.
//
// A training is due when the compressed part changes. A dictionary can also fit badly from the
// start, for example if it was trained with an import. Another one is therefore tried after a
// pause as well, which doubles each time, because training is expensive.
// Each CompressionWorker has one instance. Not thread-safe.
class TrainingSchedule {
 public:
  // Records payloads. Returns true if a training is due.
  bool Add(uint64_t plain_bytes, uint64_t sent_bytes) {
    plain_bytes_ += plain_bytes;
    sent_bytes_ += sent_bytes;
    if (plain_bytes_ < kLookBytes) return false;
    const double part = static_cast<double>(sent_bytes_) / static_cast<double>(plain_bytes_);
    plain_bytes_ = sent_bytes_ = 0;
    if (expected_part_ == 0) expected_part_ = part;
    const bool changed = std::abs(part / expected_part_ - 1) >= kExpectedChange;
    if (!changed && ++looks_ < kPauseLooks << doublings_) return false;
    doublings_ = changed ? 0 : std::min(doublings_ + 1, kDoublingsMax);
    looks_ = 0;
    expected_part_ = 0;
    return true;
  }
  // Forgets how payloads have shrunk with the earlier dictionary.
  void OnNewDictionary() {
    plain_bytes_ = sent_bytes_ = 0;
    expected_part_ = 0;
  }
  // Keeps the pause short, because the last samples were random and have caused no training.
  void OnRandomSamples() { doublings_ = std::min(doublings_, 1u); }

 private:
  static constexpr uint64_t kLookBytes = 1024 * 1024;
  static constexpr double kExpectedChange = 0.25;
  static constexpr uint32_t kPauseLooks = 4;
  static constexpr uint32_t kDoublingsMax = 6;

  // The size of the payloads since the last look, and what was sent for them.
  uint64_t plain_bytes_ = 0;
  uint64_t sent_bytes_ = 0;
  double expected_part_ = 0;  // The result of the first look after a training; 0 before it.
  uint32_t looks_ = 0;        // Since the last training.
  uint32_t doublings_ = 0;    // How often the pause has doubled.
};

}  // namespace hawser

#endif  // HAWSER_CODEC_TRAINING_SCHEDULE_H_

#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_PACE_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_PACE_H_

// Decides how many objects of snapshots may move to a node without slowing down the appends to it.

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

namespace hawser {

// Pauses the snapshots now and then, because the rate of appends during a pause shows what they
// cost. If they cost much, fewer objects move at a time, and the runs between the pauses get
// shorter. NuRaftPrecedence has one instance for each node that receives snapshots.
//
// Reads no clock. Not thread-safe.
class NuRaftPace {
 public:
  using Clock = std::chrono::steady_clock;
  static constexpr size_t kUnlimited = SIZE_MAX;

  explicit NuRaftPace(Clock::time_point now) : began_(now) {}

  // Records that an append with entries is sent to the node.
  void OnAppend() { ++appends_; }

  // Returns how many objects may move at `now`: 0 during a pause, and kUnlimited without appends.
  size_t ObjectsMax(Clock::time_point now) {
    if (now - began_ >= (is_pause_ ? kPause : run_)) EndPhase(now);
    if (is_pause_) return 0;
    return has_appends() ? objects_max_ : kUnlimited;
  }

 private:
  using Seconds = std::chrono::duration<double>;

  static constexpr Seconds kPause{0.1};
  static constexpr Seconds kRunMax{2};
  // The part of their rate that appends keep. Snapshots thus run for at least a quarter of the
  // time.
  static constexpr double kKeptRate = 0.75;
  // Fewer appends per second are too few to compare their rates.
  static constexpr double kRateMin = 50;
  static constexpr size_t kObjectsMax = 4096;

  bool has_appends() const {
    return std::max(running_, pausing_) >= kRateMin || (is_first_run_ && appends_ > 0);
  }

  void EndPhase(Clock::time_point now) {
    const double rate = static_cast<double>(appends_) / Seconds(now - began_).count();
    double& smoothed = is_pause_ ? pausing_ : running_;
    smoothed = smoothed == 0 ? rate : (3 * smoothed + rate) / 4;
    if (is_pause_) Adjust();
    // Snapshots can be the reason of a low rate, so only a run without appends needs no pause.
    is_pause_ = !is_pause_ && (appends_ > 0 || has_appends());
    is_first_run_ = false;
    began_ = now;
    appends_ = 0;
  }

  // What appends lack of their kept rate during a run, they must gain during a pause.
  void Adjust() {
    const double lacked = has_appends() ? kKeptRate * pausing_ - running_ : 0;
    run_ = std::min(2 * run_, kRunMax);
    if (lacked > 0) run_ = std::min(run_, kPause * ((1 - kKeptRate) * pausing_ / lacked));
    objects_max_ =
        std::clamp<size_t>(lacked > 0 ? objects_max_ / 2 : 2 * objects_max_, 1, kObjectsMax);
  }

  Clock::time_point began_;  // Of the present run or pause.
  uint64_t appends_ = 0;     // Since began_.
  bool is_pause_ = false;
  bool is_first_run_ = true;
  Seconds run_ = kPause;
  size_t objects_max_ = 4;
  // The smoothed appends per second during runs and during pauses.
  double running_ = 0;
  double pausing_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_PACE_H_

#ifndef HAWSER_ADMIN_DIAGNOSIS_HISTORY_RECORDER_H_
#define HAWSER_ADMIN_DIAGNOSIS_HISTORY_RECORDER_H_

// HistoryRecorder remembers the last hour of a node.

#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include "admin/admin.pb.h"
#include "admin/diagnosis/events.h"
#include "base/mutex.h"
#include "transport/status.h"

namespace hawser::admin {

// Keeps a sample for every 10 s, and the last events.
//
// A sample takes about 200 bytes for each stream, so an hour with 6 peers takes 0.5 MiB. Each
// StatusPoller has one instance. Performs no I/O and reads no clock.
class HistoryRecorder {
 public:
  static constexpr int64_t kSampleMs = 10000;
  static constexpr size_t kSamplesMax = 360;
  static constexpr size_t kEventsMax = 1000;

  // Must be called every few seconds, on one thread. `list` must be made from `status`. `now_ms` is
  // the time in milliseconds since 1970.
  void Add(const TransportStatus& status, const StreamList& list, int64_t now_ms);

  // Returns a copy. Any thread.
  History Get() const;

 private:
  void AddEvents(const TransportStatus& status, const StreamList& list, int64_t now_ms);
  // Gives the events the names of their peers, which can become known after the first events.
  void NameEvents(const StreamList& list);
  // Returns an equal event of the last minute after which the state of its stream has not changed,
  // or nullptr.
  Event* FindSame(const Event& event) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void AddSample(Sample sample);

  // Used only by Add.
  TransportStatus last_;                   // The status of the last call.
  TransportStatus sampled_;                // The status of the last sample.
  int64_t sampled_ms_ = 0;                 // 0 before the first call.
  std::map<uint64_t, std::string> names_;  // Those of the peers in the last call.
  LeaderTerms terms_;

  mutable Mutex mu_;
  std::deque<Sample> samples_ ABSL_GUARDED_BY(mu_);
  std::deque<Event> events_ ABSL_GUARDED_BY(mu_);
};

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_HISTORY_RECORDER_H_

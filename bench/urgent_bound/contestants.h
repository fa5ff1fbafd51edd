#ifndef HAWSER_BENCH_URGENT_BOUND_CONTESTANTS_H_
#define HAWSER_BENCH_URGENT_BOUND_CONTESTANTS_H_

// Measures how long a heartbeat takes while other messages are sent.

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "transport/options.h"

namespace hawser::bench {

// The messages that are sent in addition to the heartbeats.
enum class Load : uint8_t { kNone, kBulk, kAppends, kContent, kAppendsAndContent };

inline constexpr size_t kBulkMessageBytes = size_t{1} << 20;
inline constexpr size_t kSmallAppendBytes = 256;
inline constexpr int64_t kHeartbeatEveryNs = 2'000'000;
inline constexpr int kUrgentBoundPort = 7701;

struct UrgentBoundCase {
  Load load = Load::kNone;
  size_t message_bytes = 0;  // The size of the messages of the load.
  int64_t duration_ns = 0;
  std::string here;   // Address of the measuring process, without port.
  std::string there;  // Address of the responding process, without port.
  Compression compression = Compression::kOff;
  std::string records;  // The file with the data of messages. Empty: the letter x.
};

// The round-trip times of the heartbeats, and of appends of 256 bytes. Only Hawser sends those.
struct UrgentBoundResult {
  uint64_t heartbeats = 0;
  int64_t p50_ns = 0;
  int64_t p99_ns = 0;
  int64_t max_ns = 0;
  int64_t append_p50_ns = 0;
  int64_t append_p99_ns = 0;
  uint64_t load_bytes = 0;  // Other data that was acknowledged.
};

// Run the responding and the measuring process over Hawser, which sends heartbeats in a lane of
// their own. RespondWithHawser() runs until its process is killed.
void RespondWithHawser(const UrgentBoundCase& c);
UrgentBoundResult MeasureHawser(const UrgentBoundCase& c);

// Run the responding and the measuring process over one gRPC stream that carries all messages in
// the order in which they were sent, with as much data in flight as Hawser's credit allows.
// RespondWithFifo() runs until its process is killed.
void RespondWithFifo(const UrgentBoundCase& c);
UrgentBoundResult MeasureFifo(const UrgentBoundCase& c);

// Run the responding and the measuring process over two TCP connections, of which one carries only
// the heartbeats. RespondWithTwoTcp() runs until its process is killed.
void RespondWithTwoTcp(const UrgentBoundCase& c);
UrgentBoundResult MeasureTwoTcp(const UrgentBoundCase& c);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_URGENT_BOUND_CONTESTANTS_H_

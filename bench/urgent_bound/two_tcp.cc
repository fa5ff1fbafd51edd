// Two plain TCP connections, one for heartbeats and one for everything else, as in the transports
// of etcd and hashicorp/raft. No socket option is tuned.

#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <string>
#include <thread>

#include "base/check.h"
#include "bench/support/clock.h"
#include "bench/support/latency_histogram.h"
#include "bench/support/network.h"
#include "bench/urgent_bound/contestants.h"

namespace hawser::bench {
namespace {

struct Beat {
  int64_t sent_ns;
  uint64_t load_bytes;  // In a response: the other data that has arrived.
};

int ConnectWhenReady(const UrgentBoundCase& c) {
  for (int attempt = 0;; ++attempt) {
    const absl::StatusOr<int> fd = ConnectTcp(HostPort(c.there, kUrgentBoundPort));
    if (fd.ok()) return *fd;
    HAWSER_CHECK(attempt < 2000);
    usleep(10'000);
  }
}

bool ReceiveBeat(int fd, Beat* beat) {
  return recv(fd, beat, sizeof(*beat), MSG_WAITALL) == sizeof(*beat);
}

}  // namespace

void RespondWithTwoTcp(const UrgentBoundCase& c) {
  const int listener = ListenTcp(HostPort(c.there, kUrgentBoundPort)).value();
  const int beats = AcceptTcp(listener).value();
  const int load = AcceptTcp(listener).value();
  std::atomic<uint64_t> load_bytes{0};
  const std::thread reader([&] {
    std::string buffer(size_t{256} << 10, '\0');
    for (ssize_t n; (n = recv(load, buffer.data(), buffer.size(), 0)) > 0;) {
      load_bytes += static_cast<uint64_t>(n);
    }
  });
  for (Beat beat = {}; ReceiveBeat(beats, &beat);) {
    beat.load_bytes = load_bytes;
    send(beats, &beat, sizeof(beat), MSG_NOSIGNAL);
  }
  while (true) pause();
}

UrgentBoundResult MeasureTwoTcp(const UrgentBoundCase& c) {
  const int beats = ConnectWhenReady(c);
  const int load = ConnectWhenReady(c);
  const int64_t start_ns = NowNs();
  std::thread writer([&] {
    const std::string message(c.message_bytes, 'x');
    while (c.load != Load::kNone && send(load, message.data(), message.size(), MSG_NOSIGNAL) > 0) {
    }
  });
  LatencyHistogram round_trips;
  UrgentBoundResult result;
  std::thread reader([&] {
    uint64_t load_before = 0;
    for (Beat beat = {}; ReceiveBeat(beats, &beat);) {
      if (NowNs() < start_ns + c.duration_ns / 5) {
        load_before = beat.load_bytes;
        continue;
      }
      round_trips.Record(NowNs() - beat.sent_ns);
      result.load_bytes = beat.load_bytes - load_before;
    }
  });
  for (; NowNs() < start_ns + c.duration_ns; usleep(kHeartbeatEveryNs / 1000)) {
    const Beat beat = {NowNs(), 0};
    send(beats, &beat, sizeof(beat), MSG_NOSIGNAL);
  }
  shutdown(beats, SHUT_RDWR);
  shutdown(load, SHUT_RDWR);
  reader.join();
  writer.join();
  result.heartbeats = round_trips.count();
  result.p50_ns = round_trips.PercentileNs(50);
  result.p99_ns = round_trips.PercentileNs(99);
  result.max_ns = round_trips.max_ns();
  return result;
}

}  // namespace hawser::bench

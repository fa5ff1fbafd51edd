#ifndef HAWSER_TESTS_SUPPORT_LOADED_LINE_H_
#define HAWSER_TESTS_SUPPORT_LOADED_LINE_H_

// Simulates one stream under load, and measures what its Raft would notice.

#include <cstddef>
#include <cstdint>
#include <optional>

#include "tests/support/fake_link.h"
#include "tests/support/fake_node.h"
#include "tests/support/fake_tcp.h"
#include "transport/options.h"
#include "transport/status.h"

namespace hawser {

struct LoadedLine {
  // --- The path ---

  int64_t mbit = 20;
  int64_t round_trip_ms = 30;
  // Without it, the path buffers everything and reports nothing, like RDMA or a proxy.
  std::optional<TcpShape> tcp = TcpShape();
  LinkKind link = LinkKind::kGrpc;
  ForeignDelay foreign;       // Begins when the nodes are connected.
  int64_t loss_every_ms = 0;  // A lost segment delays what follows by a round trip.
  int64_t write_ms = 0;       // See FakeNetwork::SetWriteTime.

  // --- The nodes ---

  Options sender = FakeOptions(1);
  Options receiver = FakeOptions(2);
  // If not 0, the node takes its turns only at this interval.
  int64_t sender_late_ms = 0;
  int64_t receiver_late_ms = 0;
  int64_t handler_mbit = 0;  // If not 0, the rate at which the receiver handles payloads.

  // --- The load, beside a heartbeat every 100 ms ---

  size_t entry_bytes = 65536;
  int64_t clients = 64;        // Each one sends an entry when its last one is confirmed.
  int64_t entry_every_ms = 0;  // If not 0, replaces the clients.
  bool is_catch_up = false;    // The entries are committed already.
  bool is_needed = false;      // Commits have stopped until the catch-up is complete.
  bool has_snapshot = false;   // An endless one.

  // --- The run ---

  int64_t warm_up_s = 4;
  int64_t calm_s = 0;  // A second part of the warm-up, before which `calm` may change the load.
  void (*calm)(LoadedLine*) = [](LoadedLine*) {};
  int64_t seconds = 10;
  // May change the rates, the round trip and the load after the warm-up.
  void (*change)(LoadedLine*) = [](LoadedLine*) {};
};

struct LineResult {
  // The parts of the bandwidth that the payloads have used.
  double entry_share = 0;
  double snapshot_share = 0;
  double commit_ms = 0;  // The mean time from an entry to its response.
  // The time of heartbeats beyond half of a round trip.
  double heartbeat_ms = 0;
  double longest_heartbeat_ms = 0;
  // The longest time without a heartbeat, also in the warm-up. A second stands for an election.
  double silence_ms = 0;
  PeerStatus status;  // The sender's, at the end.
};

LineResult Measure(const LoadedLine& line);

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_LOADED_LINE_H_

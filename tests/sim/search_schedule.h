#ifndef HAWSER_TESTS_SIM_SEARCH_SCHEDULE_H_
#define HAWSER_TESTS_SIM_SEARCH_SCHEDULE_H_

// A schedule names a setup of two nodes, and the events that happen after some of their turns.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "transport/options.h"
#include "transport/types.h"

namespace hawser {

// The options of nodes 1 and 2, and the network between them.
struct SearchSetup {
  const char* name = "";
  NodeId leader = 1;
  int64_t rdma_delay_us = 10;
  int64_t grpc_delay_us = 50;
  // A turn handles all that has arrived in this time, like a real loop. With 0, it handles one
  // event.
  int64_t poll_us = 40;
  LinkKind reads_first = LinkKind::kRdma;
  bool little_credit = false;
  bool floods_new_links = false;  // The leader uses up the credit of each new link at once.
  // The applications also serve other peers: they have just sent a message whenever a link or an
  // epoch changes, and they send many heartbeats.
  bool busy = false;
  bool pinned = false;     // Both nodes pin their stream to RDMA.
  bool encrypted = false;  // The frames of RDMA links are protected.
  Compression compression = Compression::kOff;
  LinkPolicy link_policy = LinkPolicy::kAuto;
};

absl::Span<const SearchSetup> SearchSetups();

enum class EventKind : uint8_t {
  // Faults of the network.
  kSilent,      // RDMA loses everything.
  kMute,        // RDMA loses what the node sends.
  kError,       // The node's card reports an error.
  kLateRdma,    // What the node sends on RDMA is held up for 25 ms.
  kLateGrpc,    // What the node sends on gRPC is held up for 30 ms.
  kReset,       // TCP is reset.
  kHalfOpen,    // TCP is reset, and the other node notices that late.
  kGap,         // TCP loses everything for 300 ms.
  kOutage,      // Both links pause for 300 ms.
  kLongOutage,  // Both links lose everything for 4 s, which only gRPC survives.
  kDead,        // Both links lose everything for longer than peer_silent_ms.
  // Commands of the node's application.
  kPin,
  kRenew,
  kDrain,
  kRemove,  // RemovePeer, and soon AddPeer.
  kKill,    // The process dies, and a new one starts.
  kStop,
  kEject,  // kRemove inside a callback.
  kQuit,   // kStop inside a callback.
  // The load and the speed of the applications.
  kPause,      // The node takes no turn for 30 ms.
  kSlow,       // The follower's handler is slow three times.
  kLeases,     // The follower keeps the leases of a burst for 0.6 or 6 s.
  kBurst,      // The leader sends more than a small window holds.
  kTransfers,  // The leader sends a snapshot, and a call with content.
};

struct SearchEvent {
  std::string name;
  EventKind kind;
  NodeId node;       // 0 if the event concerns both nodes, or a node by its role.
  int64_t delay_ms;  // By how much the event may delay a message.
};

absl::Span<const SearchEvent> SearchEvents();

struct Placement {
  uint32_t turn;
  const SearchEvent* event;
};

struct Schedule {
  // Parses the result of Text, such as "plain:12/silent,40/pin1".
  static std::optional<Schedule> Parse(absl::string_view text);
  std::string Text() const;

  const SearchSetup* setup = nullptr;
  std::vector<Placement> placements;  // In the order of their turns.
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_SEARCH_SCHEDULE_H_

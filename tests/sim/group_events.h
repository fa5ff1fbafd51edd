#ifndef HAWSER_TESTS_SIM_GROUP_EVENTS_H_
#define HAWSER_TESTS_SIM_GROUP_EVENTS_H_

// What the simulation of RaftGroups counts, to show that its seeds reach the rare paths.

#include <array>
#include <cstdint>

namespace hawser {

enum class GroupEvent : uint8_t {
  kDelivered,
  kBundle,         // A bundle has travelled.
  kUnbundling,     // A stream has stopped taking bundles while a batch was queued.
  kTurn,           // An append has passed an earlier one of another group.
  kJoined,         // An append has arrived with entries of earlier ones.
  kCut,            // An append has arrived without some of its entries.
  kFullQueue,      // A message was refused without a lack of a link.
  kHeldBack,       // An append was refused although its queue had room.
  kFallback,       // A stream has continued on gRPC after a failure of RDMA.
  kLost,           // A ledger has counted a message as lost.
  kReport,         // A replica has got report_unreachable.
  kMoveOfRecords,  // A group has moved while records of bundles waited for it.
  kRemovalInStep,
  kBesideLoop,  // A worker has run while another thread had the event loop.
  kNoMemory,    // A node has begun to drop received messages.
};
inline constexpr int kGroupEventCount = 15;

inline constexpr const char* kGroupEventNames[kGroupEventCount] = {
    "delivered", "bundles",          "unbundlings",      "turns",       "joined",
    "cut",       "full-queue",       "held-back",        "fallbacks",   "lost",
    "reports",   "moves-of-records", "removals-in-step", "beside-loop", "no-memory"};

using GroupEventCounts = std::array<uint64_t, kGroupEventCount>;

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_GROUP_EVENTS_H_

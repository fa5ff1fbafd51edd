#ifndef HAWSER_ADMIN_DIAGNOSIS_EVENTS_H_
#define HAWSER_ADMIN_DIAGNOSIS_EVENTS_H_

// Finds out what has happened between two states of a transport.

#include <cstdint>
#include <map>
#include <vector>

#include "admin/admin.pb.h"
#include "transport/status.h"

namespace hawser::admin {

// Returns the status that `peer` had in `before`, or an empty one if the peer was added since then,
// so that its counters started at 0.
PeerStatus Earlier(const TransportStatus& before, const PeerStatus& peer);

// Returns the events between `before` and `after`, which was read at `now_ms` (milliseconds since
// 1970). Changes that were undone in the meantime are only found if a counter shows them. No I/O.
std::vector<Event> FindEvents(const TransportStatus& before, const TransportStatus& after,
                              int64_t now_ms);

// The term of the last known leader of each of the busiest groups.
using LeaderTerms = std::map<uint64_t, uint64_t>;

// Adds one event for all groups that have a leader of a later term than in `terms`, and updates
// `terms`. The text of the event names the busiest of these groups.
void AddNewLeaders(const StreamList& after, int64_t now_ms, LeaderTerms* terms,
                   std::vector<Event>* events);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_EVENTS_H_

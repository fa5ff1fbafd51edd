#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_EARLY_VOTES_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_EARLY_VOTES_H_

// Keeps the requests for votes that arrive before their group is added.

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "adapters/raft_network/core/arrivals.h"
#include "base/clock.h"
#include "codec/message_view.h"
#include "transport/stream/member_table.h"
#include "transport/types.h"

namespace hawser::raft_network_internal {

// A new shard campaigns before the other nodes have applied its split, and would ask again only
// after an election timeout.
//
// A request waits only while it is the latest message of its node for its group, so it never
// arrives behind a later one.
//
// The Inboxes own one. Reads no clock. Not thread-safe.
class EarlyVotes {
 public:
  static constexpr int64_t kWaitNs = 1000 * kMs;
  static constexpr size_t kRequestsMax = 4096;
  static constexpr size_t kContentBytesMax = 1024;

  using Origin = std::pair<NodeId, GroupId>;

  // Copies `request`. Returns the origin of a request that is dropped, which can be this one, the
  // one that it replaces, or an old one.
  std::optional<Origin> Keep(NodeId from, GroupId group, const MessageView& request,
                             int64_t now_ns);
  // Drops the request of `from` for `group`. Returns false if there is none.
  bool Drop(NodeId from, GroupId group);
  // Removes the requests for `group`, and returns those that have not expired.
  std::vector<Parcel> Take(GroupId group, int64_t now_ns);

 private:
  struct Request {
    Parcel parcel;
    int64_t expiry_ns;
  };

  std::list<Request> requests_;  // The oldest first.
  std::map<std::pair<GroupId, NodeId>, std::list<Request>::iterator> places_;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_EARLY_VOTES_H_

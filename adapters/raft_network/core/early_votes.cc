#include "adapters/raft_network/core/early_votes.h"

#include <iterator>

#include "transport/memory/message_pool.h"

namespace hawser::raft_network_internal {

std::optional<EarlyVotes::Origin> EarlyVotes::Keep(NodeId from, GroupId group,
                                                   const MessageView& request, int64_t now_ns) {
  std::optional<Origin> dropped;
  if (Drop(from, group)) dropped = {from, group};
  if (StructBytes(request) + PayloadBytes(request) > kContentBytesMax) return Origin(from, group);
  // A lease would keep a whole receive buffer, and slow the peer down.
  MessageView copy = request;
  Lease block = CopyToBlock(&copy);
  if (block.empty()) return Origin(from, group);
  requests_.push_back({Parcel(from, group, copy, std::move(block)), now_ns + kWaitNs});
  places_[{group, from}] = std::prev(requests_.end());
  while (requests_.size() > kRequestsMax || requests_.front().expiry_ns < now_ns) {
    dropped = {requests_.front().parcel.from, requests_.front().parcel.group};
    Drop(dropped->first, dropped->second);
  }
  return dropped;
}

bool EarlyVotes::Drop(NodeId from, GroupId group) {
  const auto place = places_.extract({group, from});
  if (!place.empty()) requests_.erase(place.mapped());
  return !place.empty();
}

std::vector<Parcel> EarlyVotes::Take(GroupId group, int64_t now_ns) {
  std::vector<Parcel> taken;
  auto place = places_.lower_bound({group, 0});
  while (place != places_.end() && place->first.first == group) {
    if (place->second->expiry_ns >= now_ns) taken.push_back(std::move(place->second->parcel));
    requests_.erase(place->second);
    place = places_.erase(place);
  }
  return taken;
}

}  // namespace hawser::raft_network_internal

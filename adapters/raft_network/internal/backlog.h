#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_BACKLOG_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_BACKLOG_H_

// Decides which received messages may wait for a thread that is slow.

#include <algorithm>
#include <cstddef>
#include <unordered_map>

#include "codec/message_view.h"
#include "transport/types.h"

namespace hawser::raft_network_internal {

inline bool IsRequest(MessageType type) {
  return type == MessageType::kProp || type == MessageType::kReadIndex ||
         type == MessageType::kReadIndexResp;
}

// The first places are open to all messages. Behind them, each group has places that no other group
// can take, and requests of clients get few, so that they leave room for what a commit needs.
//
// Each inbox has one instance. Performs no I/O. Not thread-safe.
class Backlog {
 public:
  static constexpr size_t kOpenPlaces = 8192;
  // What a group can have behind the open places, while fewer than kSharedPlaces are taken.
  static constexpr size_t kGroupPlaces = 8192;
  static constexpr size_t kSharedPlaces = 131072;
  // What a group has in any case, once for requests and once for other messages.
  static constexpr size_t kOwnPlaces = 64;
  // Peers choose the groups of their messages.
  static constexpr size_t kPlacesMax = 524288;

  // Takes a place for a message, or returns false.
  bool Admit(GroupId group, MessageType type) {
    const bool admitted = taken_ < kOpenPlaces || AdmitBehindOpenPlaces(group, type);
    taken_ += admitted ? 1 : 0;
    return admitted;
  }

  // Returns true if `group` may use some of the `spare` bytes that are left when the inbox is full.
  // Each group gets a sixteenth, or one larger message. Requests get only the first half.
  bool HasSpareBytes(GroupId group, MessageType type, size_t spare) const {
    if (spare_taken_ >= spare / (IsRequest(type) ? 2 : 1)) return false;
    const auto found = groups_.find(group);
    return found == groups_.end() || found->second.spare < spare / kSpareShares;
  }

  void TakeSpareBytes(GroupId group, size_t bytes, size_t spare) {
    groups_[group].spare += bytes;
    spare_taken_ += std::min(bytes, spare / 4);  // One large message must not take all.
  }

  // Frees all places and bytes.
  void Clear() {
    taken_ = 0;
    spare_taken_ = 0;
    if (!groups_.empty()) groups_ = Groups();
  }

 private:
  static constexpr size_t kSpareShares = 16;

  struct Taken {
    size_t requests = 0;
    size_t others = 0;
    size_t spare = 0;
  };
  using Groups = std::unordered_map<GroupId, Taken>;

  bool AdmitBehindOpenPlaces(GroupId group, MessageType type) {
    if (taken_ >= kPlacesMax) return false;
    const bool is_request = IsRequest(type);
    Taken& taken = groups_[group];
    size_t& count = is_request ? taken.requests : taken.others;
    if (count >= (is_request || taken_ >= kSharedPlaces ? kOwnPlaces : kGroupPlaces)) return false;
    ++count;
    return true;
  }

  size_t taken_ = 0;
  size_t spare_taken_ = 0;
  Groups groups_;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_BACKLOG_H_

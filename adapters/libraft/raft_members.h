#ifndef HAWSER_ADAPTERS_LIBRAFT_RAFT_MEMBERS_H_
#define HAWSER_ADAPTERS_LIBRAFT_RAFT_MEMBERS_H_

// Derives the peers and members of the transport from libraft's configuration. Does no I/O.

#include <map>
#include <set>
#include <string>
#include <vector>

#include "adapters/libraft/libraft.h"
#include "transport/election.h"
#include "transport/types.h"

namespace hawser::libraft {

// A change to the transport's peers that follows from a change of libraft's configuration.
struct MemberChange {
  enum class Kind : uint8_t { kAdd, kMove, kRemove };
  Kind kind;
  NodeId node;
  std::string address;
};

// Compares libraft's configuration with the current peers and returns the differences.
//
// libraft does not report when a server is added or removed. It has a configuration, and passes an
// address with every message that it sends. A server becomes a peer when it is in a configuration
// (committed or not) or when libraft sends a message to it. It stops being a peer when a committed
// configuration no longer contains it.
//
// Each ServerNetwork owns one. Must be used on the thread that runs the libuv loop.
class RaftMembers {
 public:
  // Returns the changes that make the peers match `configuration`, the current configuration of the
  // server `self`. Removes servers only if `configuration` is `committed`.
  std::vector<MemberChange> Update(raft_id self, const raft_configuration& configuration,
                                   bool committed);

  // Makes list() show `configuration`. Returns true if that has changed the list.
  bool UpdateList(raft_id self, const raft_configuration& configuration);
  // Returns the argument for Transport::SetMembers. It is empty while this server is no member.
  const std::vector<GroupMember>& list() const { return list_; }

  // Remembers `node`, which libraft sends to or which has connected but may not be in the
  // configuration. Returns true if `node` must become a peer: it was not known before, and was not
  // removed. A removed server that is a member again connects by itself.
  bool Learn(NodeId node, const char* address);

  // Returns true if `node` was removed and no later configuration contains it.
  bool IsRemoved(NodeId node) const { return removed_.count(node) != 0; }

  // Returns the address of `node`, or "" if it is not known. The result is valid until the next
  // call of Update or Learn.
  const char* AddressOf(NodeId node) const;

 private:
  struct Member {
    std::string address;
    bool configured = false;  // True if a configuration has contained it. Only such are removed.
  };

  std::map<NodeId, Member> members_;
  std::set<NodeId> removed_;
  std::vector<GroupMember> list_;
};

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_RAFT_MEMBERS_H_

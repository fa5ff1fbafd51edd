#ifndef HAWSER_ADMIN_DIAGNOSIS_MEMBERS_H_
#define HAWSER_ADMIN_DIAGNOSIS_MEMBERS_H_

// Looks up the members that the application has set (Transport::SetMembers), and their names.

#include <cstdint>
#include <string>

#include "admin/admin.pb.h"

namespace hawser::admin {

// Returns true if the application of `node` has set members, and one of them votes.
bool KnowsMembers(const Node& node);
// Returns the member `id` of `node`, or nullptr if there is none.
const ListedMember* FindListed(const Node& node, uint64_t id);
// Returns true if `id` is a voter, or if `node` does not know the members.
bool MayVote(const Node& node, uint64_t id);
// Returns true if `id` has no link to `node`, and works or may work over the stock transport.
bool MayUseStock(const Node& node, uint64_t id);
// Returns the member `id` of `cluster`, or nullptr if there is none.
const Member* FindMember(const Cluster& cluster, uint64_t id);
// Returns the stream to `peer`, or nullptr if there is none.
const Stream* StreamTo(const StreamList& list, uint64_t peer);

// Returns the name of a node for an operator, which is its id if it has no other name.
std::string NameOrId(const std::string& name, uint64_t id);
inline std::string NameOf(const Node& node) { return NameOrId(node.name(), node.node()); }
inline std::string NameOf(const Stream& peer) { return NameOrId(peer.name(), peer.node()); }
inline std::string NameOf(const Member& member) { return NameOrId(member.name(), member.node()); }
inline std::string NameOf(const Event& event) { return NameOrId(event.name(), event.node()); }
std::string NameIn(const StreamList& list, uint64_t id);

// Returns the word for a node in a command that an operator copies: its name, or its id if a shell
// or hawserctl could take the name for something else.
std::string ArgumentFor(const Stream& peer);
std::string ArgumentFor(const Node& node);
std::string ArgumentIn(const StreamList& list, uint64_t id);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_MEMBERS_H_

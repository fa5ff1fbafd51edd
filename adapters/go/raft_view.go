package hawser

// #include <stdlib.h>
// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"strings"
	"unsafe"
)

// StockContact is what a Raft knows of a member from its stock transport.
type StockContact int

// The values of StockContact.
const (
	StockUnused  StockContact = C.HAWSER_STOCK_UNUSED  // Hawser's stream shows the member's state.
	StockUnknown StockContact = C.HAWSER_STOCK_UNKNOWN // The member exchanges nothing with this node.
	StockReached StockContact = C.HAWSER_STOCK_REACHED
	StockLost    StockContact = C.HAWSER_STOCK_LOST
)

// Role is the role of a Raft.
type Role int

// The values of Role. A candidate counts as a follower.
const (
	RoleUnknown  Role = C.HAWSER_ROLE_UNKNOWN
	RoleFollower Role = C.HAWSER_ROLE_FOLLOWER
	RoleLeader   Role = C.HAWSER_ROLE_LEADER
)

// RaftView is what a Raft knows, and Hawser's streams do not show.
type RaftView struct {
	Members  []Member                // Including this node and those without Hawser.
	Contacts map[uint64]StockContact // By node.
	Role     Role
	Alarm    string // Why the application refuses requests even with a quorum, or empty.
}

// SetRaftView gives the admin server the view of a Raft that also has its stock transport, until the
// next call. The verdict then counts its members instead of those of SetMembers, unless the node has
// several groups. It affects neither connections nor elections. A view with an undefined role or
// contact is ignored.
func (n *Node) SetRaftView(view RaftView) {
	count := len(view.Members)
	// Both have an address even without members.
	members, contacts := make([]C.hawser_member, count+1), make([]C.int, count+1)
	for i, member := range view.Members {
		members[i], contacts[i] = member.toC(), C.int(view.Contacts[member.Node])
		defer C.free(unsafe.Pointer(members[i].name))
	}
	alarm := C.CString(strings.ReplaceAll(view.Alarm, "\x00", " "))
	defer C.free(unsafe.Pointer(alarm))
	C.hawser_set_raft_view(n.c, &members[0], &contacts[0], C.size_t(count), C.int(view.Role), alarm)
}

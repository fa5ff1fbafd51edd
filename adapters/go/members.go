package hawser

// #include <stdlib.h>
// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"strings"
	"unsafe"
)

// Member is a node with a replica of a Raft group.
type Member struct {
	Node  uint64
	Votes bool
	// Name is the name by which the operator of the Raft knows the node. Logs, pages and commands
	// use the id of a node without a name.
	Name string
}

// toC returns the member with a name that the caller must free.
func (m Member) toC() (c C.hawser_member) {
	c.node = C.uint64_t(m.Node)
	c.name = C.CString(strings.ReplaceAll(m.Name, "\x00", " ")) // A NUL would end it.
	if m.Votes {
		c.votes = 1
	}
	return c
}

// SetMembers sets the members of a group, including this node. Call it at the start and after each
// change of the configuration, and without members when this node leaves the group. The status then
// judges the cluster by its voters, and uses their names. A voter and the other members stay
// connected even if they are peers on demand. It returns ErrPeer if a node is 0 or appears twice.
func (n *Node) SetMembers(group uint64, members []Member) error {
	list := make([]C.hawser_member, len(members)+1) // Has an address even without members.
	for i, member := range members {
		list[i] = member.toC()
		defer C.free(unsafe.Pointer(list[i].name))
	}
	var reason [512]C.char
	result := C.hawser_set_members(
		n.c, C.uint64_t(group), &list[0], C.size_t(len(members)), &reason[0], C.size_t(len(reason)))
	switch {
	case hasClosed(n.stopped):
		return ErrStopped
	case result != 0:
		return &setupError{ErrPeer, C.GoString(&reason[0])}
	}
	return nil
}

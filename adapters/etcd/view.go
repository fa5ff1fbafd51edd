package rafthttp

// What the admin server cannot learn from Hawser's streams.

import (
	"go.etcd.io/etcd/raft"

	"hawser"
)

// viewOf returns the role and the alarms of a server, and which of the members without a link respond.
// etcd's transport connects all pairs of members, so no contact is unknown.
func viewOf(server Server, status *raft.Status, out *sender) hawser.RaftView {
	view := hawser.RaftView{Members: membersIn(status), Contacts: make(map[uint64]hawser.StockContact),
		Role: hawser.RoleFollower, Alarm: server.AlarmText()}
	if status.RaftState == raft.StateLeader {
		view.Role = hawser.RoleLeader
	}
	for _, member := range view.Members {
		if member.Node == status.ID || out.peers.state(member.Node).usesHawser() {
			continue
		}
		view.Contacts[member.Node] = hawser.StockLost
		if out.isReachable(member.Node) {
			view.Contacts[member.Node] = hawser.StockReached
		}
	}
	return view
}

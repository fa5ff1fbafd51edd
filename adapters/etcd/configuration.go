package rafthttp

// Gives the node the members of the cluster.

import (
	"reflect"
	"sort"
	"time"

	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft"

	"hawser"
)

const (
	// etcd calls its transport neither when a learner is promoted, nor when this member is added.
	configurationInterval = 100 * time.Millisecond
	// The longest interval while neither can happen. Raft can apply a change after the call.
	idleConfigurationInterval = 2 * time.Second
)

// followConfiguration runs until the transport stops. In a program other than etcd's server, the node
// has no list of members.
func (t *peerTable) followConfiguration(server Server, out *sender) {
	node := server.RaftSetup().Node
	var known []hawser.Member
	for pause := configurationInterval; ; {
		elected := server.NextLeader()
		status := node.Status()
		t.node.SetRaftView(viewOf(server, &status, out))
		all := membersIn(&status)
		if members := t.withHawser(all); !reflect.DeepEqual(members, known) {
			t.node.SetMembers(0, members) // Fails only if the node has stopped.
			known = members
		}
		if all == nil || len(status.Config.Learners) > 0 {
			pause = configurationInterval
		}
		select {
		case <-time.After(pause):
			if pause *= 2; pause > idleConfigurationInterval {
				pause = idleConfigurationInterval
			}
		case <-t.reconfigured:
			pause = configurationInterval
		case <-elected:
		case <-t.node.ctx.Done():
			return
		}
	}
}

// membersIn returns the voters and the learners by their ids, or nil if this member is neither.
func membersIn(status *raft.Status) []hawser.Member {
	votes := make(map[uint64]bool)
	for id := range status.Config.Learners {
		votes[id] = false
	}
	for id := range status.Config.Voters.IDs() {
		votes[id] = true
	}
	if _, ok := votes[status.ID]; !ok {
		return nil
	}
	var members []hawser.Member
	for id := range votes {
		members = append(members, hawser.Member{Node: id, Votes: votes[id], Name: types.ID(id).String()})
	}
	sort.Slice(members, func(i, j int) bool { return members[i].Node < members[j].Node })
	return members
}

// withHawser leaves out the official members, about which the node has no evidence. If one of them is a
// voter, the others lose their votes. The node then keeps their names, but has no fast elections.
func (t *peerTable) withHawser(members []hawser.Member) (rest []hawser.Member) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	lacksVoter := false
	for _, member := range members {
		if p := t.byID[types.ID(member.Node)]; p == nil || !p.isOfficial {
			rest = append(rest, member)
		} else if member.Votes {
			lacksVoter = true
		}
	}
	for i := range rest {
		rest[i].Votes = rest[i].Votes && !lacksVoter
	}
	return rest
}

// setOfficial records whether a member lacks Hawser. Such a member is no peer of the node, which would
// show it as down.
func (p *peer) setOfficial(isOfficial bool) {
	if p.isOfficial == isOfficial {
		return
	}
	if p.isOfficial = isOfficial; isOfficial {
		p.table.node.RemovePeer(uint64(p.id))
	} else {
		p.table.node.SetPeer(uint64(p.id)) // lookUp repeats this with addresses, and logs an error.
	}
	wake(p.table.reconfigured)
}

package rafthttp

import (
	"time"

	"go.etcd.io/etcd/raft"

	"hawser"
)

// quorumCheck protects the leases of etcd's clients in fast elections. The goroutine of the voter
// uses it.
//
// A leader confirms keep-alives without asking a majority, and Raft's CheckQuorum lets a leader that
// is cut off go on for up to two election timeouts. A new leader extends all leases by one election
// timeout. If it is elected after peer_suspect_ms, the old leader must therefore step down within
// peer_suspect_ms and one election timeout, or a lease can expire before its client expects it.
//
// A lease can still end early in these cases:
//   - A leader that was frozen can confirm a keep-alive just after it wakes up, as without the option.
//   - With fast_election=direct, a proxy that refuses connections can end it up to peer_suspect_ms
//     early.
//   - The leader counts from the arrival of responses, so the lease can end early by the time for which
//     disks or the network have delayed the last ones.
type quorumCheck struct {
	raft *serverRaft

	// All times are in ticks.
	limit     int
	now       int
	elected   int            // When this member was last seen not to lead.
	responded map[uint64]int // By follower, for at most `limit` ticks.
}

func newQuorumCheck(r *serverRaft, node *hawser.Node) *quorumCheck {
	// What exceeds one election timeout is a lease of the leader, and must be short enough.
	lease := r.electionTicks
	for ; lease > 0; lease-- {
		if _, err := node.CheckFastElection(time.Duration(lease) * r.tick); err == nil {
			break
		}
	}
	return &quorumCheck{raft: r, limit: r.electionTicks + lease, responded: make(map[uint64]int)}
}

func (q *quorumCheck) onResponse(from uint64) { q.responded[from] = q.now }

func (q *quorumCheck) onTick() {
	q.now++
	for id, when := range q.responded {
		if q.now-when >= q.limit {
			delete(q.responded, id)
		}
	}
	status := q.raft.Status()
	if status.RaftState != raft.StateLeader {
		q.elected = q.now
		return
	}
	if q.now-q.elected < q.limit || q.hasMajority(&status) {
		return
	}
	// Raft has no function to step down, so its clock is advanced to its own check.
	for i := 0; i < 2*q.raft.electionTicks && q.raft.Status().RaftState == raft.StateLeader; i++ {
		q.raft.Tick()
	}
}

func (q *quorumCheck) hasMajority(status *raft.Status) bool {
	voters := status.Config.Voters[0]
	active := 0
	for id := range voters {
		if _, ok := q.responded[id]; ok || id == status.ID {
			active++
		}
	}
	return 2*active > len(voters)
}

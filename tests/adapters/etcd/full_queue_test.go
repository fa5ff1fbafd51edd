package rafthttp

import (
	"testing"
	"time"

	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"
)

// steppedRaft is etcd's Raft on a member. Only the test's goroutine runs it.
type steppedRaft struct {
	*raft.RawNode
	member      *member
	storage     *raft.MemoryStorage
	unreachable chan uint64
	heard       time.Time
	repeated    int // Received entries that it had already.
}

func startSteppedRaft(t *testing.T, m *member) *steppedRaft {
	r := &steppedRaft{member: m, storage: raft.NewMemoryStorage(), unreachable: make(chan uint64, 1)}
	check(t, r.storage.ApplySnapshot(raftpb.Snapshot{Metadata: raftpb.SnapshotMetadata{
		Index: 1, Term: 1, ConfState: raftpb.ConfState{Voters: []uint64{1, 2}}}}))
	node, err := raft.NewRawNode(&raft.Config{ID: uint64(m.ID), ElectionTick: 1 << 20, HeartbeatTick: 1,
		Storage: r.storage, MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 512})
	check(t, err)
	r.RawNode = node
	m.Raft = reactingRaft{m.raft, func(id uint64) {
		select {
		case r.unreachable <- id:
		default:
		}
	}}
	m.start(t)
	return r
}

// turn handles at most one message, and what follows from it.
func (r *steppedRaft) turn(t *testing.T) {
	select {
	case id := <-r.unreachable:
		r.ReportUnreachable(id)
	case m := <-r.member.raft.received:
		r.heard = time.Now()
		last, err := r.storage.LastIndex()
		check(t, err)
		for _, entry := range m.Entries {
			if entry.Index <= last && len(entry.Data) > 0 {
				r.repeated++
			}
		}
		check(t, r.Step(m))
	case <-time.After(time.Millisecond):
	}
	for r.HasReady() {
		ready := r.Ready()
		check(t, r.storage.Append(ready.Entries))
		r.member.Send(ready.Messages)
		r.Advance(ready)
	}
}

// steppedPair is a leader and its only follower.
type steppedPair struct{ leader, follower *steppedRaft }

func startSteppedPair(t *testing.T) steppedPair {
	p := steppedPair{startSteppedRaft(t, newMember(t, 1, loopbackHost)),
		startSteppedRaft(t, newMember(t, 2, loopbackHost))}
	connect(t, p.leader.member, p.follower.member)
	check(t, p.leader.Campaign())
	p.awaitCommit(t, 2)
	return p
}

func (p steppedPair) awaitCommit(t *testing.T, index uint64) {
	deadline := time.Now().Add(3 * patience)
	for p.leader.Status().Commit < index {
		if time.Now().After(deadline) {
			t.Fatalf("the commit index stays at %d", p.leader.Status().Commit)
		}
		if time.Since(p.leader.heard) > 100*time.Millisecond {
			p.leader.heard = time.Now()
			p.leader.Tick()
		}
		p.leader.turn(t)
		p.follower.turn(t)
	}
}

// The node of the leader takes these entries for delivered, and Raft's later probes repeat them.
func TestEntriesThatFollowerHasDroppedTravelAgain(t *testing.T) {
	p := startSteppedPair(t)
	for index := uint64(3); index <= 4; index++ {
		if index == 4 {
			p.leader.ReportUnreachable(2) // The append is a probe.
		}
		check(t, p.leader.Propose([]byte("dropped")))
		p.leader.turn(t)
		waitUntil(t, "the entry arrives", func() bool {
			return len(p.follower.member.raft.received) > 0 && len((<-p.follower.member.raft.received).Entries) > 0
		})
		p.awaitCommit(t, index)
	}
}

func TestFullQueueDoesNotMakeRaftRepeatQueuedEntries(t *testing.T) {
	const count = 300
	t.Setenv("HAWSER_OPTIONS", lowMemoryOption)
	p := startSteppedPair(t)
	const refusals = "peer_sent_failures_total"
	before, data := samples(t, refusals, "2"), make([]byte, 256<<10)
	for i := 0; i < count; i++ {
		check(t, p.leader.Propose(data))
	}
	p.awaitCommit(t, 2+count)
	if samples(t, refusals, "2") == before {
		t.Error("the queue has refused nothing")
	}
	// A heartbeat can repeat a probe.
	if p.follower.repeated > count/10 {
		t.Errorf("%d of %d entries arrive again", p.follower.repeated, count)
	}
}

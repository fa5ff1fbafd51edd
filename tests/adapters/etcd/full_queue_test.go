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

func TestFullQueueDoesNotMakeRaftRepeatQueuedEntries(t *testing.T) {
	const count = 300
	t.Setenv("HAWSER_OPTIONS", lowMemoryOption)
	leader := startSteppedRaft(t, newMember(t, 1, loopbackHost))
	follower := startSteppedRaft(t, newMember(t, 2, loopbackHost))
	connect(t, leader.member, follower.member)
	awaitCommit := func(index uint64) {
		deadline := time.Now().Add(3 * patience)
		for leader.Status().Commit < index {
			if time.Now().After(deadline) {
				t.Fatalf("the commit index stays at %d", leader.Status().Commit)
			}
			if time.Since(leader.heard) > 100*time.Millisecond {
				leader.heard = time.Now()
				leader.Tick()
			}
			leader.turn(t)
			follower.turn(t)
		}
	}
	check(t, leader.Campaign())
	awaitCommit(2)
	const refusals = "peer_sent_failures_total"
	before, data := samples(t, refusals, "2"), make([]byte, 256<<10)
	for i := 0; i < count; i++ {
		check(t, leader.Propose(data))
	}
	awaitCommit(2 + count)
	if samples(t, refusals, "2") == before {
		t.Error("the queue has refused nothing")
	}
	// A heartbeat can repeat a probe.
	if follower.repeated > count/10 {
		t.Errorf("%d of %d entries arrive again", follower.repeated, count)
	}
}

func TestAppendsBehindGapHaveNoEntriesUntilItCloses(t *testing.T) {
	laterTerm := appendOf(12, 13, 0)
	laterTerm.Term++
	for name, step := range map[string]func(a, b *member){
		"repetition": func(a, b *member) {
			a.Send([]raftpb.Message{appendOf(10, 11, 0)})
			b.expect(t, appendOf(10, 11, 0))
		},
		"later term": func(a, b *member) {
			a.Send([]raftpb.Message{laterTerm})
			b.expect(t, laterTerm)
		},
		"snapshot": func(a, b *member) {
			response := raftpb.Message{Type: raftpb.MsgAppResp, From: 2, To: 1, Term: 2, Index: 11}
			b.Send([]raftpb.Message{response})
			a.expect(t, response)
		},
	} {
		t.Log(name)
		a, b := startPairWith(t, "", "")
		for _, index := range []uint64{10, 11} {
			original := appendOf(index, index+1, 0)
			refused := toHawser(&original)
			a.sender.peers.state(2).peer.gap.onRefused(&refused)
		}
		a.Send([]raftpb.Message{appendOf(11, 12, 0)})
		b.expect(t, appendOf(11, 11, 0))
		step(a, b)
		a.Send([]raftpb.Message{appendOf(20, 21, 0)})
		b.expect(t, appendOf(20, 21, 0))
	}
}

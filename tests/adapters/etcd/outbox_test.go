package rafthttp

import (
	"testing"
	"time"

	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"
)

// appendAfter returns an append from member 1 to member 2 with one entry of this size.
func appendAfter(index uint64, bytes int) []raftpb.Message {
	return []raftpb.Message{{Type: raftpb.MsgApp, From: 1, To: 2, Term: 1, LogTerm: 1, Index: index,
		Entries: []raftpb.Entry{{Term: 1, Index: index + 1, Data: make([]byte, bytes)}}}}
}

// expectEntriesUpTo fails unless appends without a gap take a member from index 1 to last.
func expectEntriesUpTo(t *testing.T, m *member, last uint64) {
	t.Helper()
	for index := uint64(1); index < last; {
		waitUntil(t, "an append arrives", func() bool { return len(m.raft.received) > 0 })
		received := <-m.raft.received
		if received.Index != index {
			t.Fatalf("the append after %d arrives instead of that after %d", received.Index, index)
		}
		index += uint64(len(received.Entries))
	}
}

func TestSendDoesNotWaitForNode(t *testing.T) {
	a, b := startPair(t, "127.0.0.1")
	a.sender.outbox.flushing.Lock() // As while the node writes.
	a.Send(appendAfter(1, 10))
	a.Send(appendAfter(2, 10))
	a.sender.outbox.flushing.Unlock()
	expectEntriesUpTo(t, b, 3)
}

func TestSendWaitsAtFullOutboxAndLosesNothing(t *testing.T) {
	const last = 3 * queueLength
	a, b := startPair(t, "127.0.0.1")
	a.sender.outbox.flushing.Lock() // As while the node writes.
	go func() {
		for index := uint64(1); index < last; index++ {
			a.Send(appendAfter(index, 10))
		}
	}()
	waitUntil(t, "the outbox is full", func() bool { return a.sender.outbox.length() >= queueLength })
	time.Sleep(20 * time.Millisecond) // A Send that does not wait would go on.
	if length := a.sender.outbox.length(); length != queueLength {
		t.Errorf("%d messages wait", length)
	}
	a.sender.outbox.flushing.Unlock()
	expectEntriesUpTo(t, b, last)
}

// reactingRaft calls a function for each report of an unreachable member.
type reactingRaft struct {
	*fakeRaft
	onUnreachable func(id uint64)
}

func (r reactingRaft) ReportUnreachable(id uint64) { r.onUnreachable(id) }

func TestRefusedMessageIsReportedToRaftThatCallsBack(t *testing.T) {
	t.Setenv("HAWSER_OPTIONS", lowLimitOption)
	a := newMember(t, 1, "127.0.0.1")
	unreachable := make(chan uint64, 10)
	a.Raft = reactingRaft{a.raft, func(id uint64) {
		a.RemoveAllPeers()
		unreachable <- id
	}}
	connect(t, a.start(t), startMember(t, 2, "127.0.0.1"))
	tooLarge := snapshotMessage(1)
	tooLarge.Snapshot.Data = make([]byte, 2*lowLimit)
	a.Send([]raftpb.Message{tooLarge})
	a.expectReport(t, raft.SnapshotFailure)
	if len(unreachable) == 0 || <-unreachable != 2 {
		t.Error("the member is not reported as unreachable")
	}
}

func TestOutboxIsFlushedBeforeConnectionIsClosed(t *testing.T) {
	for name, step := range map[string]func(*member){
		"Stop":           func(a *member) { a.Stop() },
		"RemovePeer":     func(a *member) { a.RemovePeer(2) },
		"RemoveAllPeers": func(a *member) { a.RemoveAllPeers() },
	} {
		a, b := startPair(t, "127.0.0.1")
		m := toHawser(&appendAfter(1, 10)[0])
		a.sender.outbox.add(&m) // Wakes no goroutine.
		if step(a); a.sender.outbox.length() > 0 {
			t.Errorf("%s leaves a message in the outbox", name)
		}
		if name == "Stop" { // The others do not wait for the network.
			expectEntriesUpTo(t, b, 2)
		}
	}
}

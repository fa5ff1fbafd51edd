package rafthttp

import (
	"testing"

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
	a.outbox.flushing.Lock() // As while the node writes.
	a.Send(appendAfter(1, 10))
	a.Send(appendAfter(2, 10))
	a.outbox.flushing.Unlock()
	expectEntriesUpTo(t, b, 3)
}

func TestLargeAppendDoesNotOvertakeOutbox(t *testing.T) {
	t.Setenv("HAWSER_OPTIONS", "message_bytes_max=65536")
	a, b := startPair(t, "127.0.0.1")
	m := toHawser(&appendAfter(1, 10)[0])
	a.outbox.add(&m) // Wakes no goroutine.
	a.Send(appendAfter(2, 100000))
	expectEntriesUpTo(t, b, 3)
}

func TestOutboxIsFlushedBeforeConnectionIsClosed(t *testing.T) {
	for name, step := range map[string]func(*member){
		"Stop":           func(a *member) { a.Stop() },
		"RemovePeer":     func(a *member) { a.RemovePeer(2) },
		"RemoveAllPeers": func(a *member) { a.RemoveAllPeers() },
	} {
		a, b := startPair(t, "127.0.0.1")
		m := toHawser(&appendAfter(1, 10)[0])
		a.outbox.add(&m) // Wakes no goroutine.
		if step(a); len(a.outbox.waiting) > 0 {
			t.Errorf("%s leaves a message in the outbox", name)
		}
		if name == "Stop" { // The others do not wait for the network.
			expectEntriesUpTo(t, b, 2)
		}
	}
}

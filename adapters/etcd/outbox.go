package rafthttp

// Passes messages to the node on a goroutine of its own, as etcd's own transport does. The node writes
// to the network before it returns, and Raft's goroutine would otherwise wait for that before it writes
// its log. The messages that Raft makes meanwhile share the next write, such as an append that has only
// the commit index and the one that follows it.

import (
	"sync"

	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"

	"hawser"
)

// outbox has the messages that the node has not got yet. They refer to the data of Raft's entries,
// which never changes. Any goroutine can use it.
type outbox struct {
	filled chan struct{} // Ends a wait of sendOutbox.

	flushing sync.Mutex        // Keeps the batches in their order. Precedes mu.
	spare    []hawser.Envelope // Empty memory for waiting. flushing guards it.

	mu      sync.Mutex
	waiting []hawser.Envelope
}

// add appends a message. It returns true if so many wait that the caller should flush them.
func (o *outbox) add(m *hawser.Message) (isFull bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.waiting = append(o.waiting, hawser.Envelope{Node: m.To, Message: *m})
	return len(o.waiting) >= queueLength
}

// sendOutbox flushes the outbox whenever it is filled, until Stop.
func (t *Transport) sendOutbox() {
	defer t.running.Done()
	for {
		select {
		case <-t.outbox.filled:
			t.flush()
		case <-t.ctx.Done():
			return
		}
	}
}

// flush returns when the node has got all messages that were in the outbox. It must not be called with
// Transport.mu. Raft gets the reports without a lock, so that it can call the transport.
func (t *Transport) flush() {
	for _, m := range t.outbox.passTo(t.node) {
		t.reportUnsent(m.To)
		if m.Type == uint32(raftpb.MsgSnap) {
			t.Raft.ReportSnapshot(m.To, raft.SnapshotFailure)
		}
	}
}

// passTo gives all waiting messages to a node, and returns those that it refuses.
func (o *outbox) passTo(node *hawser.Node) (refused []hawser.Message) {
	o.flushing.Lock()
	defer o.flushing.Unlock()
	o.mu.Lock()
	batch := o.waiting
	o.waiting = o.spare
	o.mu.Unlock()
	for i, err := range node.SendBatch(batch) {
		if err != nil {
			refused = append(refused, batch[i].Message)
		}
	}
	for i := range batch {
		batch[i] = hawser.Envelope{}
	}
	o.spare = batch[:0]
	return refused
}

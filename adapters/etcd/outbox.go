package rafthttp

// Passes messages to the node on a goroutine of its own, as etcd's own transport does. The node writes
// to the network before it returns, and Raft's goroutine would otherwise wait for that before it writes
// its log. The messages that Raft makes meanwhile share the next write, such as an append that has only
// the commit index and the one that follows it.

import (
	"sync"

	"hawser"
)

// heldMessageBytesMin is the size from which the node reads the entries of a message in place. A copy would
// delay the heartbeats behind it, and Raft repeats a probe for each response to a heartbeat.
const heldMessageBytesMin = 2 << 20

// outbox has the messages that the node has not got yet. They refer to the data of Raft's entries,
// which never changes. Any goroutine can use it.
type outbox struct {
	flushing sync.Mutex        // Keeps the batches in their order. Precedes mu.
	spare    []hawser.Envelope // Empty memory for waiting. flushing guards it.

	mu      sync.Mutex
	waiting []hawser.Envelope
}

type refusedMessage struct {
	hawser.Message
	reason error
}

func (o *outbox) add(m *hawser.Message) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.waiting = append(o.waiting, hawser.Envelope{Node: m.To, Message: *m})
}

func (o *outbox) length() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.waiting)
}

// passTo gives all waiting messages to a node, and returns those that it refuses.
func (o *outbox) passTo(node *hawser.Node) (refused []refusedMessage) {
	o.flushing.Lock()
	defer o.flushing.Unlock()
	o.mu.Lock()
	batch := o.waiting
	o.waiting = o.spare
	o.mu.Unlock()
	begin := 0
	for i := range batch {
		if e := &batch[i]; e.Message.Size() >= heldMessageBytesMin {
			refused = append(refused, sendCopies(node, batch[begin:i])...)
			if err := node.SendHeld(e.Node, e.Group, &e.Message); err != nil {
				refused = append(refused, refusedMessage{e.Message, err})
			}
			begin = i + 1
		}
	}
	refused = append(refused, sendCopies(node, batch[begin:])...)
	for i := range batch {
		batch[i] = hawser.Envelope{}
	}
	o.spare = batch[:0]
	return refused
}

// sendCopies gives a batch to a node, and returns the messages that it refuses.
func sendCopies(node *hawser.Node, batch []hawser.Envelope) (refused []refusedMessage) {
	for i, err := range node.SendBatch(batch) {
		if err != nil {
			refused = append(refused, refusedMessage{batch[i].Message, err})
		}
	}
	return refused
}

package rafthttp

import (
	"time"

	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft/raftpb"

	"go.uber.org/zap"

	"hawser"
)

const (
	// The number of messages that can wait in a queue.
	queueLength = 4096
	// How often a message that waits for memory tries again.
	roomCheckInterval = time.Millisecond
)

// The groups for Node.Charge. Each has its own share, so that the event loop never waits for memory that
// only it can free.
const (
	groupOfAppends = iota
	groupOfProposals
)

// arrival is a message from either transport, or a function that runs in order with the messages.
type arrival struct {
	from       uint64
	message    *hawser.Message
	isOverHTTP bool
	charge     hawser.Charge
	run        func()
}

func (a arrival) drop() {
	a.charge.Release()
	recvFailures.WithLabelValues(types.ID(a.from).String()).Inc()
}

// receiveQueue has received messages that wait for Raft. Any goroutine can add to it.
type receiveQueue struct {
	node    *localNode
	waiting chan arrival
	step    func(arrival) error // Gives a message to Raft.
}

func newReceiveQueue(node *localNode) *receiveQueue {
	return &receiveQueue{node, make(chan arrival, queueLength), func(a arrival) error { return node.step(a.message) }}
}

// add waits while the queue is full.
func (q *receiveQueue) add(a arrival) {
	select {
	case q.waiting <- a:
	case <-q.node.ctx.Done():
	}
}

// run returns when the transport stops. Raft may wait for the disk, and proposals may wait for a leader.
func (q *receiveQueue) run() {
	for {
		select {
		case a := <-q.waiting:
			if a.run != nil {
				a.run()
				continue
			}
			a.charge.Release()
			if err := q.step(a); err != nil && q.node.ctx.Err() == nil {
				q.node.warnings.Debug("Raft refused a message",
					zap.Stringer("type", raftpb.MessageType(a.message.Type)), zap.Error(err))
			}
		case <-q.node.ctx.Done():
			return
		}
	}
}

// receiver takes the messages of both transports to the queues for Raft. Any goroutine can use it.
type receiver struct {
	node                *localNode
	peers               *peerTable
	messages, proposals *receiveQueue
	onNotice            func(lossNotice) // nil without fast_election
}

func (r *receiver) onMessage(from uint64, received *hawser.Message) {
	sender := r.peers.senderState(from)
	if !sender.isAccepted() {
		return
	}
	if sender.peer != nil {
		sender.peer.received.Add(float64(received.Size()))
	}
	r.dispatch(arrival{from: from, message: received})
}

// dispatch handles an accepted message from a member.
func (r *receiver) dispatch(a arrival) {
	if notice, ok := noticeIn(a.message); ok && r.onNotice != nil {
		r.onNotice(notice)
		return
	}
	r.enqueue(a)
}

// enqueue passes a message to the goroutine that calls Raft. If its queue has used up its share of
// memory_bytes_max, an append waits, and a proposal is dropped. Other messages are too small to count.
func (r *receiver) enqueue(a arrival) {
	hasRoom := true
	switch raftpb.MessageType(a.message.Type) {
	case raftpb.MsgApp:
		a.charge, hasRoom = r.node.awaitCharge(a.from, groupOfAppends, a.message.Size())
	case raftpb.MsgProp:
		a.charge, hasRoom = r.node.Charge(a.from, groupOfProposals, a.message.Size())
	}
	if !hasRoom {
		a.drop()
		return
	}
	if a.message.Type != uint32(raftpb.MsgProp) {
		r.messages.add(a)
		return
	}
	select {
	case r.proposals.waiting <- a:
	default: // There has been no leader for long. The client tries again.
		a.drop()
	}
}

// awaitCharge is Charge, but waits for room. It returns false if the transport stops before that.
func (n *localNode) awaitCharge(peer, group uint64, bytes int) (hawser.Charge, bool) {
	for {
		charge, hasRoom := n.Charge(peer, group, bytes)
		if hasRoom || !sleepUnlessEnded(n.ctx, roomCheckInterval) {
			return charge, hasRoom
		}
	}
}

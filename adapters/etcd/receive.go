package rafthttp

import (
	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft/raftpb"

	"go.uber.org/zap"

	"hawser"
)

// The number of messages that can wait in a queue.
const queueLength = 4096

// arrival is a message from either transport, or a function that runs in order with the messages.
type arrival struct {
	from       uint64
	message    *hawser.Message
	isOverHTTP bool
	run        func()
}

// receiveQueue has received messages that wait for Raft. Any goroutine can add to it.
type receiveQueue struct {
	node    *localNode
	waiting chan arrival
	memory  queueMemory
	step    func(arrival) error // Gives a message to Raft.
}

func (q *receiveQueue) init(node *localNode) {
	q.node, q.waiting, q.memory.shared = node, make(chan arrival, queueLength), &node.memory
	q.step = func(a arrival) error { return node.step(a.message) }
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
			q.memory.remove(a.message.Size())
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
	committed           commitBound
	messages, proposals receiveQueue
	onNotice            func(lossNotice) // nil without fast_election
}

func newReceiver(node *localNode, peers *peerTable) *receiver {
	r := &receiver{node: node, peers: peers}
	r.messages.init(node)
	r.proposals.init(node)
	return r
}

func (r *receiver) onMessage(from uint64, received *hawser.Message) {
	sender := r.peers.state(from)
	if !sender.isAccepted() {
		return
	}
	if sender.peer != nil {
		sender.peer.received.Add(float64(received.Size()))
	}
	r.dispatch(sender.peer, arrival{from: from, message: received})
}

// dispatch handles an accepted message from a member, which can be nil.
func (r *receiver) dispatch(p *peer, a arrival) {
	if p != nil && a.message.Type == uint32(raftpb.MsgAppResp) {
		p.probe.onResponse(a.message)
	}
	if notice, ok := noticeIn(a.message); ok && r.onNotice != nil {
		r.onNotice(notice)
		return
	}
	first, second := r.committed.split(a.message)
	// etcd's transport merges nothing, so its appends only raise the bound.
	if second == nil || a.isOverHTTP {
		r.enqueue(a)
		return
	}
	r.enqueue(arrival{from: a.from, message: first})
	r.enqueue(arrival{from: a.from, message: second})
}

// enqueue passes a message to the goroutine that calls Raft. If its queue has no memory, an append
// waits, and a proposal is dropped.
func (r *receiver) enqueue(a arrival) {
	switch raftpb.MessageType(a.message.Type) {
	case raftpb.MsgApp:
		if !r.messages.memory.awaitRoom(r.node.ctx) {
			return
		}
	case raftpb.MsgProp:
		if !r.proposals.memory.hasRoom() {
			recvFailures.WithLabelValues(types.ID(a.from).String()).Inc()
			return
		}
	}
	r.enqueueAdmitted(a)
}

// enqueueAdmitted is enqueue for a message for which its queue had memory.
func (r *receiver) enqueueAdmitted(a arrival) {
	if a.message.Type != uint32(raftpb.MsgProp) {
		r.messages.memory.add(a.message.Size())
		r.messages.add(a)
		return
	}
	r.proposals.memory.add(a.message.Size())
	select {
	case r.proposals.waiting <- a:
	default: // There has been no leader for long. The client tries again.
		r.proposals.memory.remove(a.message.Size())
		recvFailures.WithLabelValues(types.ID(a.from).String()).Inc()
	}
}

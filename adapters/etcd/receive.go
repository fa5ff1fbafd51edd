package rafthttp

import (
	"context"
	"time"

	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft/raftpb"

	"go.uber.org/zap"

	"hawser"
)

func (t *Transport) handler() hawser.Handler {
	return hawser.Handler{
		Envelope:         func(e *hawser.Envelope) { t.onMessage(e.Node, &e.Message) },
		SnapshotEnvelope: t.onSnapshot,
		SnapshotEnded:    func(node, _ uint64, err error) { t.reportSnapshot(node, err) },
		Unreachable:      func(node, _ uint64) { t.reportUnreachable(node) },
		Closed:           t.checkRemoved,
		LeaderLost:       t.onLeaderLost,
		Campaign:         t.onCampaign,
		Unwatched:        func(node, _ uint64) { t.setLost(node, false) },
		Evidence: func(node uint64, evidence hawser.Evidence, _ uint64) {
			t.setLost(node, evidence != hawser.EvidenceHeard)
		},
		Connected: func(node uint64, connected bool, _ string) {
			var since time.Time
			if connected {
				since = time.Now()
			}
			t.setActive(types.ID(node), since)
			if connected {
				t.refreshLimits(node, false)
			}
			if connected && t.writes != nil {
				t.writes.onConnected(node)
			}
		},
		Lost: func(node, _, _ uint64, reason hawser.LossReason) {
			if reason == hawser.LossOverPeerLimit {
				t.refreshLimits(node, true)
			}
		},
		Endpoints: map[string]func(*hawser.Request){
			installedEndpoint: t.onInstalledCall,
			limitsEndpoint:    t.onLimitsCall,
		},
		ContentEndpoints: map[string]func(*hawser.Request){
			largeAppendEndpoint:   t.largeEndpoint(raftpb.MsgApp),
			largeProposalEndpoint: t.largeEndpoint(raftpb.MsgProp),
		},
	}
}

// receiveQueue has received messages that wait for Raft. Any goroutine can use it.
type receiveQueue struct {
	waiting chan queuedMessage
	memory  queueMemory
}

type queuedMessage struct {
	message message
	bytes   int
}

func (q *receiveQueue) init(shared *sharedMemory) {
	q.waiting = make(chan queuedMessage, queueLength)
	q.memory.shared = shared
}

// stepFunc is a function that gives a message to Raft.
type stepFunc func(context.Context, message) error

// process passes messages to Raft. Raft may wait for the disk, and proposals may wait for a leader.
func (t *Transport) process(queue *receiveQueue, step stepFunc) {
	defer t.running.Done()
	for {
		select {
		case queued := <-queue.waiting:
			queue.memory.remove(queued.bytes)
			t.pass(queued.message, step)
		case <-t.ctx.Done():
			return
		}
	}
}

// pass gives a message to Raft, and logs a refusal.
func (t *Transport) pass(m message, step stepFunc) {
	if err := step(t.ctx, m); err != nil && t.Logger != nil && t.ctx.Err() == nil {
		t.Logger.Debug("Raft refused a message", zap.String("type", m.Type.String()), zap.Error(err))
	}
}

// arrival is a message from either transport.
type arrival struct {
	from       uint64
	message    *hawser.Message
	isOverHTTP bool
}

// sender returns a member, or nil if it is not known, and whether its messages over Hawser are accepted.
func (t *Transport) sender(from uint64) (*peer, bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	p := t.peers[types.ID(from)]
	return p, !t.isCut(p) && (p == nil || !t.isBarred(p))
}

func (t *Transport) onMessage(from uint64, received *hawser.Message) {
	p, accepted := t.sender(from)
	if !accepted {
		return
	}
	if p != nil {
		p.received.Add(float64(received.Size()))
	}
	t.dispatch(p, arrival{from: from, message: received})
}

// dispatch handles an accepted message from a member, which can be nil. Any goroutine may call it.
func (t *Transport) dispatch(p *peer, a arrival) {
	if p != nil && a.message.Type == uint32(raftpb.MsgAppResp) {
		p.probe.onResponse(a.message)
	}
	if notice, ok := noticeIn(a.message); ok && t.writes != nil {
		t.writes.onNotice(notice)
		return
	}
	first, second := t.committed.split(a.message)
	// etcd's transport merges nothing, so its appends only raise the bound.
	if second == nil || a.isOverHTTP {
		t.enqueue(a)
		return
	}
	t.enqueue(arrival{from: a.from, message: first})
	t.enqueue(arrival{from: a.from, message: second})
}

// enqueue passes a message to the goroutine that calls Raft. If its queue has no memory, an append
// waits, and a proposal is dropped.
func (t *Transport) enqueue(a arrival) {
	switch raftpb.MessageType(a.message.Type) {
	case raftpb.MsgApp:
		if !t.messages.memory.awaitRoom(t.ctx) {
			return
		}
	case raftpb.MsgProp:
		if !t.proposals.memory.hasRoom() {
			recvFailures.WithLabelValues(types.ID(a.from).String()).Inc()
			return
		}
	}
	t.enqueueAdmitted(a)
}

// enqueueAdmitted is enqueue for a message for which its queue had memory.
func (t *Transport) enqueueAdmitted(a arrival) {
	received, bytes := a.message, a.message.Size()
	if t.voter != nil && received.Type != uint32(raftpb.MsgProp) {
		t.messages.memory.add(bytes)
		t.voter.enqueue(voterInput{arrival: a})
		return
	}
	m, err := fromHawser(received)
	if err != nil {
		return
	}
	if received.Type != uint32(raftpb.MsgProp) {
		t.messages.memory.add(bytes)
		select {
		case t.messages.waiting <- queuedMessage{m, bytes}:
		case <-t.ctx.Done():
		}
		return
	}
	t.proposals.memory.add(bytes)
	select {
	case t.proposals.waiting <- queuedMessage{m, bytes}:
	default: // There has been no leader for long. The client tries again.
		t.proposals.memory.remove(bytes)
		recvFailures.WithLabelValues(types.ID(a.from).String()).Inc()
	}
}

// checkRemoved tells etcd if the reason for which a peer closes or refuses says that this member was removed.
func (t *Transport) checkRemoved(node uint64, reason hawser.Reason) {
	// A peer that this member has removed is not a peer any more.
	if p, _ := t.sender(node); p != nil && reason == hawser.ReasonPeerRemoved {
		select {
		case t.ErrorC <- errMemberRemoved:
		default: // The first error is enough.
		}
	}
}

// setLost records whether there is evidence against the present process of a member.
func (t *Transport) setLost(id uint64, lost bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p, ok := t.peers[types.ID(id)]; ok {
		p.lost = lost
	}
}

// setActive records since when a member is connected, and looks for its address if it is not.
func (t *Transport) setActive(id types.ID, since time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.peers == nil {
		return
	}
	p, ok := t.peers[id]
	if !ok {
		if since.IsZero() {
			return
		}
		if t.Raft.IsIDRemoved(uint64(id)) {
			t.node.SetPeer(uint64(id)) // Only peers can be removed.
			t.disconnect(id)
			return
		}
		// A member of which this one has not heard yet can be the leader, and needs responses.
		p = t.newPeer(id)
		t.peers[id] = p
	}
	if since.IsZero() {
		// A transfer would wait for a minute, and its write could then replace a newer value of a client
		// that has given up.
		p.proposals.dropAll()
	}
	if since.IsZero() && len(p.routes) == 0 {
		delete(t.peers, id)
		return
	}
	if p.activeSince.IsZero() || since.IsZero() {
		p.activeSince = since
	}
	p.probe.end()
	p.wake()
	t.showFallback(p)
}

package rafthttp

import (
	"errors"

	stats "go.etcd.io/etcd/etcdserver/api/v2stats"
	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"

	"hawser"
)

// sender chooses the way of each message: the outbox, a queue for large messages, or etcd's own
// transport. Any goroutine can use it, but not with peerTable.mu. Raft gets the reports without a lock,
// so that it can call the transport.
type sender struct {
	node   *localNode
	peers  *peerTable
	http   *httpTransport
	stats  *stats.ServerStats
	bound  *commitBound
	outbox outbox
	filled chan struct{} // Ends a wait of run.

	leadership *leadership // nil without fast_election
}

func (s *sender) send(msgs []message) {
	var overHTTP []message
	var refused []uint64
	for i := range msgs {
		m := toHawser(&msgs[i])
		if s.leadership.takeResponse(&m) {
			continue
		}
		s.bound.onSend(&m)
		s.peers.use(m.To, func(to peerState) {
			switch {
			case to.isCut:
			case !to.usesHawser():
				overHTTP = append(overHTTP, msgs[i])
			case !s.offer(to, &m, &msgs[i]):
				refused = append(refused, m.To)
			}
		})
	}
	if waiting := s.outbox.length(); waiting >= queueLength {
		s.flush()
	} else if waiting > 0 {
		wake(s.filled)
	}
	s.http.Send(overHTTP)
	for _, id := range refused {
		s.reportUnsent(id)
	}
}

// offer queues and counts a message that takes Hawser. It returns false if the message is lost.
func (s *sender) offer(to peerState, m *hawser.Message, original *message) bool {
	p, isAppend := to.peer, m.Type == uint32(raftpb.MsgApp)
	p.gap.trim(m)
	if !p.probe.admit(m) {
		return true
	}
	queue, result := &p.proposals, offerBypassed
	if isAppend {
		queue = &p.appends
	}
	if isAppend || m.Type == uint32(raftpb.MsgProp) {
		result = queue.offer(s.node, m)
	}
	switch result {
	case offerBypassed:
		s.outbox.add(m)
	case offerActivated:
		s.node.spawn(func() { s.drainLarge(p, queue) })
	case offerRepeated, offerRefused:
		return result == offerRepeated
	}
	if isAppend && !to.isRemote {
		s.stats.SendAppendReq(encodedBytes(original))
	}
	p.sent.Add(float64(m.Size()))
	return true
}

// run flushes the outbox whenever it is filled, until the transport stops.
func (s *sender) run() {
	for {
		select {
		case <-s.filled:
			s.flush()
		case <-s.node.ctx.Done():
			return
		}
	}
}

// flush returns when the node has got all messages that were in the outbox.
func (s *sender) flush() {
	for _, m := range s.outbox.passTo(s.node.Node) {
		p := s.peers.state(m.To).peer
		if p != nil && m.Type == uint32(raftpb.MsgApp) && errors.Is(m.reason, hawser.ErrQueueFull) {
			sentFailures.WithLabelValues(p.id.String()).Inc()
			p.gap.onRefused(&m.Message)
			p.probe.end()
			continue
		}
		s.reportUnsent(m.To)
		if m.Type == uint32(raftpb.MsgSnap) {
			s.node.raft.ReportSnapshot(m.To, raft.SnapshotFailure)
		}
	}
}

// reportUnsent counts a message to a member that was not sent, and notifies Raft.
func (s *sender) reportUnsent(id uint64) {
	sentFailures.WithLabelValues(types.ID(id).String()).Inc()
	s.reportUnreachable(id)
}

// reportUnreachable tells Raft that messages to a member were lost.
func (s *sender) reportUnreachable(id uint64) {
	if p := s.peers.state(id).peer; p != nil {
		p.probe.end()
	}
	s.node.raft.ReportUnreachable(id)
}

package rafthttp

import (
	"errors"

	stats "go.etcd.io/etcd/etcdserver/api/v2stats"
	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"

	"hawser"
)

// sender chooses the way of each message: the outbox, or etcd's own transport. Any goroutine can use it,
// but not with peerTable.mu. Raft gets the reports without a lock, so that it can call the transport.
type sender struct {
	node   *localNode
	peers  *peerTable
	http   *httpTransport
	stats  *stats.ServerStats
	outbox outbox
	filled chan struct{} // Ends a wait of run.

	leadership *leadership // nil without fast_election
}

func (s *sender) send(msgs []message) {
	var overHTTP []message
	for i := range msgs {
		m := toHawser(&msgs[i])
		if s.leadership.takeResponse(&m) {
			continue
		}
		s.peers.use(m.To, func(to peerState) {
			switch {
			case to.isCut:
			case !to.usesHawser():
				overHTTP = append(overHTTP, msgs[i])
			default:
				s.enqueue(to, &m, &msgs[i])
			}
		})
	}
	if waiting := s.outbox.length(); waiting >= queueLength {
		s.flush()
	} else if waiting > 0 {
		wake(s.filled)
	}
	s.http.Send(overHTTP)
}

// enqueue queues and counts a message that takes Hawser.
func (s *sender) enqueue(to peerState, m *hawser.Message, original *message) {
	s.outbox.add(m)
	if m.Type == uint32(raftpb.MsgApp) && !to.isRemote {
		s.stats.SendAppendReq(encodedBytes(original))
	}
	to.peer.sent.Add(float64(m.Size()))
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
		sentFailures.WithLabelValues(types.ID(m.To).String()).Inc()
		// After a report, Raft would repeat the appends that are still in the queue. Without one, it goes
		// back when the member rejects an append behind the gap, which the node sends without entries.
		if m.Type == uint32(raftpb.MsgApp) && errors.Is(m.reason, hawser.ErrQueueFull) {
			continue
		}
		s.node.raft.ReportUnreachable(m.To)
		if m.Type == uint32(raftpb.MsgSnap) {
			s.node.raft.ReportSnapshot(m.To, raft.SnapshotFailure)
		}
	}
}

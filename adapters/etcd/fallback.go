package rafthttp

// Runs etcd's own transport beside Hawser. overlay.py keeps its files, and calls it httpTransport.
//
// A message takes Hawser while there is a link to its member, and etcd's transport otherwise. No
// message takes both, so none arrives twice. Messages can overtake each other when the way changes,
// as they do between the streams and the pipeline of etcd's transport.
//
// If a proxy refuses the upgrade, the pause between retries grows until it is between 1 and 2 s. A
// snapshot for a newly connected member waits up to 2 s for the link, and otherwise takes etcd's transport.
//
// etcd's transport keeps its connections, probes and metrics, so its alerts fire as without Hawser.
// Its methods can wait for its goroutines, and must not be called with peerTable.mu.

import (
	"context"
	"fmt"
	"time"

	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft/raftpb"

	"github.com/prometheus/client_golang/prometheus"
)

// How long a member counts as reachable after a message from it has come through etcd's transport.
// That transport calls a member inactive if connections can be opened in only one direction.
const heardPatience = 2 * time.Second

var fallbacks = prometheus.NewGaugeVec(prometheus.GaugeOpts{
	Namespace: "etcd", Subsystem: "network", Name: "hawser_fallback",
	Help: "1 while the messages to a member take etcd's own transport, and 0 while they take Hawser.",
}, []string{"Local", "Remote"})

func init() { prometheus.MustRegister(fallbacks) }

// showFallback updates the metric for a member that has URLs.
func (p *peer) showFallback() {
	if len(p.routes) == 0 {
		return
	}
	if gauge := fallbacks.WithLabelValues(p.table.node.id.String(), p.id.String()); p.state().usesHawser() {
		gauge.Set(0)
	} else {
		gauge.Set(1)
	}
}

// isReachable returns true if a message to a member is likely to arrive, by either transport.
func (s *sender) isReachable(id uint64) bool {
	to := s.peers.state(id)
	if to.peer == nil || to.usesHawser() {
		return to.usesHawser() && !to.isLost
	}
	heard := to.peer.heardOverHTTP.Load()
	return (heard != nil && time.Since(*heard) < heardPatience) || !s.http.ActiveSince(to.peer.id).IsZero()
}

// httpReceiver is the Raft of etcd's own transport.
type httpReceiver struct {
	Raft
	receiver *receiver
}

// Process puts a message into the same queues as those of Hawser, so that the voter and
// forwardedWrites see all messages, and in the order in which Raft gets them.
func (r httpReceiver) Process(ctx context.Context, m message) error {
	received := toHawser(&m)
	from := r.receiver.peers.state(received.From)
	if from.isCut {
		return nil
	}
	// Outdated DNS can lead here, and Raft would commit up to the index that is meant for another log.
	if to, self := types.ID(received.To), r.receiver.node.id; to != self {
		return fmt.Errorf("hawser: member %s has received a message for member %s", self, to)
	}
	// etcd's transport responds with the result of a snapshot, and with the server's refusals.
	if received.Type == uint32(raftpb.MsgSnap) || r.IsIDRemoved(received.From) {
		return r.Raft.Process(ctx, m)
	}
	if from.peer != nil {
		now := time.Now()
		from.peer.heardOverHTTP.Store(&now)
	}
	r.receiver.dispatch(arrival{from: received.From, message: &received, isOverHTTP: true})
	return nil
}

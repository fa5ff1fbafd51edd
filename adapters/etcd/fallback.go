package rafthttp

// Runs etcd's own transport beside Hawser. overlay.py keeps its files, and calls it httpTransport.
//
// A message takes Hawser while there is a link to its member, and etcd's transport otherwise. No
// message takes both, so none arrives twice. Messages can overtake each other when the way changes,
// as they do between the streams and the pipeline of etcd's transport.
//
// etcd's transport keeps its connections, probes and metrics, so its alerts fire as without Hawser.
// Its methods can wait for its goroutines, and must not be called with Transport.mu.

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

// startHTTP starts etcd's own transport, which does nothing before it has a peer.
func (t *Transport) startHTTP() error {
	t.http = &httpTransport{
		Logger: t.Logger, DialTimeout: t.DialTimeout, DialRetryFrequency: t.DialRetryFrequency,
		TLSInfo: t.TLSInfo, ID: t.ID, URLs: t.URLs, ClusterID: t.ClusterID,
		Raft: httpReceiver{t.Raft, t}, Snapshotter: t.Snapshotter, ServerStats: t.ServerStats,
		LeaderStats: t.LeaderStats, ErrorC: t.ErrorC,
	}
	return t.http.Start()
}

// usesHawser returns true if the messages to a member, which can be nil, take Hawser. Requires the
// lock.
func (t *Transport) usesHawser(p *peer) bool {
	return p != nil && !p.activeSince.IsZero() && !t.isBarred(p)
}

// showFallback updates the metric for a member that has URLs. Requires the lock.
func (t *Transport) showFallback(p *peer) {
	if len(p.routes) == 0 {
		return
	}
	if gauge := fallbacks.WithLabelValues(t.ID.String(), p.id.String()); t.usesHawser(p) {
		gauge.Set(0)
	} else {
		gauge.Set(1)
	}
}

// linkOf returns since when the messages to a member take Hawser, or the zero time if they do not,
// and whether that link is silent. Evidence does not count without a link, because the member may
// have returned with a build that lacks Hawser.
func (t *Transport) linkOf(id types.ID) (since time.Time, isLost bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if p := t.peers[id]; t.usesHawser(p) {
		return p.activeSince, p.lost
	}
	return time.Time{}, false
}

// ActiveSince returns when the member was connected, or the zero time if it is not. With
// fast_election, a silent member does not count, so that a leader that stops chooses another successor.
func (t *Transport) ActiveSince(id types.ID) time.Time {
	since, isLost := t.linkOf(id)
	if isLost {
		return time.Time{}
	}
	other := t.http.ActiveSince(id)
	if since.IsZero() || (!other.IsZero() && other.Before(since)) {
		return other
	}
	return since
}

// ActivePeers returns the number of connected members.
func (t *Transport) ActivePeers() int {
	var others []types.ID
	active := 0
	t.mu.RLock()
	for id, p := range t.peers {
		if !p.remote && t.usesHawser(p) {
			active++
		} else {
			others = append(others, id)
		}
	}
	t.mu.RUnlock()
	for _, id := range others {
		if !t.http.ActiveSince(id).IsZero() {
			active++
		}
	}
	return active
}

// isReachable returns true if a message to a member is likely to arrive, by either transport.
func (t *Transport) isReachable(p *peer) bool {
	if since, isLost := t.linkOf(p.id); !since.IsZero() {
		return !isLost
	}
	heard := p.heardOverHTTP.Load()
	return (heard != nil && time.Since(*heard) < heardPatience) || !t.http.ActiveSince(p.id).IsZero()
}

// httpReceiver is the Raft of etcd's own transport.
type httpReceiver struct {
	Raft
	transport *Transport
}

// Process puts a message into the same queues as those of Hawser, so that the voter and
// forwardedWrites see all messages, and in the order in which Raft gets them.
func (r httpReceiver) Process(ctx context.Context, m message) error {
	t, received := r.transport, toHawser(&m)
	p, accepted := t.senderOverHTTP(received.From)
	if !accepted {
		return nil
	}
	// Outdated DNS can lead here, and Raft would commit up to the index that is meant for another log.
	if to := types.ID(received.To); to != t.ID {
		return fmt.Errorf("hawser: member %s has received a message for member %s", t.ID, to)
	}
	// etcd's transport responds with the result of a snapshot, and with the server's refusals.
	if received.Type == uint32(raftpb.MsgSnap) || r.IsIDRemoved(received.From) {
		return r.Raft.Process(ctx, m)
	}
	if p != nil {
		now := time.Now()
		p.heardOverHTTP.Store(&now)
	}
	t.dispatch(p, arrival{from: received.From, message: &received, isOverHTTP: true})
	return nil
}

// senderOverHTTP returns a member, or nil if it is not known, and false if a test has cut it off.
func (t *Transport) senderOverHTTP(from uint64) (*peer, bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	p := t.peers[types.ID(from)]
	return p, !t.isCut(p)
}

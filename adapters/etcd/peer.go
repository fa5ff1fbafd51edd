package rafthttp

// The state of another member, and the search for its addresses.

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft/raftpb"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"hawser"
)

// How long a member that responds at a peer URL may be without a connection before this is logged.
const connectPatience = 3 * time.Second

// How long a member may be absent from a peer URL before this is logged. etcd's own transport logs the
// loss at once.
const restartPatience = 10 * time.Second

// peer is the state of another member. Transport.mu guards all fields that change.
type peer struct {
	id          types.ID
	routes      []*route  // Empty for a member that has connected before etcd has added it.
	addresses   string    // What the node was given last, separated by commas.
	hasPort     bool      // True if one of these is a port of Hawser's own.
	admitted    time.Time // When a request between the two members has last passed a peer port.
	isOfficial  bool      // True if the member had no Hawser when it last responded or asked.
	remote      bool
	cut         bool
	lost        bool               // True if the last evidence about the member was a loss.
	activeSince time.Time          // Of Hawser's link.
	sent        prometheus.Counter // Bytes.
	received    prometheus.Counter
	snapshot    *snapshotJob // The last snapshot to the member, or nil.
	probe       openProbe
	limits      memberLimits // Of both members, as far as they are known.
	appends     largeQueue
	proposals   largeQueue

	heardOverHTTP atomic.Pointer[time.Time] // When etcd's transport has last delivered a message.
}

// route is one peer URL of a member. Each has a goroutine that runs Transport.follow, so that a
// network that has failed does not delay the others. Transport.mu guards all fields that change.
type route struct {
	url       url.URL
	addresses []string      // The last response, or nil if the last request has failed.
	current   bool          // The member has responded since its connection has last changed.
	absent    time.Time     // Since when all requests have found no running member, or zero.
	changed   chan struct{} // Ends a wait of follow.
	cancel    context.CancelFunc
}

// newPeer returns a peer without URLs.
func (t *Transport) newPeer(id types.ID) *peer {
	p := &peer{
		id:       id,
		remote:   true,
		admitted: time.Now(),
		sent:     sentBytes.WithLabelValues(id.String()),
		received: receivedBytes.WithLabelValues(id.String()),
		limits:   t.limits,
	}
	p.appends.memory.shared = &t.memory
	p.proposals.memory.shared = &t.memory
	return p
}

// queueFor returns the queue for large messages of the type of m, or nil if they are never large.
func (p *peer) queueFor(m *hawser.Message) *largeQueue {
	switch raftpb.MessageType(m.Type) {
	case raftpb.MsgApp:
		return &p.appends
	case raftpb.MsgProp:
		return &p.proposals
	}
	return nil
}

// offer passes an append or a proposal to its queue. Requires Transport.mu.
func (p *peer) offer(m *hawser.Message) offerResult {
	q := p.queueFor(m)
	if q == nil {
		return offerBypassed
	}
	return q.offer(m, !p.limits.allow(m))
}

// wake makes all routes request the addresses, which change when the member restarts.
func (p *peer) wake() {
	for _, r := range p.routes {
		r.current = false
		wake(r.changed)
	}
}

// wake ends the present or the next wait for a channel with room for one element.
func wake(waiting chan<- struct{}) {
	select {
	case waiting <- struct{}{}:
	default:
	}
}

// setURLs replaces the peer URLs of a member. Requires the lock.
func (t *Transport) setURLs(p *peer, urls types.URLs) {
	for _, r := range p.routes {
		r.cancel()
	}
	p.routes = nil
	for _, u := range urls {
		ctx, cancel := context.WithCancel(t.ctx)
		r := &route{url: u, changed: make(chan struct{}, 1), cancel: cancel}
		p.routes = append(p.routes, r)
		t.running.Add(1)
		go t.follow(ctx, p, r)
	}
	t.showFallback(p)
}

// follow requests the addresses of a member at one URL whenever the member is not connected. It is
// enough if one of two members has an address of the other. A connected member is asked until it
// has responded once, so that the node knows a second network before the first one fails. See
// own_port.go for members that are asked all the time.
func (t *Transport) follow(ctx context.Context, p *peer, r *route) {
	defer t.running.Done()
	shortest := time.Duration(float64(time.Second) / float64(t.DialRetryFrequency))
	if shortest < time.Millisecond {
		shortest = time.Millisecond
	}
	wait := time.Duration(0)
	excused := time.Now() // When the member was last connected, or did not respond.
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.changed:
			wait = 0
		case <-time.After(wait):
		}
		t.mu.RLock()
		active, current := !p.activeSince.IsZero(), r.current && !t.bypassesPeerPort(p)
		t.mu.RUnlock()
		responds := (active && current) || t.lookUp(ctx, p, r)
		if active || !responds {
			excused = time.Now()
		} else if time.Since(excused) > connectPatience {
			t.warnNotConnected(p)
		}
		t.warnIfBarred(p)
		if wait = 2 * wait; wait < shortest {
			wait = shortest
		} else if wait > time.Second {
			wait = time.Second
		}
	}
}

// lookUp requests the addresses of a member and passes them to the node. Returns false if the member
// has no Hawser, or if the request fails, which it logs unless the member may only be restarting.
func (t *Transport) lookUp(ctx context.Context, p *peer, r *route) bool {
	addresses, err := t.requestAddresses(ctx, p.id, r.url)
	t.mu.Lock()
	// The lock keeps a member that was just removed from becoming a peer of the node again.
	if ctx.Err() != nil {
		t.mu.Unlock()
		return false
	}
	hasReturned := r.addresses == nil
	r.addresses = addresses
	if err == nil {
		p.admitted = time.Now()
		t.setOfficial(p, false)
		err = t.passAddresses(p, hasReturned)
	} else if err == errWithoutHawser {
		t.passAddresses(p, false) // The other URLs log what is wrong with their addresses.
		t.setOfficial(p, p.addresses == "" && p.activeSince.IsZero())
	}
	if r.current = err == nil; err != nil {
		r.addresses = nil
	}
	t.showFallback(p)
	isExcused := r.noteAbsence(err) && (p.isOfficial || time.Since(r.absent) < restartPatience)
	t.mu.Unlock()
	if err != nil && err != errWithoutHawser && !isExcused {
		t.warnings.limited("cannot get the Hawser address of a member", r.url.String()+kindOf(err),
			zap.Stringer("remote-peer-id", p.id), zap.String("url", r.url.String()), zap.Error(err))
	}
	return err == nil
}

// noteAbsence records the result of a request. It returns true for the errors that a restart causes.
// Requires Transport.mu.
func (r *route) noteAbsence(err error) bool {
	var failed *url.Error
	isAbsent := errors.Is(err, errUnavailable) ||
		(errors.As(err, &failed) && (kindOf(err) == "" || kindOf(err) == "connection refused"))
	if !isAbsent {
		r.absent = time.Time{}
	} else if r.absent.IsZero() {
		r.absent = time.Now()
	}
	return isAbsent
}

// kindOf returns the same text for errors that differ only in details, such as ports and times.
func kindOf(err error) string {
	text := err.Error()
	for _, kind := range []string{"connection refused", "lookup", "x509", "tls", "mismatch",
		"certificate", "status"} {
		if strings.Contains(text, kind) {
			return kind
		}
	}
	return ""
}

// passAddresses gives the node the addresses from all URLs at which a member responds. A list ends the
// node's backoff, so the same one is repeated only if the member has returned. Requires the lock.
func (t *Transport) passAddresses(p *peer, hasReturned bool) error {
	var all []string
	hasPort, seen := false, make(map[string]bool)
	for _, r := range p.routes {
		for _, address := range r.addresses {
			if !seen[address] {
				all, seen[address] = append(all, address), true
				hasPort = hasPort || !strings.HasPrefix(address, hawser.AppAddress(""))
			}
		}
	}
	joined := strings.Join(all, ",")
	if joined == p.addresses && (!hasReturned || !p.activeSince.IsZero()) {
		return nil
	}
	if err := t.node.SetPeer(uint64(p.id), all...); err != nil {
		return err
	}
	// A link to the earlier addresses stays open.
	p.addresses, p.hasPort = joined, hasPort || (p.hasPort && !p.activeSince.IsZero())
	return nil
}

// warnNotConnected logs why the node is not connected to a member that responds at a peer URL.
func (t *Transport) warnNotConnected(p *peer) {
	var node struct {
		Streams []struct {
			Node      string
			Addresses []string
			Reason    string `json:"state_reason"`
			Text      string `json:"state_text"`
		}
	}
	if json.Unmarshal(t.node.Describe(), &node) != nil {
		return
	}
	for _, stream := range node.Streams {
		// The first attempt has no reason before it has ended.
		if stream.Node != strconv.FormatUint(uint64(p.id), 10) || stream.Text == "" {
			continue
		}
		t.warnings.limited("cannot connect to the Hawser of a member", p.id.String()+stream.Reason,
			zap.Stringer("remote-peer-id", p.id), zap.Strings("addresses", stream.Addresses),
			zap.String("error", stream.Reason+": "+stream.Text))
	}
}

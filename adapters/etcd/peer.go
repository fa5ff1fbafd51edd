package rafthttp

import (
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/pkg/types"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"hawser"
)

// peer is the state of another member. Its methods require peerTable.mu, unless they log a warning.
type peer struct {
	// Any goroutine can use these fields.
	table          *peerTable
	id             types.ID
	sent, received prometheus.Counter          // Bytes.
	snapshot       atomic.Pointer[snapshotJob] // The last snapshot to the member over Hawser, or nil.
	heardOverHTTP  atomic.Pointer[time.Time]   // When etcd's transport has last delivered a message.

	// peerTable.mu guards these.
	routes      []*route  // Empty for a member that has connected before etcd has added it.
	addresses   string    // What the node was given last, separated by commas.
	hasPort     bool      // True if one of these is a port of Hawser's own.
	usesRDMA    bool      // True if the link is over RDMA.
	isRefused   bool      // True if the node has closed a barred link, and accepts no other.
	admitted    time.Time // When a request between the two members has last passed a peer port.
	isOfficial  bool      // True if the member had no Hawser when it last responded or asked.
	remote      bool
	cut         bool
	lost        bool      // True if the last evidence about the member was a loss.
	activeSince time.Time // Of Hawser's link.
}

// newPeer returns a peer without URLs.
func newPeer(table *peerTable, id types.ID) *peer {
	return &peer{
		table:    table,
		id:       id,
		remote:   true,
		admitted: time.Now(),
		sent:     sentBytes.WithLabelValues(id.String()),
		received: receivedBytes.WithLabelValues(id.String()),
	}
}

func (p *peer) state() peerState {
	s := peerState{peer: p, isCut: p.cut || p.table.isPaused.Load(), isBarred: p.isBarred(),
		isRemote: p.remote, isOfficial: p.isOfficial, isLost: p.lost}
	if !s.isBarred {
		s.since = p.activeSince
	}
	return s
}

// setConnected records whether the node has a link to the member, and looks for its addresses.
func (p *peer) setConnected(isConnected bool) {
	if !isConnected {
		p.activeSince = time.Time{}
	} else if p.activeSince.IsZero() {
		p.activeSince = time.Now()
	}
	p.wake()
	p.showFallback()
	wake(p.table.reconfigured)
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

// setURLs replaces the peer URLs of the member.
func (p *peer) setURLs(urls types.URLs) {
	for _, r := range p.routes {
		r.cancel()
	}
	p.routes = nil
	for _, u := range urls {
		ctx, cancel := context.WithCancel(p.table.node.ctx)
		r := &route{peer: p, url: u, changed: make(chan struct{}, 1), cancel: cancel}
		p.routes = append(p.routes, r)
		p.table.node.spawn(func() { r.follow(ctx) })
	}
	p.showFallback()
}

// passAddresses gives the node the addresses from all URLs at which a member responds. A list ends the
// node's backoff, so the same one is repeated only if the member has returned.
func (p *peer) passAddresses(hasReturned bool) error {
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
	if err := p.table.node.SetPeer(uint64(p.id), all...); err != nil {
		return err
	}
	// A link to the earlier addresses stays open.
	p.addresses, p.hasPort = joined, hasPort || (p.hasPort && !p.activeSince.IsZero())
	return nil
}

// warnNotConnected logs why the node is not connected to a member that responds at a peer URL.
func (p *peer) warnNotConnected() {
	var node struct {
		Streams []struct {
			Node      string
			Addresses []string
			Reason    string `json:"state_reason"`
			Text      string `json:"state_text"`
		}
	}
	if json.Unmarshal(p.table.node.Describe(), &node) != nil {
		return
	}
	for _, stream := range node.Streams {
		// The first attempt has no reason before it has ended.
		if stream.Node != strconv.FormatUint(uint64(p.id), 10) || stream.Text == "" {
			continue
		}
		p.table.node.warnings.limited("cannot connect to the Hawser of a member", p.id.String()+stream.Reason,
			zap.Stringer("remote-peer-id", p.id), zap.Strings("addresses", stream.Addresses),
			zap.String("error", stream.Reason+": "+stream.Text))
	}
}

package rafthttp

// The search for the addresses of another member.

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"time"

	"go.uber.org/zap"
)

// How long a member that responds at a peer URL may be without a connection before this is logged.
const connectPatience = 3 * time.Second

// How long a member may be absent from a peer URL before this is logged. etcd's own transport logs the
// loss at once.
const restartPatience = 10 * time.Second

// route is one peer URL of a member. Each has a goroutine that runs follow, so that a network that
// has failed does not delay the others. peerTable.mu guards all fields that change.
type route struct {
	peer      *peer
	url       url.URL
	addresses []string      // The last response, or nil if the last request has failed.
	current   bool          // The member has responded since its connection has last changed.
	absent    time.Time     // Since when all requests have found no running member, or zero.
	changed   chan struct{} // Ends a wait of follow.
	cancel    context.CancelFunc
}

// follow requests the addresses of a member at one URL whenever the member is not connected. It is
// enough if one of two members has an address of the other. A connected member is asked until it
// has responded once, so that the node knows a second network before the first one fails. See
// own_port.go for members that are asked all the time.
func (r *route) follow(ctx context.Context) {
	p, t := r.peer, r.peer.table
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
		active, current := !p.activeSince.IsZero(), r.current && !p.bypassesPeerPort()
		t.mu.RUnlock()
		responds := (active && current) || r.lookUp(ctx)
		if active || !responds {
			excused = time.Now()
		} else if time.Since(excused) > connectPatience {
			p.warnNotConnected()
		}
		p.warnIfBarred()
		if wait = 2 * wait; wait < t.lookUpPause {
			wait = t.lookUpPause
		} else if wait > time.Second {
			wait = time.Second
		}
	}
}

// lookUp requests the addresses of a member and passes them to the node. Returns false if the member
// has no Hawser, or if the request fails, which it logs unless the member may only be restarting.
func (r *route) lookUp(ctx context.Context) bool {
	p, t := r.peer, r.peer.table
	addresses, err := t.client.requestAddresses(ctx, p.id, r.url)
	t.mu.Lock()
	// The lock keeps a member that was just removed from becoming a peer of the node again.
	if ctx.Err() != nil {
		t.mu.Unlock()
		return false
	}
	hasReturned := r.addresses == nil
	r.addresses = addresses
	if err == nil {
		p.admit()
		err = p.passAddresses(hasReturned)
	} else if err == errWithoutHawser {
		p.passAddresses(false) // The other URLs log what is wrong with their addresses.
		p.setOfficial(p.addresses == "" && p.activeSince.IsZero())
	}
	if r.current = err == nil; err != nil {
		r.addresses = nil
	}
	p.showFallback()
	isExcused := r.noteAbsence(err) && (p.isOfficial || time.Since(r.absent) < restartPatience)
	t.mu.Unlock()
	if err != nil && err != errWithoutHawser && !isExcused {
		t.node.warnings.limited("cannot get the Hawser address of a member", r.url.String()+kindOf(err),
			zap.Stringer("remote-peer-id", p.id), zap.String("url", r.url.String()), zap.Error(err))
	}
	return err == nil
}

// noteAbsence records the result of a request. It returns true for the errors that a restart causes.
// Requires peerTable.mu.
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

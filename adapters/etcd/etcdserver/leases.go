package etcdserver

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/etcdserver/api/rafthttp"
	"go.etcd.io/etcd/etcdserver/etcdserverpb"
	"go.etcd.io/etcd/lease"

	"go.uber.org/zap"
)

// leaderLessor keeps a leader that has been replaced from confirming or revoking the leases of clients.
// After a fast election, it can take two election timeouts before that leader notices.
type leaderLessor struct {
	lease.Lessor
	server *EtcdServer
	raft   confirmingRaft
	logger *zap.Logger
	// What a new leader adds to all leases, in any build of etcd: one election timeout.
	extension time.Duration
	// The last round of ReadIndex that has found this member to be the leader, or nil.
	verified atomic.Pointer[readRound]
	turn     chan struct{} // Full during a round.
}

// confirmingRaft is the Raft that the adapter passes to UseFastElection (leadership.go).
type confirmingRaft interface {
	ConfirmLeadership(context.Context) error
}

// readRound has the start of a round of ReadIndex, and the time until which keep-alives rely on it.
type readRound struct{ began, usableUntil time.Time }

func (r *readRound) isUsable() bool { return r != nil && time.Now().Before(r.usableUntil) }

// Renew confirms a keep-alive only if no other leader can end the lease before its time to live.
//
// A later leader takes over after the start of any round of ReadIndex that this one has completed, and
// then extends all leases. Keep-alives therefore need no further round during that extension. Only half
// of it is used, because the clocks and the timeouts of the members can differ.
//
// If the majority needs most of an election timeout to respond, the leader confirms a shorter time to
// live.
func (l *leaderLessor) Renew(id lease.LeaseID) (int64, error) {
	ttl, err := l.Lessor.Renew(id)
	if err != nil {
		return ttl, err
	}
	round := l.verified.Load()
	if !round.isUsable() {
		if round, err = l.awaitRound(); err != nil {
			return -1, lease.ErrNotPrimary // etcd repeats the keep-alive at the leader that it knows.
		}
		// The client counts the time to live from the response.
		if ttl, err = l.Lessor.Renew(id); err != nil {
			return ttl, err
		}
	}
	// The age of a slow round beyond the extension is not promised.
	if late := time.Since(round.began) - l.extension; late > 0 {
		ttl -= int64((late + time.Second - 1) / time.Second)
	}
	if ttl <= 0 {
		return -1, lease.ErrNotPrimary
	}
	return ttl, nil
}

// awaitRound returns a round that has just succeeded. Concurrent calls share it.
func (l *leaderLessor) awaitRound() (*readRound, error) {
	ctx, cancel := context.WithTimeout(l.server.ctx, l.server.Cfg.ReqTimeout())
	defer cancel()
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if last := l.verified.Load(); last.isUsable() {
		return last, nil
	}
	began := time.Now()
	if err := l.raft.ConfirmLeadership(ctx); err != nil {
		return nil, err
	}
	round := &readRound{began, began.Add(l.extension / 2)}
	// etcd serves the keep-alives of a client one by one. With slow disks, each would need its own round.
	if earliest := time.Now().Add(l.extension / 4); round.usableUntil.Before(earliest) {
		round.usableUntil = earliest
	}
	l.verified.Store(round)
	return round, nil
}

// ExpiredLeasesC starts to revoke the expired leases, and returns no channel. The server calls it once,
// when it begins to run. Its own revocations would go to whichever member leads when their turn comes.
func (l *leaderLessor) ExpiredLeasesC() <-chan []*lease.Lease {
	runAttached(l.server, func() {
		for {
			select {
			case expired := <-l.Lessor.ExpiredLeasesC():
				runAttached(l.server, func() { l.revokeAll(expired) })
			case <-l.server.stopping:
				return
			}
		}
	})
	return nil
}

// revokeAll revokes leases, but only in the term in which they have expired.
func (l *leaderLessor) revokeAll(expired []*lease.Lease) {
	ctx := rafthttp.OnlyInTerm(l.server.ctx, l.server.Term())
	pending := make(chan struct{}, maxPendingRevokes)
	for _, each := range expired {
		// The lessor resets all leases before the server applies an entry of a later term.
		if each.Remaining() > 0 {
			continue
		}
		select {
		case pending <- struct{}{}:
		case <-l.server.stopping:
			return
		}
		request := &etcdserverpb.LeaseRevokeRequest{ID: int64(each.ID)}
		runAttached(l.server, func() {
			if _, err := l.server.LeaseRevoke(l.server.authStore.WithRoot(ctx), request); err != nil {
				l.logger.Warn("failed to revoke lease", zap.String("lease-id", fmt.Sprintf("%016x", request.ID)),
					zap.Error(err))
			} else {
				leaseExpired.Inc()
			}
			<-pending
		})
	}
}

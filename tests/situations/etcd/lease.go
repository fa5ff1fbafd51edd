package main

// etcd serves no reads from a lease, so the member keeps a lease of its own.

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const (
	leaseTime    = 500 * time.Millisecond
	renewalPause = 50 * time.Millisecond
	// lastKey has the number of the last entry, with MEMBER_LOG=durable.
	lastKey = "last"
)

var errNoLease = errors.New("the member has no lease")

type lease struct {
	end       atomic.Pointer[time.Time]
	abandoned atomic.Bool // Set before a transfer of the leadership, which waits for no lease.
}

func (l *lease) isValid() bool {
	end := l.end.Load()
	return end != nil && time.Now().Before(*end) && !l.abandoned.Load()
}

// renewLease runs rounds of ReadIndex while the member leads. The lease counts from the start of a
// round, because a majority has heard the leader after that moment.
func (s *server) renewLease(etcd *running) {
	for ; ; time.Sleep(renewalPause) {
		end := time.Now().Add(leaseTime)
		term := etcd.Server.Term()
		// If another leader has served the round, the member has applied an entry of a later term.
		if etcd.leads() && s.verify() == nil && etcd.leads() && etcd.Server.Term() == term {
			s.lease.end.Store(&end)
		}
	}
}

func (s *server) read() (last uint64, err error) {
	if !isDurable {
		return 0, errUnsupported
	}
	err = s.call(func(ctx context.Context, etcd *running) error {
		if !etcd.leads() || !s.lease.isValid() {
			return errNoLease
		}
		// A former leader can acknowledge a committed write before this member has applied it.
		select {
		case <-etcd.applied():
		case <-ctx.Done():
			return ctx.Err()
		}
		response, err := etcd.client.Get(ctx, lastKey, clientv3.WithSerializable())
		if err == nil && len(response.Kvs) > 0 {
			last = numberOf(response.Kvs[0].Value)
		}
		return err
	})
	return last, err
}

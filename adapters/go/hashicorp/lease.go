package hashicorp

// Reads without a round trip.

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

var errLaterTerm = errors.New("the server has begun a later term")

// LeaseReadBarrier is ReadBarrier without a round trip, for machines that are never paused. The clock
// of a paused virtual machine or a suspended system stops, so a replaced leader can allow a stale read
// when it resumes.
//
// The call returns at once while a majority has accepted heartbeats that were sent within the last
// 0.9 LeaderLeaseTimeout. Otherwise it calls Raft's Barrier with the timeout, which writes an entry,
// and returns its error, such as raft.ErrNotLeader. Barrier is also used for the first read of a
// term, after a failed LeadershipTransfer until the next term, and with NewBeside.
//
// Only the servers that have a link and use NewRaft or NewRaftWith count for the majority, each for at
// most its own LeaderLeaseTimeout. A server that lowers that timeout or leaves Hawser must stay down for
// the earlier timeout, because it forgets its promise in a restart.
func (t *Transport) LeaseReadBarrier(timeout time.Duration) error {
	r := t.raft.Load()
	if r == nil {
		return errReadWithoutRaft
	}
	if !t.hasSecondPort() && t.lease.isValid(r) {
		return nil
	}
	return r.barrier(timeout)
}

// lease knows until when no other server can be elected, and keeps this server from electing one
// within the lease of another. A transport has one. Any goroutine can use it.
type lease struct {
	mu           sync.Mutex
	duration     time.Duration // 0 without NewRaft.
	promised     time.Time     // The last accepted heartbeat, or else the start of the transport.
	term         uint64
	supportEnds  map[raft.ServerID]time.Time // Until when each server counts for the lease of term.
	interrupted  time.Time                   // Appends that were sent before do not count.
	transferTerm uint64                      // The leadership of this term was offered to a server.
}

// start must precede the start of Raft.
func (l *lease) start(duration time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.duration = duration
}

// setPromised records since when a leader can count on this server. The zero time means that none can.
func (l *lease) setPromised(since time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.promised = since
}

// keepPromise returns what is sent for a result of Raft, and waits until that is safe.
//
// Raft refuses its vote while it knows a leader. But it knows none after a restart, and it accepts
// heartbeats of the old term while it stores the new one. Either the vote finds the promise of such
// a heartbeat, or the heartbeat finds the new term.
func (t *Transport) keepPromise(command any, result raft.RPCResponse) raft.RPCResponse {
	switch request := command.(type) {
	case *raft.AppendEntriesRequest:
		if isHeartbeat(request) && leaderTerm(request, result) != 0 {
			t.lease.setPromised(time.Now())
			if r := t.raft.Load(); r != nil && r.CurrentTerm() > request.Term {
				return raft.RPCResponse{Error: errLaterTerm}
			}
		}
	case *raft.RequestVoteRequest:
		if response, _ := result.Response.(*raft.RequestVoteResponse); response != nil && response.Granted {
			if err := t.delayVote(request); err != nil {
				return raft.RPCResponse{Error: err}
			}
		}
	}
	return result
}

// delayVote waits until the vote of this server can count for a request, which can be its own.
// Raft must have begun the term of the request.
func (t *Transport) delayVote(request *raft.RequestVoteRequest) error {
	l := &t.lease
	l.mu.Lock()
	left := time.Until(l.promised.Add(l.duration))
	l.mu.Unlock()
	if left <= 0 || request.LeadershipTransfer {
		return nil
	}
	select {
	case <-time.After(left):
		return nil
	case <-t.open.Done():
		return raft.ErrTransportShutdown
	}
}

// renew records that a server has accepted a heartbeat, after which it withholds its vote for `promise`.
func (l *lease) renew(id raft.ServerID, term uint64, sent time.Time, promise time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if term > l.term || l.supportEnds == nil {
		l.term, l.supportEnds = term, map[raft.ServerID]time.Time{}
	}
	end := sent.Add(min(promise, l.duration) / 10 * 9) // The clocks can have different rates.
	if term == l.term && sent.After(l.interrupted) && end.After(l.supportEnds[id]) {
		l.supportEnds[id] = end
	}
}

// interrupt ends the lease until a majority has accepted further appends.
func (l *lease) interrupt() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.interrupted = time.Now()
	clear(l.supportEnds)
}

// giveUp ends the lease for the current term. The voters do not wait for a lease in a transfer of
// the leadership, and a TimeoutNow without a response can still arrive. Returns that term, or 0.
func (l *lease) giveUp(r *attachedRaft) uint64 {
	if r == nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.transferTerm = r.CurrentTerm()
	return l.transferTerm
}

func (l *lease) isValid(r *attachedRaft) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	term := r.appliedTerm.Load()
	if term == l.transferTerm {
		return false
	}
	now := time.Now()
	return r.leadsWithMajority(term, func(id raft.ServerID) bool {
		return l.term == term && l.supportEnds[id].After(now)
	})
}

package main

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// transport is what both Hawser's transport and hashicorp's own one implement.
type transport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// lease is a transport that knows whether its Raft may serve a read without a round trip.
//
// Raft's State does not suffice with any transport: a leader that was frozen keeps its role until
// its timer has run. So each read looks at the clock, and the lease counts from the moment in which
// an accepted heartbeat was sent.
type lease struct {
	transport
	config *raft.Config

	mutex     sync.Mutex
	accepted  map[raft.ServerID]heartbeat // The last one of each follower.
	readyTerm uint64                      // The server has applied an entry of its own in this term.
	isGivenUp bool
}

type heartbeat struct {
	term uint64
	sent time.Time
}

func newLease(inner transport, config *raft.Config) *lease {
	return &lease{transport: inner, config: config, accepted: map[raft.ServerID]heartbeat{}}
}

func (l *lease) AppendEntries(id raft.ServerID, to raft.ServerAddress,
	request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) error {
	sent := time.Now()
	if err := l.transport.AppendEntries(id, to, request, response); err != nil {
		return err
	}
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if response.Success && sent.After(l.accepted[id].sent) {
		l.accepted[id] = heartbeat{request.Term, sent}
	}
	return nil
}

// watch applies an entry whenever the server has become the leader.
func (l *lease) watch(r *raft.Raft) {
	for leads := range r.LeaderCh() {
		term := r.CurrentTerm()
		if leads && r.Barrier(0).Error() == nil {
			l.mutex.Lock()
			l.readyTerm = term
			l.mutex.Unlock()
		}
	}
}

// giveUp ends the lease for good. A transfer of the leadership does not wait for a lease.
func (l *lease) giveUp() {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.isGivenUp = true
}

func (l *lease) isValid(r *raft.Raft) bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.isGivenUp || r.State() != raft.Leader || r.CurrentTerm() != l.readyTerm {
		return false
	}
	voters := r.GetConfiguration().Configuration().Servers
	supporters := 0
	for _, voter := range voters {
		last := l.accepted[voter.ID]
		isRecent := last.term == l.readyTerm && time.Since(last.sent) < l.config.LeaderLeaseTimeout
		if isRecent || voter.ID == l.config.LocalID {
			supporters++
		}
	}
	return 2*supporters > len(voters)
}

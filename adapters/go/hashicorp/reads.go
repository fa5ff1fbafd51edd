package hashicorp

// Linearizable reads that rely on no clock.
//
// Raft's VerifyLeader makes the leader send heartbeats at once, but its result proves nothing. It
// counts nonvoters, and the responses to requests that were sent before the call. So the transport
// numbers the heartbeats, and counts the responses itself.

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

var errReadWithoutRaft = errors.New("hawser: a read barrier needs a Raft from Transport.NewRaft")

// ReadBarrier returns nil if this server leads, and its state machine has every write whose
// Apply has returned before the call, at any server. A read that follows is linearizable.
//
// The call waits until a majority of the voters has accepted a heartbeat that was sent after the call
// began. Concurrent calls share these heartbeats, and servers without Hawser count too. For the first
// read of a term, or if no majority responds within LeaderLeaseTimeout, it calls Raft's Barrier with the
// timeout, which writes an entry, and returns its error, such as raft.ErrNotLeader.
//
// Neither Raft's State nor its VerifyLeader suffices for a read, with any transport.
func (t *Transport) ReadBarrier(timeout time.Duration) error {
	r := t.raft.Load()
	if r == nil {
		return errReadWithoutRaft
	}
	if t.confirmations.await(r) {
		return nil
	}
	return r.barrier(timeout)
}

// barrier is Raft's Barrier. After its success, the later reads of the term need no entry.
func (r *attachedRaft) barrier(timeout time.Duration) error {
	term := r.CurrentTerm()
	if err := r.Barrier(timeout).Error(); err != nil {
		return err
	}
	if r.CurrentTerm() == term {
		r.appliedTerm.Store(term)
	}
	return nil
}

func (r *attachedRaft) leads(term uint64) bool {
	return r.State() == raft.Leader && r.CurrentTerm() == term
}

// leadsWithMajority returns true if the server leads a term, and is a majority of the voters together
// with its supporters.
func (r *attachedRaft) leadsWithMajority(term uint64, supports func(raft.ServerID) bool) bool {
	voters, supporters := 0, 0
	for _, server := range r.GetConfiguration().Configuration().Servers {
		if server.Suffrage != raft.Voter {
			continue
		}
		voters++
		if server.ID == r.id || supports(server.ID) {
			supporters++
		}
	}
	return 2*supporters > voters && r.leads(term)
}

// confirmations knows the last heartbeat that each server has accepted. A transport has one. Any
// goroutine can use it.
type confirmations struct {
	transport *Transport
	sent      atomic.Uint64 // The number of the last heartbeat.
	wanted    chan struct{} // Has an element if a read needs further heartbeats.

	mu       sync.Mutex
	accepted map[raft.ServerID]sentHeartbeat
	changed  chan struct{} // The next wake closes it. Nil if no read waits.
}

type sentHeartbeat struct{ term, number uint64 }

func (c *confirmations) init(t *Transport) {
	c.transport = t
	c.wanted = make(chan struct{}, 1)
	c.accepted = map[raft.ServerID]sentHeartbeat{}
}

// number must precede the sending of a heartbeat.
func (c *confirmations) number(term uint64) sentHeartbeat {
	return sentHeartbeat{term, c.sent.Add(1)}
}

// add records that a server has accepted a heartbeat.
func (c *confirmations) add(id raft.ServerID, heartbeat sentHeartbeat) {
	c.mu.Lock()
	if last := c.accepted[id]; heartbeat.term >= last.term {
		c.accepted[id] = heartbeat
	}
	c.mu.Unlock()
	c.wake()
}

// wake makes the waiting reads examine the heartbeats and Raft's state again.
func (c *confirmations) wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
}

// requestHeartbeats makes Raft send heartbeats for the reads, until Close. VerifyLeader can wait for
// Raft's main loop, and thus for the disk.
func (c *confirmations) requestHeartbeats(r *attachedRaft) {
	for {
		select {
		case <-c.wanted:
			c.verify(r)
		case <-c.transport.open.Done():
			return
		}
	}
}

// verify calls VerifyLeader and waits for its result, because more than 64 open futures can block
// Raft's heartbeats, and thereby its Shutdown. Raft may never end a future, so the wait has a limit.
func (c *confirmations) verify(r *attachedRaft) {
	ended := make(chan error, 1)
	future := r.VerifyLeader()
	go func() { ended <- future.Error() }()
	patience := time.NewTimer(r.leaseTimeout)
	defer patience.Stop()
	select {
	case <-ended:
	case <-patience.C:
	case <-c.transport.open.Done():
	}
}

// await returns true when a majority has confirmed the term of the last barrier with later heartbeats.
// It returns false if the server does not lead that term, or if the majority takes too long.
func (c *confirmations) await(r *attachedRaft) bool {
	term, earlier := r.appliedTerm.Load(), c.sent.Load()
	if !r.leads(term) {
		return false
	}
	select {
	case c.wanted <- struct{}{}:
	default:
	}
	patience := time.NewTimer(r.leaseTimeout)
	defer patience.Stop()
	for {
		isConfirmed, changed := c.check(r, term, earlier)
		if isConfirmed || !r.leads(term) {
			return isConfirmed
		}
		select {
		case <-changed:
		case <-patience.C:
			return false
		case <-c.transport.open.Done():
			return false
		}
	}
}

// check returns true if a majority has accepted heartbeats of a term whose numbers exceed `earlier`.
// The channel is closed when that may have changed.
func (c *confirmations) check(r *attachedRaft, term, earlier uint64) (bool, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.changed == nil {
		c.changed = make(chan struct{})
	}
	return r.leadsWithMajority(term, func(id raft.ServerID) bool {
		return c.accepted[id].term == term && c.accepted[id].number > earlier
	}), c.changed
}

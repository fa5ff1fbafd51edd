package rafthttp

// Takes the writes of this member's clients to the leader, with fast_election. etcd does not notice
// that a proposal was lost, so its client would wait for a timeout, however fast the election is.
//
// A write waits here while no leader is connected or this member transfers its leadership. It is then
// bound to the leader's term (bound_writes.go), also if this member leads. lost_writes.go decides
// whether it is sent again. Nothing is sent after the client has given up, because the client may
// have written a newer value.
//
// A leader revokes leases and records their remaining time by its own clock, and the next leader extends
// them and confirms their keep-alives. Such a request of a leader therefore ends with its term.
//
// If a write may have been applied, its client gets "request timed out, possibly due to previous leader
// failure" when the new leader has committed an entry. That happens if the leader was an official etcd or
// lacked the option, if the write was sent in the first round trip to a new leader, or if its place in the
// log has arrived as a snapshot.
//
// As with any etcd, the client waits for its timeout if one of these is lost: a change of the members, a
// write that meets the very start of a transfer of the leadership that then fails, or a write whose
// report of loss is lost too.

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/raft"

	"hawser"
)

const (
	// The pause before a write tries again to reach the same leader.
	writePause = 10 * time.Millisecond
	// How often a leader is asked whether it takes bound writes. One that does not logs each probe.
	firstProbesMax = 3
)

// writeRequest is a request of a client, or of the server itself.
type writeRequest struct {
	ctx      context.Context // Ends when the client has its response, or has given up.
	id       uint64
	data     []byte
	onlyTerm uint64 // If it is not 0, only this member may append the request, as the leader of this term.
}

type onlyTermKey struct{}

// OnlyInTerm returns a context whose proposals fail unless this member appends them as the leader of a
// term. It has no effect without fast_election.
func OnlyInTerm(ctx context.Context, term uint64) context.Context {
	return context.WithValue(ctx, onlyTermKey{}, term)
}

// ownWrite is one attempt to commit a request.
type ownWrite struct {
	writeRequest
	term    uint64 // Of the leader that has got the write.
	after   uint64 // An index that was applied before.
	isBound bool
	number  uint64 // 0 unless the write is bound, and forwarded to another member.
}

// ownWrites has the writes that are on their way. Any goroutine may use it.
type ownWrites struct {
	node    *localNode
	out     *sender
	raft    *serverRaft
	sender  uint64        // See boundWrite.
	newTerm chan struct{} // Ends a wait of run.

	mu           sync.Mutex    // Precedes peerTable.mu. Keeps the messages in the order of their numbers.
	leader, term uint64        // leader is raft.None while Raft has none.
	changed      chan struct{} // Is closed and replaced when these two change.
	hasLed       bool          // True if this member leads `term`, or has led it.
	leaderBinds  bool          // True if the leader of `term` has responded to a probe.
	probes       int           // How many were sent in `term`, since the leader has connected.
	next         uint64        // The number of the next write in `term`.
	// By ascending term. Only the goroutine that removes a write may repeat it.
	open []ownWrite
}

func newOwnWrites(node *localNode, out *sender, r *serverRaft) (*ownWrites, error) {
	o := &ownWrites{node: node, out: out, raft: r, newTerm: make(chan struct{}, 1),
		changed: make(chan struct{})}
	if err := binary.Read(rand.Reader, binary.BigEndian, &o.sender); err != nil {
		return nil, fmt.Errorf("hawser: cannot get a random number: %w", err)
	}
	return o, nil
}

// setLeader records the leader that Raft has in a term, or raft.None.
func (o *ownWrites) setLeader(leader, term uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if leader == o.leader && term == o.term {
		return
	}
	if o.leader = leader; term != o.term {
		o.term, o.leaderBinds, o.probes, o.next = term, false, 0, firstNumber
		o.hasLed = leader == uint64(o.node.id)
		o.probe()
		wake(o.newTerm)
	}
	close(o.changed)
	o.changed = make(chan struct{})
}

// onConnected lets a leader be asked again, because probes may have been lost with a connection.
func (o *ownWrites) onConnected(member uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if member == o.leader {
		o.probes = 0
	}
}

// propose takes the place of Raft's Propose, and also returns when a leader has got the write, or
// will get it.
func (o *ownWrites) propose(ctx context.Context, data []byte) error {
	request := writeRequest{ctx: ctx, id: requestIDOf(data), data: data}
	if request.id == 0 {
		return o.raft.Propose(ctx, data)
	}
	request.onlyTerm, _ = ctx.Value(onlyTermKey{}).(uint64)
	if isLeaseCheckpoint(data) {
		o.mu.Lock()
		request.onlyTerm = o.term
		o.mu.Unlock()
	}
	return o.attempt(request)
}

// attempt gives a request to a leader once, as soon as there is one.
func (o *ownWrites) attempt(request writeRequest) error {
	ctx := request.ctx
	for ctx.Err() == nil {
		local, changed := o.begin(ownWrite{writeRequest: request})
		if local != nil {
			proposal, _ := fromHawser(local) // Fails only for snapshots.
			return o.raft.server.Process(ctx, proposal)
		}
		if changed == nil {
			return nil
		}
		select {
		case <-changed:
		case <-time.After(writePause):
		case <-ctx.Done():
		case <-o.node.ctx.Done():
			return raft.ErrStopped
		}
	}
	return ctx.Err()
}

// begin records a write, and sends it or returns it for this member's Raft. If no leader can take the
// write, begin only returns a channel that is closed when the leader changes. It ends a write whose
// only term is over.
func (o *ownWrites) begin(w ownWrite) (local *hawser.Message, changed <-chan struct{}) {
	self, isTransferring := uint64(o.node.id), o.raft.isTransferring()
	o.mu.Lock()
	defer o.mu.Unlock()
	if w.onlyTerm != 0 && (w.onlyTerm != o.term || !o.hasLed) {
		o.raft.server.FailLostRequest(w.id)
		return nil, nil
	}
	w.term, w.after = o.term, o.raft.server.AppliedIndex()
	if o.leader == self && !isTransferring {
		w.isBound = true
		o.open = append(o.open, w)
		return proposalOf(self, self, o.term, w.data), nil
	}
	if !o.out.isReachable(o.leader) {
		return nil, o.changed
	}
	m := proposalOf(self, o.leader, 0, w.data)
	if w.isBound = o.leaderBinds; w.isBound {
		w.number = o.next
		o.next++
		m = boundWrite{o.term, o.sender, w.number, w.data}.message(self, o.leader)
	}
	o.open = append(o.open, w)
	o.out.sendProposal(m)
	return nil, nil
}

// probe asks the leader whether it takes bound writes, and which ones it has missed. Requires the
// lock.
func (o *ownWrites) probe() {
	if o.out.isReachable(o.leader) {
		o.probes++
		o.out.sendProposal(boundWrite{term: o.term, sender: o.sender, number: o.next}.message(
			uint64(o.node.id), o.leader))
	}
}

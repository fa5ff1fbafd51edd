package rafthttp

// Gives Raft the proposals of other members, with fast_election.

import (
	"errors"
	"time"

	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"

	"hawser"
)

const (
	// During this first part of a transfer of the leadership, a write that is not bound waits for the
	// next leader. Its client might give up during a longer wait, and write a newer value.
	transferPatience = 100 * time.Millisecond
	// The pause before such a write is proposed again.
	proposalPause = 2 * time.Millisecond
)

// forwardedWrites is the leader's side of bound_writes.go. One goroutine uses it.
type forwardedWrites struct {
	node     *localNode
	out      *sender
	raft     *serverRaft
	term     uint64            // The last term in which this process is known to have led.
	expected map[uint64]uint64 // The number of the next write in `term`, by sender.
}

// step handles a received proposal.
func (f *forwardedWrites) step(a arrival) error {
	m, ctx := a.message, f.node.ctx
	if w, ok := boundWriteIn(m); ok {
		return f.stepBound(m, w)
	}
	isWrite := len(m.Entries) == 1 && m.Entries[0].Type == uint32(raftpb.EntryNormal)
	if !isWrite || m.To != uint64(f.node.id) || f.raft.server.IsIDRemoved(m.From) {
		return f.node.step(m)
	}
	for {
		// Unlike Process, Propose reports whether Raft has taken the entry.
		err := f.raft.Propose(ctx, m.Entries[0].Data)
		if !errors.Is(err, raft.ErrProposalDropped) || !f.raft.hasBegunTransferWithin(transferPatience) ||
			!sleepUnlessEnded(ctx, proposalPause) {
			return err
		}
	}
}

// stepBound gives Raft the write `w` of a message, and reports the writes that Raft will never get.
func (f *forwardedWrites) stepBound(m *hawser.Message, w boundWrite) error {
	// Another process cannot know which numbers the leader has taken.
	if !f.hasLed(w.term) {
		return raft.ErrProposalDropped
	}
	isProbe := len(w.data) == 0
	isRefused := !isProbe && f.raft.isTransferring()
	lost := lossNotice{term: w.term, sender: w.sender, first: firstNumber, end: w.number}
	if expected, ok := f.expected[w.sender]; ok {
		lost.first = expected
	}
	if w.number < lost.first {
		return raft.ErrProposalDropped
	}
	if f.expected[w.sender] = w.number; !isProbe {
		f.expected[w.sender]++
	}
	if isRefused {
		lost.end++
	}
	if isProbe || lost.first < lost.end {
		f.out.sendProposal(lost.message(m.To, m.From))
	}
	if isProbe || isRefused {
		return nil
	}
	return f.node.step(proposalOf(m.From, m.To, w.term, w.data))
}

// hasLed returns true if this process leads a term, or has led it and taken no writes of a later one.
func (f *forwardedWrites) hasLed(term uint64) bool {
	if term > f.term {
		if status := f.raft.Status(); status.RaftState == raft.StateLeader && termOf(status) == term {
			f.term, f.expected = term, make(map[uint64]uint64)
		}
	}
	return term == f.term && f.expected != nil
}

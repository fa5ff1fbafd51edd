package rafthttp

// Keeps forwarded proposals during a change of the leader, with fast_election. etcd does not notice
// that a proposal was dropped, so its client would wait for a timeout, however fast the election is.
// etcd would apply a duplicate twice, so only proposals that cannot be in any log are repeated.

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"

	"hawser"
)

const (
	// How long a proposal stays unsent at most. etcd's own limit for a request is longer.
	unsentPatience = 5 * time.Second
	// The pause before a proposal that Raft has refused is repeated.
	proposalPause = 2 * time.Millisecond
)

// unsentProposal is a proposal that Raft has addressed to a leader that is lost or not connected.
type unsentProposal struct {
	message hawser.Message
	since   time.Time
}

// keepUnsent keeps a proposal until there is a leader. Any goroutine may call it.
func (v *voter) keepUnsent(m hawser.Message) {
	select {
	case v.unsent <- unsentProposal{m, time.Now()}:
	default:
		sentFailures.WithLabelValues(types.ID(m.To).String()).Inc()
	}
}

// proposeUnsent returns the unsent proposals to Raft, which passes them to its present leader.
func (v *voter) proposeUnsent() {
	for count := len(v.unsent); count > 0; count-- {
		proposal := <-v.unsent
		m := &proposal.message
		if time.Since(proposal.since) > unsentPatience {
			sentFailures.WithLabelValues(types.ID(m.To).String()).Inc()
			continue
		}
		m.To = uint64(v.transport.ID)
		v.transport.enqueue(m.From, m)
	}
}

// propose passes a proposal to Raft, and waits while this member transfers its leadership. Raft
// gives up a transfer after an election timeout. Any goroutine may call propose.
func (v *voter) propose(ctx context.Context, proposal message) error {
	server := v.transport.Raft
	m := toHawser(&proposal)
	isWrite := len(m.Entries) == 1 && m.Entries[0].Type == uint32(raftpb.EntryNormal)
	if !isWrite || m.To != uint64(v.transport.ID) || server.IsIDRemoved(m.From) {
		return server.Process(ctx, proposal)
	}
	for {
		// Unlike Process, Propose reports whether Raft has taken the entry.
		err := v.raft.Propose(ctx, m.Entries[0].Data)
		if !errors.Is(err, raft.ErrProposalDropped) || ctx.Err() != nil {
			return err
		}
		time.Sleep(proposalPause)
	}
}

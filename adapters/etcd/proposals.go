package rafthttp

// Keeps forwarded proposals during a change of the leader, with fast_election. etcd does not notice
// that a proposal was dropped, so its client would wait for a timeout, however fast the election is.
// etcd would apply a duplicate twice, so only proposals that cannot be in any log are repeated.
//
// A write at a follower whose leader is silent or not connected waits for a leader, unless its client
// gives up. At SIGTERM, etcd transfers the leadership itself, but not to a silent member. Writes that
// followers forward meanwhile go on to the new leader as long as the old one runs.

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"

	"hawser"
)

// The pause before a proposal that Raft has refused is repeated.
const proposalPause = 2 * time.Millisecond

// keepUnsent keeps a write whose leader is lost or not connected. Any goroutine may call it.
func (v *voter) keepUnsent(m hawser.Message) {
	if v.unsentMemory.hasRoom() {
		v.unsentMemory.add(m.Size())
		select {
		case v.unsent <- m:
			return
		default:
			v.unsentMemory.remove(m.Size())
		}
	}
	sentFailures.WithLabelValues(types.ID(m.To).String()).Inc()
}

// proposeUnsent returns the unsent proposals to Raft, which passes them to its present leader.
func (v *voter) proposeUnsent() {
	for count := len(v.unsent); count > 0; count-- {
		m := <-v.unsent
		v.unsentMemory.remove(m.Size())
		// A client that has given up may have written a newer value elsewhere.
		if !v.raft.isAwaited(requestIDOf(m.Entries[0].Data)) {
			sentFailures.WithLabelValues(types.ID(m.To).String()).Inc()
			continue
		}
		m.To = uint64(v.transport.ID)
		v.transport.enqueue(m.From, &m)
	}
}

// propose passes a proposal to Raft, and waits while this member transfers its leadership. Raft
// gives up a transfer after an election timeout. Any goroutine may call propose.
func (v *voter) propose(ctx context.Context, proposal message) error {
	server := v.transport.Raft
	m := toHawser(&proposal)
	if !isWrite(&m) || m.To != uint64(v.transport.ID) || server.IsIDRemoved(m.From) {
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

// isWrite returns true if a proposal has one entry, which does not change the members.
func isWrite(m *hawser.Message) bool {
	return len(m.Entries) == 1 && m.Entries[0].Type == uint32(raftpb.EntryNormal)
}

// requestIDOf returns header.ID of an encoded InternalRaftRequest, or 0 for other data. The package
// of that message and its library for protobuf depend on the version of etcd.
func requestIDOf(data []byte) uint64 {
	const (
		typeMask, typeBytes = 7, 2
		headerTag           = 100<<3 | typeBytes
		idTag               = 1 << 3
	)
	next := func() uint64 {
		number, size := binary.Uvarint(data)
		if size > 0 {
			data = data[size:]
		}
		return number
	}
	for tag := next(); tag&typeMask == typeBytes; tag = next() {
		size := next()
		if tag == headerTag && next() == idTag {
			return next()
		}
		if size > uint64(len(data)) {
			break
		}
		data = data[size:]
	}
	return 0
}

package rafthttp

import (
	"sync"

	"go.etcd.io/etcd/raft/raftpb"

	"hawser"
)

// appendGap is the first append that the full queue to a member has refused, until Raft goes back to
// it. Any goroutine can use it.
//
// After ReportUnreachable, Raft would repeat all appends that are still in the queue, and these copies
// would fill it again. So Raft gets no report. It goes back when the member rejects an append behind the
// gap, and the earlier ones have left the queue by then. Such an append needs no entries.
//
// After a full queue, some entries still travel twice, and replication to that member pauses for two
// round trips, or until the next heartbeat.
type appendGap struct {
	mu          sync.Mutex
	term, index uint64 // term is 0 if there is no gap.
}

func (g *appendGap) onRefused(m *hawser.Message) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if m.Term != g.term || m.Index < g.index {
		g.term, g.index = m.Term, m.Index
	}
}

// trim removes the entries of an append behind the gap. Any other append closes the gap.
func (g *appendGap) trim(m *hawser.Message) {
	if m.Type != uint32(raftpb.MsgApp) {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.term != 0 && m.Term == g.term && m.Index > g.index {
		m.Entries = nil
	} else {
		g.term = 0
	}
}

// onResponse closes the gap if the member responds to an append behind it. The member may have the
// entries from elsewhere, such as a snapshot, and then Raft never goes back.
func (g *appendGap) onResponse(m *hawser.Message) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if m.Index > g.index {
		g.term = 0
	}
}

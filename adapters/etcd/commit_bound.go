package rafthttp

import (
	"sync/atomic"

	"go.etcd.io/etcd/raft/raftpb"

	"hawser"
)

// commitBound is the highest index that the received messages can have made Raft commit.
//
// Raft ignores a whole append that begins below its commit index. After the leader has gone back,
// for example because of a full queue, a merged run can begin with entries that are committed and
// go on with new ones. The follower would get these only after the next append or heartbeat.
//
// A probe must stay whole: Raft would reject both parts, and etcd sends only the last response of a
// Ready, which the leader would ignore. The leader sends no run until a probe is accepted.
//
// Both transports raise the bound, from any goroutine. A split is valid wherever the bound is.
type commitBound struct {
	index    atomic.Uint64
	isProbed atomic.Bool // True if this member's last response to an append was a rejection.
}

// onSend must see all messages that Raft sends.
func (b *commitBound) onSend(m *hawser.Message) {
	if m.Type == uint32(raftpb.MsgAppResp) {
		b.isProbed.Store(m.Reject)
	}
}

// split returns a message, or two appends if it goes across the bound. The second one is nil
// otherwise. It must see all received messages.
func (b *commitBound) split(m *hawser.Message) (first, second *hawser.Message) {
	bound, end := b.index.Load(), m.Index+uint64(len(m.Entries))
	switch raftpb.MessageType(m.Type) {
	case raftpb.MsgHeartbeat:
		b.raise(m.Commit)
		return m, nil
	case raftpb.MsgApp:
		if m.Commit < end {
			b.raise(m.Commit)
		} else {
			b.raise(end)
		}
	default:
		return m, nil
	}
	if bound <= m.Index || bound >= end || b.isProbed.Load() {
		return m, nil
	}
	count := bound - m.Index
	below, above := *m, *m
	below.Entries = m.Entries[:count]
	above.Entries = m.Entries[count:]
	above.Index = bound
	above.LogTerm = m.Entries[count-1].Term
	return &below, &above
}

func (b *commitBound) raise(index uint64) {
	for old := b.index.Load(); index > old && !b.index.CompareAndSwap(old, index); {
		old = b.index.Load()
	}
}

package rafthttp

import (
	"go.etcd.io/etcd/raft"

	"hawser"
)

// logEnd follows the last entry of a follower's log. Raft's storage lacks the entries that wait for
// the disk, although these count in a vote. The result only decides which voter campaigns first.
type logEnd struct {
	storage     *raft.MemoryStorage
	leaderTerm  uint64 // The term of the last append that has matched the log.
	term, index uint64 // The last entry in the matching appends of leaderTerm.
}

// onAppend handles an append of the current leader.
func (l *logEnd) onAppend(m *hawser.Message) {
	if len(m.Entries) == 0 || !l.matches(m) {
		return
	}
	last := &m.Entries[len(m.Entries)-1]
	if m.Term > l.leaderTerm || last.Index > l.index {
		l.leaderTerm = m.Term
		l.term, l.index = last.Term, last.Index
	}
}

// matches returns true if the log has the entry that precedes an append.
func (l *logEnd) matches(m *hawser.Message) bool {
	if m.Term == l.leaderTerm && m.Index <= l.index {
		return true
	}
	term, err := l.storage.Term(m.Index)
	return err == nil && term == m.LogTerm
}

// last returns the term and the index of the last entry.
func (l *logEnd) last() (term, index uint64) {
	index, _ = l.storage.LastIndex() // A MemoryStorage never fails here.
	term, err := l.storage.Term(index)
	if err != nil || term < l.term || (term == l.term && index < l.index) {
		return l.term, l.index
	}
	return term, index
}

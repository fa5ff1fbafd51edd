package rafthttp

// The messages with which a follower forwards writes that can be repeated, with fast_election.
//
// etcd applies a duplicate twice, so a write is repeated only if it can never be committed. A bound
// write allows two proofs of that:
//
//   - The leader gives it to Raft with its term. Raft ignores a message of an earlier term, so the
//     write can enter the log only in that term. When an entry of a later term is committed, the write
//     is in the log before that entry, or it never will be.
//   - The writes of a sender in a term have consecutive numbers. The leader sends a notice about the
//     numbers that it has missed or refused, and never takes one of these afterwards.
//
// All messages are MsgProp with the term 1, and have no entry or two. No leader of etcd has that term.
// The Raft of a process that does not know the messages thus ignores them, even if that process has
// replaced the leader after they were sent. That includes an official etcd, which never responds to a
// probe, so that writes for it are not bound and never repeated. The messages can take either transport,
// because neither proof depends on their order. The format is sent on the wire and must not change:
//
//	         LogTerm   Commit   Index     RejectHint   Reject   Entries
//	write    term      sender   number                 false    the write, and an empty entry
//	probe    term      sender   number                 false
//	notice   term      sender   first     end          true

import (
	"go.etcd.io/etcd/raft/raftpb"

	"hawser"
)

const (
	ignoredTerm = 1
	firstNumber = 1
)

// boundWrite is a write for the leader of a term, or a probe if it has no data. A probe has the number
// of the next write, and the leader always responds with a notice.
type boundWrite struct {
	term   uint64
	sender uint64 // A random number that the sending process has chosen at its start.
	number uint64
	data   []byte
}

// lossNotice reports that the writes with numbers from `first` to before `end` will be in no log.
type lossNotice struct {
	term, sender uint64
	first, end   uint64
}

// proposalOf returns a message with which Raft appends a write only in a term, or in any if it is 0.
// The receiver must have led that term: a follower panics if it forwards a message with a term.
func proposalOf(from, to, term uint64, data []byte) *hawser.Message {
	return &hawser.Message{Type: uint32(raftpb.MsgProp), From: from, To: to, Term: term,
		Entries: []hawser.Entry{{Data: data}}}
}

func (w boundWrite) message(from, to uint64) *hawser.Message {
	m := &hawser.Message{Type: uint32(raftpb.MsgProp), From: from, To: to, Term: ignoredTerm,
		LogTerm: w.term, Commit: w.sender, Index: w.number}
	if w.data != nil {
		m.Entries = []hawser.Entry{{Data: w.data}, {}}
	}
	return m
}

func (n lossNotice) message(from, to uint64) *hawser.Message {
	return &hawser.Message{Type: uint32(raftpb.MsgProp), From: from, To: to, Term: ignoredTerm,
		LogTerm: n.term, Commit: n.sender, Index: n.first, RejectHint: n.end, Reject: true}
}

func boundWriteIn(m *hawser.Message) (boundWrite, bool) {
	w := boundWrite{term: m.LogTerm, sender: m.Commit, number: m.Index}
	if len(m.Entries) > 0 {
		w.data = m.Entries[0].Data
	}
	return w, m.Type == uint32(raftpb.MsgProp) && m.Term == ignoredTerm && !m.Reject
}

func noticeIn(m *hawser.Message) (lossNotice, bool) {
	return lossNotice{term: m.LogTerm, sender: m.Commit, first: m.Index, end: m.RejectHint},
		m.Type == uint32(raftpb.MsgProp) && m.Term == ignoredTerm && m.Reject
}

// sendProposal sends a MsgProp like one of Raft.
func (s *sender) sendProposal(m *hawser.Message) {
	converted, _ := fromHawser(m) // Fails only for snapshots.
	s.send([]message{converted})
}

package hashicorp

// Large appends are sent in parts, so that the follower stores one part while the next one travels,
// and so that no message exceeds Hawser's limit. A part has a commit index of at most its own end,
// which is safe with any follower. Programs read that field to learn how far they are behind, so
// the follower's inbox restores it, or joins the parts again where that would not be safe.

import (
	"github.com/hashicorp/raft"

	"hawser"
)

// entryOverheadBytes is more than the fields of an entry need, in memory and when they are encoded.
const entryOverheadBytes = 128

func sizeOfEntry(entry *raft.Log) int {
	return entryOverheadBytes + len(entry.Data) + len(entry.Extensions)
}

func sizeOfEntries(entries []*raft.Log) (bytes int) {
	for _, entry := range entries {
		bytes += sizeOfEntry(entry)
	}
	return bytes
}

// partBytes returns the size of a part with several entries. Half of a message is for the header.
func (s *stream) partBytes() int { return min(s.node.PayloadBytesMax(s.peer, 0)/2, partBytesMax) }

// cutPart removes the first entries from rest, and returns them as an append of their own. They
// have at most bytesMax bytes, or are a single entry.
func cutPart(rest *raft.AppendEntriesRequest, bytesMax int,
) (part raft.AppendEntriesRequest, isLast bool) {
	part = *rest
	bytes := 0
	for i, entry := range rest.Entries {
		bytes += sizeOfEntry(entry)
		if i == 0 || bytes <= bytesMax {
			continue
		}
		last := rest.Entries[i-1]
		part.Entries = rest.Entries[:i]
		// Beyond the part, the follower can have entries of another leader, which it would commit.
		part.LeaderCommitIndex = min(rest.LeaderCommitIndex, last.Index)
		rest.Entries = rest.Entries[i:]
		rest.PrevLogEntry = last.Index
		rest.PrevLogTerm = last.Term
		return part, false
	}
	return part, true
}

// markLowered adds the leader's commit index to the message of a part that has a lower one.
func markLowered(m *hawser.Message, leaderCommit uint64) {
	if m.Commit < leaderCommit {
		m.RejectHint = leaderCommit
	}
}

// leaderCommitOf returns the commit index of the append that a message is, or is a part of.
func leaderCommitOf(m *hawser.Message) uint64 { return max(m.Commit, m.RejectHint) }

// foreignEntries knows up to which index the follower's log can have entries that it has not
// received from the leader of a term. Raft commits up to the end of its log, not of the append, so
// a part can have the leader's commit index only if no such entry follows it.
type foreignEntries struct {
	term uint64
	last uint64
}

// learn evaluates the result of a request that Raft's main loop has handled. LastLog is the end of
// the log before that request. Afterwards, Raft takes no entries from leaders of earlier terms.
func (f *foreignEntries) learn(request *raft.AppendEntriesRequest, result raft.RPCResponse) {
	if result.Error != nil || leaderTerm(request, result) == 0 {
		return
	}
	last := result.Response.(*raft.AppendEntriesResponse).LastLog
	if request.Term != f.term || last < f.last {
		*f = foreignEntries{term: request.Term, last: last}
	}
}

// canFollow returns false if it is certain that no foreign entry follows an index.
func (f *foreignEntries) canFollow(term, index uint64) bool {
	return term != f.term || index < f.last
}

// endOf returns the index and the term at which an append ends.
func endOf(request *raft.AppendEntriesRequest) (index, term uint64) {
	if len(request.Entries) == 0 {
		return request.PrevLogEntry, request.PrevLogTerm
	}
	last := request.Entries[len(request.Entries)-1]
	return last.Index, last.Term
}

package hashicorp

// Large appends are sent in parts, so that the follower stores one part while the next one travels,
// and so that no message exceeds Hawser's limit.

import (
	"strconv"

	"github.com/hashicorp/raft"
)

// entryOverheadBytes is more than the fields of an entry need, in memory and when they are encoded.
const entryOverheadBytes = 128

// partBytesFor returns the size of parts that fit into the messages of a node with these options.
func partBytesFor(options map[string]string) int {
	limit, err := strconv.Atoi(options["message_bytes_max"])
	if err != nil {
		return partBytesMax
	}
	return min(limit/2, partBytesMax) // The rest is for the header.
}

func sizeOfEntry(entry *raft.Log) int {
	return entryOverheadBytes + len(entry.Data) + len(entry.Extensions)
}

func sizeOfEntries(entries []*raft.Log) (bytes int) {
	for _, entry := range entries {
		bytes += sizeOfEntry(entry)
	}
	return bytes
}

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

// endOf returns the index and the term at which an append ends.
func endOf(request *raft.AppendEntriesRequest) (index, term uint64) {
	if len(request.Entries) == 0 {
		return request.PrevLogEntry, request.PrevLogTerm
	}
	last := request.Entries[len(request.Entries)-1]
	return last.Index, last.Term
}

package hashicorp

import (
	"testing"

	"github.com/hashicorp/raft"
)

const (
	lowMemory       = 16 << 20
	lowMemoryOption = "memory_bytes_max=16777216"
)

func TestLeaderWaitsForStalledFollowerWithLittleMemory(t *testing.T) {
	leader, follower := newTransport(t), newTransport(t, lowMemoryOption)
	c, request := connect(t, leader, follower), largeAppend(1, 20)
	var response raft.AppendEntriesResponse
	ended := inBackground(func() error { return c.appendEntries(request, &response) })
	for entries := 0; entries < len(request.Entries); {
		rpc, got := nextAppend(t, follower)
		startAppends(t, c)
		follower.inbox.mu.Lock()
		bytes := sizeOfEntries(got.Entries) + follower.inbox.waitingBytes
		follower.inbox.mu.Unlock()
		if bytes > lowMemory/2 {
			t.Fatalf("the follower has %d bytes", bytes)
		}
		entries += len(got.Entries)
		accept(rpc)
	}
	if err := receive(t, ended); err != nil || !response.Success {
		t.Errorf("%+v, %v", response, err)
	}
}

func TestAppendsOfSeveralLeadersShareHalfOfMemory(t *testing.T) {
	in := &newTransport(t, lowMemoryOption).inbox
	m, _ := new(appendEncoder).encode(1, appendOf(1, 1<<20))
	accepted := 0
	for accepted < 100 && in.add(uint64(1+accepted%2), m) == nil {
		accepted++
	}
	if accepted < lowMemory/3>>20 || accepted > 1+lowMemory/2>>20 { // Raft has the first one.
		t.Errorf("%d appends of 1 MiB are accepted", accepted)
	}
	in.forget(1)
	in.forget(2)
	for range 2 {
		if _, fits := in.transport.node.Charge(1, appendGroup, lowMemory/7); !fits {
			t.Error("dropped appends still count")
		}
	}
}

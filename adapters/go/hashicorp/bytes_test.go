package hashicorp

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/hashicorp/raft"
)

// appendsAround returns consecutive appends of one entry each, for all sizes near a size. Their
// bytes are random, and are divided between the data and the extensions.
func appendsAround(random *rand.ChaCha8, previous uint64, middle int, hasExtensions bool,
) (requests []*raft.AppendEntriesRequest) {
	const distance = 32
	for size := max(middle-distance, 0); size <= middle+distance; size++ {
		request := appendOf(previous+uint64(len(requests)), size)
		entry := request.Entries[0]
		random.Read(entry.Data)
		if hasExtensions {
			entry.Data, entry.Extensions = entry.Data[:size/2], entry.Data[size/2:]
		}
		requests = append(requests, request)
	}
	return requests
}

func TestEntriesOfAllSizesArriveUnchangedFromFullQueue(t *testing.T) {
	leader, follower := newPair(t)
	c := connect(t, leader, follower)
	random := rand.NewChaCha8([32]byte{})
	for round := range 2 * 19 {
		// The other appends wait in the queue behind the first one.
		requests := append([]*raft.AppendEntriesRequest{appendOf(0, 4<<20)},
			appendsAround(random, 1, 1<<(round/2), round%2 == 1)...)
		futures := startAppends(t, c, requests...)
		for entries := 0; entries < len(requests); {
			rpc, request := nextAppend(t, follower)
			for _, got := range request.Entries {
				sent := requests[entries].Entries[0]
				if got.Index != sent.Index || !got.AppendedAt.Equal(sent.AppendedAt) ||
					!bytes.Equal(got.Data, sent.Data) || !bytes.Equal(got.Extensions, sent.Extensions) {
					t.Fatalf("an entry of %d and %d bytes has changed", len(sent.Data), len(sent.Extensions))
				}
				entries++
			}
			accept(rpc)
		}
		must(t, resultOf(t, futures[len(futures)-1]))
	}
}

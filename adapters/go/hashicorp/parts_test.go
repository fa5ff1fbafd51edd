package hashicorp

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

const farAhead = 1 << 40

// largeAppend returns an append whose entries are one part each, of a leader that is far ahead.
func largeAppend(previous uint64, parts int) *raft.AppendEntriesRequest {
	request := appendOf(previous, slices.Repeat([]int{partBytesMax}, parts)...)
	request.LeaderCommitIndex = farAhead
	return request
}

// replicate sends an append to a follower whose Raft reports lastLog as the end of its log. Returns
// the requests that this Raft gets.
func replicate(t *testing.T, leader, follower *Transport, request *raft.AppendEntriesRequest,
	lastLog uint64) (received []*raft.AppendEntriesRequest) {
	t.Helper()
	var response raft.AppendEntriesResponse
	ended := inBackground(func() error {
		return leader.AppendEntries("", follower.LocalAddr(), request, &response)
	})
	last, _ := endOf(request)
	for end := uint64(0); end != last; {
		rpc, got := nextAppend(t, follower)
		received = append(received, got)
		end, _ = endOf(got)
		rpc.Respond(&raft.AppendEntriesResponse{
			Term: got.Term, LastLog: max(lastLog, got.PrevLogEntry), Success: true}, nil)
	}
	if err := receive(t, ended); err != nil || !response.Success {
		t.Fatalf("%+v, %v", response, err)
	}
	return received
}

func TestFollowerSeesCommitIndexOfLeaderInAppendsOfAnySize(t *testing.T) {
	leader, follower := newPair(t)
	previous := uint64(1)
	for _, parts := range []int{2, 7, 2*flightBytesMax/partBytesMax + 1} {
		for _, got := range replicate(t, leader, follower, largeAppend(previous, parts), 0) {
			if got.LeaderCommitIndex != farAhead {
				t.Errorf("%d parts: the commit index is %d", parts, got.LeaderCommitIndex)
			}
		}
		previous += uint64(parts)
	}
}

func TestPartsAreJoinedWhileEntriesOfAnotherLeaderCanFollowThem(t *testing.T) {
	leader, follower := newPair(t)
	for _, step := range []struct{ term, lastLog uint64 }{{2, 100}, {2, 100}, {2, 0}, {3, 100}} {
		request := largeAppend(1, 5)
		request.Term = step.term
		got := replicate(t, leader, follower, request, step.lastLog)
		if len(got) != 1 || got[0].LeaderCommitIndex != farAhead {
			t.Errorf("%+v: %d requests, commit index %d", step, len(got), got[0].LeaderCommitIndex)
		}
	}
}

func TestPartsThatCannotBeJoinedCommitNoEntryOfAnotherLeader(t *testing.T) {
	leader, follower := newPair(t)
	const parts = flightBytesMax/partBytesMax + 5
	received := replicate(t, leader, follower, largeAppend(1, parts), 2*parts)
	for i, got := range received {
		expected, _ := endOf(got)
		if i == len(received)-1 {
			expected = farAhead
		}
		if got.LeaderCommitIndex != expected || len(received) != 2 {
			t.Errorf("request %d of %d has the commit index %d", i, len(received), got.LeaderCommitIndex)
		}
	}
}

// addFirstPart gives a follower only the first part of an append of the node 1.
func addFirstPart(t *testing.T, follower *Transport) {
	part, _ := cutPart(largeAppend(1, 2), partBytesMax)
	m, _ := new(appendEncoder).encode(1, &part)
	markLowered(m, farAhead)
	must(t, follower.inbox.add(1, m))
}

func TestPartDoesNotWaitForSlowRestUntilLeaderGivesUp(t *testing.T) {
	follower := newTransport(t)
	follower.Timeout = 20 * time.Millisecond
	addFirstPart(t, follower)
	if _, got := nextAppend(t, follower); got.LeaderCommitIndex != 2 {
		t.Errorf("the commit index is %d", got.LeaderCommitIndex)
	}
}

func TestAppendsOfLostLeaderHoldUpNoElection(t *testing.T) {
	for _, lose := range []func(*Transport){
		func(t *Transport) { t.onConnected(1, false, "") },
		func(t *Transport) { t.onEvidence(1, hawser.EvidenceSilent, 0) },
	} {
		follower := newTransport(t, "fast_election=on")
		addFirstPart(t, follower)
		lose(follower)
		if len(follower.inbox.waiting) > 0 || follower.elections.appends != 0 {
			t.Errorf("%d requests are pending", follower.elections.appends)
		}
		for range 3 { // Raft has the first one.
			m, _ := new(appendEncoder).encode(1, appendOf(1, 1))
			must(t, follower.inbox.add(1, m))
		}
		lose(follower)
		if len(follower.inbox.waiting) > 0 || follower.elections.appends != 1 {
			t.Errorf("%d complete requests are pending", follower.elections.appends)
		}
	}
}

func TestLeaderThatWasSilentDoesNotWaitForDroppedAppends(t *testing.T) {
	leader, follower := newPair(t)
	leader.Timeout = time.Hour
	s := connect(t, leader, follower).openStream()
	var last *future
	for previous := range uint64(2) { // Raft has the first one.
		last = newFuture(appendOf(previous, 1), &raft.AppendEntriesResponse{}, nil)
		s.send(last)
	}
	until(t, "an append waits", func() bool {
		follower.inbox.mu.Lock()
		defer follower.inbox.mu.Unlock()
		return len(follower.inbox.waiting) > 0
	})
	follower.onEvidence(leader.nodeID, hawser.EvidenceSilent, 0)
	rpc, request := nextAppend(t, follower)
	rpc.Respond(&raft.AppendEntriesResponse{Term: request.Term, Success: true}, nil)
	if receive(t, inBackground(last.Error)) == nil {
		t.Error("a dropped append has succeeded")
	}
}

func TestJoinedAppendsHaveNoMoreEntriesThanRaftCanSend(t *testing.T) {
	leader, follower := newPair(t)
	random := rand.New(rand.NewPCG(1, 1))
	var requests []*raft.AppendEntriesRequest
	last := uint64(1)
	for range 20 {
		requests = append(requests, appendOf(last, make([]int, 1+random.IntN(batchEntriesMax))...))
		last, _ = endOf(requests[len(requests)-1])
	}
	startAppends(t, connect(t, leader, follower), requests...)
	for end := uint64(0); end != last; {
		rpc, got := nextAppend(t, follower)
		config := raft.DefaultConfig()
		config.LocalID, config.MaxAppendEntries = "leader", len(got.Entries)
		must(t, raft.ValidateConfig(config))
		end, _ = endOf(got)
		accept(rpc)
	}
}

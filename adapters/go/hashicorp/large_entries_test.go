package hashicorp

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

const (
	lowLimit       = 64 << 10
	lowLimitOption = "message_bytes_max=65536"
	slowContent    = "content_bytes_per_s_max=1000000"
)

func TestEntryAboveLimitOfAnyServerCommitsBetweenSmallOnes(t *testing.T) {
	t.Parallel()
	limited := func() *server { return newServerWith(t, newTransport(t, lowLimitOption)) }
	commands := [][]byte{{1}, bytes.Repeat([]byte{2}, 2*lowLimit), {3}, bytes.Repeat([]byte{4}, 3<<20), {5}}
	servers := formCluster(t, newServerWith(t, newTransport(t, "message_bytes_max=1048576")),
		limited(), newServer(t))
	var last raft.ApplyFuture
	for _, command := range commands {
		last = servers[0].Apply(command, patience)
	}
	must(t, resultOf(t, last))
	// A new server gets the entries without a pipeline.
	late := limited()
	must(t, servers[0].AddVoter(raft.ServerID(late.address), late.address, 0, patience).Error())
	for _, s := range append(servers, late) {
		until(t, "every server has all entries", func() bool { return len(s.fsm.Logs()) == len(commands) })
		if !reflect.DeepEqual(s.fsm.Logs(), commands) {
			t.Error("a command has changed")
		}
	}
}

func TestPipelinedEntriesOfAllSizesNearLimitArriveUnchangedAndInOrder(t *testing.T) {
	limited, usual := newTransport(t, lowLimitOption), newTransport(t)
	random := rand.NewChaCha8([32]byte{})
	for leader, follower := range map[*Transport]*Transport{limited: usual, usual: limited} {
		connect(t, leader, follower)
		var requests []*raft.AppendEntriesRequest
		threshold := limited.node.PayloadBytesMax(0, 1) - entryOverheadBytes
		for i, middle := range []int{threshold, threshold, lowLimit - 266, lowLimit} {
			requests = append(requests, appendsAround(random, uint64(len(requests)), middle, i%2 == 1)...)
		}
		pipeline := openPipeline(t, leader, follower)
		ended := inBackground(func() (err error) {
			for _, request := range requests {
				request.Entries[0].Type = raft.LogType(request.PrevLogEntry % 2)
				request.Entries[0].AppendedAt = time.Unix(7, 8).UTC()
				err = errors.Join(err, appendTo(pipeline, request))
			}
			return err
		})
		var received []*raft.Log
		for len(received) < len(requests) {
			rpc, request := nextAppend(t, follower)
			received = append(received, request.Entries...)
			accept(rpc)
		}
		must(t, receive(t, ended))
		for i, request := range requests {
			f := receive(t, pipeline.Consumer())
			if !reflect.DeepEqual(received[i], request.Entries[0]) || f.Request() != request ||
				!f.Response().Success {
				t.Fatalf("entry %d has changed, or has the response %+v", i, f.Response())
			}
		}
	}
}

// acceptAll lets a transport respond like a Raft that stores every append.
func acceptAll(t *testing.T, follower *Transport) {
	go func() {
		for {
			select {
			case rpc := <-follower.Consumer():
				accept(rpc)
			case <-t.Context().Done():
				return
			}
		}
	}()
}

func TestLargeEntryOutlastsTimeoutWhileItAdvances(t *testing.T) {
	t.Parallel()
	leader, follower := newTransport(t, lowLimitOption, slowContent), newTransport(t)
	connect(t, leader, follower)
	acceptAll(t, follower)
	leader.Timeout = time.Second
	until(t, "an append that takes longer than the timeout succeeds", func() bool {
		begin, response := time.Now(), raft.AppendEntriesResponse{}
		err := leader.AppendEntries("", follower.LocalAddr(), appendOf(1, 2500000), &response)
		return err == nil && response.Success && time.Since(begin) > leader.Timeout
	})
}

func TestTimeForStoringGrowsWithLargeEntries(t *testing.T) {
	s := stream{flight: []sentPart{{bytes: 4 * flightBytesMax}}}
	usual := s.timeoutsAllowed()
	s.flight = append(s.flight, sentPart{bytes: 2 * flightBytesMax, isLarge: true})
	if usual != 1 || s.timeoutsAllowed() != 3 {
		t.Error(usual, s.timeoutsAllowed())
	}
}

// startSlowEntry sends an append, and returns when the transfer of its large entry has begun.
func startSlowEntry(t *testing.T, c *connection, request *raft.AppendEntriesRequest,
) (transfer *outgoingEntry, returned <-chan error) {
	returned = inBackground(func() error {
		return c.appendEntries(request, &raft.AppendEntriesResponse{})
	})
	until(t, "the transfer begins", func() bool {
		c.transport.outgoing.mu.Lock()
		defer c.transport.outgoing.mu.Unlock()
		transfer = c.transport.outgoing.latest[c.node]
		return transfer != nil
	})
	return transfer, returned
}

func TestHeartbeatsPassLargeEntryAndRejectionEndsIt(t *testing.T) {
	leader, follower := newTransport(t, lowLimitOption, "content_bytes_per_s_max=100000"), newTransport(t)
	follower.SetHeartbeatHandler(accept)
	_, returned := startSlowEntry(t, connect(t, leader, follower), appendOf(1, 1, 16<<20))
	must(t, sendHeartbeat(leader, follower, 2))
	rpc := receive(t, follower.Consumer())
	rpc.Respond(&raft.AppendEntriesResponse{Term: 2}, nil)
	must(t, receive(t, returned))
}

func TestRepeatedAppendUsesEntryThatArrivedAfterItsStreamHadFailed(t *testing.T) {
	t.Parallel()
	leader, follower := newTransport(t, lowLimitOption, slowContent), newTransport(t)
	c, request := connect(t, leader, follower), appendOf(1, 1500000)
	_, returned := startSlowEntry(t, c, request)
	leader.routes.lose(c.node, errConnectionLost)
	if receive(t, returned) == nil {
		t.Fatal("the append has not failed")
	}
	startAppends(t, connect(t, leader, follower), request)
	_, got := nextAppend(t, follower)
	follower.arrived.mu.Lock()
	defer follower.arrived.mu.Unlock()
	if len(got.Entries[0].Data) != 1500000 || len(follower.arrived.kept) != 0 {
		t.Errorf("%d bytes, and %d further copies", len(got.Entries[0].Data), len(follower.arrived.kept))
	}
}

// After a backoff, Raft's replicateTo reads the log without checking that its server still leads. It
// then sends the entries of a later leader in a request of its own term.
func TestEntryThatHasArrivedIsNotUsedForItsReplacement(t *testing.T) {
	leader, follower := newTransport(t, lowLimitOption), newTransport(t)
	c := connect(t, leader, follower)
	_, err := leader.outgoing.send(t.Context(), c.node, appendOf(1, 2*lowLimit), patience)
	must(t, err)
	request := appendOf(1, 2*lowLimit)
	replacement := request.Entries[0]
	replacement.Term++
	replacement.Data[0]++
	startAppends(t, c, request)
	if _, got := nextAppend(t, follower); !bytes.Equal(got.Entries[0].Data, replacement.Data) {
		t.Errorf("the entry of term %d has the bytes of another one", got.Entries[0].Term)
	}
}

func TestEntriesWithoutAppendsDoNotPileUp(t *testing.T) {
	leader, follower := newTransport(t), newTransport(t, lowMemoryOption)
	c := connect(t, leader, follower)
	for previous := range uint64(3) {
		_, err := leader.outgoing.send(t.Context(), c.node, appendOf(previous, 4<<20), patience)
		must(t, err)
	}
	follower.arrived.mu.Lock()
	defer follower.arrived.mu.Unlock()
	if len(follower.arrived.kept) != 1 {
		t.Errorf("%d entries are kept", len(follower.arrived.kept))
	}
}

func TestRaftGetsNoEntryWhoseContentIsIncomplete(t *testing.T) {
	leader, follower := newPair(t)
	c := connect(t, leader, follower)
	const ticket = 7
	for size, content := range map[uint64]io.Reader{
		3:       strings.NewReader("data"),
		1 << 50: strings.NewReader("data"),
		4:       io.MultiReader(strings.NewReader("data"), iotest.ErrReader(io.ErrNoProgress)),
	} {
		if _, err := leader.node.CallWithContent(t.Context(), c.node, entryEndpoint,
			putNumbers(nil, ticket, size, 0), content, hawser.ContentTimeouts{}); err == nil {
			t.Errorf("the content for %d bytes is accepted", size)
		}
		m := new(appendEncoder).encodeTicket(1, appendOf(1, 4), ticket)
		if err := follower.inbox.add(leader.nodeID, m); err != errEntryMissing {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}

package hashicorp

import (
	"encoding/json"
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

// appendOf returns an append of term 2 with entries of the given sizes.
func appendOf(previous uint64, sizes ...int) *raft.AppendEntriesRequest {
	request := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: previous, PrevLogTerm: 2,
		LeaderCommitIndex: previous}
	for i, size := range sizes {
		request.Entries = append(request.Entries, &raft.Log{Index: previous + 1 + uint64(i), Term: 2,
			Data: make([]byte, size), AppendedAt: time.Now()})
	}
	return request
}

func nextAppend(t *testing.T, follower *Transport) (raft.RPC, *raft.AppendEntriesRequest) {
	t.Helper()
	rpc := receive(t, follower.Consumer())
	return rpc, rpc.Command.(*raft.AppendEntriesRequest)
}

// accept responds like a Raft that has stored an append.
func accept(rpc raft.RPC) {
	request := rpc.Command.(*raft.AppendEntriesRequest)
	rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: raft.RPCHeader{ID: []byte("follower")},
		Term: request.Term, LastLog: request.PrevLogEntry, Success: true}, nil)
}

// startAppends sends appends without waiting for responses, and returns when they have arrived.
func startAppends(t *testing.T, c *connection, requests ...*raft.AppendEntriesRequest) []*future {
	t.Helper()
	var futures []*future
	for _, request := range requests {
		futures = append(futures, newFuture(request, &raft.AppendEntriesResponse{}, nil))
		c.openStream().send(futures[len(futures)-1])
	}
	_, err := c.transport.node.Call(t.Context(), c.node, helloEndpoint, nil)
	must(t, err)
	return futures
}

func resultOf(t *testing.T, f raft.Future) error {
	t.Helper()
	return receive(t, inBackground(f.Error))
}

func TestEveryFieldOfAppendArrivesInEachForm(t *testing.T) {
	leader, follower := newPair(t)
	usual := filled[raft.AppendEntriesRequest](t)
	usual.Entries = append(usual.Entries, &raft.Log{},
		&raft.Log{Data: []byte("x"), AppendedAt: time.Unix(1<<40, 1).UTC()},
		&raft.Log{Data: []byte("y"), AppendedAt: time.Now().Round(0).UTC()})
	large, renamed := *usual, *usual
	large.Entries = append([]*raft.Log{{Data: make([]byte, largeEntryBytes)}}, usual.Entries...)
	renamed.Addr = []byte("another address")
	for i, sent := range []*raft.AppendEntriesRequest{usual, usual, &large, &renamed, &renamed} {
		expected, response := filled[raft.AppendEntriesResponse](t), &raft.AppendEntriesResponse{}
		if i > 0 { // The usual response has no context.
			expected.Term, expected.LastLog = sent.Term, sent.PrevLogEntry
			expected.NoRetryBackoff = false
		}
		ended := inBackground(func() error {
			return leader.AppendEntries("", follower.LocalAddr(), sent, response)
		})
		rpc, received := nextAppend(t, follower)
		rpc.Respond(expected, nil)
		must(t, receive(t, ended))
		if !reflect.DeepEqual(received, sent) || !reflect.DeepEqual(response, expected) {
			t.Errorf("append %d: %+v and %+v", i, received, response)
		}
	}
}

func TestAppendsThatWaitAreJoinedUnlessTheyDoNotContinueEachOther(t *testing.T) {
	leader, follower := newPair(t)
	laterTerm, otherLog := appendOf(21, 1), appendOf(22, 1)
	laterTerm.Term = 3
	otherLog.Term, otherLog.PrevLogTerm = 3, 1
	futures := startAppends(t, connect(t, leader, follower), appendOf(1, 1),
		appendOf(2, 1, 1), appendOf(4), appendOf(4, 1), appendOf(20, 1), laterTerm, otherLog)
	// Each request is the previous index, the number of entries, and the commit index.
	requests := [][3]uint64{{1, 1, 1}, {2, 3, 4}, {20, 1, 20}, {21, 1, 21}, {22, 1, 22}}
	for _, expected := range requests {
		rpc, r := nextAppend(t, follower)
		got := [3]uint64{r.PrevLogEntry, uint64(len(r.Entries)), r.LeaderCommitIndex}
		if got != expected {
			t.Errorf("%v instead of %v", got, expected)
		}
		accept(rpc)
	}
	for _, f := range futures {
		must(t, resultOf(t, f))
		if r := f.Response(); !r.Success || r.LastLog != f.request.PrevLogEntry ||
			r.Term != f.request.Term || string(r.ID) != "follower" {
			t.Errorf("%+v is the response to %+v", r, f.request)
		}
	}
}

func TestFailureOfJoinedAppendsReachesEachOfThem(t *testing.T) {
	leader, follower := newPair(t)
	rejection := &raft.AppendEntriesResponse{Term: 9, LastLog: 1, NoRetryBackoff: true}
	for _, failure := range []error{nil, errors.New("the disk has failed")} {
		futures := startAppends(t, connect(t, leader, follower),
			appendOf(1, 1), appendOf(2, 1), appendOf(3, 1))
		accept(receive(t, follower.Consumer()))
		rpc := receive(t, follower.Consumer())
		rpc.Respond(rejection, failure)
		for _, f := range futures[1:] {
			err := resultOf(t, f)
			if f.Response().Success || !reflect.DeepEqual(err, failure) ||
				(failure == nil && !reflect.DeepEqual(f.Response(), rejection)) {
				t.Errorf("%+v, %v", f.Response(), err)
			}
		}
	}
}

func TestPartsOfLargeAppendKeepCommitIndexUpToTheirEnd(t *testing.T) {
	rest := *appendOf(10, 400, 400, 5000, 1, 1)
	rest.LeaderCommitIndex = 14
	rest.Entries[1].Term = 1
	// Each part is the previous index and its term, the number of entries, and the commit index.
	for i, expected := range [][4]uint64{{10, 2, 2, 12}, {12, 1, 1, 13}, {13, 2, 2, 14}} {
		p, isLast := cutPart(&rest, 1200)
		got := [4]uint64{p.PrevLogEntry, p.PrevLogTerm, uint64(len(p.Entries)), p.LeaderCommitIndex}
		if got != expected || isLast != (i == 2) {
			t.Errorf("part %v instead of %v", got, expected)
		}
	}
}

// Raft reads the responses of a pipeline without their errors, and would count the entries of a
// failed part as stored.
func TestAppendIsSuccessOnlyIfAllItsPartsAre(t *testing.T) {
	leader, follower := newPair(t)
	for failing := range 3 {
		f := startAppends(t, connect(t, leader, follower), appendOf(1, partBytesMax, partBytesMax))[0]
		for part := range 2 {
			if rpc := receive(t, follower.Consumer()); part == failing {
				rpc.Respond(nil, io.ErrUnexpectedEOF)
			} else {
				accept(rpc)
			}
		}
		if err := resultOf(t, f); (err == nil) != (failing == 2) || f.response.Success != (err == nil) {
			t.Errorf("part %d fails: %+v, %v", failing, f.response, err)
		}
	}
}

func TestLowLimitsForMessagesAtOneServerDoNotStopAppends(t *testing.T) {
	limited := newTransport(t, "message_entries_max=1", "merge_runs=true", "flow_rules=true",
		"message_bytes_max=65536")
	usual := newTransport(t)
	for leader, follower := range map[*Transport]*Transport{limited: usual, usual: limited} {
		request := appendOf(1, slices.Repeat([]int{1000}, 100)...)
		f := startAppends(t, connect(t, leader, follower), request)[0]
		for entries := 0; entries < len(request.Entries); {
			rpc := receive(t, follower.Consumer())
			entries += len(rpc.Command.(*raft.AppendEntriesRequest).Entries)
			accept(rpc)
		}
		if err := resultOf(t, f); err != nil || !f.response.Success {
			t.Errorf("%+v, %v", f.response, err)
		}
	}
}

func TestLateResponseDoesNotConfirmNextAppend(t *testing.T) {
	leader, follower := newPair(t)
	c := connect(t, leader, follower)
	leader.Timeout = 50 * time.Millisecond
	err := resultOf(t, startAppends(t, c, appendOf(1, 1))[0])
	if !hasStatus(err, hawser.DeadlineExceeded) {
		t.Fatal(err)
	}
	leader.Timeout = patience
	next := startAppends(t, c, appendOf(1, 1))[0]
	accept(receive(t, follower.Consumer()))
	rpc := receive(t, follower.Consumer())
	rpc.Respond(&raft.AppendEntriesResponse{Term: 2}, nil)
	if err := resultOf(t, next); err != nil || next.response.Success {
		t.Errorf("%+v, %v", next.response, err)
	}
}

func TestAppendsFailWhenEitherEndCloses(t *testing.T) {
	for closing := range 2 {
		leader, follower := newPair(t)
		leader.Timeout = 0
		f := startAppends(t, connect(t, leader, follower), appendOf(1, 1))[0]
		[]*Transport{leader, follower}[closing].Close()
		if resultOf(t, f) == nil {
			t.Error("there is no error")
		}
	}
}

// Raft's goroutine would wait for ever if its response to a second request had no room.
func TestRaftGetsNoFurtherAppendAfterClose(t *testing.T) {
	leader, follower := newPair(t)
	startAppends(t, connect(t, leader, follower), appendOf(1, 1), appendOf(2, 1))
	rpc := receive(t, follower.Consumer())
	follower.Close()
	accept(rpc)
	select {
	case rpc := <-follower.Consumer():
		t.Errorf("Raft gets %+v", rpc.Command)
	case <-time.After(50 * time.Millisecond):
	}
}

func TestNewStreamReplacesAppendsThatWait(t *testing.T) {
	leader, follower := newPair(t)
	c := connect(t, leader, follower)
	startAppends(t, c, appendOf(1, 1), appendOf(2, 1))
	c.openStream().abort(errNoResponse)
	startAppends(t, c, appendOf(7, 1))
	accept(receive(t, follower.Consumer()))
	if _, request := nextAppend(t, follower); request.PrevLogEntry != 7 {
		t.Errorf("%+v", request)
	}
}

func TestInboxRefusesAppendsAboveItsLimit(t *testing.T) {
	in := &newTransport(t).inbox
	m, _ := new(appendEncoder).encode(1, appendOf(1, 1<<20))
	accepted := 0
	for accepted < 1000 && in.add(1, m) == nil {
		accepted++
	}
	if expected := 1 + inboxBytesMax>>20; accepted != expected { // Raft has the first one.
		t.Errorf("%d appends of 1 MiB are accepted instead of %d", accepted, expected)
	}
}

func TestAppendOfUnknownStreamEndsThatStream(t *testing.T) {
	leader, follower := newPair(t)
	c := connect(t, leader, follower)
	c.openStream().encoder.header = &appendHeader{} // As if the first message had been lost.
	if err := resultOf(t, startAppends(t, c, appendOf(1, 1))[0]); err == nil ||
		!strings.Contains(err.Error(), "beginning of the stream") {
		t.Fatal(err)
	}
	next := startAppends(t, c, appendOf(1, 1))[0]
	accept(receive(t, follower.Consumer()))
	must(t, resultOf(t, next))
}

func TestDepthFollowsShortestRecentResponseTime(t *testing.T) {
	var times responseTimes
	now := time.Now()
	for _, step := range []struct {
		later, took time.Duration
		depth       int
	}{
		{0, 10 * time.Millisecond, 41},
		{0, time.Microsecond, 1},
		{responseTimePeriod + 1, time.Second, 1},
		{responseTimePeriod + 1, time.Second, depthMax},
	} {
		now = now.Add(step.later)
		if times.add(step.took, now); times.depth() != step.depth {
			t.Errorf("%+v: the depth is %d", step, times.depth())
		}
	}
}

func TestResponseToAppendWithoutEntriesDoesNotSetDepth(t *testing.T) {
	leader, follower := newPair(t)
	c := connect(t, leader, follower)
	for entries, request := range []*raft.AppendEntriesRequest{appendOf(1), appendOf(1, 1)} {
		f := startAppends(t, c, request)[0]
		accept(receive(t, follower.Consumer()))
		must(t, resultOf(t, f))
		s := c.openStream()
		s.mu.Lock()
		if isMeasured := s.times.shortest > 0; isMeasured != (entries > 0) {
			t.Errorf("%d entries: %+v", entries, s.times)
		}
		s.mu.Unlock()
	}
}

func openPipeline(t *testing.T, leader, follower *Transport) raft.AppendPipeline {
	t.Helper()
	pipeline, err := leader.AppendEntriesPipeline("", follower.LocalAddr())
	must(t, err)
	return pipeline
}

func appendTo(pipeline raft.AppendPipeline, request *raft.AppendEntriesRequest) error {
	_, err := pipeline.AppendEntries(request, &raft.AppendEntriesResponse{})
	return err
}

func TestPipelineOfShortLinkWaitsOnlyAfterSeveralEntries(t *testing.T) {
	for entries, inFlight := range map[int]int{0: 2, 1: 2, 2: 1} {
		leader, follower := newPair(t)
		pipeline, s := openPipeline(t, leader, follower), connect(t, leader, follower).openStream()
		s.mu.Lock()
		s.times.add(time.Microsecond, time.Now())
		s.mu.Unlock()
		request := func() *raft.AppendEntriesRequest { return appendOf(1, make([]int, entries)...) }
		for range inFlight - 1 {
			must(t, receive(t, inBackground(func() error { return appendTo(pipeline, request()) })))
		}
		waiting := inBackground(func() error { return appendTo(pipeline, request()) })
		until(t, "the appends are in flight", func() bool {
			s.mu.Lock()
			defer s.mu.Unlock()
			return len(s.flight) == inFlight
		})
		must(t, pipeline.Close())
		if err := receive(t, waiting); err != raft.ErrPipelineShutdown {
			t.Errorf("append %d with %d entries has not waited: %v", inFlight, entries, err)
		}
	}
}

func TestClosingFullPipelineEndsItsWait(t *testing.T) {
	leader, follower := newPair(t)
	pipeline := openPipeline(t, leader, follower)
	must(t, appendTo(pipeline, appendOf(1, 1)))
	ended := inBackground(func() error { return appendTo(pipeline, appendOf(2, 1)) })
	s := connect(t, leader, follower).openStream()
	until(t, "two appends are in flight", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.flight) == 2
	})
	must(t, errors.Join(pipeline.Close(), pipeline.Close()))
	for _, err := range []error{receive(t, ended), appendTo(pipeline, appendOf(3, 1))} {
		if !errors.Is(err, raft.ErrPipelineShutdown) {
			t.Error(err)
		}
	}
}

// sumOf returns the sum of all numbers with a name in a decoded JSON value.
func sumOf(value any, name string) (sum int64) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			sum += sumOf(element, name)
		}
	case map[string]any:
		if text, ok := value[name].(string); ok {
			sum, _ = json.Number(text).Int64()
		}
		for _, field := range value {
			sum += sumOf(field, name)
		}
	}
	return sum
}

// Raft reads no further responses after an append has failed. A leader that waited for it could
// neither stop nor replicate to this follower again.
func TestPipelineUsesShortFormsAndDoesNotWaitForItsConsumer(t *testing.T) {
	const appends = 200
	leader, follower := newPair(t)
	pipeline := openPipeline(t, leader, follower)
	for index := range uint64(appends) {
		ended := inBackground(func() error { return appendTo(pipeline, appendOf(index+1, 100)) })
		accept(receive(t, follower.Consumer()))
		must(t, receive(t, ended))
	}
	for index := range uint64(appends) {
		if f := receive(t, pipeline.Consumer()); f.Request().PrevLogEntry != index+1 {
			t.Fatalf("%+v instead of append %d", f.Request(), index+1)
		}
	}
	var status any
	must(t, json.Unmarshal(leader.node.Describe(), &status))
	// Only the first append and the first response need the long form.
	if predicted := sumOf(status, "predicted"); predicted != 2*(appends-1) {
		t.Errorf("%d short forms in %s", predicted, leader.node.Describe())
	}
}

func TestErrorOfFollowerReachesLeaderWithoutControlCharacters(t *testing.T) {
	leader, follower := newPair(t)
	c := connect(t, leader, follower)
	ended := inBackground(func() error { return c.appendEntries(appendOf(1, 1), &raft.AppendEntriesResponse{}) })
	rpc := receive(t, follower.Consumer())
	rpc.Respond(nil, errors.New("disk\n\x1b[2J\u009b\xffé"))
	if err := receive(t, ended); err == nil || err.Error() != "disk??[2J?\ufffdé" {
		t.Errorf("the error is %q", err)
	}
}

func TestAppendOfAnotherGroupDoesNotReachRaft(t *testing.T) {
	leader, follower := newPair(t)
	for _, group := range []uint64{appendGroup + 1, appendGroup} {
		m, _ := new(appendEncoder).encode(1, appendOf(group+1, 1))
		must(t, leader.node.SendEnvelope(&hawser.Envelope{Node: follower.nodeID, Group: group, Message: *m}))
		// The call waits behind the append.
		_, err := leader.node.Call(t.Context(), follower.nodeID, helloEndpoint, nil)
		must(t, err)
	}
	if _, got := nextAppend(t, follower); got.PrevLogEntry != appendGroup+1 {
		t.Errorf("Raft gets the append after %d", got.PrevLogEntry)
	}
}

func TestAppendThatIsLargerThanTheQueueArrives(t *testing.T) {
	for _, limit := range []string{"append_queue_bytes_max=65536", "append_queue_messages_max=2"} {
		// The follower's small window makes the parts wait in the leader's queue.
		leader := newTransport(t, "message_bytes_max=65536", limit)
		follower := newTransport(t, "receive_window_bytes=524288")
		request := appendOf(1, slices.Repeat([]int{30000}, 1000)...)
		// The follower waits for further parts before it responds, so the leader must not wait for it.
		request.LeaderCommitIndex = farAhead
		follower.Timeout = 100 * patience
		c, response := connect(t, leader, follower), &raft.AppendEntriesResponse{}
		f := newFuture(request, response, nil)
		go c.openStream().send(f)
		ended := inBackground(f.Error)
		for isOpen := true; isOpen; {
			select {
			case rpc := <-follower.Consumer():
				accept(rpc)
			case err := <-ended:
				must(t, err)
				isOpen = false
			}
		}
		if !response.Success {
			t.Errorf("%s: %+v", limit, response)
		}
	}
}

func TestPartThatIsRepeatedAfterItsRefusalHasTheHeader(t *testing.T) {
	const unknownPeer = 77
	leader := newTransport(t)
	s := newStream(leader, unknownPeer, flightBytesMax)
	if s.sendPart(appendOf(1, 10), 0) == nil {
		t.Fatal("the part was accepted")
	}
	if m, _ := s.encoder.encode(1, appendOf(1, 10)); len(m.Context) == 0 {
		t.Error("the header counts as sent")
	}
}

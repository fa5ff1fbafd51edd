package hawser

import (
	"bytes"
	"errors"
	"math"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// untouched returns zeros that need no memory until they are read.
func untouched(t *testing.T, size int) []byte {
	t.Helper()
	data, err := syscall.Mmap(-1, 0, size, syscall.PROT_READ,
		syscall.MAP_PRIVATE|syscall.MAP_ANON|syscall.MAP_NORESERVE)
	if err != nil {
		t.Skip("the system has no address space for the data: ", err)
	}
	t.Cleanup(func() { syscall.Munmap(data) })
	return data
}

// allocatedBy returns the number of bytes that Go allocates during work.
func allocatedBy(work func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func expectStatus(t *testing.T, err error, status Status, text string) {
	t.Helper()
	var failed *CallError
	if !errors.As(err, &failed) || failed.Status != status || !strings.Contains(failed.Text, text) {
		t.Errorf("%v instead of %v with %q", err, status, text)
	}
}

func errorOfCall(t *testing.T, call *Call) error {
	t.Helper()
	receive(t, call.Done)
	return call.Err
}

// recordingPair returns a node whose peer 2 has the endpoint "put", and the requests of "put".
func recordingPair(t *testing.T) (*Node, chan string) {
	requests := make(chan string, 16)
	a, _ := pair(t, Handler{Endpoints: map[string]func(*Request){"put": func(r *Request) {
		requests <- string(r.Data)
		r.Respond(nil)
	}}})
	return a, requests
}

// expectNoEarlierRequest checks that a new request is the first one that "put" receives.
func expectNoEarlierRequest(t *testing.T, a *Node, requests chan string) {
	t.Helper()
	if _, err := a.Call(soon(t), 2, "put", []byte("last")); err != nil {
		t.Fatal(err)
	}
	if first := receive(t, requests); first != "last" {
		t.Errorf("the peer has executed %q", first)
	}
}

var tooLargeSizes = []int{highestMessageBytesMax + 1, 1<<32 + 16}

func TestTooLargeRequestIsRefusedWithoutMemory(t *testing.T) {
	a, requests := recordingPair(t)
	for _, size := range tooLargeSizes {
		huge := untouched(t, size)
		allocated := allocatedBy(func() {
			_, err := a.Call(soon(t), 2, "put", huge)
			expectStatus(t, err, NotSent, "too large")
			_, err = a.CallWithContent(soon(t), 2, "put", huge, strings.NewReader("x"), ContentTimeouts{})
			expectStatus(t, err, NotSent, "too large")
		})
		if allocated > 1<<20 {
			t.Fatalf("%d bytes were allocated", allocated)
		}
	}
	expectNoEarlierRequest(t, a, requests)
}

func TestImpossibleRoomIsRefused(t *testing.T) {
	a, requests := recordingPair(t)
	for _, room := range []int{-1, math.MinInt, 1<<32 + 16, math.MaxInt} {
		call := a.GoAppend(2, "put", room, func(to []byte) []byte { return to }, Normal, 0)
		expectStatus(t, errorOfCall(t, call), NotSent, "negative or too large")
		call.Cancel()
	}
	expectNoEarlierRequest(t, a, requests)
}

func TestLongEndpointNameIsNotCut(t *testing.T) {
	a, requests := recordingPair(t)
	name := "put" + strings.Repeat("x", 256)
	_, err := a.CallWithContent(soon(t), 2, name, nil, strings.NewReader("x"), ContentTimeouts{})
	expectStatus(t, err, NotSent, "259 bytes")
	expectNoEarlierRequest(t, a, requests)
}

func TestTooLargeMessageIsRefusedWithoutMemory(t *testing.T) {
	terms := make(chan uint64, 16)
	a, _ := pair(t, Handler{Envelope: func(e *Envelope) { terms <- e.Message.Term }})
	refuse := func(m Message) {
		m.To = 2
		e := &Envelope{Node: 2, Message: m}
		if err := a.SendEnvelope(e); err != ErrTooLarge {
			t.Errorf("Send: %v", err)
		}
		if err := a.SendHeld(2, 0, &m); err != ErrTooLarge {
			t.Errorf("SendHeld: %v", err)
		}
		if err := a.SendSnapshotEnvelope(soon(t), e, strings.NewReader(""), 0); err != ErrTooLarge {
			t.Errorf("SendSnapshot: %v", err)
		}
		results := a.SendBatch([]Envelope{{Node: 2, Message: Message{Type: 3, Term: 1}}, {Node: 2, Message: m},
			{Node: 2, Message: Message{Type: 3, Term: 2}}})
		if !slices.Equal(results, []error{nil, ErrTooLarge, nil}) {
			t.Fatalf("SendBatch: %v", results)
		}
		if first, second := receive(t, terms), receive(t, terms); first != 1 || second != 2 {
			t.Errorf("the terms %d and %d have arrived", first, second)
		}
	}
	for _, size := range tooLargeSizes {
		huge := untouched(t, size)
		halves := []Entry{{Data: huge[:size/2]}, {Data: huge[size/2:]}}
		for _, m := range []Message{{Type: 3, Entries: halves}, {Type: 8, Context: huge},
			{Type: 7, Metadata: huge}, {Type: 7, Snapshot: huge}} {
			if allocated := allocatedBy(func() { refuse(m) }); allocated > 1<<20 {
				t.Fatalf("%d bytes were allocated", allocated)
			}
		}
	}
}

func TestModuleKnowsHighestLimitOfLibrary(t *testing.T) {
	for limit, expected := range map[uint32]error{highestMessageBytesMax: nil, highestMessageBytesMax + 1: ErrOptions} {
		node, err := New(Options{NodeID: 1, Cluster: "test"}.WithMessageBytesMax(limit), Handler{})
		if err == nil {
			node.Close()
		}
		if !errors.Is(err, expected) {
			t.Errorf("%d bytes: %v", limit, err)
		}
	}
}

func TestLimitOfEitherNodeRefusesMessagesCallsAndResponses(t *testing.T) {
	data := make([]byte, 65537)
	handler := Handler{Endpoints: map[string]func(*Request){
		"put": func(r *Request) { r.Respond(nil) },
		"get": func(r *Request) { r.Respond(data) },
	}}
	a := create(t, 1, handler, map[string]string{"message_bytes_max": "65536"})
	b := create(t, 2, handler, nil)
	must(t, errors.Join(a.SetPeer(2, b.Address()), b.SetPeer(1)))
	for from, to := range map[*Node]uint64{a: 2, b: 1} {
		must(t, errorOfCall(t, from.Go(to, "put", nil, Normal, 0)))
		m := Message{Type: MsgApp, Entries: []Entry{{Data: data}}}
		if err := from.SendEnvelope(&Envelope{Node: to, Message: m}); err != ErrTooLarge {
			t.Errorf("Send to %d: %v", to, err)
		}
		if err := from.SendHeld(to, 0, &m); err != ErrTooLarge {
			t.Errorf("SendHeld to %d: %v", to, err)
		}
		call := from.Go(to, "put", data, Normal, 0)
		if expectStatus(t, errorOfCall(t, call), NotSent, ""); call.Refusal != ErrTooLarge {
			t.Errorf("the call to %d: %v", to, call.Refusal)
		}
		expectStatus(t, errorOfCall(t, from.Go(to, "get", nil, Normal, 0)), ServerError, "")
	}
}

func TestFlowRulesCutAppendAboveLimit(t *testing.T) {
	counts := make(chan int, 8)
	a := create(t, 1, Handler{}, map[string]string{"message_bytes_max": "65536", "flow_rules": "true"})
	connect(t, a, 2, Handler{Envelope: func(e *Envelope) { counts <- len(e.Message.Entries) }})
	m := Message{Type: MsgApp, To: 2, Term: 1}
	for index := uint64(1); index <= 3; index++ {
		m.Entries = append(m.Entries, Entry{Term: 1, Index: index, Data: make([]byte, 40000)})
	}
	must(t, a.SendEnvelope(&Envelope{Node: 2, Message: m}))
	for range m.Entries {
		if count := receive(t, counts); count != 1 {
			t.Fatalf("a part has %d entries", count)
		}
	}
}

func TestSendBatchDoesNotReserveMemoryForAllMessages(t *testing.T) {
	a := create(t, 1, Handler{}, nil)
	entries := []Entry{{Data: make([]byte, 1<<20)}}
	messages := make([]Envelope, 256)
	for i := range messages {
		messages[i] = Envelope{Node: 5, Message: Message{Type: 3, Entries: entries}}
	}
	var results []error
	// The race detector makes pools drop buffers, so there can be more than one.
	if allocated := allocatedBy(func() { results = a.SendBatch(messages) }); allocated >= 256<<20 {
		t.Errorf("%d bytes were allocated", allocated)
	}
	for i := range messages {
		if results[i] != ErrUnknownPeer {
			t.Fatalf("message %d: %v", i, results[i])
		}
	}
}

func TestNegativeSnapshotSizeIsRefused(t *testing.T) {
	a, _ := pair(t, Handler{})
	err := a.SendSnapshotEnvelope(soon(t), snapshotFor(2), strings.NewReader(""), -1)
	if lost, ok := err.(*SnapshotError); !ok || !strings.Contains(lost.Text, "negative") {
		t.Error(err)
	}
}

func TestFailWithEveryStatusEndsCall(t *testing.T) {
	statuses := make(chan Status, 1)
	a, _ := pair(t, Handler{Endpoints: map[string]func(*Request){
		"fail": func(r *Request) { r.Fail(<-statuses, strings.Repeat("why", 1000)) },
	}})
	for _, status := range []Status{0, RequestError, ServerError, UnknownEndpoint, PermissionDenied,
		Unavailable, DeadlineExceeded, Cancelled, NotSent, 9, 256, 257, math.MaxUint32} {
		expected := ServerError
		if status >= RequestError && status <= PermissionDenied {
			expected = status
		}
		statuses <- status
		expectStatus(t, errorOfCall(t, a.Go(2, "fail", nil, Normal, 0)), expected, "whywhy")
	}
}

func TestTooLargeResponseEndsCall(t *testing.T) {
	responses := make(chan []byte, 1)
	a, _ := pair(t, Handler{Endpoints: map[string]func(*Request){
		"get": func(r *Request) { r.Respond(<-responses) },
	}})
	for _, size := range tooLargeSizes {
		responses <- untouched(t, size)
		allocated := allocatedBy(func() {
			err := errorOfCall(t, a.Go(2, "get", nil, Normal, 0))
			expectStatus(t, err, ServerError, "message_bytes_max")
		})
		if allocated > 1<<20 {
			t.Fatalf("%d bytes were allocated", allocated)
		}
	}
}

func TestNegativeTimeoutHasPassed(t *testing.T) {
	a, requests := recordingPair(t)
	for _, timeout := range []time.Duration{-1, -time.Hour, math.MinInt64} {
		expectStatus(t, errorOfCall(t, a.Go(2, "put", nil, Normal, timeout)), DeadlineExceeded, "")
	}
	expectNoEarlierRequest(t, a, requests)
}

func TestTimeoutOfFiftyDaysIsNotShort(t *testing.T) {
	a, _ := pair(t, Handler{Endpoints: map[string]func(*Request){"silence": func(*Request) {}}})
	long := a.Go(2, "silence", nil, Normal, (1<<32+1)*time.Millisecond)
	short := a.Go(2, "silence", nil, Normal, 50*time.Millisecond)
	expectStatus(t, errorOfCall(t, short), DeadlineExceeded, "")
	long.Cancel()
	expectStatus(t, errorOfCall(t, long), Cancelled, "")
}

func TestNegativePatienceDoesNotWait(t *testing.T) {
	messages, blocked := make(chan bool, 1), make(chan struct{})
	a, _ := pair(t, Handler{Envelope: func(*Envelope) { messages <- true; <-blocked }})
	defer close(blocked)
	a.SendEnvelope(&Envelope{Node: 2, Message: Message{Type: 3}})
	receive(t, messages)
	a.SendEnvelope(&Envelope{Node: 2, Message: Message{Type: 3}}) // The peer does not acknowledge this message.
	begin := time.Now()
	a.Shutdown(-time.Second)
	if waited := time.Since(begin); waited > 3*time.Second {
		t.Errorf("Shutdown has waited for %v", waited)
	}
}

func TestOptionThatWouldBeCutIsRefused(t *testing.T) {
	endpoint := func(name string) Handler {
		return Handler{Endpoints: map[string]func(*Request){name: nil}}
	}
	for _, c := range []struct {
		options Options
		handler Handler
	}{
		{options: Options{Cluster: "a\x00b"}},
		{options: Options{Cluster: "a\nallow_insecure_network=true"}},
		{options: Options{Cluster: "a", Listen: "127.0.0.1:0\x00"}},
		{options: Options{Cluster: "a", More: map[string]string{"compression": "on\x00"}}},
		{Options{Cluster: "a"}, endpoint("a,b")},
		{Options{Cluster: "a"}, endpoint("a\x00b")},
	} {
		c.options.NodeID = 1
		if node, err := New(c.options, c.handler); err == nil {
			node.Close()
			t.Errorf("%+v is accepted", c)
		} else if !strings.Contains(err.Error(), "NUL") {
			t.Error(err)
		}
	}
	if err := create(t, 1, Handler{}, nil).SetPeer(2, "127.0.0.1:1\x002"); err == nil {
		t.Error("an address with a NUL is accepted")
	}
}

func TestEndpointsKeepSpacesAndCanBeNil(t *testing.T) {
	echo := func(r *Request) { r.Respond(r.Data) }
	a, _ := pair(t, Handler{Endpoints: map[string]func(*Request){" a": echo, "z ": echo, "n": nil}})
	for _, name := range []string{" a", "z "} {
		if _, err := a.Call(soon(t), 2, name, nil); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
	_, err := a.Call(soon(t), 2, "n", nil)
	expectStatus(t, err, UnknownEndpoint, "")
}

// Members of released builds must find the same ids.
func TestIDsAreStable(t *testing.T) {
	for name, id := range map[string]uint64{
		"": 0xcbf29ce484222325, "foobar": 0x85944171f73967e8, "foobar\x00a": 0x85944171f73967e8} {
		if IDOf(name) != id {
			t.Errorf("%q has the id %x", name, IDOf(name))
		}
	}
}

func TestUnusableTempDirectoryStopsOnlyReceiverOfSnapshots(t *testing.T) {
	for _, directory := range []string{"/proc", filepath.Join(t.TempDir(), "missing")} {
		t.Setenv("TMPDIR", directory)
		a, b := create(t, 1, Handler{}, nil), create(t, 2, Handler{}, nil)
		if err := a.SetPeer(2, b.Address()); err != nil {
			t.Fatal(err)
		}
		var lost *SnapshotError
		err := a.SendSnapshotEnvelope(soon(t), snapshotFor(2), bytes.NewReader([]byte{1}), 1)
		if !errors.As(err, &lost) {
			t.Errorf("a snapshot to a node without a directory: %v", err)
		}
	}
	t.Setenv("TMPDIR", "/proc")
	_, err := New(Options{NodeID: 3, Cluster: "test"},
		Handler{SnapshotEnvelope: func(_ *Envelope, _ string) {}})
	if err == nil || !strings.Contains(err.Error(), "snapshot_directory") {
		t.Errorf("a node that receives snapshots: %v", err)
	}
}

func TestPayloadBytesMaxHasTheLimitsOfAMessage(t *testing.T) {
	a := create(t, 1, Handler{}, map[string]string{"message_bytes_max": "65536"})
	if bytes := a.PayloadBytesMax(2, 1); bytes != 65536-224-42 {
		t.Errorf("one entry can have %d bytes", bytes)
	}
	for _, entries := range []int{-1, highestEntriesMax} {
		if bytes := a.PayloadBytesMax(2, entries); bytes != -1 {
			t.Errorf("%d entries can have %d bytes", entries, bytes)
		}
	}
}

func TestChargeBeyondTheShareIsRefusedUntilRelease(t *testing.T) {
	a, _ := recordingPair(t)
	all := int(a.MemoryBytesMax())
	first, passes := a.Charge(2, 7, all)
	refused, passesAgain := a.Charge(2, 7, all)
	if _, small := a.Charge(2, 8, 100); !passes || passesAgain || !small {
		t.Errorf("the results are %v, %v and %v", passes, passesAgain, small)
	}
	refused.Release()
	Charge{}.Release()
	first.Release()
	if _, passes := a.Charge(2, 7, all); !passes {
		t.Error("the memory is not free after Release")
	}
}

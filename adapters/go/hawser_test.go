package hawser

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

const patience = 20 * time.Second

func create(t *testing.T, id uint64, handler Handler, more map[string]string) *Node {
	t.Helper()
	node, err := New(Options{NodeID: id, Cluster: "test", More: more}, handler)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { node.Close() })
	return node
}

// pair returns two nodes. The first one connects to the second one, which has the handler.
func pair(t *testing.T, handler Handler) (*Node, *Node) {
	t.Helper()
	b := create(t, 2, handler, map[string]string{"snapshot_directory": t.TempDir()})
	// Tests send before there is a link, and a busy machine can need seconds for it.
	a := create(t, 1, Handler{}, map[string]string{"no_link_append_ms": "20000", "no_link_urgent_ms": "20000"})
	if err := b.SetPeer(1); err != nil {
		t.Fatal(err)
	}
	if err := a.SetPeer(2, b.Address()); err != nil {
		t.Fatal(err)
	}
	return a, b
}

func snapshotFor(node uint64) *Envelope {
	return &Envelope{Node: node, Message: Message{Type: MsgSnap}}
}

func soon(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(cancel)
	return ctx
}

func receive[T any](t *testing.T, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(patience):
		t.Fatal("nothing has arrived")
	}
	return value
}

func TestMessageArrivesUnchanged(t *testing.T) {
	messages := make(chan *Message, 1)
	a, _ := pair(t, Handler{Envelope: func(e *Envelope) {
		if e.Node != 1 || e.Group != 7 {
			t.Errorf("from node %d, group %d", e.Node, e.Group)
		}
		messages <- &e.Message
	}})
	sent := Message{Type: 3, Reject: true, To: 2, From: 1, Term: 3, LogTerm: 2, Index: 9, Commit: 8,
		Context: []byte("context"), Entries: []Entry{{Term: 3, Index: 10, Data: []byte("one")}, {Term: 3, Index: 11}}}
	// Messages are accepted before the nodes are connected.
	if err := a.SendEnvelope(&Envelope{Node: 2, Group: 7, Message: sent}); err != nil {
		t.Fatal(err)
	}
	got := receive(t, messages)
	if got.Term != 3 || !got.Reject || string(got.Context) != "context" || len(got.Entries) != 2 ||
		string(got.Entries[0].Data) != "one" || got.Entries[1].Index != 11 {
		t.Errorf("received %+v", got)
	}
	if err := a.SendEnvelope(&Envelope{Node: 5, Group: 7, Message: sent}); !errors.Is(err, ErrUnknownPeer) {
		t.Errorf("Send to an unknown node: %v", err)
	}
}

func TestCallReturnsResponseOrError(t *testing.T) {
	a, _ := pair(t, Handler{Endpoints: map[string]func(*Request){
		"echo":    func(r *Request) { go r.Respond(r.Data) },
		"fail":    func(r *Request) { r.Fail(ServerError, "the disk is full") },
		"silence": func(r *Request) {},
	}})
	large := bytes.Repeat([]byte("x"), 3<<20)
	for _, request := range [][]byte{[]byte("hello"), {}, large} {
		if response, err := a.Call(soon(t), 2, "echo", request); err != nil || !bytes.Equal(response, request) {
			t.Errorf("%d bytes instead of %d, %v", len(response), len(request), err)
		}
	}
	var failed *CallError
	if _, err := a.Call(soon(t), 2, "fail", nil); !errors.As(err, &failed) || failed.Text != "the disk is full" {
		t.Errorf("fail: %v", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	time.AfterFunc(10*time.Millisecond, cancel)
	if _, err := a.Call(ctx, 2, "silence", nil); !errors.Is(err, context.Canceled) {
		t.Errorf("silence: %v", err)
	}
}

func TestNodeThatIsNoPeerCanCallOnlyJoiningEndpoints(t *testing.T) {
	respond := func(r *Request) { r.Respond(nil) }
	b, err := New(Options{NodeID: 2, Cluster: "test", JoiningEndpoints: []string{"join", "install"}}, Handler{
		Endpoints:        map[string]func(*Request){"join": respond, "get": respond},
		ContentEndpoints: map[string]func(*Request){"install": respond, "put": respond},
	})
	must(t, err)
	defer b.Close()
	a := create(t, 1, Handler{}, nil)
	must(t, a.SetPeer(2, b.Address()))
	call := func(endpoint string) error {
		_, err := a.Call(soon(t), 2, endpoint, nil)
		return err
	}
	stream := func(endpoint string) error {
		_, err := a.CallWithContent(soon(t), 2, endpoint, nil, strings.NewReader("x"), ContentTimeouts{})
		return err
	}
	must(t, errors.Join(call("join"), stream("install")))
	expectStatus(t, call("get"), PermissionDenied, "")
	expectStatus(t, stream("put"), PermissionDenied, "")
	must(t, b.SetPeer(1))
	must(t, errors.Join(call("get"), stream("put")))

	_, err = New(Options{NodeID: 3, Cluster: "test", JoiningEndpoints: []string{"missing"}}, Handler{})
	expectError(t, err, ErrOptions, "missing")
}

func TestCallsEndWhenNodeIsClosed(t *testing.T) {
	a, _ := pair(t, Handler{Endpoints: map[string]func(*Request){"silence": func(r *Request) {}}})
	call := a.Go(2, "silence", nil, Normal, 0)
	a.Close()
	receive(t, call.Done)
	if call.Err == nil {
		t.Error("the call has no error")
	}
	if err := a.SendEnvelope(&Envelope{Node: 2, Message: Message{Type: 8}}); !errors.Is(err, ErrStopped) {
		t.Errorf("Send: %v", err)
	}
}

func TestSnapshotArrivesAsFile(t *testing.T) {
	files := make(chan string, 1)
	a, _ := pair(t, Handler{SnapshotEnvelope: func(_ *Envelope, path string) { files <- path }})
	content := strings.Repeat("snapshot", 1<<18)
	snapshot := &Envelope{Node: 2, Message: Message{Type: 7, Term: 1, Index: 5}}
	if err := a.SendSnapshotEnvelope(soon(t), snapshot, strings.NewReader(content), int64(len(content))); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(receive(t, files)); err != nil || string(got) != content {
		t.Errorf("%d bytes, %v", len(got), err)
	}
	broken := io.MultiReader(strings.NewReader(content), &failingReader{})
	err := a.SendSnapshotEnvelope(soon(t), snapshot, broken, int64(len(content))+1)
	if !errors.Is(err, errBroken) {
		t.Errorf("the reader fails: %v", err)
	}
	if len(files) != 0 {
		t.Error("an incomplete snapshot has arrived")
	}
}

// The data of these snapshots is larger than all buffers on its way.
func TestSnapshotThatCannotArriveEnds(t *testing.T) {
	a, data := create(t, 1, Handler{}, nil), make([]byte, 32<<20)
	if err := a.SetPeer(2); err != nil {
		t.Fatal(err)
	}
	send := func(ctx context.Context, to uint64) error {
		ended := make(chan error, 1)
		go func() {
			ended <- a.SendSnapshotEnvelope(ctx, snapshotFor(to), bytes.NewReader(data), int64(len(data)))
		}()
		return receive(t, ended)
	}
	var lost *SnapshotError
	if err := send(soon(t), 5); !errors.As(err, &lost) {
		t.Errorf("to an unknown node: %v", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
	defer cancel()
	if err := send(ctx, 2); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("to a node that is not connected: %v", err)
	}
	a.Close()
	if err := send(soon(t), 2); !errors.Is(err, ErrStopped) {
		t.Errorf("after Close: %v", err)
	}
}

func TestMessagesAreSentTogether(t *testing.T) {
	messages, snapshots := make(chan *Message, 2), make(chan error, 1)
	b := create(t, 2, Handler{Envelope: func(e *Envelope) { messages <- &e.Message }}, nil)
	a := create(t, 1, Handler{SnapshotEnded: func(_, _ uint64, err error) { snapshots <- err }}, nil)
	if err := a.SetPeer(2, b.Address()); err != nil {
		t.Fatal(err)
	}
	results := a.SendBatch([]Envelope{
		{Node: 2, Message: Message{Type: 3, Entries: []Entry{{Data: []byte("one")}}}},
		{Node: 5, Message: Message{Type: 8}},
		{Node: 2, Message: Message{Type: 7, Snapshot: []byte("state")}}})
	if !slices.Equal(results, []error{nil, ErrUnknownPeer, nil}) {
		t.Errorf("results: %v", results)
	}
	if types := receive(t, messages).Type + receive(t, messages).Type; types != 3+7 {
		t.Errorf("the sum of the types is %d", types)
	}
	if err := receive(t, snapshots); err != nil {
		t.Error(err)
	}
}

func TestRequestCanExceedItsRoom(t *testing.T) {
	a, _ := pair(t, Handler{Endpoints: map[string]func(*Request){"echo": func(r *Request) { r.Respond(r.Data) }}})
	for _, room := range []int{0, 6, 7, 100} {
		call := a.GoAppend(2, "echo", room, func(to []byte) []byte { return append(to, "request"...) }, Normal, patience)
		if receive(t, call.Done); string(call.Response) != "request" {
			t.Errorf("room for %d bytes: %q, %v", room, call.Response, call.Err)
		}
	}
}

var errBroken = errors.New("broken")

type failingReader struct{}

func (*failingReader) Read([]byte) (int, error) { return 0, errBroken }

func TestDataArrivesBeforeItsCall(t *testing.T) {
	a, _ := pair(t, Handler{Endpoints: map[string]func(*Request){"install": func(r *Request) {
		go func() {
			data, _ := io.ReadAll(r.File)
			r.Respond(append(r.Data, data...))
		}()
	}}})
	response, err := a.CallWithContent(soon(t), 2, "install", []byte("got "), strings.NewReader("data"),
		ContentTimeouts{})
	if err != nil || string(response) != "got data" {
		t.Errorf("%q, %v", response, err)
	}
	var failed *CallError
	_, err = a.Call(soon(t), 2, "hawser.data", nil)
	if !errors.As(err, &failed) || failed.Status != RequestError {
		t.Errorf("a call without data: %v", err)
	}
}

func TestLogLinesGoToLogger(t *testing.T) {
	_, b := pair(t, Handler{})
	var mu sync.Mutex
	var text bytes.Buffer
	logger := slog.New(slog.NewTextHandler(writer(func(line []byte) {
		mu.Lock()
		defer mu.Unlock()
		text.Write(line)
	}), nil))
	connected := make(chan bool, 2)
	c, err := New(Options{NodeID: 3, Cluster: "test", Logger: logger},
		Handler{Connected: func(_ uint64, up bool, _ string) { connected <- up }})
	if err != nil {
		t.Fatal(err)
	}
	if err = c.SetPeer(2, b.Address()); err != nil {
		t.Fatal(err)
	}
	receive(t, connected)
	c.Close()
	mu.Lock()
	defer mu.Unlock()
	if !strings.Contains(text.String(), "level=INFO") || !strings.Contains(text.String(), "peer 2") {
		t.Errorf("log: %q", text.String())
	}
}

type writer func([]byte)

func (w writer) Write(line []byte) (int, error) { w(line); return len(line), nil }

func TestUnusableOptionsAreExplained(t *testing.T) {
	if _, err := New(Options{Cluster: "test"}, Handler{}); err == nil || !strings.Contains(err.Error(), "node_id") {
		t.Errorf("without an id: %v", err)
	}
}

func TestReasonsArriveAsCodes(t *testing.T) {
	reasons := make(chan Reason, 64)
	a := create(t, 1, Handler{Closed: func(_ uint64, reason Reason) { reasons <- reason }}, nil)
	call := a.Go(2, "echo", nil, Normal, patience)
	if err := errorOfCall(t, call); call.Refusal != ErrUnknownPeer {
		t.Errorf("a call to an unknown node: %v, %v", err, call.Refusal)
	}
	b := create(t, 2, Handler{}, nil)
	b.SetRemoved([]uint64{1})
	if err := a.SetPeer(2, b.Address()); err != nil {
		t.Fatal(err)
	}
	if reason := receive(t, reasons); reason != ReasonPeerRemoved {
		t.Error(reason)
	}
}

func TestCallToAddressOfAnotherNodeNamesThatNode(t *testing.T) {
	a, b := pair(t, Handler{})
	if err := a.SetPeer(3, b.Address()); err != nil {
		t.Fatal(err)
	}
	// The second call ends without another attempt to connect.
	for i := 0; i < 2; i++ {
		call := a.Go(3, "echo", nil, Normal, patience)
		if err := errorOfCall(t, call); call.OtherNode != 2 {
			t.Errorf("node %d: %v", call.OtherNode, err)
		}
	}
}

package hawser

import (
	"context"
	"errors"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"
)

// inBackground runs work on another goroutine, and returns a channel for its result.
func inBackground(work func() error) chan error {
	result := make(chan error, 1)
	go func() { result <- work() }()
	return result
}

// triggered returns a node and a function that makes its handler run work. The node has the peer 1,
// whose endpoint "silence" never responds.
func triggered(t *testing.T, work func(*Node)) (node *Node, trigger func()) {
	t.Helper()
	self := make(chan *Node, 1)
	node, err := New(Options{NodeID: 2, Cluster: "test"}, Handler{
		Envelope: func(*Envelope) {
			select {
			case n := <-self:
				work(n)
			default:
				t.Error("the handler was called again")
			}
		}})
	if err != nil {
		t.Fatal(err)
	}
	self <- node
	t.Cleanup(func() { receive(t, inBackground(node.Close)) })
	peer := create(t, 1, Handler{Endpoints: map[string]func(*Request){
		"silence": func(*Request) {}, "echo": func(r *Request) { r.Respond(nil) }}}, nil)
	if err = errors.Join(node.SetPeer(1), peer.SetPeer(2, node.Address())); err != nil {
		t.Fatal(err)
	}
	if _, err = node.Call(soon(t), 1, "echo", nil); err != nil {
		t.Fatal(err)
	}
	return node, func() { peer.SendEnvelope(&Envelope{Node: 2, Message: Message{Type: 3}}) }
}

func TestHandlerCanCloseItsNode(t *testing.T) {
	proceed, closed := make(chan struct{}), make(chan error, 1)
	node, trigger := triggered(t, func(n *Node) { <-proceed; closed <- n.Close() })
	call := node.Go(1, "silence", nil, Normal, 0)
	trigger()
	trigger()
	close(proceed)
	receive(t, closed)
	if errorOfCall(t, call) == nil {
		t.Error("the call has no error")
	}
}

func TestHandlerThatWaitsForItsNodeEndsWithItsContext(t *testing.T) {
	results := make(chan error, 2)
	node, trigger := triggered(t, func(n *Node) {
		brief := func() context.Context {
			ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
			t.Cleanup(cancel)
			return ctx
		}
		_, err := n.Call(brief(), 1, "echo", nil)
		results <- err
		results <- n.SendSnapshotEnvelope(brief(), snapshotFor(1), strings.NewReader("x"), 1)
	})
	trigger()
	for i := 0; i < cap(results); i++ {
		if err := receive(t, results); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
	}
	if _, err := node.Call(soon(t), 1, "echo", nil); err != nil {
		t.Error(err)
	}
}

func TestCloseEndsCallForWhichHandlerWaits(t *testing.T) {
	calls := make(chan *Call, 1)
	node, trigger := triggered(t, func(n *Node) {
		call := n.Go(1, "silence", nil, Normal, 0)
		calls <- call
		<-call.Done
	})
	trigger()
	call := receive(t, calls)
	receive(t, inBackground(node.Close))
	if err := errorOfCall(t, call); !errors.Is(err, ErrStopped) {
		t.Error(err)
	}
}

func TestGoexitInHandlerStopsNode(t *testing.T) {
	node, trigger := triggered(t, func(*Node) { runtime.Goexit() })
	call := node.Go(1, "silence", nil, Normal, 0)
	trigger()
	err := errorOfCall(t, call)
	if !errors.Is(err, ErrStopped) || !strings.Contains(err.Error(), "Goexit") {
		t.Error(err)
	}
	if err = node.SendEnvelope(&Envelope{Node: 1, Message: Message{Type: 8}}); err != ErrStopped || node.Connected(1) {
		t.Errorf("the node seems to run: %v", err)
	}
}

func TestConcurrentClosesReturnAfterHandler(t *testing.T) {
	running, proceed := make(chan struct{}), make(chan struct{})
	node, trigger := triggered(t, func(*Node) { close(running); <-proceed })
	trigger()
	receive(t, running)
	call := node.Go(1, "silence", nil, Normal, 0)
	closes := []chan error{inBackground(node.Close), inBackground(node.Close),
		inBackground(func() error { node.Shutdown(time.Millisecond); return nil })}
	receive(t, call.Done)
	for _, closed := range closes {
		if len(closed) > 0 {
			t.Error("Close has returned while the handler runs")
		}
	}
	close(proceed)
	for _, closed := range closes {
		receive(t, closed)
	}
}

func TestCloseRemovesDataWithoutCall(t *testing.T) {
	directory := t.TempDir()
	a := create(t, 1, Handler{}, nil)
	b := create(t, 2, Handler{}, map[string]string{"snapshot_directory": directory})
	if err := a.SetPeer(2, b.Address()); err != nil {
		t.Fatal(err)
	}
	const groupOfData = 1<<64 - 1
	e := &Envelope{Node: 2, Group: groupOfData, Message: Message{Type: 7}}
	err := a.SendSnapshotEnvelope(soon(t), e, strings.NewReader("x"), 1)
	if err != nil {
		t.Fatal(err)
	}
	b.Close()
	if files, err := os.ReadDir(directory); err != nil || len(files) > 0 {
		t.Errorf("files: %v, %v", files, err)
	}
}

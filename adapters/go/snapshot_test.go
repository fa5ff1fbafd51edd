package hawser

import (
	"bytes"
	"context"
	"errors"
	"io"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

type readerFunc func([]byte) (int, error)

func (r readerFunc) Read(to []byte) (int, error) { return r(to) }

// stalledReader returns a reader that blocks until the test ends, and a channel that is closed by
// its first Read. A second Read panics.
func stalledReader(t *testing.T) (io.Reader, chan struct{}) {
	reading, released := make(chan struct{}), make(chan struct{})
	t.Cleanup(func() { close(released) })
	return readerFunc(func([]byte) (int, error) {
		close(reading)
		<-released
		return 1, nil
	}), reading
}

func sendInBackground(ctx context.Context, from *Node, data io.Reader, size int64) chan error {
	return inBackground(func() error {
		return from.SendSnapshotEnvelope(ctx, snapshotFor(2), data, size)
	})
}

func TestStalledSnapshotEndsWithContext(t *testing.T) {
	a, _ := pair(t, Handler{})
	data, reading := stalledReader(t)
	ctx, cancel := context.WithCancel(context.Background())
	ended := sendInBackground(ctx, a, data, 1000)
	receive(t, reading)
	cancel()
	if err := receive(t, ended); err != context.Canceled {
		t.Error(err)
	}
	if err := receive(t, sendInBackground(soon(t), a, strings.NewReader("x"), 1)); err != nil {
		t.Errorf("the next snapshot: %v", err)
	}
}

func TestEarlierSnapshotIsSupersededAndMakesNoGroupUnreachable(t *testing.T) {
	a := create(t, 1, Handler{Unreachable: func(_, _ uint64) { t.Error("Unreachable is called") }}, nil)
	connect(t, a, 2, Handler{})
	data, reading := stalledReader(t)
	earlier := sendInBackground(soon(t), a, data, 1000)
	receive(t, reading)
	must(t, receive(t, sendInBackground(soon(t), a, strings.NewReader("x"), 1)))
	if err := receive(t, earlier); err != ErrSuperseded {
		t.Error(err)
	}
}

func TestEarlierSnapshotIsSupersededEvenIfItsContextEnds(t *testing.T) {
	a := create(t, 1, Handler{}, nil)
	must(t, a.SetPeer(2))
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var ended []chan error
	for len(ended) < 2 {
		data, reading := stalledReader(t)
		ended = append(ended, sendInBackground(ctx, a, data, 1000))
		receive(t, reading)
	}
	cancel()
	earlier, later := receive(t, ended[0]), receive(t, ended[1])
	if earlier != ErrSuperseded || later != context.Canceled {
		t.Errorf("the results are %v, and %v", earlier, later)
	}
}

func TestStalledSnapshotEndsWithNodeOrPeer(t *testing.T) {
	for _, end := range []func(*Node){func(n *Node) { n.Close() }, func(n *Node) { n.RemovePeer(2) }} {
		a, _ := pair(t, Handler{})
		data, reading := stalledReader(t)
		ended := sendInBackground(context.Background(), a, data, 1000)
		receive(t, reading)
		receive(t, inBackground(func() error { end(a); return nil }))
		var lost *SnapshotError
		if err := receive(t, ended); !errors.As(err, &lost) && err != ErrStopped {
			t.Error(err)
		}
	}
}

func TestSnapshotEndsWithContextWhileHandlerBlocks(t *testing.T) {
	running, proceed := make(chan struct{}), make(chan struct{})
	node, trigger := triggered(t, func(*Node) { close(running); <-proceed })
	defer close(proceed)
	trigger()
	receive(t, running)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
	defer cancel()
	ended := inBackground(func() error {
		return node.SendSnapshotEnvelope(ctx, snapshotFor(1), strings.NewReader("x"), 1)
	})
	if err := receive(t, ended); err != context.DeadlineExceeded {
		t.Error(err)
	}
}

// The race detector reports a Read that overlaps the next attempt.
func TestReaderThatDoesNotStallIsFreeAfterCancellation(t *testing.T) {
	a, _ := pair(t, Handler{})
	content := bytes.NewReader(make([]byte, 4<<20))
	var running atomic.Int32
	for attempt := 0; attempt < 20; attempt++ {
		ctx, cancel := context.WithCancel(context.Background())
		data := readerFunc(func(to []byte) (int, error) {
			running.Add(1)
			defer running.Add(-1)
			cancel()
			runtime.Gosched()
			return content.Read(to)
		})
		err := receive(t, sendInBackground(ctx, a, data, content.Size()))
		if err != context.Canceled || running.Load() != 0 {
			t.Fatalf("%v, and %d reads run", err, running.Load())
		}
		content.Seek(0, io.SeekStart)
	}
	if err := receive(t, sendInBackground(soon(t), a, content, content.Size())); err != nil {
		t.Error(err)
	}
}

func TestFailedReaderEndsSnapshotToAbsentPeer(t *testing.T) {
	a := create(t, 1, Handler{}, nil)
	if err := a.SetPeer(2); err != nil {
		t.Fatal(err)
	}
	for reason, data := range map[string]io.Reader{
		"broken":         &failingReader{},
		"unexpected EOF": strings.NewReader("short"),
		"Goexit":         readerFunc(func([]byte) (int, error) { runtime.Goexit(); return 0, nil }),
	} {
		err := receive(t, sendInBackground(context.Background(), a, data, 1000))
		if err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("%v instead of %s", err, reason)
		}
	}
}

func TestErrorWithLastBytesKeepsSnapshotFromArriving(t *testing.T) {
	terms := make(chan uint64, 2)
	a, _ := pair(t, Handler{SnapshotEnvelope: func(e *Envelope, _ string) { terms <- e.Message.Term }})
	data := readerFunc(func(to []byte) (int, error) { return len(to), errBroken })
	if err := receive(t, sendInBackground(soon(t), a, data, 1000)); !errors.Is(err, errBroken) {
		t.Error(err)
	}
	e := &Envelope{Node: 2, Message: Message{Type: 7, Term: 2}}
	err := a.SendSnapshotEnvelope(soon(t), e, strings.NewReader("x"), 1)
	if err != nil || receive(t, terms) != 2 {
		t.Errorf("the good snapshot is not the first to arrive: %v", err)
	}
}

func TestResultOfSendDoesNotEndSendSnapshot(t *testing.T) {
	results := make(chan error, 1)
	a := create(t, 1, Handler{SnapshotEnded: func(_, _ uint64, err error) { results <- err }}, nil)
	if err := a.SetPeer(2, create(t, 2, Handler{}, nil).Address()); err != nil {
		t.Fatal(err)
	}
	data, reading := stalledReader(t)
	ctx, cancel := context.WithCancel(context.Background())
	ended := sendInBackground(ctx, a, data, 1000)
	receive(t, reading)
	if err := errors.Join(a.SendEnvelope(snapshotFor(2)), receive(t, results)); err != nil {
		t.Error(err)
	}
	cancel()
	if err := receive(t, ended); err != context.Canceled {
		t.Error(err)
	}
}

func TestTwoNodesSendDataToThirdAtOnce(t *testing.T) {
	a, b := pair(t, Handler{Endpoints: map[string]func(*Request){"put": func(r *Request) {
		// With the race detector, reading all of the file can block the event loop for seconds.
		first, _ := io.ReadAll(io.LimitReader(r.File, 1))
		r.Respond(first)
	}}})
	c := create(t, 3, Handler{}, nil)
	if err := errors.Join(b.SetPeer(3), c.SetPeer(2, b.Address())); err != nil {
		t.Fatal(err)
	}
	const size = 32 << 20 // More than the sender buffers, so the receiver has opened the transfer.
	put := func(from *Node, first string, rest io.Reader) error {
		data := io.MultiReader(strings.NewReader(first), rest)
		response, err := from.CallWithContent(soon(t), 2, "put", nil, data, ContentTimeouts{})
		if err == nil && string(response) != first {
			return errors.New("the data of another node has arrived")
		}
		return err
	}
	lastByte := readerFunc(func([]byte) (int, error) { return 1, put(c, "c", strings.NewReader("")) })
	rest := io.MultiReader(bytes.NewReader(make([]byte, size-2)), io.LimitReader(lastByte, 1))
	if err := put(a, "a", rest); err != nil {
		t.Error(err)
	}
}

func TestLostSnapshotOfSendDoesNotEndSendSnapshot(t *testing.T) {
	results := make(chan error, 1)
	a := create(t, 1, Handler{SnapshotEnded: func(_, _ uint64, err error) { results <- err }}, nil)
	must(t, a.SetPeer(2))
	must(t, a.SendEnvelope(snapshotFor(2))) // It expires, because the peer is away.
	data, writer := io.Pipe()
	ended := sendInBackground(soon(t), a, data, 1)
	select {
	case err := <-ended:
		t.Fatal("SendSnapshot has the result of Send: ", err)
	case err := <-results:
		if err == nil {
			t.Fatal("the snapshot of Send has arrived")
		}
	case <-time.After(patience):
		t.Fatal("the snapshot of Send has no result")
	}
	must(t, a.SetPeer(2, create(t, 2, Handler{}, nil).Address()))
	go writer.Write([]byte("x"))
	must(t, receive(t, ended))
}

func TestFailedSendSnapshotMakesItsGroupUnreachable(t *testing.T) {
	groups := make(chan uint64, 1)
	a := create(t, 1, Handler{
		Unreachable:   func(_, group uint64) { groups <- group },
		SnapshotEnded: func(_, _ uint64, err error) { t.Error("SnapshotEnded is called: ", err) },
	}, nil)
	e := &Envelope{Node: 2, Group: 9, Message: Message{Type: MsgSnap}}
	err := a.SendSnapshotEnvelope(soon(t), e, strings.NewReader("x"), 1)
	lost, ok := err.(*SnapshotError)
	if !ok || !strings.HasPrefix(lost.Text, "not_sent: ") || receive(t, groups) != 9 {
		t.Error(err)
	}
}

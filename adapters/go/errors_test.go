package hawser_test

// Programs tell errors apart by their type, with == and with errors.Is.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"hawser"
)

const longTime = 20 * time.Second

var errOfReader = errors.New("the reader is broken")

// kindOf returns all that a program can learn about an error without reading its text.
func kindOf(err error) string {
	var kinds []string
	for name, known := range map[string]error{
		"ErrUnknownPeer": hawser.ErrUnknownPeer, "ErrNotConnected": hawser.ErrNotConnected,
		"ErrQueueFull": hawser.ErrQueueFull, "ErrStopped": hawser.ErrStopped,
		"ErrTooLarge": hawser.ErrTooLarge, "ErrMalformed": hawser.ErrMalformed,
		"Canceled": context.Canceled, "DeadlineExceeded": context.DeadlineExceeded,
		"ErrUnexpectedEOF": io.ErrUnexpectedEOF, "errOfReader": errOfReader, "nil": nil,
	} {
		if err == known {
			kinds = append(kinds, name)
		} else if errors.Is(err, known) {
			kinds = append(kinds, "wraps "+name)
		}
	}
	var failed *hawser.CallError
	if errors.As(err, &failed) {
		isPlain := err == failed && *failed == hawser.CallError{Status: failed.Status, Text: failed.Text}
		kinds = append(kinds, fmt.Sprint(wrapsUnless(isPlain), "CallError: ", failed.Status))
	}
	var lost *hawser.SnapshotError
	if errors.As(err, &lost) {
		kinds = append(kinds, wrapsUnless(err == lost)+"SnapshotError")
	}
	return strings.Join(kinds, ", ")
}

func wrapsUnless(isItself bool) string {
	if isItself {
		return ""
	}
	return "wraps "
}

// scene is node 1, which is connected with node 2. Its methods return the error of an operation.
type scene struct {
	ctx      context.Context
	cancel   context.CancelFunc
	from, to *hawser.Node
	onHold   func() // Runs when the endpoint "hold", which never responds, has a request.
}

func newScene(t *testing.T, directory string) *scene {
	s := &scene{}
	s.ctx, s.cancel = context.WithTimeout(context.Background(), longTime)
	t.Cleanup(s.cancel)
	create := func(id uint64) *hawser.Node {
		node, err := hawser.New(hawser.Options{
			NodeID: id, Cluster: "errors", Logger: slog.New(slog.NewTextHandler(io.Discard, nil)),
			More: map[string]string{"snapshot_directory": directory, "message_bytes_max": "1048576"},
		}, hawser.Handler{Endpoints: map[string]func(*hawser.Request){
			"ok":     func(r *hawser.Request) { r.Respond(nil) },
			"refuse": func(r *hawser.Request) { r.Fail(hawser.RequestError, "no") },
			"fail":   func(r *hawser.Request) { r.Fail(hawser.ServerError, "no") },
			"hold":   func(*hawser.Request) { go s.onHold() },
		}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { node.Close() })
		return node
	}
	s.from, s.to = create(1), create(2)
	// Node 3 is refused, because node 2 is at its address.
	err := errors.Join(s.to.SetPeer(1), s.from.SetPeer(2, s.to.Address()), s.from.SetPeer(3, s.to.Address()))
	if err = errors.Join(err, s.call(2, "ok")); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *scene) call(node uint64, endpoint string) error {
	_, err := s.from.Call(s.ctx, node, endpoint, nil)
	return err
}

func (s *scene) callWithContent(node uint64, endpoint string) error {
	_, err := s.from.CallWithContent(s.ctx, node, endpoint, nil, strings.NewReader("data"), hawser.ContentTimeouts{})
	return err
}

func (s *scene) transferContent(node uint64, data io.Reader) error {
	_, err := s.from.CallWithContent(s.ctx, node, "ok", nil, data, hawser.ContentTimeouts{})
	return err
}

func (s *scene) transferSnapshot(node uint64, data io.Reader, size int64) error {
	return s.from.SendSnapshotEnvelope(s.ctx, &hawser.Envelope{Node: node, Message: hawser.Message{Type: 7}}, data, size)
}

func (s *scene) stopSender()   { s.from.Close() }
func (s *scene) stopReceiver() { s.to.Close() }
func (s *scene) removePeer()   { s.from.RemovePeer(2) }
func (s *scene) cancelCtx()    { s.cancel() }

// expectKind runs an operation in a new scene.
func expectKind(t *testing.T, name, kind string, operation func(*scene) error) {
	t.Run(name, func(t *testing.T) {
		if err := operation(newScene(t, t.TempDir())); kindOf(err) != kind {
			t.Errorf("%q instead of %q: %v", kindOf(err), kind, err)
		}
	})
}

func TestErrorsOfSendKeepTheirKind(t *testing.T) {
	s := newScene(t, t.TempDir())
	expect := func(kind string, m hawser.Message) {
		e := hawser.Envelope{Node: m.To, Message: m}
		one, all := s.from.SendEnvelope(&e), s.from.SendBatch([]hawser.Envelope{e})
		if kindOf(one) != kind || len(all) != 1 || kindOf(all[0]) != kind {
			t.Errorf("%v and %v instead of %s", one, all, kind)
		}
	}
	expect("ErrUnknownPeer", hawser.Message{Type: 8, To: 9})
	expect("ErrMalformed", hawser.Message{Type: 0, To: 2})
	expect("ErrTooLarge", hawser.Message{
		Type: 3, To: 2, Entries: []hawser.Entry{{Data: make([]byte, 2<<20)}}})
	s.stopSender()
	expect("ErrStopped", hawser.Message{Type: 8, To: 2})
}

func TestErrorsOfCallsKeepTheirKind(t *testing.T) {
	for name, call := range map[string]func(*scene, uint64, string) error{
		"Call": (*scene).call, "CallWithContent": (*scene).callWithContent} {
		for endpoint, kind := range map[string]string{
			"refuse": "CallError: request error", "fail": "CallError: server error",
			"missing": "CallError: unknown endpoint",
		} {
			expectKind(t, name+"/"+endpoint, kind, func(s *scene) error { return call(s, 2, endpoint) })
		}
		held := func(event string, kind string, happen func(*scene)) {
			expectKind(t, name+"/"+event, kind, func(s *scene) error {
				s.onHold = func() { happen(s) }
				return call(s, 2, "hold")
			})
		}
		held("context ends", "Canceled", (*scene).cancelCtx)
		held("peer is removed", "CallError: unavailable", (*scene).removePeer)
		held("receiver stops", "CallError: unavailable", (*scene).stopReceiver)
		held("sender stops", "CallError: unavailable", (*scene).stopSender)
		expectKind(t, name+"/stopped", "ErrStopped", func(s *scene) error {
			s.stopSender()
			return call(s, 2, "ok")
		})
	}
}

func TestErrorsOfGoKeepTheirKind(t *testing.T) {
	s := newScene(t, t.TempDir())
	s.onHold = func() {}
	expect := func(name, kind string, call *hawser.Call) {
		if <-call.Done; kindOf(call.Err) != kind {
			t.Errorf("%s: %q instead of %q: %v", name, kindOf(call.Err), kind, call.Err)
		}
	}
	start := func(node uint64, endpoint string, bytes int) *hawser.Call {
		return s.from.Go(node, endpoint, make([]byte, bytes), hawser.Normal, longTime)
	}
	expect("unknown peer", "CallError: not sent", start(9, "ok", 0))
	expect("refused", "CallError: not sent", start(3, "ok", 0))
	expect("large request", "CallError: not sent", start(2, "ok", 2<<20))
	expect("no name", "CallError: not sent", start(2, "", 0))
	expect("long name", "CallError: not sent", start(2, strings.Repeat("n", 65), 0))
	expect("unknown lane", "ErrMalformed", s.from.Go(2, "ok", nil, 9, longTime))
	expect("timeout", "CallError: deadline exceeded",
		s.from.Go(2, "hold", nil, hawser.Normal, time.Millisecond))
	cancelled := start(2, "hold", 0)
	cancelled.Cancel()
	expect("cancelled", "CallError: cancelled", cancelled)
}

// endless calls a function before it provides its first bytes.
type endless struct{ first func() }

func (e *endless) Read(to []byte) (int, error) {
	if e.first != nil {
		e.first()
		e.first = nil
	}
	return len(to), nil
}

func TestErrorsOfContentKeepTheirKind(t *testing.T) {
	expect := func(what, kind string, node uint64, data io.Reader) {
		expectKind(t, what, kind, func(s *scene) error { return s.transferContent(node, data) })
	}
	expect("unknown peer", "CallError: not sent", 9, strings.NewReader("data"))
	expect("refused", "CallError: not sent", 3, strings.NewReader("data"))
	expect("broken reader", "wraps errOfReader", 2, iotest.ErrReader(errOfReader))
	expectKind(t, "context ends", "Canceled", func(s *scene) error {
		return s.transferContent(2, &endless{s.cancelCtx})
	})
	expectKind(t, "peer is removed", "CallError: unavailable", func(s *scene) error {
		const started = 32 << 20 // More than the sender buffers.
		return s.transferContent(2, io.MultiReader(io.LimitReader(&endless{}, started), &endless{s.removePeer}))
	})
	err := newScene(t, "").transferContent(2, strings.NewReader("data"))
	if !strings.HasPrefix(kindOf(err), "CallError") {
		t.Errorf("to a node without a directory: %q: %v", kindOf(err), err)
	}
}

func TestErrorsOfSnapshotsKeepTheirKind(t *testing.T) {
	expect := func(what, kind string, node uint64, data io.Reader, size int64) {
		expectKind(t, what, kind, func(s *scene) error { return s.transferSnapshot(node, data, size) })
	}
	expect("unknown peer", "SnapshotError", 9, strings.NewReader("data"), 4)
	expect("refused", "SnapshotError", 3, strings.NewReader("data"), 4)
	expect("negative size", "SnapshotError", 2, strings.NewReader("data"), -1)
	expect("short data", "wraps ErrUnexpectedEOF", 2, strings.NewReader("data"), 5)
	expect("broken reader", "wraps errOfReader", 2, iotest.ErrReader(errOfReader), 4)
	during := func(event, kind string, happen func(*scene)) {
		expectKind(t, event, kind, func(s *scene) error {
			return s.transferSnapshot(2, &endless{func() { happen(s) }}, 1<<40)
		})
	}
	during("context ends", "Canceled", (*scene).cancelCtx)
	during("peer is removed", "SnapshotError", (*scene).removePeer)
	err := newScene(t, "").transferSnapshot(2, strings.NewReader("data"), 4)
	if kindOf(err) != "SnapshotError" {
		t.Errorf("to a node without a directory: %q: %v", kindOf(err), err)
	}
	expectKind(t, "not a MsgSnap", "ErrMalformed", func(s *scene) error {
		e := &hawser.Envelope{Node: 2, Message: hawser.Message{Type: 3}}
		return s.from.SendSnapshotEnvelope(s.ctx, e, strings.NewReader(""), 0)
	})
}

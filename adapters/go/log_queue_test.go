package hawser

import (
	"errors"
	"log/slog"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func loggerOf(write func(line string)) *slog.Logger {
	return slog.New(slog.NewTextHandler(writer(func(line []byte) { write(string(line)) }), nil))
}

func TestBrokenLoggerStopsNeitherCallsNorClose(t *testing.T) {
	released := make(chan struct{})
	defer close(released)
	_, b := pair(t, Handler{Endpoints: map[string]func(*Request){
		"echo": func(r *Request) { r.Respond(nil) }}})
	for i, fault := range []func(){func() { <-released }, func() { panic("log") }, runtime.Goexit} {
		fault := fault // The logger can outlive the iteration.
		var used atomic.Bool
		logger := loggerOf(func(string) { used.Store(true); fault() })
		a, err := New(Options{NodeID: uint64(10 + i), Cluster: "test", Logger: logger}, Handler{})
		if err != nil {
			t.Fatal(err)
		}
		if err = errors.Join(b.SetPeer(uint64(10+i)), a.SetPeer(2, b.Address())); err != nil {
			t.Fatal(err)
		}
		if _, err = a.Call(soon(t), 2, "echo", nil); err != nil {
			t.Fatalf("fault %d: %v", i, err)
		}
		receive(t, inBackground(a.Close))
		if !used.Load() {
			t.Errorf("fault %d: the logger was not called", i)
		}
	}
}

func TestLinesForBlockedLoggerAreDroppedAndCounted(t *testing.T) {
	lines := make(chan string)
	blocked := make(chan struct{}, 2*queuedLinesMax)
	q := &logQueue{to: loggerOf(func(line string) { blocked <- struct{}{}; lines <- line })}
	q.add(0, "kept")
	receive(t, blocked)
	for i := 0; i < queuedLinesMax+7; i++ {
		q.add(0, "kept")
	}
	for i := 0; i < 1+queuedLinesMax; i++ {
		if line := receive(t, lines); !strings.Contains(line, "kept") {
			t.Fatalf("line %d: %s", i, line)
		}
	}
	if line := receive(t, lines); !strings.Contains(line, `WARN msg="7 log lines were dropped`) {
		t.Error(line)
	}
}

func TestLinesForPanickingLoggerAreCounted(t *testing.T) {
	lines := make(chan string, 4)
	q := &logQueue{to: loggerOf(func(line string) {
		if strings.Contains(line, "bad") {
			panic("log")
		}
		lines <- line
	})}
	q.add(0, "bad")
	if line := receive(t, lines); !strings.Contains(line, "1 log lines were dropped") {
		t.Error(line)
	}
}

func TestSlowLoggerHasItsLinesWhenCloseReturns(t *testing.T) {
	var written atomic.Bool
	logger := loggerOf(func(line string) {
		time.Sleep(20 * time.Millisecond) // Close takes less than that.
		if strings.Contains(line, "is refused") {
			written.Store(true)
		}
	})
	node, err := New(Options{NodeID: 1, Cluster: "test", Logger: logger}, Handler{})
	if err != nil {
		t.Fatal(err)
	}
	node.SendEnvelope(&Envelope{Node: 2, Message: Message{Type: 8, Context: untouched(t, highestMessageBytesMax+1)}})
	node.Close()
	if !written.Load() {
		t.Error("the line is missing")
	}
}

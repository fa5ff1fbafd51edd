package hashicorp

import (
	"bytes"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

func expectError(t *testing.T, work func() error) {
	t.Helper()
	ended := make(chan error, 1)
	go func() { ended <- work() }()
	select {
	case err := <-ended:
		if err == nil {
			t.Error("there is no error")
		}
	case <-time.After(patience):
		t.Fatal("the request waits")
	}
}

func requestVoteOfMissingServer(transport *Transport) error {
	return transport.RequestVote("", "127.0.0.1:1", &raft.RequestVoteRequest{},
		&raft.RequestVoteResponse{})
}

type brokenWriter func()

func (fault brokenWriter) Write([]byte) (int, error) { fault(); return 0, nil }

func TestBrokenLoggerDoesNotStopRequests(t *testing.T) {
	released := make(chan struct{})
	defer close(released)
	for _, fault := range []brokenWriter{func() { <-released }, func() { panic("log") }} {
		logger := slog.New(slog.NewTextHandler(fault, nil))
		transport, err := New("127.0.0.1:0", hawser.Options{Cluster: "test", Logger: logger})
		if err != nil {
			t.Fatal(err)
		}
		transport.Timeout = time.Millisecond
		expectError(t, func() error {
			defer transport.Close()
			return requestVoteOfMissingServer(transport)
		})
	}
}

func TestRequestToMissingServerEndsWithEveryTimeout(t *testing.T) {
	transport := newTransport(t)
	for _, transport.Timeout = range []time.Duration{0, -time.Second} {
		expectError(t, func() error { return requestVoteOfMissingServer(transport) })
	}
}

func TestSnapshotToMissingServerFails(t *testing.T) {
	t.Parallel()
	transport := newTransport(t)
	expectError(t, func() error {
		return transport.InstallSnapshot("", "127.0.0.1:1", &raft.InstallSnapshotRequest{Size: 5},
			&raft.InstallSnapshotResponse{}, bytes.NewReader(make([]byte, 5)))
	})
}

type linesWriter chan string

func (w linesWriter) Write(line []byte) (int, error) { w <- string(line); return len(line), nil }

func TestOptionsWithoutEffectAreLogged(t *testing.T) {
	for name, value := range map[string]string{"merge_runs": "true", "message_entries_max": "1"} {
		lines, options := make(linesWriter, 16), testOptions(t, name+"="+value)
		options.Logger = slog.New(slog.NewTextHandler(lines, &slog.HandlerOptions{Level: slog.LevelWarn}))
		transport, err := New("127.0.0.1:0", options)
		must(t, err)
		if line := receive(t, lines); !strings.Contains(line, "option="+name) {
			t.Error(line)
		}
		must(t, transport.Close())
	}
}

func sendHeartbeat(from, to *Transport, term uint64) error {
	return from.AppendEntries("", to.LocalAddr(), &raft.AppendEntriesRequest{Term: term},
		&raft.AppendEntriesResponse{})
}

func isOnEventLoop() bool {
	trace := make([]byte, 8192)
	return bytes.Contains(trace[:runtime.Stack(trace, false)], []byte("hawser.(*Node).run("))
}

func TestOnlyRepeatedHeartbeatIsHandledOnEventLoop(t *testing.T) {
	leader, follower := newPair(t)
	follower.own.Store(&ownServer{})
	onLoop := make(chan bool, 1)
	follower.SetHeartbeatHandler(func(rpc raft.RPC) {
		onLoop <- isOnEventLoop()
		rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
	})
	for term := uint64(1); term <= 3; term++ {
		must(t, sendHeartbeat(leader, follower, term))
		if <-onLoop {
			t.Error("the event loop waits while Raft writes the term", term)
		}
		until(t, "the event loop handles a repetition", func() bool {
			must(t, sendHeartbeat(leader, follower, term))
			return <-onLoop
		})
	}
}

// Raft's handler calls EncodePeer, and thus a provider or a wrapper, which can block.
func TestHeartbeatIsNotHandledOnEventLoopWithCodeOfProgram(t *testing.T) {
	for name, own := range map[string]*ownServer{"provider": {}, "wrapper": {isWrapped: true}, "raft.NewRaft": nil} {
		leader, follower := newPair(t)
		if follower.own.Store(own); name == "provider" {
			follower.ServerAddressProvider = addressesByID{}
		}
		follower.SetHeartbeatHandler(func(rpc raft.RPC) {
			if isOnEventLoop() {
				t.Errorf("%s: the event loop calls the handler", name)
			}
			rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
		})
		for range 100 {
			must(t, sendHeartbeat(leader, follower, 1))
		}
	}
}

func TestHeartbeatHandlerCanRespondAfterItHasReturned(t *testing.T) {
	leader, follower := newPair(t)
	follower.own.Store(&ownServer{})
	returned := make(chan raft.RPC, 1)
	wasOnLoop := false
	follower.SetHeartbeatHandler(func(rpc raft.RPC) {
		wasOnLoop = isOnEventLoop()
		returned <- rpc
	})
	until(t, "the event loop handles a repetition", func() bool {
		ended := inBackground(func() error { return sendHeartbeat(leader, follower, 1) })
		rpc := receive(t, returned)
		// The response to another call shows that the event loop has gone on.
		<-leader.node.Go(connect(t, leader, follower).node, helloEndpoint, nil, 0, patience).Done
		rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
		must(t, receive(t, ended))
		return wasOnLoop
	})
}

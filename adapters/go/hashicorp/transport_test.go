package hashicorp

import (
	"context"
	"errors"
	"log/slog"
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
	transport := newTransport(t).(*Transport)
	defer transport.Close()
	for _, transport.Timeout = range []time.Duration{0, -time.Second} {
		expectError(t, func() error { return requestVoteOfMissingServer(transport) })
	}
}

func TestAppendsThatRaftDoesNotTakeLeaveEventLoopRunning(t *testing.T) {
	leader, follower := newTransport(t).(*Transport), newTransport(t).(*Transport)
	defer leader.Close()
	defer follower.Close()
	node, request := leader.peer(follower.LocalAddr()), encode(nil, &raft.AppendEntriesRequest{})
	for range 1100 {
		leader.node.Go(node, "append", request, hawser.Normal, 0)
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var failed *hawser.CallError
	_, err := leader.node.Call(ctx, node, "append", request)
	if !errors.As(err, &failed) || !strings.Contains(failed.Text, "too many appends") {
		t.Error(err)
	}
}

func TestEntryTypeAbove255IsRefused(t *testing.T) {
	data := put(encode(nil, &raft.AppendEntriesRequest{}), []uint64{1, 1, 256, 0, 0}, nil, nil)
	if decode(data, nil, &raft.AppendEntriesRequest{}) == nil {
		t.Error("the entry is accepted as a command")
	}
}

func TestServerWithoutPlaceForSnapshotsDoesNotStart(t *testing.T) {
	t.Setenv("TMPDIR", "/proc")
	_, err := New("127.0.0.1:0", hawser.Options{Cluster: "test"})
	if err == nil || !strings.Contains(err.Error(), "snapshot_directory") {
		t.Error(err)
	}
}

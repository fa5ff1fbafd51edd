package hashicorp_test

// Programs that wrap the transport tell its errors apart by their type, with == and with errors.Is.

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
	"hawser/hashicorp"
)

func openTransport(t *testing.T, cluster string) *hashicorp.Transport {
	var err error
	// Another program can take a port that was just free.
	for range 5 {
		var transport *hashicorp.Transport
		transport, err = hashicorp.New(freeAddress(t), hawser.Options{
			Cluster: cluster, Logger: slog.New(slog.DiscardHandler),
			More: map[string]string{"snapshot_directory": t.TempDir()}})
		if err == nil {
			t.Cleanup(func() { transport.Close() })
			return transport
		}
	}
	t.Fatal(err)
	return nil
}

func freeAddress(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	return listener.Addr().String()
}

// kindOf returns the type of an error, or its text if the type has no meaning.
func kindOf(err error) string {
	switch err := err.(type) {
	case nil:
		return "nil"
	case *hawser.CallError:
		return "CallError: " + err.Status.String()
	case *hawser.SnapshotError:
		return "SnapshotError"
	}
	if err == hawser.ErrStopped {
		return "ErrStopped"
	}
	return err.Error()
}

func expectKind(t *testing.T, situation string, err error, kind string) {
	t.Helper()
	if kindOf(err) != kind {
		t.Errorf("%s: %q instead of %q: %v", situation, kindOf(err), kind, err)
	}
}

type request func(from *hashicorp.Transport, to raft.ServerAddress) error

func oneEntry() *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{Term: 1, Entries: []*raft.Log{{Term: 1, Index: 1}}}
}

var requests = map[string]request{
	"append": func(from *hashicorp.Transport, to raft.ServerAddress) error {
		return from.AppendEntries("", to, oneEntry(), &raft.AppendEntriesResponse{})
	},
	"heartbeat": func(from *hashicorp.Transport, to raft.ServerAddress) error {
		return from.AppendEntries("", to, &raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{})
	},
	"vote": func(from *hashicorp.Transport, to raft.ServerAddress) error {
		return from.RequestVote("", to, &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{})
	},
}

func snapshotOf(data io.Reader) request {
	return func(from *hashicorp.Transport, to raft.ServerAddress) error {
		return from.InstallSnapshot("", to, &raft.InstallSnapshotRequest{Size: 4},
			&raft.InstallSnapshotResponse{}, data)
	}
}

// connectedPair returns two transports. The second one passes all requests but one to handle.
func connectedPair(t *testing.T, handle func(from, to *hashicorp.Transport, rpc raft.RPC),
) (from, to *hashicorp.Transport) {
	from, to = openTransport(t, "errors"), openTransport(t, "errors")
	go func() {
		for {
			select {
			case rpc := <-to.Consumer():
				if _, isFirst := rpc.Command.(*raft.TimeoutNowRequest); isFirst {
					rpc.Respond(&raft.TimeoutNowResponse{}, nil)
				} else {
					handle(from, to, rpc)
				}
			case <-t.Context().Done():
				return
			}
		}
	}()
	for deadline := time.Now().Add(20 * time.Second); ; {
		err := from.TimeoutNow("", to.LocalAddr(), &raft.TimeoutNowRequest{}, &raft.TimeoutNowResponse{})
		if err == nil {
			return from, to
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

func ignore(_, _ *hashicorp.Transport, _ raft.RPC) {}

func failInRaft(_, _ *hashicorp.Transport, rpc raft.RPC) { rpc.Respond(nil, errors.New("of Raft")) }

func TestErrorsOfRequestsKeepTheirKind(t *testing.T) {
	for name, send := range requests {
		from, to := connectedPair(t, failInRaft)
		expectKind(t, name+" fails in Raft", send(from, to.LocalAddr()), "of Raft")
		expectKind(t, name+" to invalid address", send(from, "invalid"), "CallError: not sent")

		from, to = connectedPair(t, ignore)
		from.Timeout = 20 * time.Millisecond
		expectKind(t, name+" is ignored", send(from, to.LocalAddr()), "CallError: deadline exceeded")
		expectKind(t, name+" to missing server", send(from, "127.0.0.1:1"),
			"CallError: deadline exceeded")

		from, to = connectedPair(t, func(from, _ *hashicorp.Transport, _ raft.RPC) { from.Close() })
		expectKind(t, name+" during Close", send(from, to.LocalAddr()), "CallError: unavailable")
		expectKind(t, name+" after Close", send(from, to.LocalAddr()), "ErrStopped")
	}
}

func TestErrorsOfSnapshotsKeepTheirKind(t *testing.T) {
	from, to := connectedPair(t, failInRaft)
	data := func() io.Reader { return strings.NewReader("data") }
	expectKind(t, "fails in Raft", snapshotOf(data())(from, to.LocalAddr()), "of Raft")
	expectKind(t, "invalid address", snapshotOf(data())(from, "invalid"), "SnapshotError")
	expectKind(t, "other cluster", snapshotOf(data())(from, openTransport(t, "other").LocalAddr()),
		"SnapshotError")
	from, to = connectedPair(t, ignore)
	err := snapshotOf(iotest.ErrReader(io.ErrNoProgress))(from, to.LocalAddr())
	if !errors.Is(err, io.ErrNoProgress) {
		t.Error("broken reader: ", err)
	}
	from.Close()
	expectKind(t, "after Close", snapshotOf(data())(from, to.LocalAddr()), "ErrStopped")
}

func TestErrorsOfPipelinesKeepTheirKind(t *testing.T) {
	from, to := connectedPair(t, ignore)
	from.Timeout = 20 * time.Millisecond
	pipeline, err := from.AppendEntriesPipeline("", to.LocalAddr())
	if err != nil {
		t.Fatal(err)
	}
	_, _ = pipeline.AppendEntries(oneEntry(), &raft.AppendEntriesResponse{})
	expectKind(t, "ignored", (<-pipeline.Consumer()).Error(), "CallError: deadline exceeded")
	from.Close()
	_, err = pipeline.AppendEntries(oneEntry(), &raft.AppendEntriesResponse{})
	if err != raft.ErrPipelineShutdown {
		t.Error("after Close: ", err)
	}
}

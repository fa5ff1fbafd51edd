package hashicorp

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// testOptions returns options with further ones, as "name=value".
func testOptions(t testing.TB, more ...string) hawser.Options {
	options := hawser.Options{Cluster: "test", Logger: slog.New(slog.DiscardHandler),
		More: map[string]string{}}
	for _, option := range more {
		name, value, _ := strings.Cut(option, "=")
		options.More[name] = value
	}
	return options
}

func newTransport(t testing.TB, more ...string) *Transport {
	t.Helper()
	return newTransportAt(t, "127.0.0.1:0", more...)
}

func newTransportAt(t testing.TB, address raft.ServerAddress, more ...string) *Transport {
	t.Helper()
	transport, err := New(string(address), testOptions(t, more...))
	must(t, err)
	transport.Timeout = patience
	t.Cleanup(func() { transport.Close() })
	return transport
}

// connect repeats the attempt like Raft, because one attempt lasts only a second.
func connect(t testing.TB, from, to *Transport) *connection {
	t.Helper()
	return connectTo(t, from, to.LocalAddr())
}

func connectTo(t testing.TB, from *Transport, to raft.ServerAddress) (c *connection) {
	t.Helper()
	until(t, "the transports are connected", func() bool {
		c, _ = from.connect("", to)
		return c != nil
	})
	return c
}

// newPair returns two transports, of which the first one has connected to the second one.
func newPair(t testing.TB) (leader, follower *Transport) {
	t.Helper()
	leader, follower = newTransport(t), newTransport(t)
	connect(t, leader, follower)
	return leader, follower
}

func receive[T any](t testing.TB, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(patience):
		t.Fatal("nothing arrives")
	}
	return value
}

func inBackground(work func() error) <-chan error {
	ended := make(chan error, 1)
	go func() { ended <- work() }()
	return ended
}

// grantVotes responds to all requests of a transport with a term that identifies it.
func grantVotes(t testing.TB, transport raft.Transport, term uint64) {
	go func() {
		for {
			select {
			case rpc := <-transport.Consumer():
				rpc.Respond(&raft.RequestVoteResponse{Term: term, Granted: true}, nil)
			case <-t.Context().Done():
				return
			}
		}
	}()
}

// voterAt returns the term with which grantVotes responds at an address.
func voterAt(t testing.TB, from raft.Transport, id raft.ServerID, to raft.ServerAddress) uint64 {
	t.Helper()
	var response raft.RequestVoteResponse
	until(t, "a server responds", func() bool {
		return from.RequestVote(id, to, &raft.RequestVoteRequest{}, &response) == nil
	})
	return response.Term
}

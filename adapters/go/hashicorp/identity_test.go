package hashicorp

// Servers whose addresses are outdated, equal or not resolvable.

import (
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// respondAs accepts all requests of a transport with the responses that Raft gives for a server.
func respondAs(t *testing.T, transport raft.Transport, id string) {
	header := raft.RPCHeader{ID: []byte(id)}
	respond := func(rpc raft.RPC) {
		switch request := rpc.Command.(type) {
		case *raft.AppendEntriesRequest:
			rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: header, Term: request.Term, Success: true}, nil)
		case *raft.RequestVoteRequest:
			rpc.Respond(&raft.RequestVoteResponse{RPCHeader: header, Granted: true}, nil)
		case *raft.RequestPreVoteRequest:
			rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: header, Granted: true}, nil)
		case *raft.TimeoutNowRequest:
			rpc.Respond(&raft.TimeoutNowResponse{RPCHeader: header}, nil)
		case *raft.InstallSnapshotRequest:
			_, err := io.ReadAll(rpc.Reader)
			rpc.Respond(&raft.InstallSnapshotResponse{Success: true}, err)
		}
	}
	go func() {
		for {
			select {
			case rpc := <-transport.Consumer():
				respond(rpc)
			case <-t.Context().Done():
				return
			}
		}
	}()
}

// target makes requests to a server. Each method returns nil if Raft would count a response.
type target struct {
	from *Transport
	id   raft.ServerID
	at   raft.ServerAddress
}

var kindsOfRequests = map[string]func(target) error{"heartbeat": target.heartbeat, "append": target.append,
	"pipeline": target.pipeline, "vote": target.vote, "pre-vote": target.preVote, "snapshot": target.snapshot}

func (s target) heartbeat() error {
	request := &raft.AppendEntriesRequest{RPCHeader: headerFrom(s.from), Term: 2}
	return s.from.AppendEntries(s.id, s.at, request, &raft.AppendEntriesResponse{})
}

func (s target) append() error {
	return s.from.AppendEntries(s.id, s.at, appendOf(1, 1), &raft.AppendEntriesResponse{})
}

func (s target) pipeline() error {
	p, err := s.from.AppendEntriesPipeline(s.id, s.at)
	if err != nil {
		return err
	}
	defer p.Close()
	for {
		if _, err := p.AppendEntries(appendOf(1, 1), &raft.AppendEntriesResponse{}); err != nil {
			return err
		}
		select {
		case <-p.Consumer():
			return nil
		case <-time.After(50 * time.Millisecond): // Raft's CommitTimeout.
		}
	}
}

func (s target) vote() error {
	return s.from.RequestVote(s.id, s.at, &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{})
}

func (s target) preVote() error {
	return s.from.RequestPreVote(s.id, s.at, &raft.RequestPreVoteRequest{}, &raft.RequestPreVoteResponse{})
}

func (s target) snapshot() error {
	request := &raft.InstallSnapshotRequest{RPCHeader: headerFrom(s.from), Term: 2, Size: 1}
	return s.from.InstallSnapshot(s.id, s.at, request, &raft.InstallSnapshotResponse{}, strings.NewReader("x"))
}

func (s target) await(t *testing.T, request func(target) error) {
	t.Helper()
	until(t, "the server responds", func() bool { return request(s) == nil })
}

func (s target) awaitRoute(t *testing.T) {
	t.Helper()
	until(t, "the server has a route", func() bool {
		_, err := s.from.connect(s.id, s.at)
		return err == nil
	})
}

// expectOtherServer repeats a request until it fails because another server has responded.
func (s target) expectOtherServer(t *testing.T, request func(target) error) {
	t.Helper()
	until(t, "the error names the other server", func() bool {
		err := request(s)
		if err == nil {
			t.Fatal("the response counts for ", s.id)
		}
		return strings.Contains(err.Error(), "is at the address of")
	})
}

func TestResponseCountsOnlyForServerThatSentIt(t *testing.T) {
	t.Parallel()
	var ports secondPorts
	type create func(*testing.T) raft.Transport
	dedicated := func(t *testing.T) raft.Transport { return newTransport(t) }
	over := func(t *testing.T) raft.Transport { return newOver(t, anyPort, testOptions(t)) }
	beside := func(t *testing.T) raft.Transport { return ports.newBeside(t, anyPort) }
	stock := func(t *testing.T) raft.Transport { return ports.newTCP(t, anyPort) }
	for setup, pair := range map[string][2]create{"New": {dedicated, dedicated}, "NewOver": {over, over},
		"NewBeside": {beside, beside}, "NewOver to stock": {over, stock}, "NewBeside to stock": {beside, stock}} {
		for kind, request := range kindsOfRequests {
			t.Run(setup+"/"+kind, func(t *testing.T) {
				ports.Clear()
				leader, follower := pair[0](t).(*Transport), pair[1](t)
				respondAs(t, follower, "follower")
				gone := target{leader, "gone", follower.LocalAddr()}
				if _, hasHawser := follower.(*Transport); hasHawser {
					gone.awaitRoute(t)
				}
				gone.expectOtherServer(t, request)
				target{leader, "follower", follower.LocalAddr()}.await(t, request)
			})
		}
	}
}

// In version 2 of Raft's protocol, the id of a server is its own address.
func TestResponderIsCheckedInProtocolVersion2(t *testing.T) {
	leader, follower := newPair(t)
	respondAs(t, follower, follower.address)
	heartbeat := func(s target) error {
		request := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: 2}, Term: 2}
		return leader.AppendEntries(s.id, s.at, request, &raft.AppendEntriesResponse{})
	}
	target{leader, idOf(follower), follower.LocalAddr()}.await(t, heartbeat)
	outdated := byName(follower.LocalAddr())
	target{leader, raft.ServerID(outdated), outdated}.expectOtherServer(t, heartbeat)
}

// namingLayer dials only the names that it knows, and can report another address for itself.
type namingLayer struct {
	raft.StreamLayer
	own   string
	names *sync.Map
}

func (l namingLayer) Addr() net.Addr { return &net.UnixAddr{Name: l.own} }

func (l namingLayer) Dial(name raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if address, isKnown := l.names.Load(string(name)); isKnown {
		return l.StreamLayer.Dial(address.(raft.ServerAddress), timeout)
	}
	return nil, &net.DNSError{Name: string(name), IsNotFound: true}
}

// newNamed returns a transport that reports `own` as its address, and its real address.
func newNamed(t *testing.T, own string, names *sync.Map) (*Transport, raft.ServerAddress) {
	config := configAt(t, anyPort, io.Discard)
	address := raft.ServerAddress(config.Stream.Addr().String())
	config.Stream = namingLayer{config.Stream, own, names}
	transport, err := NewOver(config, testOptions(t))
	must(t, err)
	t.Cleanup(func() { transport.Close() })
	return transport, address
}

func TestOutdatedNameIsResolvedAgain(t *testing.T) {
	t.Parallel()
	for _, hasHawser := range []bool{true, false} {
		var names sync.Map
		leader, _ := newNamed(t, "leader:1", &names)
		moveNameTo := func(id string) {
			var server raft.Transport = newOld(t, anyPort, io.Discard)
			if hasHawser {
				server = newOver(t, anyPort, testOptions(t))
			}
			respondAs(t, server, id)
			names.Store("b:1", server.LocalAddr())
		}
		b := target{leader, "b", "b:1"}
		if moveNameTo("a"); hasHawser {
			b.awaitRoute(t)
		}
		b.expectOtherServer(t, target.heartbeat)
		if moveNameTo("b"); hasHawser {
			b.awaitRoute(t)
		}
		b.await(t, target.heartbeat)
	}
}

func TestServersThatReportSameAddressWork(t *testing.T) {
	t.Parallel()
	var names sync.Map
	all := map[string]*Transport{}
	for id, own := range map[string]string{"a": "sidecar:1", "b": "sidecar:1", "c": "c"} {
		transport, address := newNamed(t, own, &names)
		respondAs(t, transport, id)
		names.Store(id, address)
		all[id] = transport
	}
	for _, pair := range []string{"ab", "ba", "ca", "cb", "ac", "bc"} {
		server := target{all[pair[:1]], raft.ServerID(pair[1:]), raft.ServerAddress(pair[1:])}
		for _, request := range kindsOfRequests {
			server.await(t, request)
		}
	}
}

func TestLeaderThatReachesItselfStays(t *testing.T) {
	t.Parallel()
	v := newVoterWith(t, longLease, overIn(t))
	v.create(t, v.transport)
	target{v.transport, "moved", v.transport.LocalAddr()}.expectOtherServer(t, target.heartbeat)
	if v.CurrentTerm() != 1 {
		t.Error("Raft has got its own heartbeat")
	}
}

func TestServerWhoseOwnNameDoesNotResolveWorks(t *testing.T) {
	t.Parallel()
	name := strings.Repeat("x", 64) + ".invalid:8300" // The label is too long for a query.
	other := newOver(t, anyPort, testOptions(t))
	respondAs(t, other, "other")
	var names sync.Map
	names.Store(other.address, other.LocalAddr())
	over, _ := newNamed(t, "over."+name, &names)
	options := testOptions(t, "allow_insecure_network=true")
	_, err := New(name, options)
	expectErrorWith(t, err, "Options.Listen")
	options.Listen = anyPort
	dedicated, err := New(name, options)
	must(t, err)
	defer dedicated.Close()
	for _, from := range []*Transport{over, dedicated} {
		connect(t, from, other)
		target{from, "other", other.LocalAddr()}.await(t, target.append)
	}
}

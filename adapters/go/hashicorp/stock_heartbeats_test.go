package hashicorp

import (
	"bytes"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

// stockWatch is a layer that counts what the stock transport writes, and that can fail it.
type stockWatch struct {
	raft.StreamLayer
	writes      atomic.Int64
	stockConns  atomic.Int64
	failsWrites atomic.Bool
	failsDials  atomic.Bool
}

func (l *stockWatch) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if l.failsDials.Load() {
		return nil, net.ErrClosed
	}
	conn, err := l.StreamLayer.Dial(address, timeout)
	if err != nil {
		return nil, err
	}
	return &watchedConn{Conn: conn, layer: l}, nil
}

type watchedConn struct {
	net.Conn
	layer               *stockWatch
	hasWritten, isStock bool
}

func (c *watchedConn) Write(data []byte) (int, error) {
	if !c.hasWritten {
		c.hasWritten, c.isStock = true, bytes.Contains(data, []byte(clusterKey))
		if c.isStock {
			c.layer.stockConns.Add(1)
		}
	}
	if c.isStock {
		if c.layer.writes.Add(1); c.layer.failsWrites.Load() {
			return 0, net.ErrClosed
		}
	}
	return c.Conn.Write(data)
}

func newWatchedOver(t *testing.T, options hawser.Options) (*Transport, *stockWatch) {
	config := configAt(t, anyPort, io.Discard)
	layer := &stockWatch{StreamLayer: config.Stream}
	config.Stream, config.MaxPool = layer, 0
	transport, err := NewOver(config, options)
	must(t, err)
	t.Cleanup(func() { transport.Close() })
	return transport, layer
}

// takesStock makes a request, and returns true if the stock transport was asked to send it.
func (l *stockWatch) takesStock(t *testing.T, request func() error) bool {
	t.Helper()
	before := l.writes.Load()
	must(t, request())
	return l.writes.Load() > before
}

// newLinked returns a server that responds to all requests, as a target of a leader with a link.
func newLinked(t *testing.T, follower *Transport) (target, *stockWatch) {
	leader, layer := newWatchedOver(t, testOptions(t))
	follower.own.Store(&ownServer{id: "follower"}) // The greeting is then not repeated.
	respondAs(t, follower, "follower")
	server := target{leader, "follower", follower.LocalAddr()}
	server.awaitRoute(t)
	until(t, "the follower knows of the link", func() bool { // It can respond to the greeting before.
		_, isLinked := follower.peers.connected.Load(leader.nodeID)
		return isLinked
	})
	return server, layer
}

func TestOnlyHeartbeatsTakeStockTransportBesideIdleLink(t *testing.T) {
	t.Parallel()
	server, layer := newLinked(t, newOver(t, anyPort, testOptions(t)))
	for _, kind := range []string{"append", "pre-vote", "vote", "pipeline"} {
		if layer.takesStock(t, func() error { return kindsOfRequests[kind](server) }) {
			t.Errorf("the %s has taken the stock transport", kind)
		}
	}
	if !layer.takesStock(t, server.heartbeat) {
		t.Error("the heartbeat has taken the link")
	}
}

func TestHeartbeatsToDedicatedPortTakeLink(t *testing.T) {
	t.Parallel()
	dedicated, layer := newLinked(t, newTransport(t))
	if layer.takesStock(t, dedicated.heartbeat) {
		t.Error("a heartbeat to a server of New has taken the stock transport")
	}
}

func TestHeartbeatThatFailsOverStockTransportTakesLink(t *testing.T) {
	t.Parallel()
	server, layer := newLinked(t, newOver(t, anyPort, testOptions(t)))
	layer.failsWrites.Store(true)
	if !layer.takesStock(t, server.heartbeat) {
		t.Error("the stock transport was not tried")
	}
	until(t, "heartbeats stay on the link", func() bool { return !layer.takesStock(t, server.heartbeat) })
}

func TestVotesDoNotFollowAppendsInFlight(t *testing.T) {
	t.Parallel()
	leader, layer := newWatchedOver(t, testOptions(t))
	follower := newOver(t, anyPort, testOptions(t))
	server := target{leader, "follower", follower.LocalAddr()}
	server.awaitRoute(t)
	go server.append()
	receive(t, follower.Consumer())
	respondAs(t, follower, "follower")
	if !layer.takesStock(t, server.preVote) || !layer.takesStock(t, server.vote) {
		t.Error("a request for a vote has taken the link")
	}
}

func TestRaftGetsHeartbeatAndResponseWithoutNotes(t *testing.T) {
	t.Parallel()
	leader, follower := newOver(t, anyPort, testOptions(t)), newOver(t, anyPort, testOptions(t))
	follower.own.Store(&ownServer{id: "follower", promise: time.Second})
	target{leader, "follower", follower.LocalAddr()}.awaitRoute(t)
	request := raft.AppendEntriesRequest{RPCHeader: headerFrom(leader), Term: 2}
	sent := raft.AppendEntriesResponse{RPCHeader: raft.RPCHeader{Addr: []byte("there")}, Term: 2, Success: true}
	follower.SetHeartbeatHandler(func(rpc raft.RPC) {
		got := rpc.Command.(*raft.AppendEntriesRequest)
		if !bytes.Equal(encode(nil, got), encode(nil, &request)) {
			t.Errorf("the heartbeat is %+v", got)
		}
		rpc.Respond(&sent, nil)
	})
	var response raft.AppendEntriesResponse
	must(t, leader.AppendEntries("follower", follower.LocalAddr(), &request, &response))
	if string(response.Addr) != "there" {
		t.Errorf("the response has the address %q", response.Addr)
	}
}

// Another process can be at the address before the loss of the link is noticed.
func TestFastElectionLeaseOverStockTransportNeedsPromiseInResponse(t *testing.T) {
	leader, a, _ := newSharedLeader(t)
	leader.expectRead(t, false)
	handle := *a.transport.heartbeats.handle.Load()
	a.transport.beside.old.SetHeartbeatHandler(handle) // As without Hawser.
	until(t, "a heartbeat takes the stock transport", func() bool {
		c := connect(t, leader.transport, a.transport)
		c.stockFailed.Store(nil)
		leader.transport.lease.interrupt()
		return leader.sendHeartbeatTo(a.transport) == nil && c.stockFailed.Load() == nil
	})
	leader.expectRead(t, false)
	a.transport.SetHeartbeatHandler(handle)
	leader.awaitLeaseFrom(t, a)
}

// newLinkedVoter is newSettledVoter for a voter and a leader of NewOver.
func newLinkedVoter(t *testing.T, lease time.Duration) (*loneVoter, *stockWatch) {
	t.Parallel()
	leader, layer := newWatchedOver(t, testOptions(t))
	v := &loneVoter{voter: newVoterWith(t, lease, overIn(t)), t: t, leader: leader, other: newTransport(t)}
	v.create(t, v.transport, v.leader, v.other)
	connect(t, v.leader, v.transport)
	connect(t, v.other, v.transport)
	v.transport.lease.setPromised(time.Time{})
	return v, layer
}

func (v *loneVoter) sendStockHeartbeat(layer *stockWatch) {
	v.t.Helper()
	if !layer.takesStock(v.t, func() error { return v.appendFrom(v.leader) }) {
		v.t.Fatal("the heartbeat has taken the link")
	}
}

func TestFastElectionVoteWaitsForLeaseOfStockHeartbeat(t *testing.T) {
	v, layer := newLinkedVoter(t, shortLease)
	if !v.grantsVote(2) {
		t.Fatal("the voter refuses its first vote")
	}
	release := v.store.holdUp(t, v.expectVote)
	sent := time.Now()
	v.sendStockHeartbeat(layer)
	release()
	expectLeaseSince(t, sent)
}

func TestFastElectionActsOnEvidenceAfterStockHeartbeat(t *testing.T) {
	v, layer := newLinkedVoter(t, longLease)
	v.sendStockHeartbeat(layer)
	sharedVoter{loneVoter: v}.expectLeader(v.leader.nodeID)
	v.find(hawser.EvidenceSilent)
	v.expectLoyalty()

	v.find(hawser.EvidenceRefused)
	v.sendStockHeartbeat(layer)
	v.expectLoyalty()

	v.find(hawser.EvidenceRefused)
	must(t, v.expectVote())
}

func TestStockHeartbeatOfNextLeaderEndsInterruptedSnapshot(t *testing.T) {
	t.Parallel()
	leader, follower := newOver(t, anyPort, testOptions(t)), newOver(t, anyPort, testOptions(t))
	connect(t, leader, follower)
	data, writer := io.Pipe()
	defer writer.Close()
	installInBackground(leader, follower, 1000, data)
	snapshot := receive(t, follower.Consumer())
	next, _ := newLinked(t, follower)
	follower.snapshots.setConnected(leader.nodeID, false)
	must(t, next.heartbeat())
	if receive(t, inBackground(func() error { _, err := io.ReadAll(snapshot.Reader); return err })) == nil {
		t.Error("the snapshot has a clean end")
	}
}

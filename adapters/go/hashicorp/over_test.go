package hashicorp

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"hawser"
)

// countingLayer counts the connections that it dials.
type countingLayer struct {
	raft.StreamLayer
	dials atomic.Int64
}

func (l *countingLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	l.dials.Add(1)
	return l.StreamLayer.Dial(address, timeout)
}

func dialsOf(transport *Transport) int64 {
	return transport.layer.StreamLayer.(*countingLayer).dials.Load()
}

func configAt(t *testing.T, address raft.ServerAddress, log io.Writer) *raft.NetworkTransportConfig {
	layer, err := ListenTCP(string(address), nil)
	must(t, err)
	t.Cleanup(func() { layer.Close() })
	return &raft.NetworkTransportConfig{Stream: &countingLayer{StreamLayer: layer}, MaxPool: 3,
		Timeout: patience, Logger: hclog.New(&hclog.LoggerOptions{Output: log})}
}

func newOver(t *testing.T, address raft.ServerAddress, options hawser.Options) *Transport {
	transport, err := NewOver(configAt(t, address, io.Discard), options)
	must(t, err)
	t.Cleanup(func() { transport.Close() })
	return transport
}

// overIn returns the argument of newVoterWith for a voter of NewOver.
func overIn(t *testing.T) func(hawser.Options) *Transport {
	return func(options hawser.Options) *Transport { return newOver(t, anyPort, options) }
}

func newOld(t *testing.T, address raft.ServerAddress, log io.Writer) *raft.NetworkTransport {
	transport := raft.NewNetworkTransportWithConfig(configAt(t, address, log))
	t.Cleanup(func() { transport.Close() })
	return transport
}

func (l *logText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func TestServerWithoutHawserLogsNothingAndIsNoMember(t *testing.T) {
	t.Parallel()
	var log, ownLog logText
	options := testOptions(t)
	options.Logger = slog.New(slog.NewTextHandler(&ownLog, nil))
	leader := newMember(t, newOver(t, anyPort, options), true)
	formCluster(t, leader.server)
	old := newServerWith(t, newOld(t, anyPort, &log))
	id := raft.ServerID(old.address)
	must(t, leader.AddNonvoter(id, old.address, 0, patience).Error())
	apply(t, leader.server, 100)
	until(t, "the server has all entries", func() bool { return len(old.fsm.Logs()) == 100 })
	until(t, "the probe has ended", func() bool { return leader.transport.layer.lacksHawser(string(old.address)) })
	awaitList(t, []member{leader}, leader.as(true))
	must(t, leader.AddVoter(id, old.address, 0, patience).Error())
	awaitList(t, []member{leader}, leader.as(false))
	until(t, "the status has the name and no voters", func() bool {
		status := string(leader.transport.node.Describe())
		return strings.Contains(status, `"name":"`+string(leader.address)) && !strings.Contains(status, `"voters"`)
	})

	before := dialsOf(leader.transport)
	time.Sleep(time.Second) // The node would dial six times, and a search ten times.
	if dials := dialsOf(leader.transport) - before; dials > 3 || log.String() != "" {
		t.Errorf("after %d more connections, the server has logged: %s", dials, &log)
	}
	if text := ownLog.String(); strings.Contains(text, "WARN") || !strings.Contains(text, "has no Hawser") {
		t.Error("the leader has logged: ", text)
	}
}

func TestSharedPortTalksWithEachKindOfServer(t *testing.T) {
	t.Parallel()
	for name, other := range map[string]raft.Transport{
		"NewOver": newOver(t, anyPort, testOptions(t)),
		"New":     newTransport(t),
		// It has no Raft that refuses the probe, and grants it like a vote.
		"old": newOld(t, anyPort, io.Discard),
	} {
		over := newOver(t, anyPort, testOptions(t))
		grantVotes(t, over, 1)
		grantVotes(t, other, 2)
		if voterAt(t, over, "", other.LocalAddr()) != 2 || voterAt(t, other, "", over.LocalAddr()) != 1 {
			t.Errorf("%s: the wrong server responds", name)
		}
		if name != "old" {
			connectTo(t, over, other.LocalAddr())
		}
	}
}

func TestHeartbeatsReachServerWhoseRaftDoesNotRespondToProbe(t *testing.T) {
	t.Parallel()
	over, old := newOver(t, anyPort, testOptions(t)), newOld(t, anyPort, io.Discard)
	old.SetHeartbeatHandler(func(rpc raft.RPC) { rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil) })
	request := &raft.AppendEntriesRequest{RPCHeader: headerFrom(over), Term: 2}
	until(t, "a heartbeat arrives", func() bool {
		return over.AppendEntries("", old.LocalAddr(), request, &raft.AppendEntriesResponse{}) == nil
	})
	if len(over.lease.supportEnds) != 0 {
		t.Error("a server without Hawser counts for the lease")
	}
}

func TestStalledRequestOverStockTransportEndsWithClose(t *testing.T) {
	t.Parallel()
	over, old := newOver(t, anyPort, testOptions(t)), newOld(t, anyPort, io.Discard)
	ended := inBackground(target{over, "", old.LocalAddr()}.vote)
	receive(t, old.Consumer())
	must(t, over.Close())
	expectErrorWith(t, receive(t, ended), hawser.ErrStopped.Error())
}

// slowLayer needs more time for a dial than the node allows, as with a name server that is down.
type slowLayer struct{ raft.StreamLayer }

func (l slowLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	const needed = 2200 * time.Millisecond
	if time.Sleep(min(needed, timeout)); timeout <= needed {
		return nil, os.ErrDeadlineExceeded
	}
	return l.StreamLayer.Dial(address, timeout-needed)
}

func TestLayerWithSlowDialReachesServers(t *testing.T) {
	t.Parallel()
	config := configAt(t, anyPort, io.Discard)
	config.Stream = slowLayer{config.Stream}
	over, err := NewOver(config, testOptions(t))
	must(t, err)
	defer over.Close()
	old, other := newOld(t, anyPort, io.Discard), newOver(t, anyPort, testOptions(t))
	grantVotes(t, old, 2)
	grantVotes(t, other, 2)
	responds := func(server raft.Transport) error {
		return over.RequestVote("", server.LocalAddr(), &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{})
	}
	until(t, "both servers respond", func() bool {
		return errors.Join(responds(old), responds(other)) == nil && over.routes.hasUsable(other.address)
	})
}

func TestCloseStreamsReplacesConnections(t *testing.T) {
	t.Parallel()
	a, b := newOver(t, anyPort, testOptions(t)), newOver(t, anyPort, testOptions(t))
	grantVotes(t, b, 2)
	for _, closing := range []*Transport{a, b} {
		c, dials := connect(t, a, b), dialsOf(a)+dialsOf(b)
		until(t, "both are connected", func() bool {
			_, isConnected := b.peers.connected.Load(a.nodeID)
			return isConnected
		})
		closing.CloseStreams()
		until(t, "the connection has ended", func() bool { return c.err() != nil })
		if connect(t, a, b); voterAt(t, a, "", b.LocalAddr()) != 2 || dialsOf(a)+dialsOf(b) == dials {
			t.Error("there is no new connection")
		}
	}
}

func TestConnectionWithoutFirstByteIsClosed(t *testing.T) {
	t.Parallel()
	over := newOver(t, anyPort, testOptions(t))
	conn, err := net.Dial("tcp", string(over.LocalAddr()))
	must(t, err)
	defer conn.Close()
	connect(t, newOver(t, anyPort, testOptions(t)), over)
	must(t, conn.SetDeadline(time.Now().Add(patience)))
	if _, err := conn.Read(make([]byte, 1)); err != io.EOF {
		t.Error(err)
	}
}

func TestWildcardIsNoAddressOfServer(t *testing.T) {
	for _, address := range []string{"0.0.0.0:8300", "[::]:8300", ":8300"} {
		_, err := New(address, testOptions(t, "allow_insecure_network=true"))
		expectErrorWith(t, err, "wildcard")
	}
	layer, err := ListenTCP(anyPort, &net.TCPAddr{IP: net.IPv4zero, Port: 8300})
	must(t, err)
	defer layer.Close()
	_, err = NewOver(&raft.NetworkTransportConfig{Stream: layer}, testOptions(t))
	expectErrorWith(t, err, "wildcard")
}

// sharedVoter is a loneVoter of NewOver. The test also plays an old transport.
type sharedVoter struct {
	*loneVoter
	old *raft.NetworkTransport
}

func newSharedVoter(t *testing.T, lease time.Duration) sharedVoter {
	t.Parallel()
	follower := newVoterWith(t, lease, overIn(t))
	v := &loneVoter{voter: follower, t: t, leader: newTransport(t), other: newTransport(t)}
	v.create(t, v.transport, v.leader, v.other)
	connect(t, v.leader, v.transport)
	connect(t, v.other, v.transport)
	return sharedVoter{v, newOld(t, anyPort, io.Discard)}
}

func (v sharedVoter) heartbeatOverOld(term uint64) error {
	request := &raft.AppendEntriesRequest{RPCHeader: headerFrom(v.leader), Term: term}
	return v.old.AppendEntries("", v.transport.LocalAddr(), request, &raft.AppendEntriesResponse{})
}

func (v sharedVoter) expectLeader(node uint64) {
	v.t.Helper()
	v.awaitPending(0)
	e := v.transport.elections
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.leader != node {
		v.t.Errorf("the voter watches node %d", e.leader)
	}
}

func TestFastElectionKeepsLeaderThatIsHeardOverOldTransport(t *testing.T) {
	v := newSharedVoter(t, longLease)
	must(t, v.heartbeatOverOld(2))
	v.expectLeader(0)
	must(t, v.appendFrom(v.leader))
	v.expectLeader(v.leader.nodeID)

	v.find(hawser.EvidenceRefused)
	must(t, v.heartbeatOverOld(2))
	v.expectLoyalty()
	v.find(hawser.EvidenceRefused)
	v.expectLoyalty()

	must(t, v.heartbeatOverOld(3)) // Its node is unknown, so no evidence is about this leader.
	v.expectLeader(0)
}

func TestFastElectionExcludesOldLeaderOverOldTransport(t *testing.T) {
	v := newSharedVoter(t, longLease)
	must(t, v.appendFrom(v.leader))
	v.awaitPending(0)
	v.find(hawser.EvidenceRefused)
	release := v.store.holdUp(t, v.expectVote)
	expectErrorWith(t, v.heartbeatOverOld(2), errElecting.Error())
	data := bytes.Repeat([]byte{1}, 4<<20)
	request := &raft.InstallSnapshotRequest{RPCHeader: headerFrom(v.leader), Term: 2, Size: int64(len(data))}
	expectErrorWith(t, v.old.InstallSnapshot("", v.transport.LocalAddr(), request,
		&raft.InstallSnapshotResponse{}, bytes.NewReader(data)), errElecting.Error())
	release()
}

func TestFastElectionVoteOverOldTransportWaitsForLease(t *testing.T) {
	const lease = 500 * time.Millisecond
	v := newSharedVoter(t, lease)
	if !v.grantsVote(2) { // The lease of the start has ended afterwards.
		t.Fatal("the voter refuses its first vote")
	}
	sent := time.Now()
	must(t, v.appendFrom(v.leader))
	request := &raft.RequestVoteRequest{
		RPCHeader: headerFrom(v.other), Term: 3, LastLogTerm: 2, LastLogIndex: 9, LeadershipTransfer: true}
	var response raft.RequestVoteResponse
	must(t, v.old.RequestVote("", v.transport.LocalAddr(), request, &response))
	if waited := time.Since(sent); !response.Granted || waited < lease {
		t.Errorf("the response after %v is %+v", waited, response)
	}
}

func TestFastElectionCampaignIsNoTransferOverOldTransport(t *testing.T) {
	v := newSharedVoter(t, longLease)
	v.transport.lease.setPromised(time.Time{}) // As after the loss of a leader.
	request := &raft.RequestVoteRequest{Term: 3, LeadershipTransfer: true}
	go v.transport.RequestVote("", v.old.LocalAddr(), request, &raft.RequestVoteResponse{})
	for vote := (&raft.RequestVoteRequest{}); vote.Term != 3; {
		rpc := receive(t, v.old.Consumer())
		if vote = rpc.Command.(*raft.RequestVoteRequest); vote.LeadershipTransfer {
			t.Error("a server without Hawser would leave its leader")
		}
		rpc.Respond(nil, raft.ErrUnsupportedProtocol)
	}
}

// newSharedLeader is newLeader for servers of NewOver.
func newSharedLeader(t *testing.T) (leader, a, b *voter) {
	t.Parallel()
	create := overIn(t)
	leader, a, b = newVoterWith(t, longLease, create), newVoterWith(t, longLease, create), newVoterWith(t, longLease, create)
	for _, v := range []*voter{leader, a, b} {
		v.create(t, leader.transport, a.transport, b.transport)
	}
	leader.lead(t, a, b)
	return leader, a, b
}

func TestFastElectionLeaseOfSharedPortEndsWithConnection(t *testing.T) {
	leader, a, _ := newSharedLeader(t)
	leader.expectRead(t, false)
	must(t, leader.sendHeartbeatTo(a.transport))
	leader.expectRead(t, true)
	must(t, a.Shutdown().Error())
	until(t, "the lease has ended", func() bool { return !leader.transport.lease.isValid(leader.transport.raft.Load()) })
}

// A server without Hawser campaigns after an outdated TimeoutNow, before the new leader's first heartbeat.
func TestFastElectionLeaseOfSharedPortNeedsPromiseOfVoter(t *testing.T) {
	leader, a, b := newSharedLeader(t)
	for _, v := range []*voter{a, b} {
		v.transport.lease.setPromised(time.Time{}) // Its start was long ago.
	}
	leader.expectRead(t, false)
	request := &raft.RequestVoteRequest{
		RPCHeader: headerFrom(b.transport), Term: 3, LastLogTerm: 2, LastLogIndex: 9, LeadershipTransfer: true}
	var response raft.RequestVoteResponse
	must(t, newOld(t, anyPort, io.Discard).RequestVote("", a.transport.LocalAddr(), request, &response))
	if isValid := leader.transport.lease.isValid(leader.transport.raft.Load()); !response.Granted || isValid {
		t.Errorf("the vote is granted: %v; the lease is valid: %v", response.Granted, isValid)
	}
}

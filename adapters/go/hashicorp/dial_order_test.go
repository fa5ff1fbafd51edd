package hashicorp

import (
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// resettingLayer can close all connections that it has dialed.
type resettingLayer struct {
	raft.StreamLayer
	conns sync.Map
}

func (l *resettingLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := l.StreamLayer.Dial(address, timeout)
	if err != nil {
		return nil, err
	}
	l.conns.Store(conn, nil)
	return struct{ net.Conn }{conn}, nil // The node would take over a plain socket.
}

// resetAfterHeartbeat returns a server whose link and connection for heartbeats have just been reset.
func resetAfterHeartbeat(t *testing.T, delayMax time.Duration) (target, *Transport) {
	config := configAt(t, anyPort, io.Discard)
	layer := &resettingLayer{StreamLayer: config.Stream}
	config.Stream = layer
	leader, err := NewOver(config, testOptions(t))
	must(t, err)
	t.Cleanup(func() { leader.Close() })
	follower := newOver(t, anyPort, testOptions(t))
	for _, each := range []*Transport{leader, follower} {
		each.dialOrder.mu.Lock()
		each.dialOrder.delayMax = delayMax
		each.dialOrder.mu.Unlock()
	}
	respondAs(t, follower, "follower")
	server := target{leader, "follower", follower.LocalAddr()}
	server.awaitRoute(t)
	connect(t, follower, leader)
	link := connect(t, leader, follower)
	must(t, server.heartbeat())
	var open []net.Conn
	for conn := range layer.conns.Range {
		open = append(open, conn.(net.Conn))
	}
	for _, conn := range open {
		conn.Close()
	}
	receive(t, link.ended)
	return server, follower
}

func TestLinkIsDialedOnlyAfterFirstHeartbeatSinceReset(t *testing.T) {
	t.Parallel()
	server, follower := resetAfterHeartbeat(t, time.Hour)
	must(t, server.append())
	time.Sleep(300 * time.Millisecond)
	if server.from.node.Connected(follower.nodeID) {
		t.Error("the link has come before the heartbeat")
	}
	must(t, server.heartbeat()) // Its pooled connection is closed.
	server.awaitRoute(t)
}

func TestLinkIsDialedAfterResetAlthoughHeartbeatsEnd(t *testing.T) {
	t.Parallel()
	server, _ := resetAfterHeartbeat(t, dialDelayMax)
	server.awaitRoute(t)
}

func TestDialThatCanBeEvidenceDoesNotWaitButIsNotRepeated(t *testing.T) {
	t.Parallel()
	var order dialOrder
	order.init()
	order.delayMax = patience
	order.onHeartbeat(anyLeader)
	order.onLinkLost()
	for range 2 {
		done, err := order.admit(t.Context(), "leader", true)
		must(t, err)
		if _, err = order.admit(t.Context(), "leader", true); err != errDialPending {
			t.Errorf("the repetition gets %v", err)
		}
		done()
	}
}

func TestSlowDialIsNotRepeatedSoonAfterResetAlthoughHeartbeatsPass(t *testing.T) {
	t.Parallel()
	var order dialOrder
	order.init()
	order.delayMax = patience
	order.onHeartbeat(anyLeader)
	order.onLinkLost()
	order.onHeartbeat(anyLeader)
	_, err := order.admit(t.Context(), "server", false)
	must(t, err)
	if _, err = order.admit(t.Context(), "server", false); err != errDialPending {
		t.Errorf("the repetition gets %v", err)
	}
	order.began = order.began.Add(-repeatingTime) // A dial that hangs must not bar its address for ever.
	_, err = order.admit(t.Context(), "server", false)
	must(t, err)
}

func TestOnlyDialToLeaderWithDirectCanBeEvidence(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"on", "direct"} {
		voter, leader := newOver(t, anyPort, testOptions(t, "fast_election="+mode)), newTransport(t)
		must(t, voter.peers.set(leader.nodeID, leader.address))
		voter.elections.mu.Lock()
		voter.elections.setLeader(leader.nodeID, 2)
		voter.elections.mu.Unlock()
		if voter.needsRefusal(leader.address) != (mode == "direct") || voter.needsRefusal("other") {
			t.Errorf("%s: the wrong dials wait", mode)
		}
	}
}

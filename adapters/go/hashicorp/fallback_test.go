package hashicorp

// What holds over a link must also hold while NewOver uses the stock transport.

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestServerOfOtherClusterGetsNoRequest(t *testing.T) {
	t.Parallel()
	options := testOptions(t)
	options.Cluster = "other"
	leader, stranger := newOver(t, anyPort, testOptions(t)), newOver(t, anyPort, options)
	respondAs(t, stranger, "node2")
	for kind, request := range kindsOfRequests {
		if request(target{leader, "node2", stranger.LocalAddr()}) == nil {
			t.Errorf("the other cluster has served the %s", kind)
		}
	}
}

func TestOnlyHeartbeatOverStockTransportLetsInterruptedSnapshotContinue(t *testing.T) {
	t.Parallel()
	leader, follower := newOver(t, anyPort, testOptions(t)), newOver(t, anyPort, testOptions(t))
	connect(t, leader, follower)
	data, writer := io.Pipe()
	defer writer.Close()
	installInBackground(leader, follower, 1000, data)
	snapshot := receive(t, follower.Consumer())
	respondAs(t, follower, "follower")
	send := func(request *raft.AppendEntriesRequest) {
		stock := leader.clientFor("follower")
		must(t, stock.AppendEntries("follower", follower.LocalAddr(), request, &raft.AppendEntriesResponse{}))
	}

	follower.snapshots.setConnected(leader.nodeID, false)
	send(&raft.AppendEntriesRequest{RPCHeader: headerFrom(leader), Term: 2})
	go writer.Write([]byte("x"))
	_, err := io.ReadFull(snapshot.Reader, make([]byte, 1))
	must(t, err)

	send(appendOf(1, 1))
	if receive(t, inBackground(func() error { _, err := io.ReadAll(snapshot.Reader); return err })) == nil {
		t.Error("the snapshot has a clean end")
	}
}

func TestFieldsOfTransportApplyToStockTransport(t *testing.T) {
	t.Parallel()
	config := configAt(t, anyPort, io.Discard)
	config.Timeout = 0
	leader, err := NewOver(config, testOptions(t))
	must(t, err)
	defer leader.Close()
	leader.Timeout = 100 * time.Millisecond
	leader.ServerAddressProvider = addressesByID{"mute": newOld(t, anyPort, io.Discard).LocalAddr()}
	expectErrorWith(t, receive(t, inBackground(target{leader, "mute", "outdated"}.vote)), "timeout")
}

// muteLayer accepts the connections of the stock transport, and never responds to a probe.
type muteLayer struct{ raft.StreamLayer }

func (l muteLayer) Accept() (net.Conn, error) {
	conn, err := l.StreamLayer.Accept()
	return muteConn{conn}, err
}

type muteConn struct{ net.Conn }

func (c muteConn) Write(data []byte) (int, error) {
	if len(data) == 1 && data[0] == hasHawserByte {
		return 1, nil
	}
	return c.Conn.Write(data)
}

func TestFirstRequestsWaitForNoHandshakeOfHawser(t *testing.T) {
	t.Parallel()
	config := configAt(t, anyPort, io.Discard)
	config.Stream = muteLayer{config.Stream}
	follower, err := NewOver(config, testOptions(t))
	must(t, err)
	defer follower.Close()
	respondAs(t, follower, "follower")
	leader, layer := newWatchedOver(t, testOptions(t))
	server := target{leader, "follower", follower.LocalAddr()}
	for range 2 {
		for _, request := range []func() error{server.heartbeat, server.append, server.preVote, server.vote} {
			before := layer.writes.Load()
			must(t, request())
			if writes := layer.writes.Load() - before; writes != 1 {
				t.Errorf("a request needs %d writes", writes)
			}
		}
		leader.CloseStreams()
		leader.clients.dropAll() // A heartbeat over an earlier connection would have a copy.
	}
}

func TestHeartbeatOverAnEarlierConnectionPreparesTheNextOne(t *testing.T) {
	t.Parallel()
	server, layer := newLinked(t, newOver(t, anyPort, testOptions(t)))
	server.from.clients.overlap = time.Hour
	until(t, "heartbeats have a connection", func() bool { return layer.takesStock(t, server.heartbeat) })
	server.from.CloseStreams()
	before := layer.stockConns.Load()
	server.await(t, target.heartbeat)
	until(t, "a heartbeat has passed a new connection", func() bool { return layer.stockConns.Load() > before })
}

func TestHeartbeatsNeedNoDialDirectlyAfterCloseStreams(t *testing.T) {
	t.Parallel()
	for _, overlap := range []time.Duration{time.Hour, time.Millisecond} {
		server, layer := newLinked(t, newOver(t, anyPort, testOptions(t)))
		server.from.clients.overlap = overlap
		until(t, "heartbeats have a connection", func() bool { return layer.takesStock(t, server.heartbeat) })
		layer.failsDials.Store(true)
		server.from.CloseStreams()
		if server.append() == nil {
			t.Error("an append has taken an earlier connection")
		}
		if overlap == time.Hour {
			server.await(t, target.heartbeat)
		} else {
			until(t, "the earlier connection is closed", func() bool { return server.heartbeat() != nil })
		}
	}
}

func TestHeartbeatsNeedNoDialDirectlyAfterCloseStreamsOfFollower(t *testing.T) {
	t.Parallel()
	follower, followerLayer := newWatchedOver(t, testOptions(t))
	server, layer := newLinked(t, follower)
	until(t, "heartbeats have a connection", func() bool { return layer.takesStock(t, server.heartbeat) })
	layer.failsDials.Store(true)
	followerLayer.failsDials.Store(true)

	follower.clients.overlap = time.Hour
	follower.CloseStreams()
	for i := 0; i < 3; i++ { // The stock transport serves one more request in any case.
		server.await(t, target.heartbeat)
	}

	follower.clients.overlap = time.Millisecond
	follower.CloseStreams()
	until(t, "the earlier connection is closed", func() bool { return server.heartbeat() != nil })
}

func TestConnectionFromTheOverlapOfCloseStreamsOutlastsIt(t *testing.T) {
	t.Parallel()
	follower := newOver(t, anyPort, testOptions(t))
	follower.CloseStreams()
	server, layer := newLinked(t, follower)
	until(t, "heartbeats have a connection", func() bool { return layer.takesStock(t, server.heartbeat) })
	until(t, "the overlap has ended", func() bool { return follower.layer.expired.Load() == 1 })
	for i := 0; i < 3; i++ {
		if !layer.takesStock(t, server.heartbeat) {
			t.Fatal("the new connection has ended")
		}
	}
}

func TestRouteClosesTheStockClientForEntriesOnly(t *testing.T) {
	t.Parallel()
	leader, follower := newOver(t, anyPort, testOptions(t)), newOver(t, anyPort, testOptions(t))
	entries := leader.clientFor("follower").(*raft.NetworkTransport)
	urgent, _ := leader.stockClient(stockLane{server: "follower", isUrgent: true})
	target{leader, "follower", follower.LocalAddr()}.awaitRoute(t)
	until(t, "the client for entries is closed", entries.IsShutdown)
	if urgent.(*raft.NetworkTransport).IsShutdown() {
		t.Error("the client for heartbeats is closed")
	}
}

package hashicorp

// A link beside the stock transport must cause no failure.

import (
	"bytes"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// partialLayer dials connections that can lose the requests of the stock transport, or fail the probes.
type partialLayer struct {
	raft.StreamLayer
	losesStock, failsProbes atomic.Bool
	lost                    atomic.Int64
}

func (l *partialLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := l.StreamLayer.Dial(address, timeout)
	if err != nil {
		return nil, err
	}
	return partialConn{conn, l}, nil
}

type partialConn struct {
	net.Conn
	layer *partialLayer
}

func (c partialConn) Write(data []byte) (int, error) {
	if string(data) == probe {
		if c.layer.failsProbes.Load() {
			return 0, net.ErrClosed
		}
	} else if c.layer.losesStock.Load() && bytes.Contains(data, []byte(clusterKey)) {
		c.layer.lost.Add(1)
		return len(data), nil
	}
	return c.Conn.Write(data)
}

// newUnlinked returns a server to which no link can be made until failsProbes is cleared.
func newUnlinked(t *testing.T) (target, *partialLayer, *Transport) {
	config := configAt(t, anyPort, io.Discard)
	layer := &partialLayer{StreamLayer: config.Stream}
	layer.failsProbes.Store(true)
	config.Stream = layer
	leader, err := NewOver(config, testOptions(t))
	must(t, err)
	t.Cleanup(func() { leader.Close() })
	follower := newOver(t, anyPort, testOptions(t))
	return target{leader, "follower", follower.LocalAddr()}, layer, follower
}

func TestRequestsThatStallOverStockTransportSucceedOverNewLink(t *testing.T) {
	t.Parallel()
	server, layer, follower := newUnlinked(t)
	respondAs(t, follower, "follower")
	layer.losesStock.Store(true)
	results := map[string]<-chan error{"offer": inBackground(func() error {
		return server.from.TimeoutNow(server.id, server.at, &raft.TimeoutNowRequest{}, &raft.TimeoutNowResponse{})
	})}
	for _, kind := range []string{"heartbeat", "append", "pre-vote", "vote", "snapshot"} {
		results[kind] = inBackground(func() error { return kindsOfRequests[kind](server) })
	}
	until(t, "all requests stall", func() bool { return int(layer.lost.Load()) == len(results) })
	layer.failsProbes.Store(false)
	for kind, result := range results {
		if err := receive(t, result); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

func TestSlowVoteOverStockTransportCountsAlthoughLinkIsReady(t *testing.T) {
	t.Parallel()
	server, layer, follower := newUnlinked(t)
	result := inBackground(server.vote)
	slow := receive(t, follower.Consumer())
	layer.failsProbes.Store(false)
	repeated := receive(t, follower.Consumer())
	repeated.Respond(nil, io.ErrNoProgress)
	slow.Respond(&raft.RequestVoteResponse{Granted: true}, nil)
	must(t, receive(t, result))
}

func TestStockPipelineGoesOnOverNewLink(t *testing.T) {
	t.Parallel()
	server, layer, follower := newUnlinked(t)
	respondAs(t, follower, "follower")
	server.from.layer.record(string(server.at), errLacksHawser)
	p, err := server.from.AppendEntriesPipeline(server.id, server.at)
	must(t, err)
	defer p.Close()
	first, err := p.AppendEntries(appendOf(1, 1), &raft.AppendEntriesResponse{})
	must(t, err)
	layer.failsProbes.Store(false)
	server.from.layer.record(string(server.at), nil)
	server.awaitRoute(t)
	second, err := p.AppendEntries(appendOf(2, 1), &raft.AppendEntriesResponse{})
	must(t, err)
	if _, isLinked := second.(*future); !isLinked {
		t.Error("the append has taken the stock transport")
	}
	for _, sent := range []raft.AppendFuture{first, second} {
		if got := receive(t, p.Consumer()); got != sent || !got.Response().Success {
			t.Errorf("the response to %+v is %+v", got.Request(), got.Response())
		}
	}
}

// Raft stops reading after a rejection, but can send further appends before it closes the pipeline.
func TestStockPipelineTakesAppendsWhoseResponsesAreNotRead(t *testing.T) {
	t.Parallel()
	over, old := newOver(t, anyPort, testOptions(t)), newOld(t, anyPort, io.Discard)
	respondAs(t, old, "follower")
	over.layer.record(string(old.LocalAddr()), errLacksHawser)
	p, err := over.AppendEntriesPipeline("follower", old.LocalAddr())
	must(t, err)
	defer p.Close()
	for range 64 {
		must(t, receive(t, inBackground(func() error {
			_, err := p.AppendEntries(appendOf(1, 1), &raft.AppendEntriesResponse{})
			return err
		})))
	}
}

package hashicorp

import (
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"hawser"
)

// guardedLayer can refuse all connections, while it still dials.
type guardedLayer struct {
	raft.StreamLayer
	refuses atomic.Bool
}

func (l *guardedLayer) Accept() (net.Conn, error) {
	for {
		conn, err := l.StreamLayer.Accept()
		if err != nil || !l.refuses.Load() {
			return conn, err
		}
		conn.Close()
	}
}

func newGuarded(t *testing.T) (*Transport, *guardedLayer) {
	config := configAt(t, anyPort, io.Discard)
	layer := &guardedLayer{StreamLayer: config.Stream}
	config.Stream = layer
	transport, err := NewOver(config, testOptions(t))
	must(t, err)
	t.Cleanup(func() { transport.Close() })
	respondAs(t, transport, "guarded")
	return transport, layer
}

// A transport of New presents no token.
func TestServerMakesRequestsOnlyWhileLayerAcceptsIt(t *testing.T) {
	for name, peer := range map[string]*Transport{
		"NewOver": newOver(t, anyPort, testOptions(t)), "New": newTransport(t)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			guarded, layer := newGuarded(t)
			respondAs(t, peer, "peer")
			server := target{peer, "guarded", guarded.LocalAddr()}
			connect(t, guarded, peer)
			server.awaitRoute(t)
			server.await(t, target.append)

			c := connect(t, peer, guarded)
			layer.refuses.Store(true)
			guarded.CloseStreams()
			until(t, "the link has ended", func() bool { return c.err() != nil })
			connect(t, guarded, peer)
			target{guarded, "peer", peer.LocalAddr()}.await(t, target.append)
			if server.vote() == nil || server.append() == nil {
				t.Error("a request of the refused server is served")
			}
		})
	}
}

func TestDialedLinkServesNothingWithoutRightToken(t *testing.T) {
	t.Parallel()
	const reason = "has accepted no connection"
	guarded, _ := newGuarded(t)
	peer := newOver(t, anyPort, testOptions(t))
	connect(t, guarded, peer)
	c, _, err := peer.routes.ask(guarded.nodeID, patience)
	must(t, err)

	conn, err := net.Dial("tcp", guarded.address)
	must(t, err)
	defer conn.Close()
	_, err = io.WriteString(conn, "T"+strings.Repeat("0", 32))
	must(t, err)
	if response, _ := io.ReadAll(conn); len(response) > 0 {
		t.Errorf("a wrong token has the response %q", response)
	}

	expectErrorWith(t, c.appendEntries(appendOf(1, 1), &raft.AppendEntriesResponse{}), reason)
	for name := range guarded.endpoints() {
		if _, err := peer.node.Call(t.Context(), c.node, name, nil); name != helloEndpoint {
			expectErrorWith(t, err, reason)
		}
	}
	for name := range guarded.contentEndpoints() {
		_, err := peer.node.CallWithContent(
			t.Context(), c.node, name, nil, strings.NewReader("x"), hawser.ContentTimeouts{})
		expectErrorWith(t, err, reason)
	}
}

func TestAcceptedLinkNeedsNoToken(t *testing.T) {
	t.Parallel()
	for range 20 { // The greeting usually precedes the report of the link.
		guarded, _ := newGuarded(t)
		c := connect(t, newOver(t, anyPort, testOptions(t)), guarded)
		if token := c.greeting.Load().token; len(token) > 0 {
			t.Fatal("a server that has dialed the link gets a token")
		}
		guarded.Close()
		c.transport.Close()
	}
}

func TestNewOverOpensNoPortThatBypassesLayer(t *testing.T) {
	t.Parallel()
	if address := newOver(t, anyPort, testOptions(t)).node.Address(); address != hawser.NoListener {
		t.Errorf("the node listens at %s", address)
	}
	config := configAt(t, anyPort, io.Discard)
	defer config.Stream.Close()
	_, err := NewOver(config, testOptions(t, "listen_address=127.0.0.1:0"))
	expectErrorWith(t, err, "listen_address")
}

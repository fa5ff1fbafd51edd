package hashicorp

// The transport over a raft.StreamLayer of the program.

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

// NewOver takes the place of raft.NewNetworkTransportWithConfig. The transport accepts and dials with
// config.Stream, which keeps its port, its addresses and its TLS, and decides who may connect. The
// transport closes that layer, unless NewOver fails. NewRaft then creates the Raft.
//
// While there is no link to a server, the transport talks like a raft.NetworkTransport with this config,
// so a cluster can move to Hawser and back one server after the other. That is also the case between
// two servers whose layers have the same Addr. While a server of either kind is a voter,
// Raft's timers start all elections. A follower that has heard its leader only over the stock transport,
// as can happen in the second after its restart, takes no part in a fast election.
//
// Heartbeats take that transport although there is a link, so that they never wait behind entries. They
// take the link if that fails, or if the other server uses New.
//
// Neither Hawser's handshakes nor a drain delay a request, because all requests take the stock transport
// while there is no link. A server that runs Hawser with a different Cluster refuses them. The vote
// requests of a former leader whose appends are still in flight take the stock transport too. If a
// request fails or stalls there, it is repeated over the link, but a snapshot stays on the transport on
// which it has begun.
//
// A server can make requests only if the layer has accepted a connection from it, whichever of the two
// has dialed their link.
//
// After its connections are reset, a server delays its new links by up to 0.5 s, so that their
// handshakes do not compete with the heartbeats for CPU time. For the next 12 s, it makes only one
// attempt at a time for each link, so after a loss of packets, a link can return about a second later
// than the network (dial_order.go). Where CPU time is very scarce, the handshakes after a reset or
// CloseStreams can still depose a leader that would have survived with the stock transport.
//
// Two servers whose layers report the same Addr, as behind sidecars, use the stock transport with
// each other and log a warning. Hawser cannot tell them apart, because its node starts before the
// ServerID is known and takes its id from that address. If you use a ServerAddressProvider, let each
// layer report a distinct name, which need not be a real address.
//
// A follower cannot vote while it receives a snapshot, so the adapter abandons a snapshot if a store
// makes no progress for twice Timeout. The stock transport waits longer for a large snapshot. A
// Timeout of 0 in the config means 10 s.
//
// The options for TLS do not apply to these connections, and options.Listen must be empty. RDMA needs
// the option rdma_listen_address. In all other respects, the options are those of New.
func NewOver(config *raft.NetworkTransportConfig, options hawser.Options) (*Transport, error) {
	if config == nil || config.Stream == nil {
		return nil, errors.New("hawser: NewOver needs a config with a Stream, such as that of ListenTCP")
	}
	more := withDefaults(options.More)
	if _, hasPort := more["listen_address"]; hasPort || options.Listen != "" || options.Dial != nil {
		return nil, errors.New("hawser: remove Options.Listen, Options.Dial and the option listen_address; " +
			"NewOver uses config.Stream")
	}
	address := config.Stream.Addr().String()
	if strings.Contains(address, ",") {
		return nil, fmt.Errorf("hawser: the address %q of the server contains a comma", address)
	}
	layer := newSharedLayer(config.Stream, cmp.Or(more["cluster_id"], options.Cluster))
	options.Dial = layer.dialHawser
	options.Logger = slog.New(probeLog{cmp.Or(options.Logger, slog.Default()).Handler()})
	t, err := start(address, options.WithAdvertisedAddresses(hawser.AppAddress(address)), layer)
	if err != nil {
		return nil, err
	}
	t.Timeout = cmp.Or(config.Timeout, defaultTimeout)
	t.ServerAddressProvider = config.ServerAddressProvider
	t.clients = newStockClients(config)
	shared := *config
	shared.Stream = layer
	t.beside = &beside{
		old:     raft.NewNetworkTransportWithConfig(&shared),
		resolve: func(address raft.ServerAddress) string { return string(address) },
	}
	go t.forwardOldRequests()
	go layer.acceptAll()
	return t, nil
}

// ListenTCP returns a layer for NewOver like that of raft.NewTCPTransport, which has no TLS. advertise
// is the address at which the other servers reach this one, or nil if that is bind.
func ListenTCP(bind string, advertise net.Addr) (raft.StreamLayer, error) {
	listener, err := net.Listen("tcp", bind)
	if err != nil {
		return nil, err
	}
	if advertise == nil {
		advertise = listener.Addr()
	}
	return &tcpLayer{listener, advertise}, nil
}

// tcpLayer is a raft.StreamLayer. Raft has no function that returns its own.
type tcpLayer struct {
	net.Listener
	advertise net.Addr
}

func (l *tcpLayer) Addr() net.Addr { return l.advertise }

func (l *tcpLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(address), timeout)
}

// CloseStreams closes the connections to all servers, like the method of raft.NetworkTransport. Call
// it when the layer has new TLS settings. The servers connect again at once, and Raft repeats the
// requests that were under way. With NewOver, the connections of the stock transport, which carry the
// heartbeats, stay for one more second. Both sides log the reason unknown_peer, because the node closes a
// connection by removing the peer for a moment.
//
// The call resets this server's metrics for its peers. The stock transport's connections stay open
// during the new handshakes even for a server that you now refuse. If that server is the leader, it
// can serve reads until its lease ends. As with the stock transport, a refused server still receives
// the log until you remove it or also refuse it in Dial.
func (t *Transport) CloseStreams() {
	t.clients.retireAll()
	if t.layer == nil {
		t.beside.closeStreams()
	} else {
		// The leader keeps its lease over an accepted connection until it has a link again.
		time.AfterFunc(t.clients.overlap, func() { t.layer.expired.Add(1) })
		t.layer.resets.Add(1)
		t.layer.probes.dropSpares()
	}
	t.peers.reconnectAll()
	t.members.wake()
}

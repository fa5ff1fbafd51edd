// Package hashicorp lets hashicorp/raft use Hawser. examples/three_servers is a complete program.
//
// Appends travel as Hawser's messages: pipeline.go and stream.go are the leader's side, inbox.go
// is the follower's side, and messages.go has their format. All other requests are calls (calls.go,
// snapshots.go). routes.go finds the node behind an address. attach.go creates the Raft, members.go
// passes its configuration to Hawser, elections.go implements the option fast_election, and reads.go
// and lease.go the read barriers.
// connection.go and greeting.go know which server a node is, and transfer.go checks leadership transfers.
// over.go, layer.go, probes.go, dial_order.go and admission.go use the program's connections. beside.go,
// fallback*.go, cluster_mark.go, old_requests.go and stock_heartbeats.go use the stock transport.
package hashicorp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

// Transport is a raft.Transport. Set its fields before Raft starts.
//
// Appends and their responses are Hawser's messages, so the codec and compression apply to them.
// A pipeline has one append in flight, and one more for each 250 µs of the shortest recent time in
// which the follower has stored entries and responded, up to 128 appends or 32 MiB. Appends that wait
// for a follower's Raft are joined, so that they need only one write to its log. A follower whose
// memory_bytes_max is below 128 MiB gets a quarter of that instead of 32 MiB.
//
// An entry can have up to 2 GiB less 1 MiB, unless either server has a lower message_bytes_max. The
// append of a larger one fails at once, and Raft repeats it after a pause. The appends that wait for a
// follower's Raft take at most half of its memory_bytes_max and one more entry.
//
// A snapshot continues after a lost link, and can have fewer bytes than its Size.
//
// The status judges the cluster by Raft's configuration, and names each server by its ServerID. With
// raft.NewRaft instead of NewRaft, the transport knows only a configuration that it has carried in an
// entry or a snapshot since its start. Until then, the status has no verdict and no names.
type Transport struct {
	// Timeout limits the wait for the response to a request. The default is 10 s. With New, a request
	// to a server that is not connected fails after 1 s. A snapshot fails if it does not advance for twice
	// the timeout. Its installation can take the timeout for each 256 KiB, and at least twice the
	// timeout. An append can take one more timeout for each 32 MiB of a single entry. Without
	// fast_election, Raft's Shutdown waits for a running request or snapshot, so these limits apply to
	// it as well.
	Timeout time.Duration
	// ServerAddressProvider, if set, overrides the addresses of Raft's configuration. If it fails
	// for a server, the address of the configuration is used.
	ServerAddressProvider raft.ServerAddressProvider

	address       string // At which the other servers reach the node.
	node          *hawser.Node
	nodeID        uint64
	logger        *slog.Logger
	beside        *beside       // Nil if New has created the transport.
	layer         *sharedLayer  // Nil unless NewOver has created the transport.
	admission     *admission    // Nil without a layer.
	clients       *stockClients // Nil without a layer.
	peers         peers
	dialOrder     dialOrder
	routes        routes
	members       members
	lease         lease
	confirmations confirmations
	inbox         inbox
	heartbeats    heartbeats
	snapshots     arrivingSnapshots

	flightBytes int // What this server announces as greeting.flightBytes.

	elections *elections                   // Nil without the option fast_election.
	raft      atomic.Pointer[attachedRaft] // Nil before NewRaft.
	own       atomic.Pointer[ownServer]    // Like raft, but NewRaft sets it before Raft starts.

	hasCertifiedIDs bool          // The node ids are from certificates, and not from addresses.
	offeredTerm     atomic.Uint64 // The term for which a leader has last asked this server to campaign.

	consumer chan raft.RPC
	open     context.Context // Ends with Close.
	close    context.CancelFunc
}

var (
	_ raft.Transport   = (*Transport)(nil)
	_ raft.WithPreVote = (*Transport)(nil)
	_ raft.WithClose   = (*Transport)(nil)
)

const (
	defaultTimeout = 10 * time.Second
	// consumerRequestsMax lets the event loop pass on a request while Raft handles another one.
	consumerRequestsMax = 16
	// peerIdleMs makes the node forget the servers that are no members, and that Raft does not use.
	peerIdleMs = "5000"
)

// errClosed ends the appends that are in flight during Close.
var errClosed = &hawser.CallError{Status: hawser.Unavailable, Text: "the transport was closed"}

// New creates a transport for the server that the others reach at address ("host:port"). Without
// options.Listen, it listens at this address. With port 0, it chooses a port, which LocalAddr
// returns. NewRaft then creates the Raft. The address must not be a wildcard such as 0.0.0.0, but
// options.Listen can be one. With options.Listen, a name in the address need not resolve yet.
//
// The id of the node is the one that its certificate names, in a URI or through tls_identities, and
// without TLS hawser.IDOf(address). options.NodeID is ignored. Raft's configuration can spell an
// address differently, and a server can move with its certificate: the transport then asks which
// node is at the address, logs "peer N: node M is at its address", and accepts a node of the cluster
// that responds with the expected ServerID. The status shows a server that a leader has never
// reached, or whose address is outdated, with hawser.IDOf of its address.
//
// The transport uses Hawser's TLS, which avoids the copies that the TLS of a raft.StreamLayer needs.
// Node().SetCertificates renews certificates from memory.
//
// Give each server's certificate a distinct node id, which need not match its ServerID. Without
// certificates, each server needs a distinct address, even behind a sidecar.
//
// Compared with NewOver, the first request needs more round trips, and VerifyLeader is slower, because
// each heartbeat passes from Hawser's event loop to a goroutine.
//
// The options flow_rules, merge_runs and message_entries_max have no effect here, and cause a warning.
func New(address string, options hawser.Options) (*Transport, error) {
	listensAtAddress := options.Listen == ""
	options.Listen = cmp.Or(options.Listen, address)
	if hasPort0(address) {
		return startAtFreePort(address, options)
	}
	t, err := start(address, options, nil)
	if listensAtAddress && errors.Is(err, hawser.ErrListen) {
		err = fmt.Errorf("%w; if the address does not lead to this machine yet, set Options.Listen", err)
	}
	return t, err
}

// start creates a transport at an address whose port is known. layer can be nil.
func start(address string, options hawser.Options, layer *sharedLayer) (*Transport, error) {
	err := checkAddress(address)
	if err != nil {
		return nil, err
	}
	options.More = withDefaults(options.More)
	options.NodeID = cmp.Or(nodeOfCertificate(&options), hawser.IDOf(address))
	options.JoiningEndpoints = joiningEndpoints
	t := &Transport{
		Timeout:  defaultTimeout,
		address:  address,
		nodeID:   options.NodeID,
		layer:    layer,
		logger:   cmp.Or(options.Logger, slog.Default()),
		consumer: make(chan raft.RPC, consumerRequestsMax),
	}
	t.hasCertifiedIDs = layer == nil && t.nodeID != hawser.IDOf(address)
	t.open, t.close = context.WithCancel(context.Background())
	t.removeUnusable(options.More)
	t.peers.init(t)
	t.dialOrder.init()
	t.routes.init(t)
	t.members.init(t)
	t.lease.promised = time.Now() // An earlier process can have accepted a heartbeat.
	t.confirmations.init(t)
	t.inbox.init(t)
	t.heartbeats.init(t)
	if layer != nil {
		layer.transport = t
		t.admission = &admission{transport: t, early: map[uint64][]*hawser.Request{},
			tokens: map[uint64]string{}}
	}
	if hasFastElection(options.More) {
		t.elections = &elections{transport: t, isDirect: options.More["fast_election"] == "direct"}
	}

	// The event loop starts inside hawser.New, but must not use t.node or the limits before they are set.
	started := make(chan struct{})
	defer close(started)
	t.node, err = hawser.New(options, hawser.Handler{
		Endpoints:        t.guarded(started, t.endpoints()),
		ContentEndpoints: t.guarded(started, t.contentEndpoints()),
		Envelope: func(e *hawser.Envelope) {
			<-started
			if e.Group == appendGroup {
				t.onMessage(e.Node, &e.Message)
			}
		},
		Connected:   t.onConnected,
		Unreachable: t.onUnreachable,
		Lost:        t.inbox.onLost,
		Evidence:    t.onEvidence,
		Unwatched:   func(node, _ uint64) { t.dropRequestsOf(node) },
		LeaderLost:  t.elections.onLeaderLost,
		Campaign:    t.elections.onCampaign,
	})
	if err != nil {
		t.close()
		return nil, err
	}
	t.flightBytes = int(min(t.node.MemoryBytesMax()/4, flightBytesMax))
	go t.inbox.sendResponses()
	go t.members.follow()
	return t, nil
}

// guarded makes endpoints wait until started is closed, and refuse the nodes that are not admitted.
func (t *Transport) guarded(started <-chan struct{}, endpoints endpointsByName) endpointsByName {
	for name, handle := range endpoints {
		endpoints[name] = func(r *hawser.Request) {
			<-started
			if name == helloEndpoint || t.admission.admits(r.From) {
				handle(r)
			} else {
				r.Fail(hawser.ServerError, errNotAdmitted.Error())
			}
		}
	}
	return endpoints
}

// withDefaults returns a copy of options, with the values that the transport needs.
func withDefaults(options map[string]string) map[string]string {
	more := map[string]string{"peer_idle_ms": peerIdleMs}
	for name, value := range options {
		more[strings.TrimSpace(name)] = strings.TrimSpace(value)
	}
	return more
}

// removeUnusable removes the options that would stop the appends, and logs each one.
func (t *Transport) removeUnusable(options map[string]string) {
	for name, reason := range map[string]string{
		"flow_rules":          "each append needs a response of its own",
		"merge_runs":          "the transport joins appends itself",
		"message_entries_max": "Raft's MaxAppendEntries limits the entries of an append",
	} {
		if value, isSet := options[name]; isSet && value != "false" {
			t.log(slog.LevelWarn, "an option has no effect", "option", name, "reason", reason,
				"component", "hawser")
		}
		delete(options, name)
	}
}

func (t *Transport) onMessage(from uint64, m *hawser.Message) {
	switch m.Type {
	case msgApp:
		t.inbox.receive(from, m)
	case msgAppResp:
		if s := t.routes.streamTo(from); s != nil && s.number == m.To {
			s.receive(m)
		}
	}
}

func (t *Transport) onConnected(node uint64, connected bool, _ string) {
	t.snapshots.setConnected(node, connected)
	if connected {
		t.peers.connected.Store(node, nil)
		t.admission.onConnected(node)
		return
	}
	t.peers.connected.Delete(node)
	t.admission.forget(node)
	if t.layer != nil {
		t.lease.interrupt() // The server can return without Hawser, and then keeps no promise.
		t.dialOrder.onLinkLost()
	}
	t.routes.lose(node, errConnectionLost)
	t.inbox.forget(node)
}

func (t *Transport) onUnreachable(node, group uint64) {
	if group == appendGroup {
		t.routes.lose(node, errConnectionLost)
	}
}

// onEvidence is called only with the option fast_election.
func (t *Transport) onEvidence(node uint64, evidence hawser.Evidence, _ uint64) {
	switch evidence {
	case hawser.EvidenceHeard:
	case hawser.EvidenceSilent:
		t.inbox.refuseAppendsOf(node)
	default:
		t.dropRequestsOf(node)
	}
}

// dropRequestsOf ends the waiting and incomplete requests of a process that has gone. Raft cannot
// vote while it waits for their rest, which will never arrive.
func (t *Transport) dropRequestsOf(node uint64) {
	t.snapshots.dropFrom(node)
	t.inbox.dropAppendsOf(node)
}

// sleep returns true after a pause, or false at Close.
func (t *Transport) sleep(pause time.Duration) bool {
	select {
	case <-time.After(pause):
		return true
	case <-t.open.Done():
		return false
	}
}

// log writes a line without making Raft depend on a logger that blocks or panics.
func (t *Transport) log(level slog.Level, text string, attributes ...any) {
	go func() {
		defer func() { _ = recover() }()
		t.logger.Log(context.Background(), level, text, attributes...)
	}()
}

// Close ends all requests and closes all connections. Raft calls it when it shuts down.
func (t *Transport) Close() error {
	if r := t.raft.Load(); t.elections != nil && r != nil && r.State() == raft.Shutdown {
		t.node.Resign()
	}
	t.close()
	err := t.node.Close()
	t.routes.loseAll(errClosed)
	if t.beside != nil {
		err = errors.Join(err, t.beside.close())
		t.beside.closeStreams()
		t.clients.dropAll()
	}
	return err
}

// Node returns the node of the transport, for SetCertificates, SetStatus and Describe. The transport
// manages its peers, its members and its messages, and closes it.
func (t *Transport) Node() *hawser.Node { return t.node }

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.consumer }

// LocalAddr implements raft.Transport.
func (t *Transport) LocalAddr() raft.ServerAddress {
	if t.beside != nil {
		return t.beside.old.LocalAddr()
	}
	return raft.ServerAddress(t.address)
}

// EncodePeer implements raft.Transport.
func (t *Transport) EncodePeer(id raft.ServerID, address raft.ServerAddress) []byte {
	if t.beside != nil {
		return t.beside.old.EncodePeer(id, address)
	}
	return []byte(t.providedAddress(id, address))
}

// DecodePeer implements raft.Transport.
func (t *Transport) DecodePeer(encoded []byte) raft.ServerAddress {
	if t.beside != nil {
		return t.beside.old.DecodePeer(encoded)
	}
	return raft.ServerAddress(encoded)
}

// SetHeartbeatHandler implements raft.Transport.
func (t *Transport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.heartbeats.handle.Store(&handle)
	if t.elections != nil {
		go t.demandAttach() // raft.NewRaft sets the handler just before it returns.
	}
	if t.beside != nil && handle == nil {
		t.beside.old.SetHeartbeatHandler(nil)
	} else if t.beside != nil {
		t.beside.old.SetHeartbeatHandler(func(rpc raft.RPC) { t.serveOld(rpc, handle) })
	}
}

func (t *Transport) providedAddress(id raft.ServerID, usual raft.ServerAddress) raft.ServerAddress {
	if t.ServerAddressProvider != nil {
		if address, err := t.ServerAddressProvider.ServerAddr(id); err == nil {
			return address
		}
	}
	return usual
}

// hawserAddress returns the address of the Hawser of a server, for a result of providedAddress.
func (t *Transport) hawserAddress(address raft.ServerAddress) string {
	if t.beside != nil {
		return t.beside.resolve(address)
	}
	return string(address)
}

// Package hawser sends the messages of Raft implementations over gRPC or RDMA.
//
// A Node runs its own event loop and passes messages and events to a Handler:
//
//	node, err := hawser.New(hawser.Options{NodeID: 1, Cluster: "orders", Listen: "127.0.0.1:7001"},
//		hawser.Handler{Envelope: func(e *hawser.Envelope) { ... }})
//	node.SetPeer(2, "127.0.0.1:7002")
//	heartbeat := hawser.Message{Type: hawser.MsgHeartbeat, To: 2, From: 1, Term: 3}
//	node.SendEnvelope(&hawser.Envelope{Node: 2, Message: heartbeat})
//
// The package needs cgo and an installed Hawser, which pkg-config finds. The build tag hawser_static
// links Hawser's static libraries, so that the program runs on machines without Hawser. It still loads
// the libraries of the system, including those of the admin server. Those machines therefore need the
// same release of Debian, and the packages that this command prints:
//
//	objdump -p PROGRAM | awk '/NEEDED +lib/ { print "*/'$(gcc -dumpmachine)'/" $2 }' |
//		xargs dpkg -S | cut -d: -f1 | sort -u
//
// # What a Raft needs
//
//   - [New] starts a node, [Node.SetPeer] names its peers, and [Node.Close] stops it.
//   - [Node.SendEnvelope] sends a message, and [Node.SendBatch] many. They arrive in Handler.Envelope.
//   - [Node.Call] makes a request. It arrives in Handler.Endpoints.
//   - [Node.CallWithContent] sends a snapshot of any size. It arrives in Handler.ContentEndpoints.
//
// # For operators and fast elections
//
// [Node.SetMembers], [Node.SetStatus] and [Node.Describe] serve the status pages, and
// [Node.SetCertificates] renews certificates. Fast elections need [Node.CheckFastElection],
// [Node.ReportLeader], [Node.ConfirmLoss] and [Node.Resign].
//
// # For adapters
//
// These functions let an adapter behave like the transport that it replaces:
//
//   - [Node.Go] and [Node.GoAppend] make a call in a chosen [Lane], and do not wait for it.
//   - [Node.SendHeld] sends large entries without a copy.
//   - [Node.SendSnapshotEnvelope] sends a snapshot that arrives as a MsgSnap with a file.
//   - [Node.SetPeerOnDemand], [Node.RemovePeer], [Node.SetRemoved] and [IDOf] manage peers.
//   - [Node.SetRaftView] reports the members that use the stock transport.
//   - [Node.AcceptFrom], [Node.Accept], [Node.DialedBy] and [AppAddress] use the connections of the program.
//   - [Node.PayloadBytesMax] returns what fits into a message to a peer.
//   - [Node.Charge] and [Message.Size] limit the queues of received messages.
//   - [Node.Shutdown] lets the last messages arrive.
package hawser

// #include <stdlib.h>
// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"unsafe"
)

// Options are the options of a node. New checks them.
//
// Each option of docs/reference/options.md has a field or a method, except for those of the section
// Tuning, which More sets. A method returns a copy. Durations are rounded up to the unit of their
// option. New refuses a value that contains a NUL or a line break.
type Options struct {
	NodeID  uint64 // Unique in the cluster, and not 0. IDOf makes an id from a name.
	Cluster string // Nodes of other clusters are refused.
	// Listen is "host:port", or NoListener. The default is a free port on loopback, and NoListener
	// if Dial is set.
	Listen string
	// JoiningEndpoints names the endpoints of the Handler that any node of the cluster may call, such as
	// a leader that this node does not know yet, or a former member. The others end a call with
	// PermissionDenied unless SetPeer, SetPeerOnDemand or SetMembers has named its node.
	JoiningEndpoints []string
	// A *slog.Logger, or a *log.Logger before Go 1.21. The default is that of its package. It runs
	// on a goroutine of its own. While it blocks, 1024 lines wait. Further lines, and lines at which
	// it panics, are dropped, and a warning reports their number when it works again.
	Logger logger
	// Further options of hawser_create by name, such as tls_key_file. Received snapshots are files
	// in snapshot_directory, which is the directory for temporary files unless it is set. If that
	// default is not writable, a node without Handler.SnapshotEnvelope starts, and refuses
	// snapshots and the content for Handler.Endpoints.
	More map[string]string
	// Dial connects to a peer that has an AppAddress, where the program must pass the connection to
	// Node.AcceptFrom. Each call has a goroutine of its own, and several can run for one address. ctx ends
	// at the time limit of the attempt, or when the node stops. For fast_election=direct, the error
	// must wrap that of net.Dialer.
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// Handler receives what happens at a node. One goroutine calls the functions, one at a time, so they
// must not block, for example in Call. Functions can be nil, and can call Node.Close. A panic in a
// function ends the program. runtime.Goexit, which testing.T.Fatal calls, stops the node.
type Handler struct {
	// Envelope handles a message. The envelope and its data belong to the handler. While a large
	// entry is copied, later heartbeats, votes, responses, calls and snapshots of its node can overtake it.
	Envelope func(e *Envelope)
	// Endpoints handle the calls of other nodes, by name. If a call has content, Request.File is a
	// complete file. A name has at most 64 bytes, and no comma, NUL or line break.
	Endpoints map[string]func(*Request)
	// ContentEndpoints handle calls with content, by name, as soon as the request has arrived.
	// Another goroutine must read Request.File, which returns io.EOF only after the whole content.
	// A name cannot be in Endpoints as well.
	ContentEndpoints map[string]func(*Request)
	// Unreachable reports that messages to a node were lost, once for each group that has lost
	// some. Raft should probe the node.
	Unreachable func(node, group uint64)
	// Lost precedes Unreachable if messages of a group were lost, with their number and the reason.
	Lost func(node, group, messages uint64, reason LossReason)

	// Writable reports that a node accepts messages again after ErrQueueFull.
	Writable func(node uint64)
	// Connected reports that a node is connected or disconnected, and its link or the reason.
	// A connected node is reported again if its link changes, or the side that has dialed.
	Connected func(node uint64, connected bool, text string)
	// Refused reports that a node does not accept this node, and the reason in words.
	Refused func(node uint64, reason string)
	// Closed follows Refused and each report of a disconnected node, with the reason as a code.
	Closed func(node uint64, reason Reason)

	// LeaderLost reports evidence against the leader that Node.ReportLeader has named, in a group in
	// which this node votes. It follows the last message of that leader. When Raft has handled these
	// messages, and is still in that term, it calls Node.ConfirmLoss.
	LeaderLost func(loss LeaderLoss)
	// Campaign reports that a majority of a group has lost the leader of a term. Raft should start
	// an election now, unless it has a later term or has heard a leader since ConfirmLoss.
	Campaign func(group, term uint64)
	// Evidence reports what is known about the process incarnation of a node, if both nodes have the
	// option fast_election. Evidence of a loss follows the last message of that process. Each
	// process that was heard ends in such evidence, or in Unwatched. Elections need only LeaderLost
	// and Campaign.
	Evidence func(node uint64, evidence Evidence, incarnation uint64)
	// Unwatched reports that no evidence will come about the process incarnation of a node. It lacks
	// the option fast_election, or another process has taken its place while it led no group.
	Unwatched func(node, incarnation uint64)

	// SnapshotEnvelope handles a complete snapshot of Node.SendSnapshotEnvelope. The file at path
	// belongs to the handler.
	SnapshotEnvelope func(e *Envelope, path string)
	// SnapshotEnded reports whether a node has handled a MsgSnap from SendEnvelope or SendBatch.
	SnapshotEnded func(node, group uint64, err error)
}

// Node is a member of a cluster. All methods can be called by any goroutine.
type Node struct {
	c        *C.hawser_node
	id       uint64
	log      logQueue
	held     heldMessages
	pemFiles pemFiles
	tooLarge atomic.Uint64 // The number of messages that refuseTooLarge has seen.
	stopped  chan struct{} // Closed with mu, when all calls and snapshots have ended for good.
	ended    chan struct{} // Closed when the event loop has ended and the node is freed.

	dialer   func(context.Context, string) (net.Conn, error) // Options.Dial.
	dials    context.Context                                 // Ends when the node stops.
	endDials context.CancelFunc
	relays   relays

	handler       Handler      // Only the event loop uses it.
	loopGoroutine atomic.Value // The currentGoroutine of the event loop.

	backlogs     map[uint64]*backlog // By peer. Only the event loop uses it.
	backlogBytes int                 // What waits behind large entries. Only the event loop uses it.

	// Held from the start of a snapshot until it is in snapshots, where its result must find it.
	startingSnapshot sync.Mutex

	mu        sync.Mutex // Never held during a call of the library.
	lastTag   uint64
	calls     map[uint64]*Call             // Without a response, by tag.
	snapshots map[uint64]*snapshotTransfer // Without a result, by id.
	connected map[uint64]bool              // Its keys are the connected nodes. True if the node has dialed.
}

// destination identifies the group of a node.
type destination struct{ node, group uint64 }

// New creates a node, which starts to listen and to connect. errors.Is tells its errors apart:
// ErrOptions and ErrListen.
func New(options Options, handler Handler) (*Node, error) {
	n := &Node{
		id:        options.NodeID,
		handler:   handler,
		log:       logQueue{to: options.Logger},
		stopped:   make(chan struct{}),
		ended:     make(chan struct{}),
		dialer:    options.Dial,
		relays:    relays{closing: make(chan struct{})},
		backlogs:  map[uint64]*backlog{},
		calls:     map[uint64]*Call{},
		snapshots: map[uint64]*snapshotTransfer{},
		connected: map[uint64]bool{},
	}
	n.dials, n.endDials = context.WithCancel(context.Background())
	if err := n.start(options); err != nil {
		n.endDials()
		n.pemFiles.close()
		return nil, err
	}
	return n, nil
}

// start creates the node of the library, and starts its event loop.
func (n *Node) start(options Options) error {
	options, err := n.pemFiles.open(options)
	if err != nil {
		return err
	}
	lines, err := options.lines(n.handler)
	if err != nil {
		return err
	}
	text := C.CString(lines)
	defer C.free(unsafe.Pointer(text))
	var reason [512]C.char
	if n.c = C.hawser_create(text, &reason[0], C.size_t(len(reason))); n.c == nil {
		return creationError(C.GoString(&reason[0]))
	}
	poller, err := newPoller(n.c)
	if err != nil {
		C.hawser_destroy(n.c)
		return err
	}
	go n.run(poller)
	return nil
}

// Address returns the address at which the node listens, with the port that the kernel has chosen if
// Options.Listen has port 0.
func (n *Node) Address() string { return C.GoString(C.hawser_listen_address(n.c)) }

// SetPeer makes a node a peer, or changes its addresses. Without addresses, only the peer connects.
func (n *Node) SetPeer(id uint64, addresses ...string) error {
	return n.setPeer(id, addresses, false)
}

// SetPeerOnDemand is SetPeer for a peer that becomes idle while nothing uses it (the option
// peer_idle_ms), unless SetPeer is called for it as well.
func (n *Node) SetPeerOnDemand(id uint64, addresses ...string) error {
	return n.setPeer(id, addresses, true)
}

func (n *Node) setPeer(id uint64, addresses []string, onDemand bool) error {
	list := strings.Join(addresses, ",")
	if strings.Contains(list, "\x00") {
		return setupErrorf(ErrPeer, "the address %.100q contains a NUL", list)
	}
	text := C.CString(list)
	defer C.free(unsafe.Pointer(text))
	var reason [512]C.char
	var result C.int
	if size := C.size_t(len(reason)); onDemand {
		result = C.hawser_set_peer_on_demand(n.c, C.uint64_t(id), text, &reason[0], size)
	} else {
		result = C.hawser_set_peer(n.c, C.uint64_t(id), text, &reason[0], size)
	}
	if result != 0 {
		return &setupError{ErrPeer, C.GoString(&reason[0])}
	}
	return nil
}

// Connected returns true if the node is connected with a peer.
func (n *Node) Connected(id uint64) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	_, isConnected := n.connected[id]
	return isConnected
}

// DialedBy returns true if a peer is connected, and has dialed the present gRPC link. A link that the
// program has passed to Accept has thus passed the checks of its listener. The first messages and
// calls of a link can arrive before the peer counts as connected.
func (n *Node) DialedBy(id uint64) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.connected[id]
}

// RemovePeer closes the connection to a peer and forgets it.
func (n *Node) RemovePeer(id uint64) { C.hawser_remove_peer(n.c, C.uint64_t(id)) }

// SetRemoved sets the nodes that were permanently removed from the cluster. They are refused, so that
// they can shut down.
func (n *Node) SetRemoved(ids []uint64) {
	var first *C.uint64_t
	if len(ids) > 0 {
		first = (*C.uint64_t)(&ids[0])
	}
	C.hawser_set_removed(n.c, first, C.size_t(len(ids)))
}

// Describe returns the state of the node as JSON.
func (n *Node) Describe() []byte {
	for size := 16384; ; {
		text := make([]byte, size)
		used := int(C.hawser_describe(n.c, (*C.char)(unsafe.Pointer(&text[0])), C.size_t(size)))
		if used < size {
			return text[:used]
		}
		size = used + 4096
	}
}

// SetStatus adds lines such as "leader, term 4" and figures such as "commit_ms=3.5" to the status of
// this node, which the status pages and `hawserctl cluster` show for every node.
func (n *Node) SetStatus(lines string) {
	text := C.CString(strings.ReplaceAll(lines, "\x00", " ")) // A NUL would end the text.
	defer C.free(unsafe.Pointer(text))
	C.hawser_set_status(n.c, text)
}

// MemoryBytesMax returns the option memory_bytes_max, or the value that applies if it is not set.
func (n *Node) MemoryBytesMax() uint64 { return uint64(C.hawser_memory_bytes_max(n.c)) }

// PayloadBytesMax returns how many bytes of payload fit into a message with so many entries to peer,
// or -1 if that is too many entries or the node is closed. The payload is all data, contexts and
// unknown fields. A call or response is one entry, whose payload includes the name of the endpoint.
// The limits of this node apply, and those that peer has announced when it last connected, which
// are lower while it lacks memory.
func (n *Node) PayloadBytesMax(peer uint64, entries int) int {
	return int(C.hawser_payload_bytes_max(n.c, C.uint64_t(peer), C.size_t(entries)))
}

// A Charge is memory of the program that counts for memory_bytes_max until it is released.
type Charge struct {
	node *Node
	id   C.uint64_t
}

// Charge counts bytes that the program keeps for a group and a peer, such as appends that wait for a
// disk. It returns false if the group has used up its share (docs/reference/options.md), or the node is
// closed: then refuse or drop the message, which Raft repeats.
func (n *Node) Charge(peer, group uint64, bytes int) (Charge, bool) {
	id := C.hawser_charge(n.c, C.uint64_t(peer), C.uint64_t(group), C.uint64_t(bytes))
	return Charge{n, id}, id != 0
}

// Release ends the charge. It has no effect on the zero Charge, or if it was called before.
func (c Charge) Release() {
	if c.id != 0 {
		C.hawser_uncharge(c.node.c, c.id)
	}
}

// IDOf returns a node id for a name or an address. The same name has the same id at all nodes.
// A NUL ends the name, so binary names must be encoded, for example in hexadecimal.
func IDOf(name string) uint64 {
	text := C.CString(name)
	defer C.free(unsafe.Pointer(text))
	return uint64(C.hawser_id_of(text))
}

package hashicorp

// Raft names a server by an address, and Hawser by a node id. The id is usually hawser.IDOf of the
// address. It is another one if the server spells its address differently, or has moved with its
// certificate. The attempt to connect is then refused, and the call names the node that is
// there.
//
// A route ends with its connection, because another server can be at the address afterwards. Raft
// would count the responses of that server twice. For the same reason, a node that was found
// instead of the usual one must respond with the ServerID that Raft expects.

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

const (
	// connectTime limits the wait for a connection. Raft repeats its request.
	connectTime = time.Second
	// searchAttempts is more than 1, because the loss of an earlier connection can be reported
	// during a search.
	searchAttempts = 3
)

var errConnectionLost error = &hawser.CallError{
	Status: hawser.Unavailable, Text: "the connection to the server was lost"}

// otherNodeError is the error of a call that has found another node than the one that it wanted.
type otherNodeError struct {
	error
	node uint64
}

// routes knows the nodes behind the addresses. A transport has one. Any goroutine can use it.
type routes struct {
	transport *Transport

	mu          sync.Mutex
	byAddress   map[string]*route      // Those that are usable, or are being searched.
	connections map[uint64]*connection // By node.
	lastNodes   map[string]uint64      // By address, if the node was not the usual one.
}

// route is the result of the search for the node at an address.
type route struct {
	done       chan struct{} // Closed when one of the other fields is set.
	connection *connection
	err        error
}

// connection is a node from the time at which it was found until its link is lost.
type connection struct {
	transport     *Transport
	node          uint64
	takesMessages atomic.Bool                   // False if the node accepts appends only as calls.
	limits        atomic.Pointer[limits]        // Of both nodes. Nil unless takesMessages is set.
	isUnusual     atomic.Bool                   // The node is at an address from which its id is not derived.
	responder     atomic.Pointer[raft.ServerID] // Of the last response, if the node is unusual.

	mu     sync.Mutex
	stream *stream
	lost   error
}

func (r *routes) init(t *Transport) {
	r.transport = t
	r.byAddress = map[string]*route{}
	r.connections = map[uint64]*connection{}
	r.lastNodes = map[string]uint64{}
}

// isUsable returns true if the search has ended with success.
func (r *route) isUsable() bool {
	select {
	case <-r.done:
		return r.err == nil
	default:
		return false
	}
}

// find returns the route to the address of a server. Starts a search if there is none, and does not
// wait for it.
func (r *routes) find(id raft.ServerID, address string, timeout time.Duration) *route {
	r.mu.Lock()
	defer r.mu.Unlock()
	found := r.byAddress[address]
	if found == nil {
		found = &route{done: make(chan struct{})}
		r.byAddress[address] = found
		go r.complete(found, id, address, timeout)
	}
	return found
}

// hasUsable returns true if an address has a route. It starts no search.
func (r *routes) hasUsable(address string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	found := r.byAddress[address]
	return found != nil && found.isUsable()
}

// complete searches the node of a route. A failure is not remembered.
func (r *routes) complete(found *route, id raft.ServerID, address string, timeout time.Duration) {
	var c *connection
	err := errConnectionLost
	for attempt := 0; attempt < searchAttempts && err == errConnectionLost; attempt++ {
		c, err = r.search(address, timeout)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	defer close(found.done)
	if err == nil {
		err = c.err()
	}
	if err == nil || hasStatus(err, hawser.NotSent) {
		delete(r.lastNodes, address) // Some node has responded, or refused the connection.
	}
	if err != nil {
		found.err = err
		delete(r.byAddress, address)
		return
	}
	if c.node != hawser.IDOf(address) {
		c.isUnusual.Store(true)
		r.lastNodes[address] = c.node
	}
	found.connection = c
	r.transport.members.wake()
	r.transport.log(slog.LevelInfo, "a server is a peer",
		"server", string(id), "address", address, "peer", c.node, "component", "hawser")
}

// remember records the address that a node has for itself. A follower that becomes the leader then
// knows the id of its former leader, although it may never reach it.
func (r *routes) remember(node uint64, address string) {
	if address == "" || node == hawser.IDOf(address) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.lastNodes, func(_ string, last uint64) bool { return last == node })
	r.lastNodes[address] = node
}

// likelyNode returns the node that is expected at an address without a route.
func (r *routes) likelyNode(address string) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return cmp.Or(r.lastNodes[address], hawser.IDOf(address))
}

// guesses returns the ids with which a search tries to connect to an address.
func (r *routes) guesses(address string) []uint64 {
	// The node with the usual id can have moved, and be connected from its new address. It must
	// then keep that address, and an id that no node has must provoke the refusal.
	guesses := []uint64{hawser.IDOf(address), hawser.IDOf("who is at " + address)}
	r.mu.Lock()
	last, found := r.lastNodes[address]
	r.mu.Unlock()
	if found && !r.transport.node.Connected(last) {
		// A server that is down keeps its id and its distance in the status.
		return append([]uint64{last}, guesses...)
	}
	return guesses
}

// resume returns a connection to the node that was last found at an address, if that node is
// connected again and still has the address. That saves a refused connection after a reset.
func (r *routes) resume(address string) *connection {
	r.mu.Lock()
	last, found := r.lastNodes[address]
	r.mu.Unlock()
	if !found || !r.transport.node.Connected(last) || r.hasRouteTo(last) {
		return nil
	}
	c, ownAddress, err := r.ask(last, "", connectTime)
	if err != nil || ownAddress != address || r.transport.peers.set(last, address) != nil {
		return nil
	}
	return c
}

// search returns a connection to the node at an address.
func (r *routes) search(address string, timeout time.Duration) (*connection, error) {
	if c := r.resume(address); c != nil {
		return c, nil
	}
	for _, guess := range r.guesses(address) {
		if r.hasRouteTo(guess) {
			continue
		}
		c, ownAddress, err := r.greet(guess, address, timeout)
		if other, ok := err.(otherNodeError); ok {
			r.transport.peers.forgetAddress(guess)
			c, _, err = r.greet(other.node, address, timeout)
			if other, ok := err.(otherNodeError); ok {
				err = other.error
			}
			return c, err
		}
		if err != nil || ownAddress == address {
			return c, err
		}
	}
	return nil, notSent(errors.New("the node at " + address + " is unknown"))
}

// greet makes a node a peer, and asks for the address that it has for itself.
func (r *routes) greet(node uint64, address string, timeout time.Duration,
) (c *connection, ownAddress string, err error) {
	if err := r.transport.peers.set(node, address); err != nil {
		return nil, "", notSent(err)
	}
	if !r.transport.node.Connected(node) && (timeout == 0 || timeout > connectTime) {
		timeout = connectTime
	}
	return r.ask(node, address, timeout)
}

// ask asks a peer for the address that it has for itself. The result for a server that cannot be
// asked is `address`.
func (r *routes) ask(node uint64, address string, timeout time.Duration,
) (c *connection, ownAddress string, err error) {
	c = r.connectionTo(node)
	call := r.transport.node.Go(node, helloEndpoint, []byte(r.transport.address), hawser.Urgent, timeout)
	<-call.Done
	switch {
	case hasStatus(call.Err, hawser.UnknownEndpoint):
		// A server without this endpoint always has the id of its own address.
		return c, address, c.err()
	case call.Err != nil:
		r.lose(node, call.Err)
		if call.OtherNode != 0 {
			return nil, "", otherNodeError{call.Err, call.OtherNode}
		}
		return nil, "", call.Err
	}
	hello := reader{rest: call.Response}
	both, ownAddress := hello.readHello(r.transport.limits)
	if hello.err != nil {
		return nil, "", errMalformed
	}
	c.limits.Store(&both)
	c.takesMessages.Store(true)
	return c, ownAddress, c.err()
}

func (r *routes) hasRouteTo(node uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.addressesOf(node)) > 0
}

// addressesOf returns the addresses of the routes to a node. Requires the lock.
func (r *routes) addressesOf(node uint64) (addresses []string) {
	for address, route := range r.byAddress {
		if route.connection != nil && route.connection.node == node {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

func (r *routes) connectionTo(node uint64) *connection {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.connections[node] == nil {
		r.connections[node] = &connection{transport: r.transport, node: node}
	}
	return r.connections[node]
}

// streamTo returns the latest stream to a node, or nil.
func (r *routes) streamTo(node uint64) *stream {
	r.mu.Lock()
	c := r.connections[node]
	r.mu.Unlock()
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stream
}

// lose ends the connection to a node and its routes.
func (r *routes) lose(node uint64, reason error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.remove(node, reason)
}

func (r *routes) loseAll(reason error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for node := range r.connections {
		r.remove(node, reason)
	}
}

// remove is lose for a caller that has the lock.
func (r *routes) remove(node uint64, reason error) {
	for _, address := range r.addressesOf(node) {
		delete(r.byAddress, address)
	}
	if c := r.connections[node]; c != nil {
		delete(r.connections, node)
		c.end(reason)
	}
}

// openStream returns the stream for appends, which is a new one if the last one has failed.
func (c *connection) openStream() *stream {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stream == nil || c.stream.hasFailed() {
		c.stream = newStream(c.transport, c.node, *c.limits.Load())
		if c.lost != nil {
			c.stream.abort(c.lost)
		}
	}
	return c.stream
}

// checkResponse returns err, or else an error if a response is not that of the server id.
func (c *connection) checkResponse(id raft.ServerID, response *raft.RPCHeader, err error) error {
	if err != nil || !c.isUnusual.Load() {
		return err
	}
	responder := raft.ServerID(response.ID)
	c.responder.Store(&responder)
	return c.checkServer(id)
}

// checkServer returns an error unless the node is the usual one, or has responded as the server id.
func (c *connection) checkServer(id raft.ServerID) error {
	responder := c.responder.Load()
	switch {
	case !c.isUnusual.Load() || id == "":
		return nil
	case responder == nil:
		return fmt.Errorf("hawser: the server at the address of %q has not responded yet", id)
	case *responder != id && *responder != "":
		return fmt.Errorf("hawser: the server %.100q is at the address of %q", *responder, id)
	}
	return nil
}

// err returns why the connection has ended, or nil.
func (c *connection) err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lost
}

func (c *connection) end(reason error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lost = reason
	if c.stream != nil {
		c.stream.abort(reason)
	}
}

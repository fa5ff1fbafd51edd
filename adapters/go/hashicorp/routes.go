package hashicorp

// Raft names a server by an address, and Hawser by a node id. The id is usually hawser.IDOf of the
// address. It is another one if the server spells its address differently, or has moved with its
// certificate. The attempt to connect is then refused, and the call names the node that is
// there.
//
// An address is no identity. A route belongs to one ServerID, and ends when its node states another
// one. It also ends with its connection, because another server can be at the address afterwards.

import (
	"cmp"
	"errors"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"time"

	"hawser"
)

const (
	// connectTime limits the wait for a connection. Raft repeats its request.
	connectTime = time.Second
	// searchAttempts is more than 1, because the loss of an earlier connection can be reported
	// during a search.
	searchAttempts = 3
	// missPause precedes the search after a miss. It doubles with each further one, up to connectTime,
	// or up to reprobeTime with NewOver, whose requests do not wait.
	missPause = 25 * time.Millisecond
)

// The reasons in the error of a call, if the other node has the id of this one or of a connected one.
const (
	ownIDReason     = "own_id"
	duplicateReason = "duplicate_node"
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
	misses      map[serverAt]misses
	byServer    map[serverAt]*route    // Those that are usable, or are being searched.
	connections map[uint64]*connection // By node.
	lastNodes   map[string]uint64      // By address, if the node was not the usual one.
}

// route is the result of the search for the node at an address.
type route struct {
	done       chan struct{} // Closed when one of the other fields is set.
	connection *connection
	err        error
}

// misses are the searches in a row that have reached a node which the server's requests cannot use.
type misses struct {
	pause    time.Duration
	hasOwnID bool // The last node had the id of this one.
}

func (r *routes) init(t *Transport) {
	r.transport = t
	r.misses = map[serverAt]misses{}
	r.byServer = map[serverAt]*route{}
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
func (r *routes) find(server serverAt, timeout time.Duration) *route {
	r.mu.Lock()
	defer r.mu.Unlock()
	found := r.byServer[server]
	if found != nil && found.isUsable() {
		if r.check(server, found.connection) != nil {
			r.dropWrong(server, found.connection.node)
			found = nil
		} else if found.connection.server.get() != nil {
			delete(r.misses, server)
		}
	}
	if found == nil {
		found = r.usableAt(server.address)
		if found == nil || r.check(server, found.connection) != nil {
			found = &route{done: make(chan struct{})}
			go r.complete(found, server, r.misses[server].pause, timeout)
		}
		r.byServer[server] = found
	}
	return found
}

// check returns an error if a connection is known to lead to another server.
func (r *routes) check(server serverAt, c *connection) error {
	return checkResponder(server.id, c.server.get())
}

// belongsToOther returns true if a connected node has stated that it is not this server.
func (r *routes) belongsToOther(server serverAt, node uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.connections[node]
	return c != nil && r.check(server, c) != nil
}

// dropWrong ends the route of a server to the node of another one. Requires the lock.
func (r *routes) dropWrong(server serverAt, node uint64) {
	delete(r.byServer, server)
	delete(r.lastNodes, server.address)
	r.addMiss(server, false)
	if others := r.serversOf(node); len(others) > 0 { // The search has replaced the node's address.
		_ = r.transport.peers.set(node, others[0].address)
	}
}

// addMiss requires the lock.
func (r *routes) addMiss(server serverAt, hasOwnID bool) {
	longest := connectTime
	if r.transport.layer != nil {
		longest = reprobeTime
	}
	r.misses[server] = misses{min(max(2*r.misses[server].pause, missPause), longest), hasOwnID}
}

func (r *routes) missesOf(server serverAt) misses {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.misses[server]
}

// hasUsable returns true if an address has a route. It starts no search.
func (r *routes) hasUsable(address string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.usableAt(address) != nil
}

// usableAt returns a route to an address, or nil. Requires the lock.
func (r *routes) usableAt(address string) *route {
	for server, found := range r.byServer {
		if server.address == address && found.isUsable() {
			return found
		}
	}
	return nil
}

// complete searches the node of a route after a pause. A route that fails is not kept.
func (r *routes) complete(found *route, server serverAt, pause, timeout time.Duration) {
	t, address := r.transport, server.address
	t.sleep(pause)
	c, err := r.reach(server, timeout)
	r.mu.Lock()
	defer r.mu.Unlock()
	defer close(found.done)
	if err == nil {
		err = c.err()
	}
	if err == nil || hasStatus(err, hawser.NotSent) {
		delete(r.lastNodes, address) // Some node has responded, or refused the connection.
	}
	if found.err = err; err != nil {
		r.fail(server, err)
		return
	}
	if found.err = r.check(server, c); found.err != nil {
		r.dropWrong(server, c.node)
		return
	}
	if c.node != hawser.IDOf(address) {
		r.lastNodes[address] = c.node
	}
	found.connection = c
	go c.awaitName()
	if c.hasStockPath() {
		t.clients.dropLane(stockLane{server: server.id})
	} else {
		t.clients.drop(server.id)
	}
	t.members.wake()
	t.log(slog.LevelInfo, "a server is a peer",
		"server", string(server.id), "address", address, "peer", c.node, "component", "hawser")
}

// reach returns a connection to the node at the address of a server. Unless that node is known to be
// another server, it has admitted this one.
func (r *routes) reach(server serverAt, timeout time.Duration) (c *connection, err error) {
	err = errConnectionLost
	for attempt := 0; attempt < searchAttempts && err == errConnectionLost; attempt++ {
		c, err = r.search(server.address, timeout)
	}
	if err != nil || r.transport.layer == nil || r.check(server, c) != nil {
		return c, err
	}
	if token := c.greeting.Load().token; len(token) > 0 {
		// If the link ends during the wait, a server without Hawser can be at the address.
		if err = cmp.Or(r.transport.dialOrder.wait(r.transport.open), c.err()); err == nil {
			err = r.transport.layer.presentToken(server.address, token)
		}
	}
	return c, err
}

// fail records a search that has ended with an error. Requires the lock.
func (r *routes) fail(server serverAt, err error) {
	delete(r.byServer, server)
	hasOwnID := isOwnID(err)
	if hasOwnID && !r.misses[server].hasOwnID {
		r.transport.log(slog.LevelWarn, "Hawser cannot connect two servers that report the same address",
			"server", string(server.id), "reported", r.transport.address, "component", "hawser")
	}
	if hasOwnID || errors.Is(err, errNotAdmitted) || strings.Contains(err.Error(), duplicateReason) {
		r.addMiss(server, hasOwnID)
	} else {
		delete(r.misses, server)
	}
}

// isOwnID returns true for the error of a call that has found a node with the id of this one.
func isOwnID(err error) bool { return err != nil && strings.Contains(err.Error(), ownIDReason) }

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
	c, ownAddress, err := r.ask(last, connectTime)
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
		if isOwnID(err) {
			r.transport.peers.forgetAddress(guess)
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
	return r.ask(node, timeout)
}

// ask asks a peer for the address that it has for itself.
func (r *routes) ask(node uint64, timeout time.Duration) (c *connection, ownAddress string, err error) {
	c = r.connectionTo(node)
	g, err := c.greet(timeout)
	if other, ok := err.(otherNodeError); ok {
		r.lose(node, other.error)
		return nil, "", err
	} else if err != nil {
		r.lose(node, err)
		return nil, "", err
	}
	return c, g.address, c.err()
}

func (r *routes) hasRouteTo(node uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.serversOf(node)) > 0
}

// serversOf returns the servers with a route to a node. Requires the lock.
func (r *routes) serversOf(node uint64) (servers []serverAt) {
	for server, route := range r.byServer {
		if route.connection != nil && route.connection.node == node {
			servers = append(servers, server)
		}
	}
	return servers
}

func (r *routes) connectionTo(node uint64) *connection {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.connections[node] == nil {
		r.connections[node] = &connection{transport: r.transport, node: node, ended: make(chan struct{})}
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
	for _, server := range r.serversOf(node) {
		delete(r.byServer, server)
		time.AfterFunc(recheckTime, r.transport.members.wake) // A search would restart the node's own dials.
	}
	if c := r.connections[node]; c != nil {
		delete(r.connections, node)
		c.end(reason)
	}
}

package hashicorp

// The connection to a node, and the server that is behind it.

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// connection is a node from the time at which it was found until its link is lost. It thus stands for
// one process. Any goroutine can use it.
type connection struct {
	transport   *Transport
	node        uint64
	greeting    atomic.Pointer[greeting] // The latest one. Not nil if the connection has a route.
	server      serverName
	awaitsName  atomic.Bool               // awaitName has been started.
	stockFailed atomic.Pointer[time.Time] // When a heartbeat has last failed over the stock transport.
	ended       chan struct{}             // Closed when lost is set.

	mu     sync.Mutex
	stream *stream
	lost   error
}

// openStream returns the stream for appends, which is a new one if the last one has failed.
func (c *connection) openStream() *stream {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stream == nil || c.stream.hasFailed() {
		c.stream = newStream(c.transport, c.node, c.greeting.Load().flightBytes)
		if c.lost != nil {
			c.stream.abort(c.lost)
		}
	}
	return c.stream
}

// awaitAppends waits until all appends have a response, or have failed.
func (c *connection) awaitAppends() {
	c.mu.Lock()
	s := c.stream
	c.mu.Unlock()
	if s != nil {
		s.awaitResponses()
	}
}

// checkResponse returns err, or else an error if a response is not that of the server id.
func (c *connection) checkResponse(id raft.ServerID, response *raft.RPCHeader, err error) error {
	if err != nil {
		return err
	}
	c.server.learn(response.ID)
	return checkResponder(id, response.ID)
}

// promise returns for how long the server withholds its vote after a heartbeat.
func (c *connection) promise() time.Duration { return c.greeting.Load().promise }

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
	close(c.ended)
	if c.stream != nil {
		c.stream.abort(reason)
	}
}

// serverName is the ServerID that a process has stated. Any goroutine can use it.
type serverName struct{ id atomic.Pointer[[]byte] }

// get returns nil if the process has stated none.
func (n *serverName) get() []byte {
	if id := n.id.Load(); id != nil {
		return *id
	}
	return nil
}

func (n *serverName) learn(id []byte) {
	if len(id) > 0 && string(id) != string(n.get()) {
		own := []byte(string(id))
		n.id.Store(&own)
	}
}

// checkResponder returns an error if both ids are known, and differ.
func checkResponder(expected raft.ServerID, responder []byte) error {
	if expected == "" || len(responder) == 0 || string(responder) == string(expected) {
		return nil
	}
	return fmt.Errorf("hawser: the server %.100q is at the address of %q", responder, expected)
}

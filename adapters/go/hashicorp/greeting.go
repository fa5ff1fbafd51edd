package hashicorp

// The call of helloEndpoint, which precedes the requests over a link. Its format is sent on the wire,
// and can only grow. The request has the caller's address, or nothing if the caller can present a
// token (admission.go). The response has the fields of putHello, and then those of a greeting.

import (
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

// namePauseMax limits the interval at which a node without a Raft is greeted. It exceeds peerIdleMs.
const namePauseMax = 10 * time.Second

// greeting is what a node states about its server.
type greeting struct {
	address    string        // That the server has for itself.
	isExtended bool          // False for an earlier release, which lacks the following fields.
	server     []byte        // The ServerID. Empty before NewRaft or Attach.
	promise    time.Duration // How long the server withholds its vote after a heartbeat.
	token      []byte        // Not empty if the caller must present it before its requests.

	takesStockHeartbeats bool // See stock_heartbeats.go.
}

// ownServer is what a transport knows about its server from NewRaft, NewRaftWith or Attach.
type ownServer struct {
	id        raft.ServerID
	promise   time.Duration
	isWrapped bool // Raft may use the transport through code of the program.
}

// greetBack responds to a call of helloEndpoint, on the goroutine of the event loop.
func (t *Transport) greetBack(r *hawser.Request) {
	t.routes.remember(r.From, string(r.Data))
	t.layer.onGreeting()
	token := t.admission.tokenFor(r.From)
	if token != "" && len(r.Data) > 0 {
		t.peers.letDial(r.From)
		r.Fail(hawser.ServerError, errNotAdmitted.Error())
		return
	}
	own := t.own.Load()
	if own == nil {
		own = &ownServer{}
	}
	response := putNumbers(t.putHello(nil), uint64(own.promise))
	response = putBytes(response, []byte(own.id), []byte(token))
	r.Respond(putNumbers(response, numberOf(t.layer != nil)))
}

// greet calls helloEndpoint, and stores the response. A server that lacks this endpoint always has the
// id of its own address, so its greeting gets `address`.
func (c *connection) greet(address string, timeout time.Duration) (*greeting, error) {
	t, g := c.transport, &greeting{address: address}
	var request []byte
	if t.layer == nil {
		request = []byte(t.address)
	}
	call := t.node.Go(c.node, helloEndpoint, request, hawser.Urgent, timeout)
	<-call.Done
	switch {
	case hasStatus(call.Err, hawser.UnknownEndpoint):
	case call.Err != nil && call.OtherNode != 0:
		return nil, otherNodeError{call.Err, call.OtherNode}
	case call.Err != nil:
		return nil, call.Err
	default:
		if err := c.readGreeting(call.Response, g); err != nil {
			return nil, err
		}
	}
	c.server.learn(g.server)
	c.greeting.Store(g)
	return g, nil
}

func (c *connection) readGreeting(response []byte, g *greeting) error {
	hello := reader{rest: response}
	var other limits
	other, g.address = hello.readHello()
	if g.isExtended = len(hello.rest) > 0; g.isExtended {
		g.promise = time.Duration(hello.number())
		g.server = hello.bytes()
		g.token = hello.bytes()
		g.takesStockHeartbeats = len(hello.rest) > 0 && hello.number() == 1
	}
	if hello.err != nil {
		return errMalformed
	}
	c.limits.Store(&other)
	c.takesMessages.Store(true)
	return nil
}

// awaitName repeats the greeting until the node has a Raft, or until the connection ends.
func (c *connection) awaitName() {
	if c.awaitsName.Swap(true) {
		return
	}
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, namePauseMax) {
		g := c.greeting.Load()
		if !g.isExtended || len(g.server) > 0 || !c.transport.sleep(pause) || c.err() != nil {
			return
		}
		_, _ = c.greet(g.address, defaultTimeout) // The next round repeats it.
	}
}

package hashicorp

// The call of helloEndpoint, which precedes the requests over a link. Its format is sent on the wire,
// and can only grow. The request has the caller's address, or nothing if the caller can present a
// token (admission.go). The response has the fields of a greeting, with a reserved number before and
// after the address.

import (
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

// namePauseMax limits the interval at which a node without a Raft is greeted. It exceeds peerIdleMs.
const namePauseMax = 10 * time.Second

// greeting is what a node states about its server.
type greeting struct {
	address     string        // That the server has for itself.
	flightBytes int           // No further part of an append is sent while so many bytes have no response.
	server      []byte        // The ServerID. Empty before NewRaft.
	promise     time.Duration // How long the server withholds its vote after a heartbeat.
	token       []byte        // Not empty if the caller must present it before its requests.

	takesStockHeartbeats bool // See stock_heartbeats.go.
}

// ownServer is what a transport knows about its server from NewRaft or NewRaftWith.
type ownServer struct {
	id        raft.ServerID
	promise   time.Duration
	isWrapped bool // Raft may use the transport through code of the program.
}

// greetBack responds to a call of helloEndpoint, on the goroutine of the event loop.
func (t *Transport) greetBack(r *hawser.Request) {
	if t.admission.postpones(r) {
		return
	}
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
	response := putBytes(putNumbers(nil, 0), []byte(t.address))
	response = putNumbers(response, 0, uint64(t.flightBytes), uint64(own.promise))
	response = putBytes(response, []byte(own.id), []byte(token))
	r.Respond(putNumbers(response, numberOf(t.layer != nil)))
}

// greet calls helloEndpoint, and stores the response.
func (c *connection) greet(timeout time.Duration) (*greeting, error) {
	t := c.transport
	var request []byte
	if t.layer == nil {
		request = []byte(t.address)
	}
	call := t.node.Go(c.node, helloEndpoint, request, hawser.Urgent, timeout)
	<-call.Done
	if call.Err != nil && call.OtherNode != 0 {
		return nil, otherNodeError{call.Err, call.OtherNode}
	}
	if call.Err != nil {
		return nil, call.Err
	}
	g, err := decodeGreeting(call.Response)
	if err != nil {
		return nil, err
	}
	c.server.learn(g.server)
	c.keepGreeting(g)
	return g, nil
}

// keepGreeting stores g, unless a later greeting, which names the server, has overtaken it.
func (c *connection) keepGreeting(g *greeting) {
	for {
		kept := c.greeting.Load()
		isOvertaken := kept != nil && len(kept.server) > 0 && len(g.server) == 0
		if isOvertaken || c.greeting.CompareAndSwap(kept, g) {
			return
		}
	}
}

func decodeGreeting(response []byte) (*greeting, error) {
	r, g := reader{rest: response}, &greeting{}
	r.number() // Reserved.
	g.address = string(r.bytes())
	r.number() // Reserved.
	g.flightBytes = int(min(max(r.number(), 1), flightBytesMax))
	g.promise = time.Duration(r.number())
	g.server = r.bytes()
	g.token = r.bytes()
	g.takesStockHeartbeats = r.number() == 1
	if r.err != nil {
		return nil, errMalformed
	}
	return g, nil
}

// awaitName repeats the greeting until the node has a Raft, or until the connection ends.
func (c *connection) awaitName() {
	if c.awaitsName.Swap(true) {
		return
	}
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, namePauseMax) {
		if len(c.greeting.Load().server) > 0 || !c.transport.sleep(pause) || c.err() != nil {
			return
		}
		_, _ = c.greet(defaultTimeout) // The next round repeats it.
	}
}

package hashicorp

import (
	"sync"
	"time"

	"hawser"
)

// yieldTime is how long a node that must dial the link is not dialed.
const yieldTime = 3 * time.Second

// peers sets the peers of the node, and knows their addresses. A transport has one. Any goroutine
// can use it.
type peers struct {
	transport *Transport
	connected sync.Map // Its keys are the connected nodes.

	mu        sync.Mutex
	addresses map[uint64][]string // By node. Has only the peers with an address.
	yielding  map[uint64]bool     // The nodes that are not dialed at present.
}

func (p *peers) init(t *Transport) {
	p.transport = t
	p.addresses = map[uint64][]string{}
	p.yielding = map[uint64]bool{}
}

// set makes a node a peer at the address of a server.
func (p *peers) set(node uint64, address string) error {
	if p.transport.layer != nil {
		address = hawser.AppAddress(address)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.addresses[node] = []string{address}
	return p.apply(node)
}

// apply passes the address of a peer to the node. Requires the lock.
func (p *peers) apply(node uint64) error {
	if p.yielding[node] {
		return p.transport.node.SetPeerOnDemand(node)
	}
	return p.transport.node.SetPeerOnDemand(node, p.addresses[node]...)
}

// forgetAddress lets a peer become idle. A removed one could not connect later.
func (p *peers) forgetAddress(node uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.addresses, node)
	_ = p.transport.node.SetPeerOnDemand(node)
}

// letDial closes the link to a node, and gives that node time to dial the next one.
func (p *peers) letDial(node uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.yielding[node] {
		return
	}
	p.yielding[node] = true
	p.closeLink(node)
	time.AfterFunc(yieldTime, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.yielding, node)
		_ = p.apply(node) // Fails only after Close.
	})
}

// reconnectAll closes all connections.
func (p *peers) reconnectAll() {
	for key := range p.connected.Range {
		node := key.(uint64)
		p.mu.Lock()
		p.closeLink(node)
		p.mu.Unlock()
		p.transport.routes.lose(node, errConnectionLost)
	}
}

// closeLink closes the link to a node. The node can do that only by removing the peer, and must first
// make a peer of a node that has only connected. Requires the lock.
func (p *peers) closeLink(node uint64) {
	_ = p.apply(node)
	p.transport.node.RemovePeer(node)
	_ = p.apply(node)
}

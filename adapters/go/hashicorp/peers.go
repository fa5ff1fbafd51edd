package hashicorp

import (
	"sync"

	"hawser"
)

// peers sets the peers of the node, and knows their addresses. A transport has one. Any goroutine
// can use it.
type peers struct {
	transport *Transport
	connected sync.Map // Its keys are the connected nodes.

	mu        sync.Mutex
	addresses map[uint64][]string // By node. Has only the peers with an address.
}

func (p *peers) init(t *Transport) {
	p.transport = t
	p.addresses = map[uint64][]string{}
}

// set makes a node a peer at the address of a server.
func (p *peers) set(node uint64, address string) error {
	if p.transport.layer != nil {
		address = hawser.AppAddress(address)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.addresses[node] = []string{address}
	return p.transport.node.SetPeerOnDemand(node, address)
}

// forgetAddress lets a peer become idle. A removed one could not connect later.
func (p *peers) forgetAddress(node uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.addresses, node)
	_ = p.transport.node.SetPeerOnDemand(node)
}

// reconnectAll closes all connections. The node can do that only by removing its peers, and must
// first make a peer of a node that has only connected.
func (p *peers) reconnectAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.transport
	for key := range p.connected.Range {
		node := key.(uint64)
		_ = t.node.SetPeerOnDemand(node, p.addresses[node]...)
		t.node.RemovePeer(node)
		_ = t.node.SetPeerOnDemand(node, p.addresses[node]...)
		t.routes.lose(node, errConnectionLost)
	}
}

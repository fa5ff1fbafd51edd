package hashicorp

// The servers of Raft's configuration as the members of Hawser's group.

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

const (
	// recheckTime is the interval at which a server without a route is searched.
	recheckTime = 100 * time.Millisecond
	// idleRecheckTime is the longest interval at which the configuration and the addresses are read.
	// Raft does not report every change of them, and reports some before they take effect.
	idleRecheckTime = 2 * time.Second
)

// members finds the node of each server, and passes the list to Hawser, which keeps these nodes
// connected. They remain peers on demand, so that a removed server becomes idle and can return
// later. A transport has one.
type members struct {
	transport *Transport
	changed   chan struct{}
	seen      seenConfiguration
	contacts  stockContacts

	// Only follow uses these fields.
	nodes       map[serverAt]uint64 // Those that were last found.
	isSearching bool                // The last round has missed a route.

	mu   sync.Mutex
	list []hawser.Member // The argument of the last SetMembers.
}

// serverAt is a server with the address of its Hawser.
type serverAt struct {
	id      raft.ServerID
	address string
}

func (m *members) init(t *Transport) {
	m.transport = t
	m.changed = make(chan struct{}, 1)
	m.seen.onChange = m.wake
}

// wake makes follow read the configuration and the routes. It never blocks.
func (m *members) wake() {
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

// follow keeps the list current until Close.
func (m *members) follow() {
	t := m.transport
	var recheck <-chan time.Time
	for pause := recheckTime; ; {
		select {
		case <-m.changed:
			pause = recheckTime
		case <-recheck:
			pause = min(2*pause, idleRecheckTime)
		case <-t.open.Done():
			return
		}
		m.isSearching = false
		self, servers := m.configuration()
		withHawser, lacksVoter := m.withHawser(self, servers)
		list := m.listOf(self, withHawser)
		m.contacts.keep(servers)
		t.node.SetRaftView(m.viewOf(self, servers, list))
		// Without voters, Hawser keeps the names, but has no fast elections.
		for i := range list {
			list[i].Votes = list[i].Votes && !lacksVoter
		}
		m.publish(list)
		if m.isSearching {
			pause = recheckTime
		}
		if len(servers) > 0 || t.raft.Load() != nil {
			recheck = time.After(pause)
		}
	}
}

// configuration returns the id of this server and the latest configuration, if they are known.
func (m *members) configuration() (raft.ServerID, []raft.Server) {
	if r := m.transport.raft.Load(); r != nil {
		return r.id, r.GetConfiguration().Configuration().Servers
	}
	return m.seen.servers()
}

// withHawser returns the servers that are not known to lack Hawser, and whether a voter is left out.
func (m *members) withHawser(self raft.ServerID, servers []raft.Server) (rest []raft.Server, lacksVoter bool) {
	t := m.transport
	if t.layer == nil {
		return servers, false
	}
	for _, server := range servers {
		if server.ID == self || !m.usesStock(t.locate(server.ID, server.Address)) {
			rest = append(rest, server)
		} else if server.Suffrage == raft.Voter {
			lacksVoter = true
		}
	}
	return rest, lacksVoter
}

// usesStock returns true if a server lacks Hawser, or reports the same address as this one.
func (m *members) usesStock(server serverAt) bool {
	t := m.transport
	if t.layer.lacksHawser(server.address) {
		return true
	}
	return t.routes.missesOf(server).hasOwnID && !t.routes.find(server, t.Timeout).isUsable()
}

// listOf returns the members for a configuration, or nil if it lacks this server. Nobody votes if
// a server may lack Hawser.
func (m *members) listOf(self raft.ServerID, servers []raft.Server) []hawser.Member {
	t := m.transport
	own := slices.IndexFunc(servers, func(server raft.Server) bool { return server.ID == self })
	if own < 0 {
		m.nodes = nil
		return nil
	}
	nodes := map[serverAt]uint64{}
	list := make([]hawser.Member, len(servers))
	guesses := make([]uint64, len(servers))
	for i, server := range servers {
		list[i] = hawser.Member{Node: t.nodeID, Votes: server.Suffrage == raft.Voter, Name: string(server.ID)}
		if i == own {
			continue
		}
		at := t.locate(server.ID, server.Address)
		nodes[at] = m.find(at, list[i].Votes || servers[own].Suffrage == raft.Voter)
		list[i].Node, guesses[i] = nodes[at], t.routes.likelyNode(at.address)
		if t.routes.belongsToOther(at, guesses[i]) {
			guesses[i] = unknownNode(list[i].Name)
		}
	}
	m.nodes = nodes
	// A server that Hawser has never reached can work over the old transport.
	if t.hasSecondPort() && slices.ContainsFunc(list, func(m hawser.Member) bool { return m.Node == 0 }) {
		for i := range list {
			list[i].Votes, guesses[i] = false, unknownNode(list[i].Name)
		}
	}
	completeNodes(list, own, guesses)
	return list
}

// find returns the node that was last found for a server, or 0. It starts a search if the node is
// unknown, or if a route is needed and missing.
func (m *members) find(server serverAt, needsRoute bool) uint64 {
	t, last := m.transport, m.nodes[server]
	if last == 0 || needsRoute {
		if route := t.routes.find(server, t.Timeout); route.isUsable() {
			return route.connection.node
		}
		m.isSearching = true
	}
	if t.routes.belongsToOther(server, last) {
		return 0
	}
	return last
}

// completeNodes gives each member a node of its own, because each voter counts for the size of a
// majority. A member whose node is 0 gets its guess. If another member has that node, the member
// gets an id that no node has.
func completeNodes(list []hawser.Member, own int, guesses []uint64) {
	owners := map[uint64]int{}
	for i, member := range slices.Backward(list) {
		owners[member.Node] = i
	}
	owners[list[own].Node] = own
	for i := range list {
		node := cmp.Or(list[i].Node, guesses[i])
		if owner, isTaken := owners[node]; isTaken && owner != i {
			node = unknownNode(list[i].Name)
		}
		list[i].Node, owners[node] = node, i
	}
}

// unknownNode returns an id for a server that no node has.
func unknownNode(name string) uint64 { return hawser.IDOf("who is " + name) }

func (m *members) publish(list []hawser.Member) {
	m.mu.Lock()
	isSame := slices.Equal(list, m.list)
	m.list = list
	m.mu.Unlock()
	if isSame {
		return
	}
	_ = m.transport.node.SetMembers(appendGroup, list) // Fails only after Close.
	if len(list) == 0 {
		m.transport.elections.onLeftGroup()
	}
}

// nameOf returns the ServerID of a node, or its number if it is no known member.
func (m *members) nameOf(node uint64) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, member := range m.list {
		if member.Node == node {
			return member.Name
		}
	}
	return fmt.Sprint(node)
}

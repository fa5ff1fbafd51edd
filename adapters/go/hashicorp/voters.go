package hashicorp

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

// keepAliveTime is far below the 30 s after which a connected peer without calls becomes idle.
const keepAliveTime = 5 * time.Second

// voterMesh keeps a voter connected with the other voters, although Raft's followers do not talk
// with each other. They remain peers on demand, so that a removed server becomes idle and can return
// later. One goroutine uses the mesh.
type voterMesh struct {
	transport *Transport
	nodes     voterNodes
	keptAlive time.Time
}

// voterNodes has the nodes that were last found at the addresses of the voters.
type voterNodes map[raft.ServerID]uint64

// connect starts to search the voters without a route, and returns the nodes that are known.
func (m *voterMesh) connect(r *attachedRaft) voterNodes {
	t := m.transport
	keepsAlive := time.Since(m.keptAlive) >= keepAliveTime
	if keepsAlive {
		m.keptAlive = time.Now()
	}
	nodes := voterNodes{r.id: t.nodeID}
	for _, voter := range r.voters() {
		if voter.ID == r.id {
			continue
		}
		route := t.routes.find(string(t.providedAddress(voter.ID, voter.Address)), t.Timeout)
		if !route.isUsable() {
			nodes[voter.ID] = m.nodes[voter.ID]
			continue
		}
		nodes[voter.ID] = route.connection.node
		if keepsAlive {
			t.node.Go(nodes[voter.ID], helloEndpoint, []byte(t.address), hawser.Urgent, keepAliveTime)
		}
	}
	m.nodes = nodes
	return nodes
}

// of returns a different node for each voter. A voter whose node is unknown gets an id that no node
// has, because it still counts for the size of a majority.
func (n voterNodes) of(voters []raft.Server) []uint64 {
	var nodes []uint64
	for _, voter := range voters {
		node := n[voter.ID]
		if node == 0 || slices.Contains(nodes, node) {
			node = hawser.IDOf("who is " + string(voter.ID))
		}
		nodes = append(nodes, node)
	}
	return nodes
}

package hashicorp

import (
	"io"
	"slices"
	"sync"
	"testing"

	"github.com/hashicorp/raft"
)

// anyPort is at a host that other tests and outgoing connections do not use. So they cannot take
// the port of a server that is stopped.
const anyPort = "127.0.0.2:0"

// secondPorts has the address of the Hawser of each server.
type secondPorts struct{ sync.Map }

func (p *secondPorts) resolve(address raft.ServerAddress) string {
	if second, ok := p.Load(address); ok {
		return second.(string)
	}
	return string(address)
}

// newTCP returns hashicorp's own transport, and chooses an address for its Hawser.
func (p *secondPorts) newTCP(t *testing.T, address raft.ServerAddress) *raft.NetworkTransport {
	tcp, err := raft.NewTCPTransport(string(address), nil, 3, patience, io.Discard)
	must(t, err)
	t.Cleanup(func() { tcp.Close() })
	free := newTransportAt(t, anyPort)
	free.Close()
	p.LoadOrStore(tcp.LocalAddr(), free.address)
	return tcp
}

func (p *secondPorts) newBeside(t *testing.T, address raft.ServerAddress) *Transport {
	transport, err := NewBeside(p.newTCP(t, address), p.resolve, testOptions(t))
	must(t, err)
	t.Cleanup(func() { transport.Close() })
	return transport
}

// hasStoredOverHawser returns true if a server has confirmed an append that was a message.
func hasStoredOverHawser(leader *Transport, follower raft.ServerAddress) bool {
	c, err := leader.connect("", follower)
	if err != nil {
		return false
	}
	s := c.openStream()
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.times.periodStart.IsZero()
}

func TestFollowerMovesFromTCPToHawserAndBack(t *testing.T) {
	t.Parallel()
	var ports secondPorts
	transport := ports.newBeside(t, anyPort)
	leader := formCluster(t, newServerWith(t, transport))[0]
	var follower raft.Transport = ports.newTCP(t, anyPort)
	address := follower.LocalAddr()
	must(t, leader.AddNonvoter(raft.ServerID(address), address, 0, patience).Error())
	entries := 0
	for step, usesHawser := range []bool{false, true, false} {
		if usesHawser {
			follower = ports.newBeside(t, address)
		} else if step > 0 {
			follower = ports.newTCP(t, address)
		}
		s := newServerWith(t, follower)
		// TCP can deliver any number of entries before Hawser has connected.
		until(t, "the appends use the right transport", func() bool {
			apply(t, leader, 10)
			entries += 10
			until(t, "the follower has all entries", func() bool {
				return len(s.fsm.Logs()) == entries
			})
			return hasStoredOverHawser(transport, address) == usesHawser
		})
		must(t, s.Shutdown().Error())
	}
}

// Only the leader moves, because the race detector finds a race in Raft if a follower gets another address.
func TestLeavingOldTransportKeepsVoterAndNonvoter(t *testing.T) {
	t.Parallel()
	var ports secondPorts
	leader := formCluster(t, newServerWith(t, ports.newBeside(t, anyPort)))[0]
	reader := newServerWith(t, ports.newBeside(t, anyPort))
	must(t, leader.AddNonvoter(raft.ServerID(reader.address), reader.address, 0, patience).Error())
	expected := slices.Clone(leader.GetConfiguration().Configuration().Servers)
	expected[0].Address = raft.ServerAddress(ports.resolve(leader.address))
	for _, server := range expected {
		must(t, leader.AddNonvoter(server.ID, server.Address, 0, patience).Error())
	}
	until(t, "the non-voter has the new address, and nothing else has changed", func() bool {
		return slices.Equal(reader.GetConfiguration().Configuration().Servers, expected)
	})
}

func TestServerBesideTCPTalksWithServersThatHaveOnlyOneTransport(t *testing.T) {
	var ports secondPorts
	both := ports.newBeside(t, anyPort)
	onlyTCP, onlyHawser := ports.newTCP(t, anyPort), newTransport(t)
	grantVotes(t, both, 1)
	grantVotes(t, onlyTCP, 2)
	grantVotes(t, onlyHawser, 3)
	got := [4]uint64{
		voterAt(t, onlyTCP, "", both.LocalAddr()),
		voterAt(t, onlyHawser, "", raft.ServerAddress(ports.resolve(both.LocalAddr()))),
		voterAt(t, both, "", onlyTCP.LocalAddr()),
		voterAt(t, both, "", onlyHawser.LocalAddr()),
	}
	if got != [4]uint64{1, 1, 2, 3} {
		t.Error(got)
	}
}

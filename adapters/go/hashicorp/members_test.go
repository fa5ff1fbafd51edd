package hashicorp

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

// member is a server and its transport.
type member struct {
	*server
	transport *Transport
}

// newMember returns a server whose Raft is from Transport.NewRaft, or else from raft.NewRaft.
func newMember(t *testing.T, transport *Transport, isAttached bool) member {
	if isAttached {
		return member{newServerOf(t, transport, transport.NewRaft), transport}
	}
	return member{newServerWith(t, transport), transport}
}

func (m member) as(votes bool) hawser.Member {
	return hawser.Member{Node: m.transport.nodeID, Votes: votes, Name: string(m.address)}
}

func (m member) list() []hawser.Member {
	members := &m.transport.members
	members.mu.Lock()
	defer members.mu.Unlock()
	return members.list
}

func awaitList(t *testing.T, at []member, expected ...hawser.Member) {
	t.Helper()
	for _, m := range at {
		until(t, fmt.Sprint(m.address, " has the members ", expected), func() bool {
			return slices.Equal(m.list(), expected)
		})
	}
}

func TestEveryServerKnowsTheMembersAfterEachChange(t *testing.T) {
	for _, isAttached := range []bool{true, false} {
		t.Run(fmt.Sprint("attached ", isAttached), func(t *testing.T) {
			t.Parallel()
			ca := newAuthority(t)
			var all []member
			for node := range 4 {
				transport := newTransport(t, ca.issue(fmt.Sprint("hawser://test/", node+1))...)
				all = append(all, newMember(t, transport, isAttached))
			}
			a, b, c, d := all[0], all[1], all[2], all[3]
			formCluster(t, a.server, b.server, c.server)
			awaitList(t, all[:3], a.as(true), b.as(true), c.as(true))
			until(t, "the followers are connected", func() bool { return b.transport.Node().Connected(3) })

			must(t, a.AddNonvoter(idOf(d.transport), d.address, 0, patience).Error())
			must(t, a.DemoteVoter(idOf(c.transport), 0, patience).Error())
			awaitList(t, all, a.as(true), b.as(true), c.as(false), d.as(false))

			must(t, d.Shutdown().Error())
			must(t, a.RemoveServer(idOf(c.transport), 0, patience).Error())
			awaitList(t, all[:2], a.as(true), b.as(true), d.as(false))
			awaitList(t, all[2:3])
			if name := b.transport.members.nameOf(4); name != string(d.address) {
				t.Errorf("the server that is down is called %s", name)
			}
		})
	}
}

func TestServerBesideTCPHasNoVotersWhileOneLacksHawser(t *testing.T) {
	t.Parallel()
	var ports secondPorts
	leader := newMember(t, ports.newBeside(t, anyPort), true)
	formCluster(t, leader.server)
	awaitList(t, []member{leader}, leader.as(true))
	onlyTCP := newServerWith(t, ports.newTCP(t, anyPort))
	must(t, leader.AddNonvoter(raft.ServerID(onlyTCP.address), onlyTCP.address, 0, patience).Error())
	name := string(onlyTCP.address)
	awaitList(t, []member{leader}, leader.as(false), hawser.Member{Node: unknownNode(name), Name: name})

	must(t, onlyTCP.Shutdown().Error())
	moved := newMember(t, ports.newBeside(t, onlyTCP.address), true)
	awaitList(t, []member{leader}, leader.as(true), moved.as(false))
}

func TestEachMemberGetsNodeOfItsOwn(t *testing.T) {
	list := []hawser.Member{{Node: 1, Name: "a"}, {Node: 1, Name: "self"}, {Name: "c"}, {Node: 2, Name: "d"},
		{Name: "e"}, {Name: "f"}}
	completeNodes(list, 1, []uint64{9, 0, 2, 9, 3, 3})
	for i, node := range []uint64{
		hawser.IDOf("who is a"), 1, hawser.IDOf("who is c"), 2, 3, hawser.IDOf("who is f"),
	} {
		if list[i].Node != node {
			t.Errorf("%s has the node %d", list[i].Name, list[i].Node)
		}
	}
}

// observed has the configurations of a test, each of which consists of one server.
type observed struct {
	seenConfiguration
	t *testing.T
}

func newObserved(t *testing.T) *observed {
	return &observed{seenConfiguration{onChange: func() {}}, t}
}

func configurationOf(id raft.ServerID) []byte {
	return raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: id}}})
}

func change(index, term uint64, id raft.ServerID) *raft.Log {
	return &raft.Log{Index: index, Term: term, Type: raft.LogConfiguration, Data: configurationOf(id)}
}

func (o *observed) receive(success bool, entries ...*raft.Log) {
	o.receiveAppend(&raft.AppendEntriesRequest{Entries: entries},
		raft.RPCResponse{Response: &raft.AppendEntriesResponse{Success: success}})
}

func (o *observed) expect(ids ...raft.ServerID) {
	o.t.Helper()
	_, servers := o.servers()
	if !slices.EqualFunc(servers, ids, func(s raft.Server, id raft.ServerID) bool { return s.ID == id }) {
		o.t.Errorf("the servers are %v instead of %v", servers, ids)
	}
}

func TestFollowerSeesOnlyConfigurationThatIsInItsLog(t *testing.T) {
	o := newObserved(t)
	o.receive(false, change(5, 2, "rejected"))
	o.expect()
	o.receive(true, change(5, 2, "old"), change(6, 3, "new"))
	o.receive(true, change(5, 2, "old"))
	o.expect("new")
	o.receive(true, &raft.Log{Index: 6, Term: 2})
	o.expect("old")
	o.receive(true, &raft.Log{Index: 4, Term: 4})
	o.expect()
	o.receive(true, change(30, 4, "lost"))
	o.receiveSnapshot(
		&raft.InstallSnapshotRequest{LastLogIndex: 20, LastLogTerm: 5, Configuration: configurationOf("snapshot")},
		raft.RPCResponse{Response: &raft.InstallSnapshotResponse{Success: true}})
	o.expect("snapshot")
	o.receive(true, &raft.Log{Index: 21, Term: 5, Type: raft.LogConfiguration, Data: []byte{0xc1}})
	o.expect()
}

func TestLeaderIgnoresConfigurationThatLaterOneCanFollow(t *testing.T) {
	o := newObserved(t)
	send := func(entries ...*raft.Log) { o.sendAppend(&raft.AppendEntriesRequest{Term: 3, Entries: entries}) }
	send(change(1, 1, "first"))
	o.sendSnapshot(&raft.InstallSnapshotRequest{
		Term: 3, LastLogIndex: 4, LastLogTerm: 2, Configuration: configurationOf("snapshot")})
	o.expect()
	send(change(7, 2, "inherited"), &raft.Log{Index: 8, Term: 3})
	o.expect("inherited")
	send(change(9, 3, "own"))
	send(change(7, 2, "inherited"), &raft.Log{Index: 8, Term: 3})
	o.expect("own")
}

// lookupTimes is a raft.ServerAddressProvider that knows the interval between its last two calls.
type lookupTimes struct {
	last     atomic.Pointer[time.Time]
	interval atomic.Int64
}

func (l *lookupTimes) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	now := time.Now()
	if last := l.last.Swap(&now); last != nil {
		l.interval.Store(int64(now.Sub(*last)))
	}
	return raft.ServerAddress(id), nil
}

func TestIdleServerRarelyReadsMembersAndStillRestoresLostRoute(t *testing.T) {
	t.Parallel()
	v, other, lookups := newVoter(t, longLease), newTransport(t), &lookupTimes{}
	v.transport.ServerAddressProvider = lookups
	v.create(t, v.transport, other)
	until(t, "the server pauses", func() bool { return time.Duration(lookups.interval.Load()) > 7*recheckTime })
	v.transport.routes.lose(other.nodeID, errConnectionLost)
	v.awaitRoutes(t, other)
}

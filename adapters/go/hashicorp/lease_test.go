package hashicorp

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

const shortLease = 500 * time.Millisecond

// newLeader returns the leader of term 2 and its followers. No heartbeat is sent unless a test does.
func newLeader(t *testing.T) (leader, a, b *voter) {
	t.Parallel()
	leader, a, b = newVoters(t, longLease)
	leader.lead(t, a, b)
	return leader, a, b
}

// lead makes a voter the leader of term 2, and waits until it knows the promises of its followers.
func (v *voter) lead(t *testing.T, a, b *voter) {
	for _, follower := range []*voter{a, b} {
		c := connect(t, v.transport, follower.transport)
		until(t, "the follower is known", func() bool {
			return follower.transport.own.Load() == nil || len(c.greeting.Load().server) > 0
		})
	}
	v.takeOverFrom(t, a.transport)
	until(t, "both follow", func() bool { return a.LastIndex() == 2 && b.LastIndex() == 2 })
}

func (v *voter) awaitLeaseFrom(t *testing.T, follower *voter) {
	t.Helper()
	until(t, "a heartbeat gives a lease", func() bool {
		return v.sendHeartbeatTo(follower.transport) == nil && v.transport.lease.isValid(v.transport.raft.Load())
	})
}

// expectRead checks whether a read needs an entry.
func (v *voter) expectRead(t *testing.T, fromLease bool) {
	t.Helper()
	last := v.LastIndex()
	must(t, v.transport.LeaseReadBarrier(patience))
	if got := v.LastIndex() == last; got != fromLease {
		t.Errorf("the read is from the lease: %v", got)
	}
}

func (v *voter) sendHeartbeatTo(follower *Transport) error {
	request := &raft.AppendEntriesRequest{RPCHeader: headerFrom(v.transport), Term: 2}
	return v.transport.AppendEntries(idOf(follower), follower.LocalAddr(), request, &raft.AppendEntriesResponse{})
}

func TestFastElectionReadNeedsEntryOfTerm(t *testing.T) {
	leader, a, _ := newLeader(t)
	if err := a.transport.LeaseReadBarrier(patience); !errors.Is(err, raft.ErrNotLeader) {
		t.Errorf("at a follower: %v", err)
	}
	must(t, leader.sendHeartbeatTo(a.transport))
	leader.expectRead(t, false)
	leader.expectRead(t, true)
	expectErrorWith(t, newTransport(t).LeaseReadBarrier(patience), "NewRaft")
}

func TestGreetingFromBeforeNewRaftDoesNotReplaceThePromise(t *testing.T) {
	c := &connection{}
	c.keepGreeting(&greeting{})
	c.keepGreeting(&greeting{server: []byte("named"), promise: longLease})
	c.keepGreeting(&greeting{})
	if c.promise() != longLease {
		t.Errorf("the promise is %v", c.promise())
	}
}

func TestFastElectionWrappedTransportHasLeaseFromServersThatPromise(t *testing.T) {
	t.Parallel()
	leader, wrapped := newVoter(t, longLease), newVoter(t, longLease)
	plain := newVoterWith(t, longLease, func(hawser.Options) *Transport { return newTransport(t) })
	all := []*Transport{leader.transport, wrapped.transport, plain.transport}
	for _, v := range []*voter{leader, wrapped} {
		fsm, snapshots := &raft.MockFSM{}, v.bootstrap(t, all...)
		lacksPreVote := struct{ raft.Transport }{v.transport}
		_, err := v.transport.NewRaftWith(v.config, fsm, v.store, v.store, snapshots, lacksPreVote)
		expectErrorWith(t, err, "RequestPreVote")
		v.Raft, err = v.transport.NewRaftWith(v.config, fsm, v.store, v.store, snapshots, watched(t, v.transport))
		must(t, err)
		t.Cleanup(func() { must(t, v.Shutdown().Error()) })
	}
	plain.startRaft(t, all...)
	leader.lead(t, wrapped, plain)
	leader.expectRead(t, false)
	must(t, leader.sendHeartbeatTo(plain.transport))
	leader.expectRead(t, false)
	must(t, leader.sendHeartbeatTo(wrapped.transport))
	leader.expectRead(t, true)
}

func TestFastElectionLeaseEndsWithShorterPromiseOfFollower(t *testing.T) {
	t.Parallel()
	leader, a, b := newVoter(t, longLease), newVoter(t, longLease), newVoter(t, longLease)
	a.config.LeaderLeaseTimeout = shortLease
	for _, v := range []*voter{leader, a, b} {
		v.create(t, leader.transport, a.transport, b.transport)
	}
	leader.lead(t, a, b)
	leader.expectRead(t, false)
	leader.awaitLeaseFrom(t, a)
	time.Sleep(shortLease * 9 / 10)
	leader.expectRead(t, false)
}

// newSettledVoter returns a voter of term 2 that knows no leader, and whose start was long ago.
func newSettledVoter(t *testing.T, lease time.Duration) *loneVoter {
	t.Parallel()
	v := &loneVoter{voter: newVoter(t, lease), t: t, leader: newTransport(t), other: newTransport(t)}
	v.create(t, v.transport, v.leader, v.other)
	connect(t, v.leader, v.transport)
	connect(t, v.other, v.transport)
	if !v.grantsVote(2) {
		t.Fatal("the voter refuses its first vote")
	}
	return v
}

func TestFastElectionRestartedServerCampaignsOnlyAfterLease(t *testing.T) {
	const lease = 500 * time.Millisecond
	t.Parallel()
	other, begin := newTransport(t), time.Now()
	v := newVoter(t, lease)
	v.create(t, v.transport, other)
	hasty := v.ReloadableConfig()
	hasty.HeartbeatTimeout = lease // Raft then checks its timer at once.
	must(t, v.ReloadConfig(hasty))
	rpc := receive(t, other.Consumer())
	rpc.Respond(&raft.RequestPreVoteResponse{Term: 2, Granted: true}, nil)
	rpc = receive(t, other.Consumer())
	rpc.Respond(&raft.RequestVoteResponse{Term: 2}, nil)
	if waited := time.Since(begin); waited < lease {
		t.Errorf("the campaign follows the start after %v", waited)
	}
}

package hashicorp

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// newReadingLeader is newLeader after the first read of the term, and with a lease that outlasts the
// test, like that of a machine whose clock has stopped.
func newReadingLeader(t *testing.T) (leader, a, b *voter) {
	t.Parallel()
	leader, a, b = newVoter(t, longLease), newVoter(t, longLease), newVoter(t, longLease)
	leader.config.CommitTimeout = time.Hour // An empty append would reveal a later term.
	for _, v := range []*voter{leader, a, b} {
		v.create(t, leader.transport, a.transport, b.transport)
	}
	leader.lead(t, a, b)
	must(t, leader.transport.ReadBarrier(patience))
	until(t, "both have the barrier", func() bool { return a.LastIndex() == 3 && b.LastIndex() == 3 })
	leader.awaitLeaseFrom(t, a)
	return leader, a, b
}

// holdResponses delays the responses to a voter's heartbeats. held reports each one, and each element of
// `pass` lets one go on.
func (v *voter) holdResponses(t *testing.T) (held <-chan bool, pass chan<- bool) {
	handled, passed := make(chan bool, 16), make(chan bool, 1)
	handle := *v.transport.heartbeats.handle.Load()
	v.transport.SetHeartbeatHandler(func(rpc raft.RPC) {
		handle(rpc)
		handled <- true
		<-passed
	})
	v.transport.own.Store(&ownServer{id: idOf(v.transport), isWrapped: true}) // The handler can block.
	t.Cleanup(func() { close(passed) })
	return handled, passed
}

// depose makes voters follow a leader of term 3, which their present leader does not notice.
func depose(t *testing.T, voters ...*voter) {
	successor := newTransport(t)
	for _, v := range voters {
		connect(t, successor, v.transport)
		// With a commit index, the request is no heartbeat, which holdResponses would delay.
		request := &raft.AppendEntriesRequest{RPCHeader: headerFrom(successor), Term: 3, LeaderCommitIndex: 1}
		must(t, successor.AppendEntries("", v.transport.LocalAddr(), request, &raft.AppendEntriesResponse{}))
	}
}

// startRead returns when a ReadBarrier waits for heartbeats.
func (v *voter) startRead(t *testing.T) <-chan error {
	c := &v.transport.confirmations
	c.wake()
	ended := inBackground(func() error { return v.transport.ReadBarrier(patience) })
	until(t, "the read waits or has ended", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.changed != nil || len(ended) > 0
	})
	return ended
}

func expectLostLeadership(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, raft.ErrNotLeader) && !errors.Is(err, raft.ErrLeadershipLost) {
		t.Errorf("the read of a replaced leader ends with %v", err)
	}
}

func TestFastElectionReadBarrierWritesOnlyFirstEntryOfTerm(t *testing.T) {
	leader, a, _ := newLeader(t)
	first := leader.LastIndex() + 1
	for range 20 {
		must(t, leader.transport.ReadBarrier(patience))
		if last := leader.LastIndex(); last != first {
			t.Fatalf("the log ends at %d instead of %d", last, first)
		}
	}
	if err := a.transport.ReadBarrier(patience); !errors.Is(err, raft.ErrNotLeader) {
		t.Errorf("at a follower: %v", err)
	}
	expectErrorWith(t, newTransport(t).ReadBarrier(patience), "NewRaft")
}

func TestFastElectionReadBarrierFailsAtReplacedLeaderWithLease(t *testing.T) {
	leader, a, b := newReadingLeader(t)
	depose(t, a, b)
	expectLostLeadership(t, leader.transport.ReadBarrier(patience))
}

func TestFastElectionReadBarrierIgnoresResponsesToEarlierHeartbeats(t *testing.T) {
	leader, a, b := newReadingLeader(t)
	held, pass := a.holdResponses(t)
	b.holdResponses(t)
	leader.VerifyLeader()
	receive(t, held)
	ended := leader.startRead(t)
	pass <- true
	receive(t, held) // The leader has handled the response.
	depose(t, a, b)
	leader.Barrier(patience) // Its append reveals the later term.
	expectLostLeadership(t, receive(t, ended))
}

func TestFastElectionManyWaitingReadsDoNotBlockShutdown(t *testing.T) {
	leader, a, b := newReadingLeader(t)
	heldAtA, passAtA := a.holdResponses(t)
	heldAtB, passAtB := b.holdResponses(t)
	leader.VerifyLeader()
	receive(t, heldAtA)
	receive(t, heldAtB)
	for range 200 {
		leader.startRead(t)
	}
	stopped := leader.Shutdown()
	passAtA <- true
	passAtB <- true
	must(t, receive(t, inBackground(stopped.Error)))
}

func TestFastElectionReadBarrierIgnoresNonvoters(t *testing.T) {
	leader, a, b := newReadingLeader(t)
	must(t, leader.DemoteVoter(idOf(b.transport), 0, patience).Error())
	a.holdResponses(t)
	ended := leader.startRead(t)
	_ = leader.VerifyLeader().Error() // Raft counts the nonvoter.
	depose(t, a)
	leader.Barrier(patience) // Its append reveals the later term.
	expectLostLeadership(t, receive(t, ended))
}

func TestReadBarrierCountsServersWithoutHawser(t *testing.T) {
	t.Parallel()
	transport := newOver(t, anyPort, testOptions(t))
	stock := raft.NewNetworkTransportWithConfig(configAt(t, anyPort, io.Discard))
	leader := formCluster(t, newServerOf(t, transport, transport.NewRaft), newServerWith(t, stock))[0]
	must(t, transport.ReadBarrier(patience))
	last := leader.LastIndex()
	must(t, transport.ReadBarrier(patience))
	if leader.LastIndex() != last {
		t.Error("the read has written an entry")
	}
}

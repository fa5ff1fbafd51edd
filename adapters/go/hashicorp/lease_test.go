package hashicorp

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// newLeader returns the leader of term 2 and its followers. No heartbeat is sent unless a test does.
func newLeader(t *testing.T) (leader, a, b *voter) {
	t.Parallel()
	leader, a, b = newVoters(t, longLease)
	must(t, leader.timeoutFrom(a.transport))
	until(t, "both follow", func() bool { return a.LastIndex() == 2 && b.LastIndex() == 2 })
	return leader, a, b
}

// expectRead checks whether a read needs an entry.
func (v *voter) expectRead(t *testing.T, fromLease bool) {
	t.Helper()
	last := v.LastIndex()
	must(t, v.transport.ReadBarrier(patience))
	if got := v.LastIndex() == last; got != fromLease {
		t.Errorf("the read is from the lease: %v", got)
	}
}

// ageLease moves the times of sending into the past.
func (v *voter) ageLease(by time.Duration) {
	l := &v.transport.lease
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, sent := range l.accepted {
		l.accepted[id] = sent.Add(-by)
	}
}

func (v *voter) sendHeartbeatTo(follower *Transport) error {
	request := &raft.AppendEntriesRequest{RPCHeader: headerFrom(v.transport), Term: 2}
	return v.transport.AppendEntries(idOf(follower), follower.LocalAddr(), request, &raft.AppendEntriesResponse{})
}

func TestFastElectionReadNeedsEntryOfTermAndRecentMajorityOfVoters(t *testing.T) {
	leader, a, b := newLeader(t)
	if err := a.transport.ReadBarrier(patience); !errors.Is(err, raft.ErrNotLeader) {
		t.Errorf("at a follower: %v", err)
	}
	must(t, leader.sendHeartbeatTo(a.transport))
	leader.expectRead(t, false)
	leader.expectRead(t, true)

	must(t, leader.DemoteVoter(idOf(b.transport), 0, patience).Error())
	until(t, "both use pipelines", func() bool { return a.LastIndex() == 4 && b.LastIndex() == 4 })
	leader.ageLease(longLease * 9 / 10)
	must(t, leader.sendHeartbeatTo(b.transport))
	leader.expectRead(t, false)
	must(t, leader.sendHeartbeatTo(a.transport))
	leader.expectRead(t, true)
}

func TestFastElectionReadUsesNoLeaseAfterOfferOfLeadership(t *testing.T) {
	leader, a, _ := newLeader(t)
	leader.expectRead(t, false)
	mute := newTransport(t)
	connect(t, leader.transport, mute)
	go leader.transport.TimeoutNow("", mute.LocalAddr(), &raft.TimeoutNowRequest{}, &raft.TimeoutNowResponse{})
	receive(t, mute.Consumer())
	must(t, leader.sendHeartbeatTo(a.transport))
	leader.expectRead(t, false)
}

func TestLeaseCountsFromSendingOfHeartbeat(t *testing.T) {
	leader, follower := newPair(t)
	ended := inBackground(func() error { return sendHeartbeat(leader, follower, 2) })
	rpc := receive(t, follower.Consumer())
	arrived := time.Now()
	rpc.Respond(&raft.AppendEntriesResponse{Term: 2, Success: true}, nil)
	must(t, receive(t, ended))
	if sent := leader.lease.accepted[""]; sent.IsZero() || sent.After(arrived) {
		t.Errorf("a heartbeat that has arrived at %v counts from %v", arrived, sent)
	}
	expectErrorWith(t, leader.ReadBarrier(patience), "NewRaft")
}

func TestRestartedServerVotesOnlyAfterLease(t *testing.T) {
	const lease = 500 * time.Millisecond
	for name, isEarly := range map[string]bool{"before NewRaft": true, "after NewRaft": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			candidate, begin := newTransport(t), time.Now()
			v := &loneVoter{voter: newVoter(t, lease), t: t, other: candidate}
			connect(t, candidate, v.transport)
			var voted <-chan error
			if isEarly {
				voted = inBackground(v.expectVote)
				until(t, "the request waits", func() bool { return len(v.transport.consumer) == 1 })
			}
			v.create(t, v.transport, candidate)
			if !isEarly {
				voted = inBackground(v.expectVote)
			}
			must(t, receive(t, voted))
			if waited := time.Since(begin); waited < lease {
				t.Errorf("the vote follows the start after %v", waited)
			}
		})
	}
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

func TestFastElectionVoteWaitsForLeaseOfHeartbeatDuringItsWrite(t *testing.T) {
	const lease = 500 * time.Millisecond
	v := newSettledVoter(t, lease)
	release := v.store.holdUp(t, v.expectVote)
	sent := time.Now()
	must(t, v.appendFrom(v.leader))
	release()
	if waited := time.Since(sent); waited < lease {
		t.Errorf("the vote follows an accepted heartbeat after %v", waited)
	}
}

func TestFastElectionOfferOfFormerLeaderIsRefused(t *testing.T) {
	v := newSettledVoter(t, 500*time.Millisecond)
	must(t, v.appendFrom(v.leader))
	if err := v.timeoutFrom(v.other); err == nil {
		t.Fatal("the voter campaigns within the lease of its leader")
	}
	must(t, v.timeoutFrom(v.leader))
	until(t, "the voter campaigns", func() bool { return v.CurrentTerm() == 3 })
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

package hashicorp

// One scenario for each rule of tests/lease/rules.txt.

import (
	"cmp"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

var leaseScenarios = map[string]func(*testing.T){
	"from_sending":             lateResponseGivesNoLease,
	"majority_of_voters":       learnerGivesNoLease,
	"right_server":             followerCountsOnceForLease,
	"no_vote_for_others":       voteWaitsForLeaseOfHeartbeatDuringItsWrite,
	"no_own_vote":              campaignWaitsForLease,
	"no_promise_after_vote":    voterRefusesEarlierLeader,
	"restart_keeps_promise":    restartedServerVotesOnlyAfterLease,
	"learner_promises":         promotedLearnerVotesOnlyAfterLease,
	"transfer_ends_lease":      offerOfLeadershipEndsLease,
	"transfer_of_this_term":    outdatedOfferDeposesNobody,
	"silence_outlasts_lease":   unsafeSettingsStartNoRaft,
	"own_evidence":             evidenceOfOtherVoterEndsNoPromise,
	"evidence_of_this_process": evidenceAgainstEarlierProcessEndsNoPromise,
}

func TestFastElectionKeepsEachRuleOfLeases(t *testing.T) {
	t.Parallel()
	rules, err := os.ReadFile(cmp.Or(os.Getenv("HAWSER_LEASE_RULES"), "../../../tests/lease/rules.txt"))
	must(t, err)
	names := regexp.MustCompile(`(?m)^[^#\s]+`).FindAllString(string(rules), -1)
	if len(names) != len(leaseScenarios) {
		t.Errorf("%d rules have %d scenarios", len(names), len(leaseScenarios))
	}
	for _, name := range names {
		if leaseScenarios[name] == nil {
			t.Fatalf("the rule %s has no scenario", name)
		}
		t.Run(name, leaseScenarios[name])
	}
}

func lateResponseGivesNoLease(t *testing.T) {
	leader, a, _ := newLeader(t)
	leader.transport.lease.start(shortLease) // With its own long lease, Raft stays the leader.
	leader.expectRead(t, false)
	handle := *a.transport.heartbeats.handle.Load()
	a.transport.SetHeartbeatHandler(func(rpc raft.RPC) {
		handle(rpc)
		time.Sleep(shortLease) // The response leaves afterwards.
	})
	must(t, leader.sendHeartbeatTo(a.transport))
	leader.expectRead(t, false)
	a.transport.SetHeartbeatHandler(handle)
	leader.awaitLeaseFrom(t, a)
}

func learnerGivesNoLease(t *testing.T) {
	leader, a, b := newLeader(t)
	must(t, leader.DemoteVoter(idOf(b.transport), 0, patience).Error())
	leader.expectRead(t, false)
	must(t, leader.sendHeartbeatTo(b.transport))
	leader.expectRead(t, false)
	must(t, leader.sendHeartbeatTo(a.transport))
	leader.expectRead(t, true)
}

func followerCountsOnceForLease(t *testing.T) {
	leader, a, b := newLeader(t)
	must(t, leader.AddVoter("moved", byName(a.transport.LocalAddr()), 0, patience).Error())
	leader.expectRead(t, false)
	must(t, leader.sendHeartbeatTo(a.transport))
	target{leader.transport, "moved", a.transport.LocalAddr()}.expectOtherServer(t, target.heartbeat)
	leader.expectRead(t, false)
	must(t, leader.sendHeartbeatTo(b.transport))
	leader.expectRead(t, true)
}

func expectLeaseSince(t *testing.T, sent time.Time) {
	t.Helper()
	if waited := time.Since(sent); waited < shortLease {
		t.Errorf("the vote counts %v after an accepted heartbeat", waited)
	}
}

func voteWaitsForLeaseOfHeartbeatDuringItsWrite(t *testing.T) {
	v := newSettledVoter(t, shortLease)
	release := v.store.holdUp(t, v.expectVote)
	sent := time.Now()
	must(t, v.appendFrom(v.leader))
	release()
	expectLeaseSince(t, sent)
}

// The heartbeat arrives while the candidate stores its new term.
func campaignWaitsForLease(t *testing.T) {
	v := newSettledVoter(t, shortLease)
	hasty := v.ReloadableConfig()
	hasty.HeartbeatTimeout = shortLease
	must(t, v.ReloadConfig(hasty))
	preVote := receive(t, v.other.Consumer())
	release := v.store.holdUp(t, func() error {
		preVote.Respond(&raft.RequestPreVoteResponse{Term: 3, Granted: true}, nil)
		return nil
	})
	sent := time.Now()
	must(t, v.appendFrom(v.leader))
	release()
	v.nextVoteRequest()
	expectLeaseSince(t, sent)
}

// nextVoteRequest returns the next request for a vote that the other voter gets.
func (v *loneVoter) nextVoteRequest() *raft.RequestVoteRequest {
	for {
		if vote, ok := receive(v.t, v.other.Consumer()).Command.(*raft.RequestVoteRequest); ok {
			return vote
		}
	}
}

// The vote falls between Raft's acceptance of a heartbeat and the response.
func voterRefusesEarlierLeader(t *testing.T) {
	v := newSettledVoter(t, shortLease)
	release := v.store.holdUp(t, v.expectVote)
	handle := *v.transport.heartbeats.handle.Load()
	v.transport.SetHeartbeatHandler(func(rpc raft.RPC) {
		handle(rpc)
		release()
	})
	expectErrorWith(t, v.appendFrom(v.leader), errLaterTerm.Error())
	v.transport.SetHeartbeatHandler(handle)
	if v.follows(v.leader, 2) {
		t.Error("the voter accepts a heartbeat of the earlier term")
	}
}

func restartedServerVotesOnlyAfterLease(t *testing.T) {
	t.Parallel()
	for name, isEarly := range map[string]bool{"before NewRaft": true, "after NewRaft": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			candidate, begin := newTransport(t), time.Now()
			v := &loneVoter{voter: newVoter(t, shortLease), t: t, other: candidate}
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
			if waited := time.Since(begin); waited < shortLease {
				t.Errorf("the vote follows the start after %v", waited)
			}
		})
	}
}

// setSuffrage makes the leader of a term send a configuration in which the server has a suffrage.
func (v *loneVoter) setSuffrage(term uint64, suffrage raft.ServerSuffrage) {
	current := v.GetConfiguration().Configuration()
	changed := current.Clone()
	changed.Servers[0].Suffrage = suffrage
	entry := &raft.Log{Index: v.LastIndex() + 1, Term: term, Type: raft.LogConfiguration,
		Data: raft.EncodeConfiguration(changed)}
	if !v.follows(v.leader, term, entry) {
		v.t.Fatal("the configuration is refused")
	}
	until(v.t, "Hawser knows the suffrage", func() bool {
		list := member{transport: v.transport}.list()
		return len(list) > 0 && list[0].Votes == (suffrage == raft.Voter)
	})
}

// The candidate has got the leader's address, so Raft itself grants the vote at once.
func promotedLearnerVotesOnlyAfterLease(t *testing.T) {
	v := newSettledVoter(t, shortLease)
	v.setSuffrage(2, raft.Nonvoter)
	sent := time.Now()
	must(t, v.appendFrom(v.leader))
	v.setSuffrage(2, raft.Voter)
	request := &raft.RequestVoteRequest{RPCHeader: headerFrom(v.other), Term: 3, LastLogTerm: 3}
	request.Addr = []byte(v.leader.address)
	must(t, v.other.RequestVote("", v.transport.LocalAddr(), request, &raft.RequestVoteResponse{}))
	expectLeaseSince(t, sent)
}

func offerOfLeadershipEndsLease(t *testing.T) {
	leader, a, _ := newLeader(t)
	leader.expectRead(t, false)
	mute := newTransport(t)
	connect(t, leader.transport, mute)
	go leader.transport.TimeoutNow("", mute.LocalAddr(), &raft.TimeoutNowRequest{}, &raft.TimeoutNowResponse{})
	receive(t, mute.Consumer())
	must(t, leader.sendHeartbeatTo(a.transport))
	leader.expectRead(t, false)
}

func outdatedOfferDeposesNobody(t *testing.T) {
	t.Parallel()
	t.Run("of another server", func(t *testing.T) {
		v := newSettledVoter(t, shortLease)
		expectErrorWith(t, v.timeoutFrom(v.other), errOutdatedOffer.Error()) // No leader is known.
		must(t, v.appendFrom(v.leader))
		expectErrorWith(t, v.timeoutFrom(v.other), errOutdatedOffer.Error())
		must(t, v.timeoutFrom(v.leader))
		until(t, "the voter campaigns", func() bool { return v.CurrentTerm() == 3 })
	})
	t.Run("of an earlier term of the leader", func(t *testing.T) {
		t.Parallel()
		leader, a, _ := newVoters(t, longLease) // The leader's Raft makes the offer in term 1.
		must(t, a.appendFrom(leader.transport))
		expectErrorWith(t, a.timeoutFrom(leader.transport), errOutdatedOffer.Error())
	})
	t.Run("to a server without NewRaft", func(t *testing.T) {
		t.Parallel()
		plain := newTransport(t)
		if !plain.acceptOffer(&raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{Addr: []byte(termMark + "1")}}) {
			t.Fatal("the offer is refused")
		}
		for term, isTransfer := range map[uint64]bool{2: true, 3: false} {
			vote := plain.voteToSend(&raft.RequestVoteRequest{Term: term, LeadershipTransfer: true})
			if vote.LeadershipTransfer != isTransfer {
				t.Errorf("the request for a vote is %+v", vote)
			}
		}
	})
	t.Run("that waits for the disk", func(t *testing.T) {
		v := newSettledVoter(t, shortLease)
		release := v.store.holdUp(t, v.appendEntry)
		go v.timeoutFrom(v.leader)
		v.awaitPending(2)
		sent := time.Now()
		if !v.follows(v.other, 3) {
			t.Fatal("the voter refuses the next leader")
		}
		release()
		if v.nextVoteRequest().LeadershipTransfer {
			t.Error("the voters would ignore the next leader")
		}
		expectLeaseSince(t, sent)
	})
}

func unsafeSettingsStartNoRaft(t *testing.T) {
	t.Parallel()
	v := newVoter(t, time.Second)
	newRaft := func(config raft.Config) error {
		_, err := v.transport.NewRaft(&config, &raft.MockFSM{}, v.store, v.store, raft.NewInmemSnapshotStore())
		return err
	}
	config := *v.config
	config.LeaderLeaseTimeout += time.Millisecond
	expectErrorWith(t, newRaft(config), "LeaderLeaseTimeout")
	config.PreVoteDisabled = true
	expectErrorWith(t, newRaft(config), "PreVoteDisabled")
	if *v.transport.heartbeats.handle.Load() != nil {
		t.Error("a Raft was started")
	}
	v.create(t, v.transport)
	expectErrorWith(t, newRaft(*v.config), "already")
}

func evidenceOfOtherVoterEndsNoPromise(t *testing.T) {
	t.Parallel()
	leader, a, b := newVoters(t, longLease)
	must(t, a.appendFrom(leader.transport))
	must(t, b.appendFrom(leader.transport))
	requests := make(chan raft.Observation, 1)
	b.RegisterObserver(raft.NewObserver(requests, false, func(o *raft.Observation) bool {
		_, isVote := o.Data.(raft.RequestVoteRequest)
		return isVote
	}))
	alone := &loneVoter{voter: a, t: t, leader: leader.transport}
	alone.awaitPending(0)
	alone.find(hawser.EvidenceRefused)
	must(t, alone.campaign())
	receive(t, requests)
	(&loneVoter{voter: b, t: t}).awaitPending(0)
	if b.CurrentTerm() != 2 || !b.follows(leader.transport, 2) {
		t.Error("the voter has left a leader that it hears")
	}
}

// hashicorp/raft leads again only in a later term.
func evidenceAgainstEarlierProcessEndsNoPromise(t *testing.T) {
	t.Parallel()
	startLeader := func(address raft.ServerAddress) *voter {
		leader := newVoterWith(t, longLease, func(options hawser.Options) *Transport {
			transport, err := New(string(address), options)
			must(t, err)
			return transport
		})
		leader.create(t, leader.transport)
		return leader
	}
	first := startLeader(anyPort)
	v := &loneVoter{voter: newVoter(t, longLease), t: t, leader: first.transport, other: newTransport(t)}
	v.create(t, v.transport, v.leader, v.other)
	connect(t, v.leader, v.transport)
	v.setSuffrage(2, raft.Nonvoter)
	must(t, first.Shutdown().Error())

	v.leader = startLeader(v.leader.LocalAddr()).transport
	until(t, "the learner follows the next process", func() bool { return v.follows(v.leader, 3) })
	v.setSuffrage(3, raft.Voter)
	v.find(hawser.EvidenceStopped) // Even if the loss in term 2 is repeated.
	must(t, v.campaign())
	connect(t, v.other, v.transport)
	if v.grantsVote(4) || v.CurrentTerm() != 3 {
		t.Error("the voter has left the next process")
	}
}

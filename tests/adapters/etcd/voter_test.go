package rafthttp

// A real Raft with fast_election as member 1. The tests play the members 2 and 3.

import (
	"context"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"

	"go.uber.org/zap"

	"hawser"
)

const (
	oldLeader, otherVoter = 2, 3
	oldTerm               = 5
	electionTicks         = 10
)

// smallServer is a Server whose Raft gets no ticks.
type smallServer struct {
	fakeRaft
	applied, term atomic.Uint64
	failed        chan uint64 // The ids of FailLostRequest.
	r             RaftSetup
}

func (s *smallServer) Process(ctx context.Context, m raftpb.Message) error { return s.r.Step(ctx, m) }

func (s *smallServer) AppliedIndex() uint64      { return s.applied.Load() }
func (s *smallServer) Term() uint64              { return s.term.Load() }
func (s *smallServer) FailLostRequest(id uint64) { s.failed <- id }

func (s *smallServer) AlarmText() string           { return "" }
func (s *smallServer) NextLeader() <-chan struct{} { return nil }
func (s *smallServer) RaftSetup() RaftSetup        { return s.r }

func (s *smallServer) UseFastElection(node raft.Node, _ *zap.Logger) { s.r.Node = node }

func newSmallServer(t *testing.T) *smallServer {
	s := &smallServer{failed: make(chan uint64, 10)}
	s.applied.Store(1)
	s.term.Store(1)
	s.r = RaftSetup{Storage: raft.NewMemoryStorage(), Heartbeat: time.Hour,
		ElectionTimeout: electionTicks * time.Hour, PreVote: true}
	check(t, s.r.Storage.ApplySnapshot(raftpb.Snapshot{Metadata: raftpb.SnapshotMetadata{
		Index: 1, Term: 1, ConfState: raftpb.ConfState{Voters: []uint64{1, oldLeader, otherVoter}}}}))
	s.r.Node = raft.RestartNode(&raft.Config{ID: 1, ElectionTick: electionTicks, HeartbeatTick: 1,
		Storage: s.r.Storage, MaxInflightMsgs: 16, CheckQuorum: true, PreVote: true})
	t.Cleanup(s.r.Stop)
	return s
}

// startFollower starts a member that follows oldLeader.
func startFollower(t *testing.T) *member { return startFollowerOn(t, newSmallServer(t)) }

func startFollowerOn(t *testing.T, server *smallServer) *member {
	t.Setenv("HAWSER_OPTIONS", "fast_election=on")
	m := newMember(t, 1, loopbackHost)
	m.Raft = server
	m.start(t).receive(raftpb.MsgHeartbeat, oldLeader, oldTerm)
	return m
}

// receive passes a message from a member whose log has only the first entry.
func (m *member) receive(kind raftpb.MessageType, from, term uint64, entries ...hawser.Entry) {
	m.receiver.onMessage(from, &hawser.Message{Type: uint32(kind), From: from, To: 1, Term: term,
		LogTerm: 1, Index: 1, Entries: entries})
}

// settled returns the status of Raft after all inputs of the voter.
func (m *member) settled() raft.Status {
	status := make(chan raft.Status)
	m.voter.inputs.add(arrival{run: func() { status <- m.voter.raft.Status() }})
	return <-status
}

func (m *member) loseLeader() {
	m.voter.onLeaderLost(hawser.LeaderLoss{Leader: oldLeader, Term: oldTerm, Evidence: hawser.EvidenceSilent})
}

func (m *member) winElection(t *testing.T) {
	m.loseLeader()
	m.voter.onCampaign(oldTerm)
	m.receive(raftpb.MsgPreVoteResp, otherVoter, oldTerm+1)
	m.receive(raftpb.MsgVoteResp, otherVoter, oldTerm+1)
	if status := m.settled(); status.RaftState != raft.StateLeader {
		t.Fatal(status)
	}
}

// expectForwarded waits until Raft forwards a proposal to otherVoter.
func (m *member) expectForwarded(t *testing.T, data string) {
	waitUntil(t, "the proposal is forwarded", func() bool {
		select {
		case ready := <-m.voter.raft.Ready():
			check(t, m.voter.raft.Storage.Append(ready.Entries))
			m.voter.raft.Advance()
			for _, sent := range ready.Messages {
				if sent.Type == raftpb.MsgProp && sent.To == otherVoter {
					if string(sent.Entries[0].Data) != data {
						t.Fatalf("%q is forwarded", sent.Entries[0].Data)
					}
					return true
				}
			}
		default:
		}
		return false
	})
}

func TestVoterVotesAndCampaignsOnlyWhileItsLeaderIsLost(t *testing.T) {
	type event = func(*member)
	heartbeat := func(from, term uint64) event {
		return func(m *member) { m.receive(raftpb.MsgHeartbeat, from, term) }
	}
	loss := (*member).loseLeader
	for name, each := range map[string]struct {
		lost   bool
		events []event
	}{
		"no evidence":   {false, nil},
		"silent leader": {true, []event{loss}},
		"outdated loss": {false, []event{heartbeat(otherVoter, oldTerm+1), loss}},
		"tick": {true, []event{loss, func(m *member) {
			m.voter.inputs.add(arrival{run: func() { m.voter.lookForLeader(nil) }})
		}}},
		"old leader":       {false, []event{loss, heartbeat(oldLeader, oldTerm)}},
		"new leader":       {false, []event{loss, heartbeat(otherVoter, oldTerm+1)}},
		"outdated leader":  {true, []event{loss, heartbeat(otherVoter, oldTerm-1)}},
		"leader by itself": {false, []event{func(m *member) { m.winElection(t) }, loss}},
	} {
		asked, candidate := startFollower(t), startFollower(t)
		for _, happen := range each.events {
			happen(asked)
			happen(candidate)
		}
		asked.receive(raftpb.MsgVote, otherVoter, oldTerm+2)
		if status := asked.settled(); (status.Term == oldTerm+2) != each.lost {
			t.Errorf("%s: after a vote request: %v", name, status)
		}
		candidate.voter.onCampaign(oldTerm)
		if status := candidate.settled(); (status.RaftState == raft.StatePreCandidate) != each.lost {
			t.Errorf("%s: after its turn: %v", name, status)
		}
	}
}

func TestCandidateDoesNotAskVotersToIgnoreTheirLeader(t *testing.T) {
	m := startFollower(t)
	m.winElection(t)
	plain := 0
	for _, sent := range (<-m.voter.raft.Ready()).Messages {
		if (sent.Type == raftpb.MsgPreVote || sent.Type == raftpb.MsgVote) && len(sent.Context) == 0 {
			plain++
		}
	}
	if plain != 4 {
		t.Fatalf("%d of 4 requests have no context", plain)
	}
}

func TestLogEndCountsUnstoredEntriesButNoRejectedOnes(t *testing.T) {
	log := logEnd{storage: newSmallServer(t).r.Storage}
	for _, each := range []struct{ term, previousTerm, previous, lastTerm, last uint64 }{
		{5, 4, 1, 1, 1}, // A conflict.
		{5, 1, 1, 5, 2},
		{5, 5, 2, 5, 3},
		{5, 5, 4, 5, 3}, // A gap.
		{5, 1, 1, 5, 3}, // A repetition.
		{6, 1, 1, 6, 2}, // A new leader shortens the log.
	} {
		log.onAppend(&hawser.Message{Term: each.term, LogTerm: each.previousTerm, Index: each.previous,
			Entries: []hawser.Entry{{Term: each.term, Index: each.previous + 1}}})
		if term, index := log.last(); term != each.lastTerm || index != each.last {
			t.Fatalf("%+v: term %d, index %d", each, term, index)
		}
	}
}

// refusalWatcher reports the first proposal that Raft refuses.
type refusalWatcher struct {
	raft.Node
	refused chan error
}

func (w refusalWatcher) Propose(ctx context.Context, data []byte) error {
	err := w.Node.Propose(ctx, data)
	if err != nil && len(w.refused) == 0 {
		w.refused <- err
	}
	return err
}

func TestUnboundWriteWaitsOnlyAtTheBeginningOfTransfer(t *testing.T) {
	m := startFollower(t)
	m.winElection(t)
	watcher := refusalWatcher{m.voter.raft.Node, make(chan error, 1)}
	r := &serverRaft{RaftSetup: RaftSetup{Node: watcher}, server: m.voter.raft.server}
	forwarded := forwardedWrites{node: m.node, out: m.sender, raft: r}
	r.TransferLeadership(m.node.ctx, 1, otherVoter)
	late := arrival{message: proposalOf(oldLeader, 1, 0, []byte("late"))}
	if err := forwarded.step(late); err != raft.ErrProposalDropped {
		t.Fatal(err)
	}
	<-watcher.refused

	notYetOver := time.Now().Add(patience)
	r.transferBegan.Store(&notYetOver)
	early := arrival{message: proposalOf(oldLeader, 1, 0, []byte("early"))}
	go forwarded.step(early)
	waitUntil(t, "Raft refuses the proposal", func() bool { return len(watcher.refused) > 0 })
	m.receive(raftpb.MsgHeartbeat, otherVoter, oldTerm+2)
	m.expectForwarded(t, "early")
}

// statusTimes is a Raft that knows the interval between the last two calls of Status.
type statusTimes struct {
	raft.Node
	last     time.Time
	interval atomic.Int64
}

func (s *statusTimes) Status() raft.Status {
	if !s.last.IsZero() {
		s.interval.Store(int64(time.Since(s.last)))
	}
	s.last = time.Now()
	return s.Node.Status()
}

func TestIdleMemberRarelyReadsItsConfiguration(t *testing.T) {
	m, server := newMember(t, 1, loopbackHost), newSmallServer(t)
	times := &statusTimes{Node: server.r.Node}
	server.r.Node, m.Raft = times, server
	m.start(t)
	waitUntil(t, "the member pauses", func() bool {
		return time.Duration(times.interval.Load()) > 7*configurationInterval
	})
}

func TestMembersAreVotersAndLearnersWithHexadecimalNames(t *testing.T) {
	server := newSmallServer(t)
	const learner = 0xabc123
	server.r.ApplyConfChange(raftpb.ConfChange{Type: raftpb.ConfChangeAddLearnerNode, NodeID: learner})
	status := server.r.Status()
	expected := []hawser.Member{{Node: 1, Votes: true, Name: "1"}, {Node: 2, Votes: true, Name: "2"},
		{Node: 3, Votes: true, Name: "3"}, {Node: learner, Name: "abc123"}}
	if members := membersIn(&status); !reflect.DeepEqual(members, expected) {
		t.Error(members)
	}
	if status.ID = 9; membersIn(&status) != nil {
		t.Error("a member that is not yet added has a list")
	}
}

func TestMemberIsNotLostAfterItIsUnwatched(t *testing.T) {
	m := startFollower(t)
	m.AddPeer(oldLeader, []string{silentURL(t)})
	isLost := func() bool { return m.peers.state(oldLeader).isLost }
	m.handler().Evidence(oldLeader, hawser.EvidenceRestarted, 77)
	before := isLost()
	m.handler().Unwatched(oldLeader, 78)
	if !before || isLost() {
		t.Fatalf("the member is lost: %v before, and %v after it is unwatched", before, isLost())
	}
}

// etcd's Raft gets no ticks while it waits for a disk, which all members can share.
func TestLeaderWithoutResponsesKeepsItsRoleWhileRaftGetsNoTicks(t *testing.T) {
	server := newSmallServer(t)
	server.r.Heartbeat, server.r.ElectionTimeout = time.Millisecond, electionTicks*time.Millisecond
	m := startFollowerOn(t, server)
	m.winElection(t)
	time.Sleep(20 * server.r.ElectionTimeout)
	if status := m.settled(); status.RaftState != raft.StateLeader {
		t.Fatal(status)
	}
}

func TestRaftHasEndedOnlyAfterStop(t *testing.T) {
	r := startFollower(t).voter.raft
	before := r.hasEnded()
	r.Stop()
	if before || !r.hasEnded() {
		t.Fatalf("hasEnded is %v before Stop, and %v after it", before, r.hasEnded())
	}
}

func TestFastElectionIsRefusedForUnknownServer(t *testing.T) {
	t.Setenv("HAWSER_OPTIONS", "fast_election=on")
	err := newMember(t, 1, loopbackHost).Start()
	if err == nil || !strings.Contains(err.Error(), "needs etcd's server") {
		t.Fatal(err)
	}
}

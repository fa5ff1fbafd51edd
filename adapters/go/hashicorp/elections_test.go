package hashicorp

// tests/adapters/go runs the tests named TestFastElection with each supported hashicorp/raft.

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

// slowStore is a store that can hold up Raft's main loop in a write of entries or of the term.
type slowStore struct {
	*raft.InmemStore
	hold atomic.Pointer[func()]
}

func (s *slowStore) wait() {
	if hold := s.hold.Swap(nil); hold != nil {
		(*hold)()
	}
}

func (s *slowStore) StoreLogs(entries []*raft.Log) error {
	s.wait()
	return s.InmemStore.StoreLogs(entries)
}

func (s *slowStore) SetUint64(key []byte, value uint64) error {
	s.wait()
	return s.InmemStore.SetUint64(key, value)
}

// holdUp runs cause until Raft writes. The result lets the write go on, and waits for cause.
func (s *slowStore) holdUp(t *testing.T, cause func() error) (release func()) {
	held, cancel := context.WithCancel(t.Context())
	writes := make(chan struct{})
	hold := func() {
		close(writes)
		<-held.Done()
	}
	s.hold.Store(&hold)
	ended := inBackground(cause)
	receive(t, writes)
	return func() {
		cancel()
		must(t, receive(t, ended))
	}
}

func headerFrom(t *Transport) raft.RPCHeader {
	return raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(idOf(t)), Addr: []byte(t.address)}
}

// appendFrom sends entries of term 2, or a heartbeat.
func (v *voter) appendFrom(leader *Transport, entries ...*raft.Log) error {
	request := &raft.AppendEntriesRequest{RPCHeader: headerFrom(leader), Term: 2, Entries: entries}
	return leader.AppendEntries("", v.transport.LocalAddr(), request, &raft.AppendEntriesResponse{})
}

func (v *voter) timeoutFrom(leader *Transport) error {
	request := &raft.TimeoutNowRequest{RPCHeader: headerFrom(leader)}
	return leader.TimeoutNow("", v.transport.LocalAddr(), request, &raft.TimeoutNowResponse{})
}

// follows returns true if the voter accepts entries or a heartbeat of a term.
func (v *voter) follows(leader *Transport, term uint64, entries ...*raft.Log) bool {
	request := &raft.AppendEntriesRequest{RPCHeader: headerFrom(leader), Term: term, Entries: entries}
	var response raft.AppendEntriesResponse
	return leader.AppendEntries("", v.transport.LocalAddr(), request, &response) == nil && response.Success
}

// takeOverFrom makes a server the leader of the voter's term, and lets it offer the leadership.
func (v *voter) takeOverFrom(t *testing.T, leader *Transport) {
	until(t, "the voter follows", func() bool { return v.follows(leader, v.CurrentTerm()) })
	must(t, v.timeoutFrom(leader))
}

// loneVoter follows a leader of term 2. The test plays that leader, another voter, and Hawser.
type loneVoter struct {
	*voter
	t             *testing.T
	leader, other *Transport
}

func newLoneVoter(t *testing.T, lease time.Duration) *loneVoter {
	return followAlone(t, newVoter(t, lease))
}

func followAlone(t *testing.T, follower *voter) *loneVoter {
	t.Parallel()
	v := &loneVoter{voter: follower, t: t, leader: newTransport(t), other: newTransport(t)}
	v.start(t, v.transport, v.leader, v.other)
	connect(t, v.leader, v.transport)
	connect(t, v.other, v.transport)
	must(t, v.appendFrom(v.leader))
	v.awaitPending(0)
	return v
}

func (v *loneVoter) awaitPending(requests int) {
	e := v.transport.elections
	until(v.t, "Raft has the expected requests", func() bool {
		e.mu.Lock()
		defer e.mu.Unlock()
		return e.appends+e.others == requests && !e.isCampaigning
	})
}

// find reports evidence against the leader, and its loss.
func (v *loneVoter) find(evidence hawser.Evidence) {
	v.transport.onEvidence(v.leader.nodeID, evidence, 1)
	v.transport.elections.onLeaderLost(hawser.LeaderLoss{Leader: v.leader.nodeID, Term: 2, Evidence: evidence})
}

func (v *loneVoter) campaign() error {
	v.transport.elections.onCampaign(appendGroup, 2)
	return nil
}

func (v *loneVoter) appendEntry() error {
	return v.appendFrom(v.leader, &raft.Log{Index: 2, Term: 2})
}

func (v *loneVoter) grantsVote(term uint64) bool {
	request := &raft.RequestVoteRequest{
		RPCHeader: headerFrom(v.other), Term: term, LastLogTerm: 2, LastLogIndex: 9}
	var response raft.RequestVoteResponse
	if err := v.other.RequestVote("", v.transport.LocalAddr(), request, &response); err != nil {
		v.t.Error(err)
	}
	return response.Granted
}

func (v *loneVoter) expectVote() error {
	if !v.grantsVote(3) {
		v.t.Error("the voter refuses its vote")
	}
	return nil
}

// expectLoyalty checks that the voter neither campaigns nor votes.
func (v *loneVoter) expectLoyalty() {
	v.t.Helper()
	v.awaitPending(0)
	must(v.t, v.campaign())
	if v.grantsVote(3) || v.CurrentTerm() != 2 {
		v.t.Fatal("the voter has left its leader")
	}
}

func TestFastElectionVoteNeedsCurrentEvidence(t *testing.T) {
	v := newLoneVoter(t, longLease)
	v.transport.onEvidence(v.other.nodeID, hawser.EvidenceRefused, 1)
	v.transport.elections.onLeaderLost(
		hawser.LeaderLoss{Leader: v.other.nodeID, Term: 1, Evidence: hawser.EvidenceRefused})
	v.expectLoyalty()

	v.find(hawser.EvidenceSilent) // The lease of the last response has not ended.
	v.expectLoyalty()

	v.find(hawser.EvidenceRefused)
	must(t, v.appendFrom(v.leader))
	v.expectLoyalty()

	v.find(hawser.EvidenceRefused)
	must(t, v.appendEntry())
	v.expectLoyalty()

	v.find(hawser.EvidenceRestarted) // Another server can have got the leader's address.
	v.expectLoyalty()

	v.find(hawser.EvidenceStopped)
	if v.grantsVote(4) {
		t.Error("the evidence counts for a later term")
	}
	must(t, v.expectVote())
}

func TestFastElectionVoteExcludesOldLeader(t *testing.T) {
	v := newLoneVoter(t, longLease)
	v.find(hawser.EvidenceRefused)
	release := v.store.holdUp(t, v.expectVote)
	expectErrorWith(t, v.appendFrom(v.leader), errElecting.Error())
	expectErrorWith(t, v.appendEntry(), errElecting.Error())
	release()
	v.awaitPending(0)
	must(t, v.appendFrom(v.leader)) // Raft responds with its new term.
}

func TestFastElectionCampaignExcludesOldLeaderAndIsNoTransfer(t *testing.T) {
	v := newLoneVoter(t, longLease)
	v.find(hawser.EvidenceRefused)
	release := v.store.holdUp(t, v.campaign)
	expectErrorWith(t, v.appendFrom(v.leader), errElecting.Error())
	release()
	rpc := receive(t, v.other.Consumer())
	if vote := rpc.Command.(*raft.RequestVoteRequest); vote.Term != 3 || vote.LeadershipTransfer {
		t.Errorf("the request of the campaign is %+v", vote)
	}

	rpc.Respond(&raft.RequestVoteResponse{Term: 4}, nil)
	until(t, "the campaign has ended", func() bool { return v.CurrentTerm() == 4 })
	v.takeOverFrom(t, v.other)
	rpc = receive(t, v.other.Consumer())
	if vote := rpc.Command.(*raft.RequestVoteRequest); vote.Term != 5 || !vote.LeadershipTransfer {
		t.Errorf("the request of a real transfer is %+v", vote)
	}
}

func TestFastElectionLossWaitsForEarlierAppendAndEndsWithLaterHeartbeat(t *testing.T) {
	v := newLoneVoter(t, longLease)
	release := v.store.holdUp(t, v.appendEntry)
	v.find(hawser.EvidenceRefused)
	must(t, v.appendFrom(v.leader))
	release()
	v.expectLoyalty()

	release = v.store.holdUp(t, func() error { return v.appendFrom(v.leader, &raft.Log{Index: 3, Term: 2}) })
	v.find(hawser.EvidenceRefused)
	release()
	v.awaitPending(0)
	must(t, v.expectVote())
}

func TestFastElectionCampaignReplacesPreVoteOfTimer(t *testing.T) {
	const lease = 5 * time.Millisecond
	v := newVoter(t, longLease)
	v.config.LeaderLeaseTimeout = lease
	lone := followAlone(t, v)
	usual := v.ReloadableConfig()
	hasty := usual
	hasty.HeartbeatTimeout = lease
	must(t, v.ReloadConfig(hasty))
	preVote := receive(t, lone.other.Consumer())
	preVote.Respond(&raft.RequestPreVoteResponse{Term: 2}, nil)
	must(t, v.ReloadConfig(usual))

	lone.find(hawser.EvidenceRefused)
	must(t, lone.campaign())
	rpc := receive(t, lone.other.Consumer())
	if vote, _ := rpc.Command.(*raft.RequestVoteRequest); vote == nil || vote.Term != 3 || vote.LeadershipTransfer {
		t.Errorf("the request of the campaign is %+v", rpc.Command)
	}
}

func TestFastElectionCampaignYieldsToEarlierVote(t *testing.T) {
	v := newLoneVoter(t, longLease)
	v.find(hawser.EvidenceRefused)
	release := v.store.holdUp(t, v.expectVote)
	must(t, v.campaign())
	release()
	v.awaitPending(0)
	if term := v.CurrentTerm(); term != 3 {
		t.Errorf("the term is %d", term)
	}
}

func TestFastElectionVoteWaitsForLeaseOfLateResponse(t *testing.T) {
	const lease = 250 * time.Millisecond
	v := newLoneVoter(t, lease)
	release := v.store.holdUp(t, v.appendEntry)
	v.find(hawser.EvidenceSilent)
	e := v.transport.elections
	e.mu.Lock()
	e.responded = time.Now().Add(-time.Hour)
	e.mu.Unlock()
	granted := make(chan bool, 1)
	go func() { granted <- v.grantsVote(3) }()
	v.awaitPending(2)

	released := time.Now()
	release()
	if receive(t, granted) {
		t.Fatal("the vote directly follows the response to an append")
	}
	until(t, "the voter grants its vote", func() bool {
		v.find(hawser.EvidenceSilent) // Hawser repeats a loss that is not confirmed.
		return v.grantsVote(3)
	})
	if waited := time.Since(released); waited < lease {
		t.Errorf("the vote follows the response after %v", waited)
	}
	if term, index := v.transport.raft.Load().lastEntry(); term != 2 || index != 2 {
		t.Errorf("the log ends with entry %d of term %d", index, term)
	}
}

func TestFastElectionEndsSnapshotOfLeaderThatHasGone(t *testing.T) {
	v := newLoneVoter(t, longLease)
	data, writer := io.Pipe()
	defer writer.Close()
	request := &raft.InstallSnapshotRequest{RPCHeader: headerFrom(v.leader), Term: 2, Size: 9,
		SnapshotVersion: raft.SnapshotVersionMax,
		Configuration:   raft.EncodeConfiguration(raft.Configuration{})}
	go v.leader.InstallSnapshot(
		"", v.transport.LocalAddr(), request, &raft.InstallSnapshotResponse{}, data)
	v.awaitPending(1)
	connect(t, newTransport(t), v.transport) // The event loop has now registered the snapshot.
	v.find(hawser.EvidenceRefused)
	v.awaitPending(0)
	must(t, v.expectVote())
}

func TestFastElectionLostAppendRenewsNoLease(t *testing.T) {
	t.Parallel()
	v := newVoter(t, longLease)
	v.start(t, v.transport)
	leader, follower := v.transport, newTransport(t)
	connect(t, leader, follower)
	pipeline, err := leader.AppendEntriesPipeline("", follower.LocalAddr())
	must(t, err)
	request := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 1}
	lost, err := pipeline.AppendEntries(request, &raft.AppendEntriesResponse{})
	must(t, err)
	must(t, follower.Close())
	if lost.Error() == nil {
		t.Fatal("the append has a response")
	}
	if _, err := pipeline.AppendEntries(request, &raft.AppendEntriesResponse{}); err == nil {
		t.Error("the pipeline goes on")
	}
	if len(pipeline.Consumer()) != 0 {
		t.Error("Raft would count the loss as a contact")
	}
}

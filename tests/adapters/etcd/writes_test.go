package rafthttp

// Which writes are repeated. Member 1 has a real Raft, and is connected to the members 2 and 3, which
// only record the messages that they get.

import (
	"context"
	"math"
	"reflect"
	"testing"
	"time"

	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"

	"hawser"
)

const (
	newTerm     = oldTerm + 1
	otherSender = 77
)

type writeScene struct {
	*member
	t      *testing.T
	server *smallServer
	others map[uint64]*member
}

// newWriteScene returns a member that follows oldLeader, and that stores and applies its entries.
func newWriteScene(t *testing.T) *writeScene {
	s := &writeScene{member: startFollower(t), t: t, others: make(map[uint64]*member)}
	s.server = s.Raft.(*smallServer)
	s.settled()
	t.Setenv("HAWSER_OPTIONS", "") // The other members lack fast_election.
	for _, id := range []uint64{oldLeader, otherVoter} {
		s.others[id] = newMember(t, types.ID(id), loopbackHost)
		s.others[id].raft.received = make(chan raftpb.Message, queueLength)
		connect(t, s.member, s.others[id].start(t))
	}
	go s.runRaft()
	return s
}

func (s *writeScene) runRaft() {
	for {
		select {
		case ready := <-s.voter.raft.Ready():
			if !raft.IsEmptySnap(ready.Snapshot) {
				s.server.r.Storage.ApplySnapshot(ready.Snapshot)
			}
			s.server.r.Storage.Append(ready.Entries)
			for _, entry := range ready.CommittedEntries {
				s.server.applied.Store(entry.Index)
				s.server.term.Store(entry.Term)
			}
			s.voter.raft.Advance()
		case <-s.node.ctx.Done():
			return
		}
	}
}

// Encoded requests with the id 1, which revoke the lease 7 or record its remaining time.
const (
	revocation = "\x4a\x02\x08\x07\xa2\x06\x02\x08\x01"
	checkpoint = "\x5a\x06\x0a\x04\x08\x07\x10\x01\xa2\x06\x02\x08\x01"
)

// putWithID returns an encoded request that puts the key "a".
func putWithID(id byte) []byte { return append([]byte("\x22\x03\x0a\x01a\xa2\x06\x02\x08"), id) }

// put proposes as etcd does, and returns the function with which the client gives up.
func (s *writeScene) put(id byte) context.CancelFunc {
	ctx, cancel := context.WithTimeout(s.node.ctx, patience)
	s.t.Cleanup(cancel)
	check(s.t, s.server.r.Propose(ctx, putWithID(id)))
	return cancel
}

// await returns the first message to a member for which `wanted` is true.
func (s *writeScene) await(to uint64, wanted func(*hawser.Message) bool) *hawser.Message {
	s.t.Helper()
	for deadline := time.After(patience); ; {
		select {
		case received := <-s.others[to].raft.received:
			if m := toHawser(&received); wanted(&m) {
				return &m
			}
		case <-deadline:
			s.t.Fatalf("member %d does not get the expected message", to)
		}
	}
}

func (s *writeScene) awaitProbe(to uint64) boundWrite {
	s.t.Helper()
	probe, _ := boundWriteIn(s.await(to, func(m *hawser.Message) bool { return len(m.Entries) == 0 }))
	return probe
}

// expectWrite fails unless the next write that a member gets has this id.
func (s *writeScene) expectWrite(to uint64, id byte) *hawser.Message {
	s.t.Helper()
	m := s.await(to, func(m *hawser.Message) bool { return len(m.Entries) > 0 })
	if got := requestIDOf(m.Entries[0].Data); got != uint64(id) {
		s.t.Fatalf("member %d gets the write %d instead of %d", to, got, id)
	}
	return m
}

// expectNoRepetition fails if a member gets a write before a new one, or if a client has an error.
func (s *writeScene) expectNoRepetition(to uint64) {
	s.t.Helper()
	waitUntil(s.t, "the writes are settled", func() bool { return !s.voter.writes.hasEarlierTerm() })
	time.Sleep(5 * writePause) // A repetition runs on a timer.
	s.put(99)()
	s.expectWrite(to, 99)
	if len(s.server.failed) > 0 {
		s.t.Fatalf("the write %d has failed", <-s.server.failed)
	}
}

func (s *writeScene) expectFailure(id uint64) {
	s.t.Helper()
	waitUntil(s.t, "a client gets an error", func() bool { return len(s.server.failed) > 0 })
	if got := <-s.server.failed; got != id {
		s.t.Fatalf("the write %d fails instead of %d", got, id)
	}
}

func (s *writeScene) notify(from uint64, notice lossNotice) {
	s.receiver.onMessage(from, notice.message(from, 1))
}

// bind lets oldLeader respond to a probe.
func (s *writeScene) bind() {
	probe := s.awaitProbe(oldLeader)
	s.notify(oldLeader, lossNotice{probe.term, probe.sender, probe.number, probe.number})
}

// appendAfter lets otherVoter commit entries after an index, in the term of the last one.
func (s *writeScene) appendAfter(index, indexTerm uint64, entries ...hawser.Entry) {
	for i := range entries {
		entries[i].Index = index + 1 + uint64(i)
	}
	last := entries[len(entries)-1]
	s.receiver.onMessage(otherVoter, &hawser.Message{Type: uint32(raftpb.MsgApp), From: otherVoter, To: 1,
		Term: last.Term, LogTerm: indexTerm, Index: index, Commit: last.Index, Entries: entries})
}

// logged returns the ids of the requests in the log, when it has `count` and ends with `last`.
func (s *writeScene) logged(count int, last byte) (ids []uint64) {
	s.t.Helper()
	waitUntil(s.t, "the log has the last write", func() bool {
		end, _ := s.server.r.Storage.LastIndex()
		entries, _ := s.server.r.Storage.Entries(2, end+1, math.MaxUint64)
		ids = nil
		for _, entry := range entries {
			if id := requestIDOf(entry.Data); id != 0 {
				ids = append(ids, id)
			}
		}
		return len(ids) >= count && ids[len(ids)-1] == uint64(last)
	})
	return ids
}

func (s *writeScene) expectLog(ids ...uint64) {
	s.t.Helper()
	if got := s.logged(len(ids), byte(ids[len(ids)-1])); !reflect.DeepEqual(got, ids) {
		s.t.Fatalf("the log has the writes %v instead of %v", got, ids)
	}
}

// forward lets oldLeader send a write to member 1, or a probe if the id is 0.
func (s *writeScene) forward(term, number uint64, id byte) {
	w := boundWrite{term: term, sender: otherSender, number: number}
	if id != 0 {
		w.data = putWithID(id)
	}
	s.receiver.onMessage(oldLeader, w.message(oldLeader, 1))
}

func (s *writeScene) expectNotice(first, end uint64) {
	s.t.Helper()
	got, _ := noticeIn(s.await(oldLeader, func(m *hawser.Message) bool { return m.Reject }))
	if expected := (lossNotice{newTerm, otherSender, first, end}); got != expected {
		s.t.Fatalf("the notice is %+v instead of %+v", got, expected)
	}
}

func TestRequestIDIsZeroForOtherData(t *testing.T) {
	put := putWithID(5)
	for size := range put {
		if id := requestIDOf(put[:size]); id != 0 {
			t.Errorf("%d bytes have the id %d", size, id)
		}
	}
	if id := requestIDOf(put); id != 5 {
		t.Error(id)
	}
}

func TestOnlyAwaitedWriteThatIsNotInTheLogIsRepeatedInLaterTerm(t *testing.T) {
	s := newWriteScene(t)
	s.bind()
	s.put(1)
	s.put(2)()
	s.put(3)
	s.appendAfter(1, 1, hawser.Entry{Term: oldTerm, Data: putWithID(1)}, hawser.Entry{Term: newTerm})
	s.expectWrite(otherVoter, 3)
	s.expectNoRepetition(otherVoter)
}

func TestWriteIsNotRepeatedBeforeEntryOfLaterTermIsApplied(t *testing.T) {
	s := newWriteScene(t)
	s.bind()
	s.put(1)
	s.receive(raftpb.MsgApp, otherVoter, newTerm, hawser.Entry{Term: newTerm, Index: 2})
	waitUntil(t, "the entry is stored", func() bool {
		term, _ := s.server.r.Storage.Term(2)
		return term == newTerm
	})
	s.settled()
	s.voter.writes.settleEarlierTerms()
	// A third leader has the write.
	s.appendAfter(1, 1, hawser.Entry{Term: oldTerm, Data: putWithID(1)}, hawser.Entry{Term: newTerm + 1})
	s.settled()
	s.expectNoRepetition(otherVoter)
}

func TestWriteIsNotSettledWhileStorageLacksAppliedEntries(t *testing.T) {
	s := newWriteScene(t)
	s.bind()
	s.put(1)
	check(t, s.server.r.Storage.Append([]raftpb.Entry{{Term: 1, Index: 2}, {Term: 1, Index: 3}}))
	s.server.applied.Store(3)
	s.server.term.Store(newTerm)
	s.voter.writes.settleEarlierTerms()
	s.expectWrite(oldLeader, 1)
	s.expectNoRepetition(oldLeader)
}

func TestWriteThatSnapshotMayHaveFailsInLaterTerm(t *testing.T) {
	s := newWriteScene(t)
	s.bind()
	s.put(1)
	check(t, s.server.Process(s.node.ctx, raftpb.Message{Type: raftpb.MsgSnap, From: otherVoter, To: 1,
		Term: newTerm, Snapshot: raftpb.Snapshot{Metadata: raftpb.SnapshotMetadata{Index: 2, Term: oldTerm,
			ConfState: raftpb.ConfState{Voters: []uint64{1, oldLeader, otherVoter}}}}}))
	s.appendAfter(2, oldTerm, hawser.Entry{Term: newTerm})
	s.expectFailure(1)
	s.expectNoRepetition(otherVoter)
}

func TestWriteToLeaderOfEarlierReleaseFailsInLaterTerm(t *testing.T) {
	s := newWriteScene(t)
	s.put(1)
	if m := s.expectWrite(oldLeader, 1); m.Term != 0 || len(m.Entries) != 1 {
		t.Fatalf("the leader gets %+v", m)
	}
	s.appendAfter(1, 1, hawser.Entry{Term: newTerm})
	s.expectFailure(1)
	s.expectNoRepetition(otherVoter)
}

func TestResponseToProbeCountsOnlyForItsTerm(t *testing.T) {
	s := newWriteScene(t)
	s.bind()
	s.receive(raftpb.MsgHeartbeat, oldLeader, newTerm)
	s.settled()
	s.notify(oldLeader, lossNotice{term: oldTerm, sender: s.voter.writes.sender})
	s.put(1)
	if _, isBound := boundWriteIn(s.expectWrite(oldLeader, 1)); isBound {
		t.Fatal("the write is bound")
	}
}

// An official etcd passes a proposal to Raft as it is.
func TestRaftIgnoresMessagesOfBoundWrites(t *testing.T) {
	s := newWriteScene(t)
	s.winElection(t)
	for _, m := range []*hawser.Message{
		boundWrite{newTerm, otherSender, 1, putWithID(1)}.message(oldLeader, 1),
		boundWrite{newTerm, otherSender, 2, nil}.message(oldLeader, 1),
		lossNotice{newTerm, otherSender, 1, 2}.message(oldLeader, 1),
	} {
		converted, _ := fromHawser(m)
		check(t, s.server.Process(s.node.ctx, converted))
	}
	s.put(2)
	s.expectLog(2)
}

func TestNoticeRepeatsOnlyItsWritesAndOnlyOnce(t *testing.T) {
	s := newWriteScene(t)
	s.bind()
	for id := byte(1); id <= 4; id++ {
		if giveUp := s.put(id); id == 3 {
			giveUp()
		}
		if w, _ := boundWriteIn(s.expectWrite(oldLeader, id)); w.number != uint64(id) || w.term != oldTerm {
			t.Fatalf("the write %d is %+v", id, w)
		}
	}
	if probe := s.awaitProbe(oldLeader); probe.number != 5 {
		t.Fatalf("the probe is %+v", probe)
	}
	s.notify(oldLeader, lossNotice{oldTerm, s.voter.writes.sender + 1, 1, 5})
	s.notify(oldLeader, lossNotice{oldTerm - 1, s.voter.writes.sender, 1, 5})
	s.notify(oldLeader, lossNotice{oldTerm, s.voter.writes.sender, 2, 4})
	s.notify(oldLeader, lossNotice{oldTerm, s.voter.writes.sender, 2, 4})
	s.expectWrite(oldLeader, 2)
	s.expectNoRepetition(oldLeader)
}

func TestWriteForLostLeaderGoesToTheNextOneIfItsClientWaits(t *testing.T) {
	s := newWriteScene(t)
	s.peers.setLost(oldLeader, true)
	ctx, cancel := context.WithTimeout(s.node.ctx, 3*writePause)
	defer cancel()
	go s.server.r.Propose(s.node.ctx, putWithID(2))
	if err := s.server.r.Propose(ctx, putWithID(1)); err != context.DeadlineExceeded {
		t.Fatal(err)
	}
	s.receive(raftpb.MsgHeartbeat, otherVoter, newTerm)
	s.expectWrite(otherVoter, 2)
	s.expectNoRepetition(otherVoter)
}

func TestDeposedLeaderRepeatsItsOverwrittenWrite(t *testing.T) {
	s := newWriteScene(t)
	s.winElection(t)
	s.put(1)
	s.put(2)
	s.expectLog(1, 2)
	s.appendAfter(3, newTerm, hawser.Entry{Term: newTerm + 1})
	s.expectWrite(otherVoter, 2)
	s.expectNoRepetition(otherVoter)
}

func TestDeposedLeaderDoesNotShortenLeasesOfTheNextOne(t *testing.T) {
	s := newWriteScene(t)
	s.winElection(t)
	asLeader := OnlyInTerm(s.node.ctx, newTerm)
	shorten := func() {
		check(t, s.server.r.Propose(asLeader, []byte(revocation)))
		check(t, s.server.r.Propose(s.node.ctx, []byte(checkpoint)))
	}
	shorten()
	s.expectLog(1, 1)
	s.appendAfter(2, newTerm, hawser.Entry{Term: newTerm + 1})
	s.expectFailure(1)
	s.expectFailure(1)
	s.settled()
	shorten()
	s.expectFailure(1)
	s.expectFailure(1)
	s.expectNoRepetition(otherVoter)
}

func TestRevocationOfClientIsRepeated(t *testing.T) {
	s := newWriteScene(t)
	s.winElection(t)
	check(t, s.server.r.Propose(s.node.ctx, []byte(revocation)))
	s.expectLog(1)
	s.appendAfter(2, newTerm, hawser.Entry{Term: newTerm + 1})
	s.expectWrite(otherVoter, 1)
}

func TestLeaderIsAskedAgainAfterItHasConnected(t *testing.T) {
	s := newWriteScene(t)
	for i := 0; i < firstProbesMax; i++ {
		s.awaitProbe(oldLeader)
	}
	s.handler().Connected(oldLeader, true, "")
	s.bind()
	s.put(1)
	if _, isBound := boundWriteIn(s.expectWrite(oldLeader, 1)); !isBound {
		t.Fatal("the write is not bound")
	}
}

func TestLeaderReportsMissedWritesAndNeverTakesThem(t *testing.T) {
	s := newWriteScene(t)
	s.winElection(t)
	s.forward(newTerm, 1, 0)
	s.expectNotice(1, 1)
	s.forward(newTerm, 1, 1)
	s.forward(newTerm, 4, 4)
	s.expectNotice(2, 4)
	s.forward(newTerm, 6, 0)
	s.expectNotice(5, 6)
	for number := byte(1); number <= 6; number++ {
		s.forward(newTerm, uint64(number), number)
	}
	s.forward(newTerm, 7, 7)
	s.expectLog(1, 4, 6, 7)
}

func TestOnlyTheLeaderOfItsTermTakesWriteOrReportsLoss(t *testing.T) {
	s := newWriteScene(t)
	follower := forwardedWrites{node: s.node, out: s.sender, raft: s.voter.raft}
	if follower.hasLed(oldTerm) || follower.hasLed(0) {
		t.Fatal("a follower takes writes")
	}
	s.winElection(t)
	s.forward(oldTerm, 5, 1)
	s.forward(newTerm+1, 5, 2)
	s.forward(newTerm, 2, 3)
	s.expectNotice(1, 2)
	s.expectLog(3)
}

func TestLeaderOfLaterTermIgnoresWriteForItsEarlierOne(t *testing.T) {
	s := newWriteScene(t)
	s.winElection(t)
	s.forward(newTerm, 1, 1)
	s.expectLog(1)
	check(t, s.server.Process(s.node.ctx, raftpb.Message{Type: raftpb.MsgHeartbeat, From: otherVoter, To: 1,
		Term: newTerm + 1}))
	check(t, s.voter.raft.Campaign(s.node.ctx))
	s.receive(raftpb.MsgPreVoteResp, otherVoter, newTerm+2)
	s.receive(raftpb.MsgVoteResp, otherVoter, newTerm+2)
	s.settled()
	s.forward(newTerm, 2, 2)
	s.forward(newTerm, 3, 0)
	s.expectNotice(3, 3)
	s.put(3)
	s.expectLog(1, 3)
}

func TestTransferRefusesForwardedWritesAndHoldsOwnOnes(t *testing.T) {
	s := newWriteScene(t)
	s.winElection(t)
	s.server.r.TransferLeadership(s.node.ctx, 1, otherVoter)
	s.forward(newTerm, 1, 1)
	s.expectNotice(1, 2)
	go s.server.r.Propose(s.node.ctx, putWithID(2))
	time.Sleep(3 * writePause) // The write should begin during the transfer.
	// Raft gives up the transfer after an election timeout, and stays the leader.
	s.receive(raftpb.MsgHeartbeatResp, otherVoter, newTerm)
	s.settled()
	for i := 0; i < electionTicks; i++ {
		s.voter.raft.Tick()
	}
	s.expectLog(2)
}

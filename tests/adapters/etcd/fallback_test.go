package rafthttp

// Where the two transports meet: official members, blocked links, and evidence.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"

	"hawser"
)

// startOfficial starts only etcd's own transport for a member, and connects it with `other`.
func (m *member) startOfficial(t *testing.T, other *member) *httpTransport {
	official := &httpTransport{ID: m.ID, ClusterID: m.ClusterID, Raft: m.Raft, URLs: m.URLs,
		Logger: m.Logger, TLSInfo: m.TLSInfo, Snapshotter: m.Snapshotter, ServerStats: m.ServerStats,
		LeaderStats: m.LeaderStats, ErrorC: m.ErrorC}
	check(t, official.Start())
	m.serve(t, official.Handler())
	t.Cleanup(official.Stop)
	official.AddPeer(other.ID, other.urls)
	other.AddPeer(m.ID, m.urls)
	waitUntil(t, "the members are connected", func() bool {
		return !official.ActiveSince(other.ID).IsZero() && !other.ActiveSince(m.ID).IsZero()
	})
	return official
}

func (m *member) expectFallback(t *testing.T, to *member, value float64) {
	t.Helper()
	waitUntil(t, fmt.Sprint("the metric for the fallback is ", value), func() bool {
		return samples(t, "hawser_fallback", m.ID.String(), to.ID.String()) == value
	})
}

func TestOfficialMemberExchangesMessagesAndSnapshots(t *testing.T) {
	a, b := newMember(t, 1, loopbackHost).withTLS(t).start(t), newMember(t, 2, loopbackHost).withTLS(t)
	official := b.startOfficial(t, a)
	sent := appendWith(1, 10)
	a.Send([]raftpb.Message{sent})
	b.expect(t, sent)
	response := raftpb.Message{Type: raftpb.MsgAppResp, From: 2, To: 1, Term: 2, Index: 2}
	official.Send([]raftpb.Message{response})
	a.expect(t, response)
	a.sendSmallSnapshot(1)
	a.expectReport(t, raft.SnapshotFinish)
	b.waitUntilStored(t, 1)
	a.expectFallback(t, b, 1)
	if count := a.warnings("Hawser"); count > 0 || a.ActivePeers() != 1 {
		t.Errorf("%d members are active; the log has %v", a.ActivePeers(), a.log.All())
	}
}

// expectView waits until the node has these numbers of voters and of peers.
func (m *member) expectView(t *testing.T, voters, peers int) {
	t.Helper()
	waitUntil(t, fmt.Sprintf("the node has %d voters and %d peers", voters, peers), func() bool {
		status := string(m.node.Describe())
		var node struct{ Streams []struct{} }
		check(t, json.Unmarshal([]byte(status), &node))
		return strings.Count(status, `"votes":true`) == voters && len(node.Streams) == peers &&
			strings.Contains(status, `"name":"1"`)
	})
}

func TestFastElectionsPauseWhileVoterIsOfficial(t *testing.T) {
	m := startFollower(t)
	other := newMember(t, otherVoter, loopbackHost)
	other.Raft = newSmallServer(t)
	connect(t, m, other.start(t))
	// All processes of the leader have the same peer URL.
	var present atomic.Pointer[http.Handler]
	use := func(handler http.Handler) { present.Store(&handler) }
	use(http.NotFoundHandler())
	port := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		(*present.Load()).ServeHTTP(w, r)
	}))
	defer port.Close()
	m.AddPeer(oldLeader, []string{port.URL})
	for term := uint64(oldTerm + 1); term <= oldTerm+2; term++ {
		m.expectView(t, 0, 1)
		leader := newMember(t, oldLeader, loopbackHost)
		leader.Raft = newSmallServer(t)
		use(leader.start(t).Handler())
		leader.AddPeer(m.ID, m.urls)
		m.expectView(t, 3, 2)
		waitUntil(t, "the leader is watched", func() bool {
			return m.hasLinkTo(oldLeader) && !m.peers.state(oldLeader).isLost
		})
		losses := m.warnings("has lost its leader")
		m.receive(raftpb.MsgHeartbeat, oldLeader, term)
		m.settled()
		time.Sleep(100 * time.Millisecond) // Evidence about the earlier process would act at once.
		if m.warnings("has lost its leader") > losses {
			t.Fatalf("a running leader is lost: %v", m.log.All())
		}
		leader.Stop()
		waitUntil(t, "the leader is lost", func() bool { return m.warnings("has lost its leader") > losses })
		use(http.NotFoundHandler())
	}
	m.expectView(t, 0, 1)
}

func TestOfficialLearnerIsLeftOut(t *testing.T) {
	a := startMember(t, 1, loopbackHost)
	a.AddPeer(2, []string{serve(t, 2, http.StatusNotFound, "")})
	waitUntil(t, "only the voter is left", func() bool {
		rest := a.peers.withHawser([]hawser.Member{{Node: 1, Votes: true}, {Node: 2}})
		return len(rest) == 1 && rest[0].Votes
	})
}

func TestRestartOfMemberIsNoFailureToGetItsAddress(t *testing.T) {
	a, b := startPair(t, loopbackHost)
	var r *route
	a.peers.change(2, func(p *peer) { r = p.routes[0] })
	closeConnections := func() { b.listeners[0].Close() }
	for _, step := range []func(){b.Stop, closeConnections} {
		step()
		if r.lookUp(a.node.ctx) || a.warnings("cannot get the Hawser address") > 0 {
			t.Fatalf("the log has %v", a.log.All())
		}
	}
	waitUntil(t, "a long absence is logged", func() bool {
		a.peers.change(2, func(*peer) { r.absent = time.Now().Add(-restartPatience) })
		return a.warnings("cannot get the Hawser address") > 0
	})
}

func TestMessagesTakeEtcdsTransportWhileOwnPortIsBlocked(t *testing.T) {
	t.Setenv("HAWSER_OPTIONS",
		fmt.Sprint(ownPortOption, " advertised_addresses=127.0.0.1:", reservedPort(t)))
	a, b := startMember(t, 1, loopbackHost), startMember(t, 2, loopbackHost)
	a.AddPeer(2, b.urls)
	b.AddPeer(1, a.urls)
	expectHeartbeat(t, a, b)
	a.expectFallback(t, b, 1)
}

// startPairBeforeLink returns members whose requests for Hawser fail until `allowed` is set.
func startPairBeforeLink(t *testing.T, allowed *atomic.Bool) (a, b *member) {
	a, b = startMember(t, 1, loopbackHost), startMember(t, 2, loopbackHost)
	for from, to := range map[*member]*member{a: b, b: a} {
		handler := to.Handler()
		port := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, addressPath) && !allowed.Load() {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			handler.ServeHTTP(w, r)
		}))
		t.Cleanup(func() { port.Config.Close() })
		from.AddPeer(to.ID, []string{port.URL})
	}
	waitUntil(t, "etcd's transport is connected", func() bool { return !a.http.ActiveSince(2).IsZero() })
	return a, b
}

func TestSnapshotToNewMemberWaitsForItsLink(t *testing.T) {
	var allowed atomic.Bool
	a, b := startPairBeforeLink(t, &allowed)
	a.sendSnapshot(1, slowDatabase{}, 1<<33)
	allowed.Store(true)
	waitUntil(t, "the snapshot arrives over Hawser", func() bool {
		return strings.Contains(string(b.node.Describe()), `"snapshot"`)
	})
}

func TestSnapshotTakesEtcdsTransportIfNoLinkIsMade(t *testing.T) {
	a, b := startPairBeforeLink(t, new(atomic.Bool))
	a.sendSmallSnapshot(1)
	a.expectReport(t, raft.SnapshotFinish)
	b.waitUntilStored(t, 1)
}

// shortenBarringDelay must precede the start of the members.
func shortenBarringDelay(t *testing.T) {
	before := barringDelay
	barringDelay = func() time.Duration { return 1500 * time.Millisecond }
	t.Cleanup(func() { barringDelay = before })
}

func TestLinkThatBypassesPeerPortCarriesNothingWhileThatPortFails(t *testing.T) {
	shortenBarringDelay(t)
	for _, options := range [][2]string{{ownPortOption, ""}, {"rdma_listen_address=127.0.0.1:0", ""}} {
		a, b := startPairWith(t, options[0], options[1])
		if options[0] != ownPortOption {
			a.handler().Connected(2, true, "rdma")
		}
		a.expectFallback(t, b, 0)
		a.isClosed.Store(true)
		b.isClosed.Store(true)
		a.expectWarning(t, "is not used while its peer URLs fail")
		a.expectFallback(t, b, 1)
		if accepted := a.peers.state(2).isAccepted(); accepted || !a.node.Connected(2) {
			t.Errorf("%s: messages over Hawser are accepted: %v", options[0], accepted)
		}
		b.isClosed.Store(false) // One direction is enough, as for etcd.
		connect(t, a, b)
		a.Stop()
		b.Stop()
	}
}

// failPeerPorts lets all new requests fail, and makes the last one of the first member an hour old.
func failPeerPorts(a, b *member) {
	a.isClosed.Store(true)
	b.isClosed.Store(true)
	a.peers.change(b.ID, func(p *peer) { p.admitted = time.Now().Add(-time.Hour) })
}

func TestLinkThatOnlyOneMemberBarsIsClosedUntilPeerPortWorks(t *testing.T) {
	a, b := startPairWith(t, "rdma_listen_address=127.0.0.1:0", "")
	waitUntil(t, "etcd's stream is open", func() bool {
		_, isOpen := b.http.Get(1).(*httpPeer).writer.writec()
		return isOpen
	})
	waitUntil(t, "the other member leaves the link", func() bool {
		if a.hasLinkTo(2) {
			a.handler().Connected(2, true, "rdma")
		}
		failPeerPorts(a, b)
		b.Send([]raftpb.Message{{Type: raftpb.MsgHeartbeat, From: 2, To: 1}})
		return !b.hasLinkTo(1) && !a.node.Connected(2)
	})
	for len(a.raft.received) > 0 {
		<-a.raft.received
	}
	expectHeartbeat(t, b, a)
	a.isClosed.Store(false)
	connect(t, a, b)
}

func TestLinkThroughPeerPortIsNotBarredAtMemberThatOffersRDMA(t *testing.T) {
	a, b := startPairWith(t, "rdma_listen_address=127.0.0.1:0", "")
	if failPeerPorts(a, b); !a.hasLinkTo(2) {
		t.Error("the link is barred")
	}
	if a.handler().Connected(2, true, "rdma"); !a.hasLinkTo(2) {
		t.Error("a link is barred as soon as it switches to RDMA")
	}
}

func TestEachMessageToMemberThatHasGoneCountsAsFailure(t *testing.T) {
	a, b := startPair(t, loopbackHost)
	b.Stop()
	b.listeners[0].Close()
	b.isClosed.Store(true)
	before := samples(t, "peer_sent_failures_total", "2")
	waitUntil(t, "heartbeats are counted", func() bool {
		a.Send([]raftpb.Message{{Type: raftpb.MsgHeartbeat, From: 1, To: 2}})
		return samples(t, "peer_sent_failures_total", "2") > before+10
	})
	a.expectFallback(t, b, 1)
}

// receiveOverHTTP is member.receive for etcd's transport.
func (m *member) receiveOverHTTP(kind raftpb.MessageType, from, term uint64) {
	m.http.Raft.Process(m.node.ctx, raftpb.Message{Type: kind, From: from, To: 1, Term: term})
}

func TestLeaderIsForgottenOnlyIfItsLastMessageCameOverHawser(t *testing.T) {
	type event = func(*member)
	overHTTP := func(m *member) { m.receiveOverHTTP(raftpb.MsgHeartbeat, oldLeader, oldTerm) }
	overHawser := func(m *member) { m.receive(raftpb.MsgHeartbeat, oldLeader, oldTerm) }
	loss := (*member).loseLeader
	for name, each := range map[string]struct {
		lost   bool
		events []event
	}{
		"standing evidence":    {false, []event{overHTTP, loss}},
		"heard after the loss": {false, []event{loss, overHTTP}},
		"repeated evidence":    {false, []event{loss, overHTTP, loss}},
		"link has returned":    {true, []event{overHTTP, loss, overHawser, loss}},
		"leader known from its snapshot": {false, []event{func(m *member) {
			m.settled()
			m.receiveOverHTTP(raftpb.MsgSnap, otherVoter, oldTerm+1)
			m.voter.inputs.add(arrival{run: func() { m.voter.lookForLeader(nil) }})
			m.voter.onLeaderLost(hawser.LeaderLoss{Leader: otherVoter, Term: oldTerm + 1,
				Evidence: hawser.EvidenceStopped})
		}}},
	} {
		m := startFollower(t)
		for _, happen := range each.events {
			happen(m)
		}
		m.receiveOverHTTP(raftpb.MsgVote, otherVoter, oldTerm+2)
		if status := m.settled(); (status.Term == oldTerm+2) != each.lost {
			t.Errorf("%s: after a vote request: %v", name, status)
		}
	}
}

// newOfficialScene is newWriteScene with a leader that has only etcd's transport.
func newOfficialScene(t *testing.T) (*writeScene, *httpTransport) {
	s := &writeScene{member: startFollower(t), t: t, others: make(map[uint64]*member)}
	s.server = s.Raft.(*smallServer)
	s.settled()
	t.Setenv("HAWSER_OPTIONS", "")
	s.others[oldLeader] = newMember(t, oldLeader, loopbackHost)
	s.others[otherVoter] = startMember(t, otherVoter, loopbackHost)
	connect(t, s.member, s.others[otherVoter])
	go s.runRaft()
	return s, s.others[oldLeader].startOfficial(t, s.member)
}

func TestWriteToOfficialLeaderIsSentOnceDespiteEvidenceAboutEarlierProcess(t *testing.T) {
	s, _ := newOfficialScene(t)
	s.handler().Evidence(oldLeader, hawser.EvidenceStopped, 77)
	if s.ActiveSince(oldLeader).IsZero() {
		t.Error("the official member is not active")
	}
	s.put(1)
	if m := s.expectWrite(oldLeader, 1); m.Term != 0 || len(m.Entries) != 1 {
		t.Fatalf("the write is bound: %+v", m)
	}
	s.appendAfter(1, 1, hawser.Entry{Term: newTerm})
	s.expectFailure(1)
	s.expectNoRepetition(otherVoter)
}

func TestBoundWritesAndNoticesPassEtcdsTransport(t *testing.T) {
	s, leader := newOfficialScene(t)
	notify := func(probe boundWrite, end uint64) {
		m, _ := fromHawser(lossNotice{probe.term, probe.sender, firstNumber, end}.message(oldLeader, 1))
		leader.Send([]raftpb.Message{m})
	}
	probe := s.awaitProbe(oldLeader)
	notify(probe, firstNumber)
	waitUntil(t, "the leader binds writes", func() bool {
		s.voter.writes.mu.Lock()
		defer s.voter.writes.mu.Unlock()
		return s.voter.writes.leaderBinds
	})
	s.put(1)
	s.expectWrite(oldLeader, 1)
	notify(probe, firstNumber+1)
	if w, isBound := boundWriteIn(s.expectWrite(oldLeader, 1)); !isBound || w.number != firstNumber+1 {
		t.Errorf("the repetition is %+v", w)
	}
}

func TestMessageOfRemovedMemberIsRefusedByServerItself(t *testing.T) {
	a := newMember(t, 1, loopbackHost)
	a.Raft = refusingRaft{a.raft}
	a.raft.removed = 2
	err := a.start(t).http.Raft.Process(a.node.ctx, raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: 1})
	if err == nil || !strings.Contains(err.Error(), http.StatusText(http.StatusForbidden)) {
		t.Errorf("etcd's transport gets %v", err)
	}
}

func TestMessageForAnotherMemberIsRefused(t *testing.T) {
	a := startMember(t, 1, loopbackHost)
	heartbeat := raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: 3, Term: 1}
	if a.http.Raft.Process(a.node.ctx, heartbeat) == nil {
		t.Error("etcd's transport gets no error")
	}
	heartbeat.To = 1
	check(t, a.http.Raft.Process(a.node.ctx, heartbeat))
	a.expect(t, heartbeat)
}

type refusingRaft struct{ *fakeRaft }

func (refusingRaft) Process(context.Context, raftpb.Message) error {
	return errors.New(http.StatusText(http.StatusForbidden))
}

func TestSnapshotOverOwnPortEndsWhenPeerPortFails(t *testing.T) {
	shortenBarringDelay(t)
	shorten(t, &snapshotAbsenceLimit)
	a, b := startPairWith(t, ownPortOption, "")
	a.sendEndlessSnapshot(t, b)
	a.isClosed.Store(true)
	b.isClosed.Store(true)
	a.expectReport(t, raft.SnapshotFailure)
}

// etcd replaces all peers when it restores a snapshot.
func TestLinkReturnsAfterPeersAreReplaced(t *testing.T) {
	a, b := startPair(t, loopbackHost)
	for i := 0; i < 10; i++ {
		b.RemoveAllPeers()
		connect(t, a, b)
		waitUntil(t, "both nodes are connected", func() bool {
			return a.node.Connected(2) && b.node.Connected(1) && a.hasLinkTo(2) && b.hasLinkTo(1)
		})
	}
}

func TestOtherMemberAtPeerURLAdmitsNoLink(t *testing.T) {
	shortenBarringDelay(t)
	a, b := startPairWith(t, ownPortOption, "")
	other := startMember(t, 3, loopbackHost)
	a.isClosed.Store(true)
	a.UpdatePeer(b.ID, other.urls)
	a.expectFallback(t, b, 1)
	a.expectWarning(t, "member ID mismatch")
	a.UpdatePeer(b.ID, b.urls)
	expectHeartbeatOverHawser(t, a, b)
}

// etcd's own transport reads messages from the streams that it has dialed, so a link may do the same.
func TestMemberThatRefusesAllRequestsStillGetsMessagesWithBothTransports(t *testing.T) {
	for _, isOfficial := range []bool{true, false} {
		sender, closed := startMember(t, 1, loopbackHost), newMember(t, 2, loopbackHost)
		closed.isClosed.Store(true)
		if isOfficial {
			closed.startOfficial(t, sender)
		} else {
			connect(t, sender, closed.start(t))
		}
		expectHeartbeat(t, sender, closed)
		sender.Stop()
	}
}

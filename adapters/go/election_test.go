package hawser

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestCheckFastElectionComparesLeaseWithSilence(t *testing.T) {
	if on, err := create(t, 1, Handler{}, nil).CheckFastElection(time.Hour); on || err != nil {
		t.Errorf("without the option: %v, %v", on, err)
	}
	node := create(t, 1, Handler{}, map[string]string{"fast_election": "on"})
	if on, err := node.CheckFastElection(500 * time.Millisecond); !on || err != nil {
		t.Errorf("with the longest lease: %v, %v", on, err)
	}
	_, err := node.CheckFastElection(500*time.Millisecond + 1)
	if err == nil || !strings.Contains(err.Error(), "peer_suspect_ms") {
		t.Errorf("with a longer lease: %v", err)
	}
	node.Close()
	if _, err := node.CheckFastElection(0); !errors.Is(err, ErrStopped) {
		t.Errorf("after Close: %v", err)
	}
}

// witness is a node that records its evidence about node 1, and its campaigns.
type witness struct {
	*Node
	findings  chan finding
	losses    chan LeaderLoss
	campaigns chan [2]uint64
}

type finding struct {
	evidence    Evidence
	incarnation uint64
}

func newWitness(t *testing.T, id uint64, peers ...*witness) *witness {
	w := &witness{findings: make(chan finding, 16), losses: make(chan LeaderLoss, 16),
		campaigns: make(chan [2]uint64, 16)}
	w.Node = create(t, id, Handler{
		Evidence: func(node uint64, evidence Evidence, incarnation uint64) {
			if node == 1 {
				w.findings <- finding{evidence, incarnation}
			}
		},
		LeaderLost: func(loss LeaderLoss) { w.losses <- loss },
		Campaign:   func(group, term uint64) { w.campaigns <- [2]uint64{group, term} },
		Endpoints:  map[string]func(*Request){"echo": func(r *Request) { r.Respond(r.Data) }},
	}, map[string]string{"fast_election": "on", "peer_suspect_ms": "60000"})
	for _, peer := range peers {
		if err := errors.Join(peer.SetPeer(id), w.SetPeer(peer.id, peer.Address())); err != nil {
			t.Fatal(err)
		}
		if _, err := w.Call(soon(t), peer.id, "echo", nil); err != nil {
			t.Fatal(err)
		}
	}
	return w
}

func TestVoterWithBestLogCampaignsAfterMajorityHasConfirmedLoss(t *testing.T) {
	leader := newWitness(t, 1)
	second := newWitness(t, 2, leader)
	third := newWitness(t, 3, leader, second)
	for _, voter := range []*witness{second, third} {
		must(t, voter.SetMembers(7, []Member{{1, true, "a"}, {2, true, "b"}, {3, true, ""}, {4, false, "d"}}))
		voter.ReportLeader(7, 1, 4)
	}
	leader.Resign()
	leader.Close()
	for _, voter := range []*witness{second, third} {
		loss := receive(t, voter.losses)
		if loss != (LeaderLoss{Group: 7, Leader: 1, Term: 4, Evidence: EvidenceStopped}) {
			t.Fatalf("the loss is %+v", loss)
		}
		if !voter.ConfirmLoss(loss, VoterState{LastLogTerm: 4, LastLogIndex: voter.id, Responded: time.Now()}) {
			t.Error("the voter waits for the lease of a leader that has resigned")
		}
	}
	if got := receive(t, third.campaigns); got != [2]uint64{7, 4} {
		t.Errorf("the group and the term of the campaign are %v", got)
	}
}

func TestSilentLeaderIsForgottenOnlyAfterLeaseOfLastResponse(t *testing.T) {
	voter, loss := newWitness(t, 2), LeaderLoss{Leader: 1, Term: 4, Evidence: EvidenceSilent}
	now := time.Now()
	for responded, expected := range map[time.Time]bool{
		{}: true, now.Add(-time.Minute): true, now: false, now.Add(time.Hour): false,
	} {
		if got := voter.ConfirmLoss(loss, VoterState{Responded: responded}); got != expected {
			t.Errorf("after a response at %v, the result is %v", responded, got)
		}
	}
}

func TestPeerWithoutOptionIsUnwatched(t *testing.T) {
	unwatched := make(chan uint64, 16)
	watcher := create(t, 1, Handler{Unwatched: func(node, _ uint64) { unwatched <- node }},
		map[string]string{"fast_election": "on"})
	plain := create(t, 2, Handler{}, nil)
	must(t, errors.Join(plain.SetPeer(1), watcher.SetPeer(2, plain.Address())))
	if node := receive(t, unwatched); node != 2 {
		t.Errorf("node %d is unwatched", node)
	}
}

func TestSetMembersRefusesWrongListsAndStoppedNode(t *testing.T) {
	node := create(t, 1, Handler{}, nil)
	must(t, node.SetMembers(0, []Member{{Node: 1, Votes: true, Name: "with\x00NUL"}, {Node: 2}}))
	must(t, node.SetMembers(0, nil))
	for _, wrong := range [][]Member{{{Node: 0}}, {{Node: 1}, {Node: 2}, {Node: 1}}} {
		if err := node.SetMembers(0, wrong); !errors.Is(err, ErrPeer) {
			t.Errorf("%v: %v", wrong, err)
		}
	}
	node.Close()
	if err := node.SetMembers(0, nil); !errors.Is(err, ErrStopped) {
		t.Errorf("after Close: %v", err)
	}
}

func TestEvidenceNamesTheProcessThatHasResigned(t *testing.T) {
	leader := newWitness(t, 1)
	voter := newWitness(t, 2, leader)
	leader.Resign()
	leader.Close()
	heard := receive(t, voter.findings)
	lost := receive(t, voter.findings)
	if heard.evidence != EvidenceHeard || lost != (finding{EvidenceStopped, heard.incarnation}) {
		t.Errorf("the evidence is %v, and then %v", heard, lost)
	}
}

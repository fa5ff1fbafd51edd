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
	campaigns chan [2]uint64
}

type finding struct {
	evidence    Evidence
	incarnation uint64
}

func newWitness(t *testing.T, id uint64, peers ...*witness) *witness {
	w := &witness{findings: make(chan finding, 16), campaigns: make(chan [2]uint64, 16)}
	w.Node = create(t, id, Handler{
		Evidence: func(node uint64, evidence Evidence, incarnation uint64) {
			if node == 1 {
				w.findings <- finding{evidence, incarnation}
			}
		},
		Campaign:  func(group, term uint64) { w.campaigns <- [2]uint64{group, term} },
		Endpoints: map[string]func(*Request){"echo": func(r *Request) { r.Respond(r.Data) }},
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

func TestVoterCampaignsAfterLeaderHasResigned(t *testing.T) {
	leader := newWitness(t, 1)
	second := newWitness(t, 2, leader)
	third := newWitness(t, 3, leader, second)
	leader.Resign()
	leader.Close()
	for _, voter := range []*witness{second, third} {
		heard := receive(t, voter.findings)
		lost := receive(t, voter.findings)
		if heard.evidence != EvidenceHeard || lost != (finding{EvidenceStopped, heard.incarnation}) {
			t.Fatalf("the evidence is %v, and then %v", heard, lost)
		}
		voter.ReportLostLeader(LostLeader{Group: 7, Leader: 1, Incarnation: lost.incarnation,
			Term: 4, LastLogTerm: 4, LastLogIndex: voter.id, Voters: []uint64{1, 2, 3}})
	}
	if got := receive(t, third.campaigns); got != [2]uint64{7, 4} {
		t.Errorf("the group and the term of the campaign are %v", got)
	}
}

package rafthttp

// Fast elections (docs/elections.md). etcd asks a majority for each linearizable read, so reads stay
// correct even if the evidence is wrong, and any --election-timeout is accepted.

import (
	"time"

	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"

	"hawser"
)

// ignoreLeader is the context of a vote request that Raft handles although it has a leader. A voter
// adds it to requests that it has received, and never sends it. ForgetLeader needs etcd 3.6.
const ignoreLeader = "CampaignTransfer"

// voter passes received messages to Raft if the option fast_election is set. One goroutine handles
// messages, evidence and campaigns in their order, so no heartbeat can come between a decision and
// the vote or campaign that follows from it.
type voter struct {
	transport    *Transport
	raft         *serverRaft
	inputs       chan voterInput
	unsent       chan hawser.Message
	unsentMemory queueMemory

	// Only the goroutine of run uses the other fields.
	log          logEnd
	quorum       *quorumCheck
	leader, term uint64 // From the append or heartbeat with the highest term.
	lost         bool   // True while there is evidence that `leader` has gone.
	incarnation  uint64 // The process that the evidence is about.
	reported     bool   // True if the node waits for ReportLeader.
}

// voterInput is either a received message, or a function that runs in order with the messages.
type voterInput struct {
	message *hawser.Message
	run     func()
}

// newVoter returns nil without the option fast_election.
func newVoter(t *Transport) (*voter, error) {
	// etcd serves no reads from a lease. quorumCheck takes care of keep-alives.
	if on, err := t.node.CheckFastElection(0); !on {
		return nil, err
	}
	r, err := raftOf(t.Raft)
	if err != nil {
		return nil, err
	}
	return &voter{
		transport:    t,
		raft:         r,
		inputs:       make(chan voterInput, queueLength),
		unsent:       make(chan hawser.Message, queueLength),
		unsentMemory: queueMemory{shared: &t.memory},
		log:          logEnd{storage: r.storage},
		quorum:       newQuorumCheck(r, t.node),
	}, nil
}

func (t *Transport) onEvidence(node uint64, evidence hawser.Evidence, incarnation uint64) {
	t.mu.Lock()
	if p, ok := t.peers[types.ID(node)]; ok {
		p.lost = evidence != hawser.EvidenceHeard
	}
	t.mu.Unlock()
	if v := t.voter; v != nil { // There is no voter if Start fails.
		v.enqueue(voterInput{run: func() { v.onEvidence(node, evidence, incarnation) }})
	}
}

func (t *Transport) onCampaign(_, term uint64) {
	t.voter.enqueue(voterInput{run: func() { t.voter.campaign(term) }})
}

func (v *voter) enqueue(input voterInput) {
	select {
	case v.inputs <- input:
	case <-v.transport.ctx.Done():
	}
}

func (v *voter) run() {
	defer v.transport.running.Done()
	ticker := time.NewTicker(v.raft.tick)
	defer ticker.Stop()
	for {
		select {
		case input := <-v.inputs:
			if input.message != nil {
				v.transport.messages.memory.remove(input.message.Size())
				v.onMessage(input.message)
			} else {
				input.run()
			}
		case <-ticker.C:
			v.quorum.onTick()
		case <-v.transport.ctx.Done():
			return
		}
	}
}

func (v *voter) onMessage(m *hawser.Message) {
	fromLeader := false
	switch raftpb.MessageType(m.Type) {
	case raftpb.MsgApp, raftpb.MsgHeartbeat:
		if fromLeader = m.Term >= v.term; fromLeader {
			v.leader, v.term = m.From, m.Term
			v.lost = false
			v.log.onAppend(m)
		}
	case raftpb.MsgAppResp, raftpb.MsgHeartbeatResp:
		v.quorum.onResponse(m.From)
	case raftpb.MsgPreVote, raftpb.MsgVote:
		if v.hasLostLeader() {
			m.Context = []byte(ignoreLeader)
		}
	}
	if converted, err := fromHawser(m); err == nil {
		v.transport.pass(converted, v.transport.Raft.Process)
	}
	if v.reported || len(v.unsent) > 0 {
		v.lookForLeader(fromLeader)
	}
}

// hasLostLeader returns true if the leader of Raft's present term is lost.
func (v *voter) hasLostLeader() bool { return v.lost && termOf(v.raft.Status()) == v.term }

// lookForLeader ends the wait for a leader if this member leads, or if Raft has accepted the sender
// of the last message as its leader.
func (v *voter) lookForLeader(fromLeader bool) {
	status := v.raft.Status()
	follows := fromLeader && status.Lead == v.leader
	if !follows && status.RaftState != raft.StateLeader {
		return
	}
	if v.reported {
		v.transport.node.ReportLeader(0, status.Lead, termOf(status))
	}
	v.lost, v.reported = false, false
	v.proposeUnsent()
}

func (v *voter) onEvidence(node uint64, evidence hawser.Evidence, incarnation uint64) {
	if node != v.leader {
		return
	}
	if evidence == hawser.EvidenceHeard {
		v.lost = v.lost && incarnation != v.incarnation
		return
	}
	// Raft responds to Status after it has handled all messages that it was given.
	status := v.raft.Status()
	voters, outgoing := status.Config.Voters[0], status.Config.Voters[1]
	if _, votes := voters[status.ID]; !votes || len(outgoing) > 0 || termOf(status) != v.term {
		return
	}
	v.lost, v.reported = true, true
	v.incarnation = incarnation
	lost := hawser.LostLeader{Leader: node, Incarnation: incarnation, Term: v.term, Voters: voters.Slice()}
	lost.LastLogTerm, lost.LastLogIndex = v.log.last()
	v.transport.node.ReportLostLeader(lost)
}

// campaign starts a pre-vote if the leader of `term` is still lost.
func (v *voter) campaign(term uint64) {
	if term == v.term && v.hasLostLeader() {
		v.raft.Campaign(v.transport.ctx) // Fails only if the member stops.
	}
}

package rafthttp

// Fast elections (docs/elections.md). etcd asks a majority for each linearizable read, so reads stay
// correct even if the evidence is wrong, and any --election-timeout is accepted.

import (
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
	node   *localNode
	writes *ownWrites
	raft   *serverRaft
	inputs *receiveQueue

	// Only the goroutine of inputs uses the other fields.
	log     logEnd
	term    uint64 // The last term in which Raft has had a leader.
	lost    bool   // True while the leader of `term` is forgotten.
	settled bool   // True if a message of that leader is no news.
	// The term of the leader whose last append or heartbeat came over Hawser, or 0 if it did not.
	linkTerm uint64
}

// watch lets the voter notice what Raft's timers change, until the transport stops.
func (v *voter) watch() {
	for sleepUnlessEnded(v.node.ctx, v.raft.Heartbeat) {
		v.inputs.add(arrival{run: func() { v.lookForLeader(nil) }})
	}
}

func (v *voter) onLeaderLost(loss hawser.LeaderLoss) {
	v.inputs.add(arrival{run: func() { v.confirmLoss(loss) }})
}

// onCampaign starts a pre-vote if the leader of `term` is still lost.
func (v *voter) onCampaign(term uint64) {
	v.inputs.add(arrival{run: func() {
		if term == v.term && v.hasLostLeader() {
			v.raft.Campaign(v.node.ctx) // Fails only if the member stops.
		}
	}})
}

// step gives a received message to Raft.
func (v *voter) step(a arrival) error {
	m := a.message
	mayChangeLeader := m.Term > v.term
	var ofLeader *hawser.Message
	switch raftpb.MessageType(m.Type) {
	case raftpb.MsgApp, raftpb.MsgHeartbeat:
		if m.Term >= v.term {
			v.noteWayOfLeader(m.Term, a.isOverHTTP)
			ofLeader, mayChangeLeader = m, mayChangeLeader || !v.settled
			v.log.onAppend(m)
		}
	case raftpb.MsgPreVote, raftpb.MsgVote:
		if v.hasLostLeader() {
			m.Context = []byte(ignoreLeader)
		}
	}
	err := v.node.step(m)
	if mayChangeLeader {
		v.lookForLeader(ofLeader)
	}
	return err
}

// noteWayOfLeader records which transport has delivered an append or a heartbeat.
func (v *voter) noteWayOfLeader(term uint64, isOverHTTP bool) {
	if isOverHTTP {
		term = 0
	}
	// The node must get the leader again, because it may still hold evidence about an earlier process.
	if term != v.linkTerm {
		v.linkTerm, v.settled = term, false
	}
}

// hasLostLeader returns true if the leader of Raft's present term is lost.
func (v *voter) hasLostLeader() bool { return v.lost && termOf(v.raft.Status()) == v.term }

// lookForLeader reports the leader of Raft if it is new, or if it is the sender of `handled`, which
// is nil or an append or a heartbeat that Raft has just got.
func (v *voter) lookForLeader(handled *hawser.Message) {
	status := v.raft.Status()
	term := termOf(status)
	switch {
	case status.Lead == raft.None:
		v.settled = false
		v.writes.setLeader(raft.None, v.term)
	case term != v.term || (handled != nil && handled.Term == term):
		v.term, v.lost, v.settled = term, false, true
		v.node.ReportLeader(0, status.Lead, term)
		v.writes.setLeader(status.Lead, term)
	}
}

// confirmLoss acts only if the last message of the leader came over Hawser. The evidence is then about
// the process that leads, which protects the leases of its clients (etcdserver/leases.go).
// Otherwise, only the link may have failed, or the member may have returned as an official etcd.
func (v *voter) confirmLoss(loss hawser.LeaderLoss) {
	if v.linkTerm != loss.Term {
		return
	}
	v.settled = false
	// Raft responds to Status after it has handled all messages that it was given.
	status := v.raft.Status()
	if isJoint := len(status.Config.Voters[1]) > 0; isJoint || termOf(status) != loss.Term {
		return
	}
	var state hawser.VoterState
	state.LastLogTerm, state.LastLogIndex = v.log.last()
	v.lost = v.node.ConfirmLoss(loss, state)
}

package hashicorp

// Fast elections (docs/elections.md). Hawser decides when a leader is lost, and who campaigns.
//
// A follower of hashicorp/raft cannot be made to forget its leader, so the transport does that in
// its place, and uses the two requests of a leadership transfer. A voter sets LeadershipTransfer in
// a request for its vote, and a candidate gives its own Raft a TimeoutNow. Neither leaves the server.
//
// Raft handles heartbeats concurrently with both. A response between the decision and its effect
// would renew the lease of the old leader, so every request of a leader passes admit and finish.
// That includes the requests over the old transport, whose sender is known only by its term unless
// stock_heartbeats.go names it.

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

var errElecting = errors.New("the server has lost its leader, and takes part in an election")

// elections makes Raft forget its leader and campaign. A transport has one if fast_election is set,
// and otherwise nil, with which the methods for requests change nothing. Any goroutine can use it.
// Nothing waits for Raft's main loop with the lock.
type elections struct {
	transport    *Transport
	isDirect     bool        // The option is fast_election=direct.
	isAttachLate atomic.Bool // attachTime has passed without a Raft.

	mu           sync.Mutex
	leader, term uint64    // The node that Raft has last taken as its leader, or 0, and its term.
	isReported   bool      // Hawser watches that leader, and has not reported its loss.
	responded    time.Time // When the leader has last got a response.
	isOverOld    bool      // That response has used the old transport in place of a link.
	appends      int       // The admitted requests to which Raft has not responded.
	others       int       // The other requests to which Raft has not responded.

	loss          *hawser.LeaderLoss // Waits for the responses to the leader's requests.
	isForgotten   bool
	ignoring      int  // The requests with which Raft is about to ignore the forgotten leader.
	hasTurn       bool // Hawser has asked for a campaign, which has not begun.
	isCampaigning bool // Raft has a TimeoutNow of this transport, and may still be in term.
}

// admit must precede each append, heartbeat and snapshot, in the order of their arrival. Unless it
// returns an error, Raft can get the request, and finish must follow.
func (e *elections) admit(node uint64) error {
	if e == nil {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.admitFrom(node)
}

// admitOld is admit for a request over the old transport. finishOld must follow.
func (e *elections) admitOld(term uint64) error {
	if e == nil {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.admitFrom(e.leaderOf(term))
}

// leaderOf returns the node of the leader of a term, or 0 if it is unknown. Requires the lock.
func (e *elections) leaderOf(term uint64) uint64 {
	if term == e.term {
		return e.leader
	}
	return 0
}

// admitFrom is admit for a caller that has the lock.
func (e *elections) admitFrom(node uint64) error {
	if e.isAttachLate.Load() && e.transport.lacksAttach() {
		return errNotAttached
	}
	if e.isCampaigning || (node == e.leader && e.isForgotten && e.ignoring > 0) {
		return errElecting
	}
	if node == e.leader {
		e.endLoss()
	}
	e.appends++
	return nil
}

// finish follows the response to an admitted request. term is the result of leaderTerm, or 0.
func (e *elections) finish(node, term uint64) {
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.finishFrom(node, term, false)
}

// finishOld is finish for a request of requestTerm over the old transport.
func (e *elections) finishOld(requestTerm, term uint64) {
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.finishFrom(e.leaderOf(requestTerm), term, true)
}

// finishFrom is finish for a caller that has the lock.
func (e *elections) finishFrom(node, term uint64, isOverOld bool) {
	e.appends--
	// The leader's earlier requests do not end a loss that waits for them.
	needsReport := (!e.isReported && e.loss == nil) || (e.leader == 0 && node != 0)
	if term > e.term || (term != 0 && term == e.term && needsReport) {
		e.setLeader(node, term)
	}
	if node == e.leader {
		e.responded, e.isOverOld = time.Now(), isOverOld
	}
	e.advance()
}

// leaderTerm returns the term of an append if Raft has taken its sender as the leader, or else 0.
func leaderTerm(request *raft.AppendEntriesRequest, result raft.RPCResponse) uint64 {
	response, _ := result.Response.(*raft.AppendEntriesResponse)
	if response == nil || response.Term != request.Term {
		return 0
	}
	return request.Term
}

func (e *elections) onLeaderLost(loss hawser.LeaderLoss) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if loss.Term == e.term {
		e.loss, e.isReported = &loss, false
		e.advance()
	}
}

func (e *elections) onCampaign(_, term uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.hasTurn = term == e.term && e.isForgotten
	e.advance()
}

// onRaftChange follows each observation of Raft.
func (e *elections) onRaftChange(r *attachedRaft) {
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	// With the second look at the state, the term is not one that a successor has begun.
	if r.State() == raft.Leader {
		if term := r.CurrentTerm(); term > e.term && r.State() == raft.Leader {
			e.setLeader(e.transport.nodeID, term)
		}
	}
	e.advance()
}

// onLeftGroup follows a call of SetMembers without members, with which Hawser forgets the leader.
func (e *elections) onLeftGroup() {
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.isReported = false
}

// handle passes a RequestVote, RequestPreVote or TimeoutNow of another server to Raft, and waits
// for the response.
func (e *elections) handle(rpc raft.RPC) {
	ignoresLeader := e.prepare(rpc.Command)
	results := make(chan raft.RPCResponse, 1)
	e.transport.deliver(raft.RPC{Command: rpc.Command, RespChan: results})
	rpc.RespChan <- e.transport.await(results)
	e.finishOther(ignoresLeader)
}

// prepare counts a request of handle. It returns true if Raft is to ignore its leader for it.
func (e *elections) prepare(command any) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.others++
	r := e.transport.raft.Load()
	// With a later term, the request could depose a new leader whose heartbeat overtakes it.
	request, isVote := command.(*raft.RequestVoteRequest)
	if isVote && e.isForgotten && request.Term == e.term+1 && r.CurrentTerm() == e.term {
		request.LeadershipTransfer = true
		e.ignoring++
		return true
	}
	return false
}

func (e *elections) finishOther(ignoresLeader bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if ignoresLeader {
		e.ignoring--
	}
	e.others--
	e.advance()
}

// setLeader requires the lock.
func (e *elections) setLeader(node, term uint64) {
	e.endLoss()
	e.leader, e.term, e.isReported = node, term, true
	e.transport.node.ReportLeader(appendGroup, node, term)
}

// endLoss requires the lock.
func (e *elections) endLoss() { e.loss, e.isForgotten, e.hasTurn = nil, false, false }

// advance confirms a loss and starts a campaign, if they are due. Requires the lock.
func (e *elections) advance() {
	r := e.transport.raft.Load()
	if (e.loss == nil && !e.hasTurn) || e.appends > 0 || r == nil || r.CurrentTerm() != e.term {
		return
	}
	if e.loss != nil {
		state := hawser.VoterState{Responded: e.responded} // Raft counts its lease from responses.
		state.LastLogTerm, state.LastLogIndex = r.lastEntry()
		if e.leaderCanRun() {
			e.loss.Evidence = hawser.EvidenceSilent
		}
		if e.transport.node.ConfirmLoss(*e.loss, state) {
			e.isForgotten = true
			e.transport.lease.setPromised(time.Time{})
		}
		e.loss = nil
	}
	// TimeoutNow has no term, so no request that can change the term may be ahead of it.
	if !e.hasTurn || e.others > 0 || e.isCampaigning {
		return
	}
	switch r.State() {
	case raft.Follower:
		e.campaign(r)
	case raft.Candidate:
		e.endPreVote(r)
	}
}

// leaderCanRun returns true if only silence counts against the leader. That is so if it was last heard
// over the old transport, or if a process has taken its node id that may just have the same address.
// Requires the lock and a loss.
func (e *elections) leaderCanRun() bool {
	return e.isOverOld || (e.loss.Evidence == hawser.EvidenceRestarted && !e.transport.hasCertifiedIDs)
}

// endPreVote makes Raft a follower without a leader, because TimeoutNow has no effect on a candidate
// that its own timer has started. Has the requirements of campaign.
func (e *elections) endPreVote(r *attachedRaft) {
	e.others++
	e.ignoring++
	results := e.inject(&raft.AppendEntriesRequest{RPCHeader: r.header(), Term: e.term})
	go func() {
		if e.transport.await(results).Error == nil { // An error means that the transport is closed.
			e.finishOther(true)
		}
	}()
}

// campaign makes Raft a candidate. Requires the lock, and that no request is pending, so that the
// consumer has room.
func (e *elections) campaign(r *attachedRaft) {
	e.hasTurn, e.isCampaigning = false, true
	results := e.inject(&raft.TimeoutNowRequest{RPCHeader: r.header()})
	go func() {
		// Raft responds to TimeoutNow before it begins the new term. Its main loop handles
		// VerifyLeader only afterwards, and a candidate refuses it with no other effect.
		e.transport.await(results)
		_ = r.VerifyLeader().Error()
		e.mu.Lock()
		defer e.mu.Unlock()
		e.isCampaigning = false
	}()
}

// inject gives Raft a request that no server has sent.
func (e *elections) inject(command any) <-chan raft.RPCResponse {
	e.transport.heartbeats.expectChange()
	results := make(chan raft.RPCResponse, 1)
	e.transport.deliver(raft.RPC{Command: command, RespChan: results})
	return results
}

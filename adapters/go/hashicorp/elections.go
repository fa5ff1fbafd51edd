package hashicorp

// Fast elections (docs/elections.md).
//
// A follower of hashicorp/raft cannot be made to forget its leader, so the transport knows that the
// leader is lost, and uses the two requests of a leadership transfer. A voter sets
// LeadershipTransfer in a request for its vote, and a candidate gives its own Raft a TimeoutNow.
// Neither leaves the server.
//
// Raft handles heartbeats concurrently with both. A response between the decision and its effect
// would renew the lease of the old leader, so every request of a leader passes admit and finish.

import (
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

var errElecting = errors.New("the server has lost its leader, and takes part in an election")

// elections decides whether this server has lost its leader. A transport has one if fast_election
// is set, and otherwise nil, with which the methods for requests change nothing. Any goroutine can
// use it. Nothing waits for Raft's main loop with the lock.
type elections struct {
	transport    *Transport
	isAttachLate atomic.Bool // attachTime has passed without Attach.

	mu        sync.Mutex
	processes map[uint64]*process // The latest one of each node.
	nodes     voterNodes
	leader    *process // The sender of the last append that Raft has taken as one of its leader.
	term      uint64   // The term of leader.
	pending   int      // The requests of all servers to which Raft has not responded.

	hasReported     bool // ReportLeader has not followed ReportLostLeader yet.
	isReportCurrent bool
	hasTurn         bool // Hawser has asked for a campaign, which has not begun.
	isCampaigning   bool // Raft has a TimeoutNow of this transport, and may still be in term.
	hasCampaigned   bool
	transferTerm    uint64 // The term for which a leader has last asked this server to campaign.
}

// process is a process of another server. The lock of elections guards its fields.
type process struct {
	node        uint64
	incarnation uint64
	evidence    hawser.Evidence
	pending     int       // Its appends, heartbeats and snapshots without a response.
	responded   time.Time // When the last of them got its response.
	votes       int       // The requests for a vote in which Raft is about to ignore this leader.
}

func newElections(t *Transport) *elections {
	return &elections{transport: t, processes: map[uint64]*process{}}
}

// admit must precede each append, heartbeat and snapshot, in the order of their arrival. Unless it
// returns an error, Raft can get the request, and finish must follow.
func (e *elections) admit(node uint64) (*process, error) {
	if e == nil {
		return nil, nil
	}
	if e.isAttachLate.Load() && e.transport.lacksAttach() {
		return nil, errNotAttached
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	sender := e.processes[node]
	if sender == nil {
		sender = &process{node: node}
		e.processes[node] = sender
	}
	if e.isCampaigning || sender.votes > 0 {
		return nil, errElecting
	}
	e.setEvidence(sender, hawser.EvidenceHeard)
	sender.pending++
	e.pending++
	return sender, nil
}

// finish follows the response to an admitted request. term is the result of leaderTerm, or 0.
func (e *elections) finish(sender *process, term uint64) {
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	sender.pending--
	e.pending--
	sender.responded = time.Now()
	if term != 0 && term >= e.term {
		e.leader = sender
		e.term = term
		e.reportLeader(sender.node, term)
	}
	e.wakeAfterLease(sender)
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

func (e *elections) onEvidence(node uint64, evidence hawser.Evidence, incarnation uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	subject := e.processes[node]
	if subject == nil || subject.incarnation != incarnation {
		subject = &process{node: node, incarnation: incarnation}
		e.processes[node] = subject
	}
	e.setEvidence(subject, evidence)
	if evidence != hawser.EvidenceHeard && subject != e.leader && subject.pending == 0 {
		delete(e.processes, node)
	}
	e.wakeAfterLease(subject)
	e.advance()
}

func (e *elections) onCampaign(_, term uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.hasTurn = term == e.term && e.hasLostLeader()
	e.advance()
}

// setNodes sets the nodes of the voters, and acts on a change of Raft's role.
func (e *elections) setNodes(nodes voterNodes) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !maps.Equal(nodes, e.nodes) {
		e.nodes = nodes
		e.isReportCurrent = false
	}
	e.advance()
}

// handle passes a RequestVote, RequestPreVote or TimeoutNow of another server to Raft, and waits
// for the response.
func (e *elections) handle(rpc raft.RPC) {
	ignored := e.prepare(rpc.Command)
	results := make(chan raft.RPCResponse, 1)
	e.transport.deliver(raft.RPC{Command: rpc.Command, RespChan: results})
	rpc.RespChan <- e.transport.await(results)

	e.mu.Lock()
	defer e.mu.Unlock()
	if ignored != nil {
		ignored.votes--
	}
	e.pending--
	e.advance()
}

// prepare counts a request of handle. It returns the leader that Raft is to ignore for it, or nil.
func (e *elections) prepare(command any) *process {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.pending++
	switch request := command.(type) {
	case *raft.TimeoutNowRequest:
		if r := e.transport.raft.Load(); r != nil {
			e.transferTerm = r.CurrentTerm() + 1
		}
	case *raft.RequestVoteRequest:
		// With a later term, the request could depose a new leader whose heartbeat overtakes it.
		if request.Term == e.term+1 && e.hasLostLeader() {
			request.LeadershipTransfer = true
			e.leader.votes++
			return e.leader
		}
	}
	return nil
}

// outgoing returns a request for a vote as it is sent. Only in a real transfer of the leadership may
// it ask the voters to ignore their leader.
func (e *elections) outgoing(request *raft.RequestVoteRequest) *raft.RequestVoteRequest {
	if e == nil {
		return request
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.hasCampaigned || request.Term == e.transferTerm {
		return request
	}
	plain := *request // Raft shares the request among its goroutines.
	plain.LeadershipTransfer = false
	return &plain
}

// setEvidence requires the lock.
func (e *elections) setEvidence(subject *process, evidence hawser.Evidence) {
	subject.evidence = evidence
	if subject == e.leader && evidence == hawser.EvidenceHeard {
		e.isReportCurrent = false
		e.hasTurn = false
	}
}

// leaseLeft returns how long a silent process can still lead thanks to this server. Raft counts its
// lease from the arrival of a response, which a slow disk sends long after the silence has begun.
// Requires the lock.
func (e *elections) leaseLeft(p *process) time.Duration {
	r := e.transport.raft.Load()
	if r == nil || p.evidence != hawser.EvidenceSilent {
		return 0
	}
	margin := r.lease / 5 // CheckFastElection demands the same of peer_suspect_ms.
	return r.lease + margin - time.Since(p.responded)
}

// wakeAfterLease calls advance when leaseLeft has passed. Requires the lock.
func (e *elections) wakeAfterLease(p *process) {
	if left := e.leaseLeft(p); left > 0 {
		time.AfterFunc(left, func() {
			e.mu.Lock()
			defer e.mu.Unlock()
			e.advance()
		})
	}
}

// hasLostLeader returns true if this server may ignore the leader of Raft's term. Requires the lock.
func (e *elections) hasLostLeader() bool {
	if e.leader == nil || e.leader.evidence == hawser.EvidenceHeard || e.leader.pending > 0 {
		return false
	}
	r := e.transport.raft.Load()
	return r != nil && r.CurrentTerm() == e.term && e.leaseLeft(e.leader) <= 0
}

// advance makes the reports and starts the campaign that are due. Requires the lock.
func (e *elections) advance() {
	r := e.transport.raft.Load()
	if e.hasReported && r.State() == raft.Leader {
		e.reportLeader(e.transport.nodeID, r.CurrentTerm())
	}
	if !e.hasLostLeader() {
		return
	}
	if !e.isReportCurrent {
		e.reportLoss(r)
	}
	// TimeoutNow has no term, so no request that can change the term may be ahead of it.
	if e.hasTurn && e.pending == 0 && !e.isCampaigning && r.State() == raft.Follower {
		e.campaign(r)
	}
}

// reportLoss requires the lock. Hawser ignores the report of a server that is no voter.
func (e *elections) reportLoss(r *attachedRaft) {
	e.hasReported = true
	e.isReportCurrent = true
	lastTerm, lastIndex := r.lastEntry()
	e.transport.node.ReportLostLeader(hawser.LostLeader{
		Group:        appendGroup,
		Leader:       e.leader.node,
		Incarnation:  e.leader.incarnation,
		Term:         e.term,
		LastLogTerm:  lastTerm,
		LastLogIndex: lastIndex,
		Voters:       e.nodes.of(r.voters()),
	})
}

// reportLeader ends the report of a loss, if there is one. Requires the lock.
func (e *elections) reportLeader(node, term uint64) {
	if e.hasReported {
		e.transport.node.ReportLeader(appendGroup, node, term)
	}
	e.hasReported = false
	e.isReportCurrent = false
	e.hasTurn = false
}

// campaign makes Raft a candidate. Requires the lock, and that no request is pending, so that the
// consumer has room.
func (e *elections) campaign(r *attachedRaft) {
	e.hasTurn = false
	e.isCampaigning = true
	e.hasCampaigned = true
	t := e.transport
	t.heartbeats.expectChange()
	timeout := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: r.protocol}}
	results := make(chan raft.RPCResponse, 1)
	t.deliver(raft.RPC{Command: timeout, RespChan: results})
	go func() {
		// Raft responds to TimeoutNow before it begins the new term. Its main loop handles
		// VerifyLeader only afterwards, and a candidate refuses it with no other effect.
		t.await(results)
		_ = r.VerifyLeader().Error()
		e.mu.Lock()
		defer e.mu.Unlock()
		e.isCampaigning = false
	}()
}

package hawser

// Fast elections. docs/elections.md has the rules that a Raft must follow.

// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"fmt"
	"math"
	"time"
)

// Evidence is what a node has found out about a process of a peer. Every value except
// EvidenceHeard allows a voter to forget a leader in that process.
type Evidence uint16

const (
	// EvidenceHeard means that the process has connected for the first time, or responds again.
	EvidenceHeard Evidence = C.HAWSER_EVIDENCE_HEARD
	// EvidenceSilent means that nothing has arrived for peer_suspect_ms.
	EvidenceSilent Evidence = C.HAWSER_EVIDENCE_SILENT
	// EvidenceRefused means that all addresses refuse connections, with fast_election=direct.
	EvidenceRefused Evidence = C.HAWSER_EVIDENCE_REFUSED
	// EvidenceStopped means that the process has stopped its node after Node.Resign.
	EvidenceStopped Evidence = C.HAWSER_EVIDENCE_STOPPED
	// EvidenceRestarted means that another process has connected in place of the process.
	EvidenceRestarted Evidence = C.HAWSER_EVIDENCE_RESTARTED
)

// String returns the name that logs and metrics use, such as "refused".
func (e Evidence) String() string {
	names := []string{"heard", "silent", "refused", "stopped", "restarted"}
	if int(e) < len(names) {
		return names[e]
	}
	return fmt.Sprint("evidence ", uint16(e))
}

// LeaderLoss describes a leader against whose process there is evidence. See Handler.LeaderLost.
type LeaderLoss struct {
	Group    uint64
	Leader   uint64
	Term     uint64
	Evidence Evidence
}

// VoterState is the state of a voter that has handled all messages of its lost leader.
type VoterState struct {
	// LastLogTerm and LastLogIndex describe the last entry in the log. A voter that cannot campaign
	// leaves both 0.
	LastLogTerm, LastLogIndex uint64
	// Responded is when the voter has last responded to the leader. It is only needed if the leader
	// counts its lease from the arrival of responses.
	Responded time.Time
}

// CheckFastElection returns true if the option fast_election is set. It returns an error instead if
// a silent leader could be replaced within its lease, which is 0 for a Raft without leases.
func (n *Node) CheckFastElection(lease time.Duration) (bool, error) {
	var reason [512]C.char
	result := C.hawser_check_fast_election(
		n.c, C.uint64_t(toMilliseconds(lease)), &reason[0], C.size_t(len(reason)))
	switch {
	case hasClosed(n.stopped):
		return false, ErrStopped
	case result < 0:
		return false, &setupError{ErrOptions, C.GoString(&reason[0])}
	}
	return result > 0, nil
}

// ConfirmLoss responds to Handler.LeaderLost. If the result is true, Raft must forget its leader
// before it handles another message, so that it grants votes. When a majority has done so, the
// voters get Handler.Campaign one by one, the best log first. The result is false if the last
// response can still count for the leader's lease; LeaderLost is then repeated when that time has
// passed.
func (n *Node) ConfirmLoss(loss LeaderLoss, state VoterState) bool {
	var event C.hawser_event
	event.record.kind = C.HAWSER_LEADER_LOST
	event.record.result = C.uint16_t(loss.Evidence)
	event.record.node = C.uint64_t(loss.Leader)
	event.record.group = C.uint64_t(loss.Group)
	event.messages = C.uint64_t(loss.Term)
	var sinceMs uint64 = math.MaxUint64
	if !state.Responded.IsZero() {
		sinceMs = 0
		if since := time.Since(state.Responded); since > 0 {
			sinceMs = uint64(since.Milliseconds())
		}
	}
	return C.hawser_confirm_loss(
		n.c, &event, C.uint64_t(state.LastLogTerm), C.uint64_t(state.LastLogIndex), C.uint64_t(sinceMs)) != 0
}

// ReportLeader reports that leader, which can be this node, leads a group in a term. Call it
// whenever Raft accepts a message of a new leader or term, becomes the leader, or hears a leader
// after Handler.LeaderLost. If the term follows that of a lost leader, the log and the status show
// the election. 0 as leader means that there is no leader to watch.
func (n *Node) ReportLeader(group, leader, term uint64) {
	C.hawser_report_leader(n.c, C.uint64_t(group), C.uint64_t(leader), C.uint64_t(term))
}

// Resign promises that this process leads no group, serves no reads from a lease, and will do
// neither again. Call it after the Raft has ended, and before Shutdown or Close: peers then get
// EvidenceStopped.
func (n *Node) Resign() { C.hawser_resign(n.c) }

package hawser

// Fast elections. docs/elections.md has the rules that a Raft must follow.

// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"fmt"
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

// LostLeader is the state of a voter that has forgotten its leader because of evidence.
type LostLeader struct {
	Group        uint64
	Leader       uint64   // The node that the evidence was about.
	Incarnation  uint64   // The process that the evidence was about.
	Term         uint64   // The term in which Leader has led.
	LastLogTerm  uint64   // The term of the last entry in the log of this voter.
	LastLogIndex uint64   // The index of the last entry in the log of this voter.
	Voters       []uint64 // The nodes of all voters, including this node and a leader that votes.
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

// ReportLostLeader notifies the other voters, which must be connected peers, that this voter has
// forgotten its leader after Handler.Evidence. When a majority has done so, the voter with the best
// log gets Handler.Campaign. The report ends after 5 s, or when the evidence is taken back. It has
// no effect if this node is no voter, or has no such evidence.
func (n *Node) ReportLostLeader(lost LostLeader) {
	if len(lost.Voters) == 0 {
		return
	}
	report := C.hawser_lost_leader{
		group:          C.uint64_t(lost.Group),
		leader:         C.uint64_t(lost.Leader),
		incarnation:    C.uint64_t(lost.Incarnation),
		term:           C.uint64_t(lost.Term),
		last_log_term:  C.uint64_t(lost.LastLogTerm),
		last_log_index: C.uint64_t(lost.LastLogIndex),
	}
	voters := (*C.uint64_t)(&lost.Voters[0])
	C.hawser_report_lost_leader(n.c, &report, voters, C.size_t(len(lost.Voters)))
}

// ReportLeader ends the report of ReportLostLeader, because a group has a leader again, which can
// be the old one or this node. If the term is new, the log and the status show the election. With 0
// as leader, ReportLeader only ends the report.
func (n *Node) ReportLeader(group, leader, term uint64) {
	C.hawser_report_leader(n.c, C.uint64_t(group), C.uint64_t(leader), C.uint64_t(term))
}

// Resign promises that this process leads no group, serves no reads from a lease, and will do
// neither again. Call it after the Raft has ended, and before Shutdown or Close: peers then get
// EvidenceStopped.
func (n *Node) Resign() { C.hawser_resign(n.c) }

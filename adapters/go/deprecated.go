package hawser

// The functions that released programs use, and that have a better replacement.

// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"context"
	"fmt"
	"io"
	"time"
)

// Send is SendEnvelope for a message without unknown fields. It returns ErrStopped instead of
// ErrDrained.
//
// Deprecated: Use SendEnvelope, which tells a drained peer from a node that has stopped.
func (n *Node) Send(node, group uint64, m *Message) error {
	return drainedAsStopped(n.send(parcelOf(node, group, m)))
}

// SendAll is SendBatch for messages of one group to the nodes in their To fields.
// It returns ErrStopped instead of ErrDrained.
//
// Deprecated: Use SendBatch.
func (n *Node) SendAll(group uint64, messages []Message) []error {
	results := n.sendParcels(len(messages), func(i int) parcel {
		return parcelOf(messages[i].To, group, &messages[i])
	})
	for i, err := range results {
		results[i] = drainedAsStopped(err)
	}
	return results
}

// SendSnapshot is SendSnapshotEnvelope for a MsgSnap without unknown fields.
//
// Deprecated: Use CallWithContent, whose response can report that the snapshot is installed. Use
// SendSnapshotEnvelope for peers that expect a MsgSnap.
func (n *Node) SendSnapshot(ctx context.Context, node, group uint64, m *Message, data io.Reader, size int64) error {
	return n.sendSnapshot(ctx, parcelOf(node, group, m), data, size)
}

// CallWithData is CallWithContent without timeouts, for exactly size bytes. Like io.CopyN, it reads
// nothing after them, and fails if there are fewer. If the transfer of the data fails, the error is
// a *SnapshotError instead of a *CallError. A negative size is such an error.
//
// Deprecated: Use CallWithContent, which has timeouts and needs no size.
func (n *Node) CallWithData(ctx context.Context, node uint64, endpoint string, request []byte,
	data io.Reader, size int64) ([]byte, error) {
	if size < 0 {
		return nil, errNegativeSize(size)
	}
	call, err := n.callWithContent(ctx, &contentCall{node, endpoint, request, size, ContentTimeouts{}},
		data)
	if err != nil {
		return nil, err
	}
	if failed, ok := call.Err.(*CallError); ok && call.contentLost {
		return nil, snapshotErrorOf(failed.Status, failed.Text)
	}
	return call.Response, call.Err
}

// WhileConnected returns a context that ends when a peer has not been connected for patience, or
// when the node stops.
//
// Deprecated: Use Handler.Connected. Calls and snapshots end by themselves when their peer has been
// away for a minute.
func (n *Node) WhileConnected(id uint64, patience time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	interval := patience / 4
	if interval < time.Millisecond {
		interval = time.Millisecond
	}
	go func() {
		defer cancel()
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for seen := time.Now(); ; {
			if n.Connected(id) {
				seen = time.Now()
			} else if time.Since(seen) >= patience {
				return
			}
			select {
			case <-ctx.Done():
				return
			case <-n.stopped:
				return
			case <-ticker.C:
			}
		}
	}()
	return ctx, cancel
}

// LostLeader is the argument of Node.ReportLostLeader.
//
// Deprecated: Use SetMembers, ReportLeader and ConfirmLoss.
type LostLeader struct {
	Group        uint64
	Leader       uint64   // The node that the evidence was about.
	Incarnation  uint64   // The process that the evidence was about.
	Term         uint64   // The term in which Leader has led.
	LastLogTerm  uint64   // The term of the last entry in the log of this voter.
	LastLogIndex uint64   // The index of the last entry in the log of this voter.
	Voters       []uint64 // The nodes of all voters, including this node and a leader that votes.
}

// ReportLostLeader notifies the other voters, which must be connected peers, that this voter has
// forgotten its leader after Handler.Evidence. The report ends with ReportLeader, or when the
// evidence is taken back. It has no effect if this node is no voter, or has no such evidence.
//
// Deprecated: Use SetMembers, ReportLeader and ConfirmLoss.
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

// logDroppedFields logs the first message whose unknown fields the handler does not get.
func (n *Node) logDroppedFields(e *Envelope, used, needed string) {
	if len(e.Unknown.Message)+len(e.Unknown.Snapshot)+len(e.Unknown.Entries) == 0 {
		return
	}
	n.droppedFields.Do(func() {
		n.log.add(logLevelWarning, fmt.Sprintf("Handler.%s drops the unknown fields of a message "+
			"of node %s; set Handler.%s to get them (this is logged once)", used, n.nameOf(e.Node), needed))
	})
}

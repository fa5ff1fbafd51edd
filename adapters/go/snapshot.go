package hawser

// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"context"
	"errors"
	"io"
	"strings"
)

// SnapshotError explains why a snapshot was not received.
type SnapshotError struct{ Text string }

func (e *SnapshotError) Error() string { return "hawser: the snapshot was lost: " + e.Text }

// snapshotErrorOf returns an error with the form of text that the library gives to a lost MsgSnap.
func snapshotErrorOf(status Status, text string) error {
	return &SnapshotError{strings.ReplaceAll(status.String(), " ", "_") + ": " + text}
}

// snapshotTransfer is a snapshot that the library has accepted.
type snapshotTransfer struct {
	destination
	ended  chan struct{} // Closed when the library has reported the result.
	result error         // Valid after ended.
}

// SendSnapshotEnvelope sends a MsgSnap, and size bytes of data as its content. Returns nil when the
// peer has all of it, which can be before its Raft has installed it. Returns an error when ctx ends,
// the node stops, data fails, size is negative, or the peer refuses the snapshot or has been away for
// 60 s. Most programs use CallWithContent, which needs no file at the peer.
//
// One snapshot of each group can be sent to a node at a time. The peer needs the option
// snapshot_directory, and its Handler.SnapshotEnvelope gets a file. data is read like the content of
// CallWithContent. Like io.CopyN, the function reads nothing after size bytes, and fails if there are
// fewer.
//
// If the Raft starts another snapshot for the node, cancel the earlier one and wait for its end. Do
// not report its result, which a Raft like etcd's would take for that of the later snapshot.
func (n *Node) SendSnapshotEnvelope(ctx context.Context, e *Envelope, data io.Reader, size int64) error {
	p := e.parcel()
	if size < 0 {
		return errNegativeSize(size)
	}
	if err := n.checkMessage(p); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := n.reserveDestination(p.destination); err != nil {
		return err
	}
	defer n.releaseDestination(p.destination)
	source, err := newPipeSource(n)
	if err != nil {
		return err
	}
	s, err := n.startSnapshot(p, source)
	if err != nil {
		return err
	}
	if err := source.run(ctx, data, size, s.ended); err != nil {
		return err
	}
	return s.result
}

// reserveDestination keeps a second snapshot from replacing the one that a peer is receiving.
func (n *Node) reserveDestination(to destination) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if hasClosed(n.stopped) {
		return ErrStopped
	}
	if n.sendingTo[to] {
		return errors.New("hawser: another snapshot of the group is being sent to the node")
	}
	n.sendingTo[to] = true
	return nil
}

func (n *Node) releaseDestination(to destination) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.sendingTo, to)
}

// startSnapshot passes a snapshot to the library, which then waits for its data.
func (n *Node) startSnapshot(p parcel, source *pipeSource) (*snapshotTransfer, error) {
	b := newBuffer(p.size())
	defer b.free()
	b.addMessage(p)
	n.startingSnapshot.Lock()
	defer n.startingSnapshot.Unlock()
	if err := source.start(b, 0); err != nil {
		return nil, err
	}
	s := &snapshotTransfer{destination: p.destination, ended: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	if hasClosed(n.stopped) {
		s.end(ErrStopped)
	} else {
		n.snapshots[uint64(source.id)] = s
	}
	return s, nil
}

// endSnapshot passes a response of the library to the SendSnapshotEnvelope that it names.
func (n *Node) endSnapshot(id uint64, status Status, text string) {
	n.startingSnapshot.Lock()
	n.mu.Lock()
	s := n.snapshots[id]
	delete(n.snapshots, id)
	n.mu.Unlock()
	n.startingSnapshot.Unlock()
	switch {
	case s == nil: // The node has stopped.
	case status == C.HAWSER_CALL_OK:
		s.end(nil)
	default:
		s.end(snapshotErrorOf(status, text))
		if n.handler.Unreachable != nil {
			n.handler.Unreachable(s.node, s.group)
		}
	}
}

func (s *snapshotTransfer) end(result error) {
	s.result = result
	close(s.ended)
}

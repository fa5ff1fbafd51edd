package hawser

// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"context"
	"errors"
	"io"
	"strings"
)

// ErrSuperseded is the result of a snapshot after which another one has been started for the same node,
// group and Message.To. Report nothing to the Raft, which would take it for the result of the later one.
var ErrSuperseded = errors.New("hawser: a later snapshot has superseded this one")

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
// The peer needs the option snapshot_directory, and its Handler.SnapshotEnvelope gets a file. data is
// read like the content of CallWithContent. Like io.CopyN, the function reads nothing after size bytes,
// and fails if there are fewer.
//
// A later snapshot for the same node, group and Message.To replaces this one, which then returns
// ErrSuperseded. Report every other result to the Raft.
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
	source, err := newPipeSource(n)
	if err != nil {
		return err
	}
	s, err := n.startSnapshot(p, source)
	if err != nil {
		return err
	}
	if err = source.run(ctx, data, size, s.ended); err == nil {
		return s.result
	}
	// The program may have closed data or ended ctx because it has started a later snapshot.
	if closesWithin(s.ended, blockedHandlerTime) && s.result == ErrSuperseded {
		return ErrSuperseded
	}
	return err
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
	case status == C.HAWSER_CALL_SUPERSEDED:
		s.end(ErrSuperseded)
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

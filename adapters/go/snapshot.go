package hawser

// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"context"
	"errors"
	"io"
	"syscall"
	"unsafe"
)

// SnapshotError explains why a snapshot was not received.
type SnapshotError struct{ Text string }

func (e *SnapshotError) Error() string { return "hawser: the snapshot was lost: " + e.Text }

// snapshotTransfer is a snapshot of SendSnapshot, whose data the library reads from a pipe.
type snapshotTransfer struct {
	*pipeSource
	cancelled bool          // Guarded by Node.mu.
	ended     chan struct{} // Closed when the library has reported the result.
	result    error         // Valid after ended.
}

// SendSnapshot sends a MsgSnap, and size bytes of data as its content. Returns nil when the peer
// has all of it. Returns an error when ctx ends, the node stops, data fails, or the transfer fails.
// One snapshot of each group can be sent to a node at a time. The peer needs the option
// snapshot_directory, and its Handler.Snapshot gets a file. Like io.CopyN, it reads nothing after
// size bytes, and fails if there are fewer.
//
// Another goroutine reads data, and never closes it. Before SendSnapshot returns an error, it waits
// 200 ms for a Read that is running. A Read that takes longer outlives the call; its result is
// discarded, and no other Read follows. After an error, close data to end such a Read, and use a
// new reader for the next attempt.
func (n *Node) SendSnapshot(ctx context.Context, node, group uint64, m *Message, data io.Reader, size int64) error {
	return n.sendSnapshot(ctx, parcelOf(node, group, m), data, size)
}

// SendSnapshotEnvelope is SendSnapshot for a MsgSnap that can have unknown fields.
func (n *Node) SendSnapshotEnvelope(ctx context.Context, e *Envelope, data io.Reader, size int64) error {
	return n.sendSnapshot(ctx, e.parcel(), data, size)
}

func (n *Node) sendSnapshot(ctx context.Context, p parcel, data io.Reader, size int64) error {
	if size < 0 {
		return errNegativeSize(size)
	}
	if err := n.checkMessage(p); err != nil {
		return err
	}
	to := p.destination
	if err := n.awaitCancelledSnapshot(ctx, to); err != nil {
		return err
	}
	s, err := n.startSnapshot(p, size)
	if err != nil {
		return err
	}
	go s.feed(data, size)
	select {
	case <-s.ended:
		err = s.result
	case err = <-s.unreadable:
		n.cancelSnapshot(to, s)
	case <-ctx.Done():
		err = ctx.Err()
		n.cancelSnapshot(to, s)
	}
	s.stop()
	return err
}

// awaitCancelledSnapshot waits for the result of a cancelled snapshot, because the results of the
// library only name their destination. Returns an error if ctx has ended.
func (n *Node) awaitCancelledSnapshot(ctx context.Context, to destination) error {
	n.mu.Lock()
	earlier := n.snapshots[to]
	cancelled := earlier != nil && earlier.cancelled
	n.mu.Unlock()
	if cancelled {
		select {
		case <-earlier.ended:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// startSnapshot passes a snapshot to the library, which then waits for its data.
func (n *Node) startSnapshot(p parcel, size int64) (*snapshotTransfer, error) {
	source, readEnd, err := newPipeSource()
	if err != nil {
		return nil, err
	}
	s := &snapshotTransfer{pipeSource: source, ended: make(chan struct{})}
	if err := n.addSnapshot(p.destination, s); err != nil {
		source.pipe.Close()
		syscall.Close(readEnd)
		return nil, err
	}
	b := newBuffer(p.size())
	defer b.free()
	b.addMessage(p)
	record := unsafe.Pointer(&b.words[0])
	if C.hawser_send_snapshot_bytes(n.c, record, C.int(readEnd), C.uint64_t(size)) != 0 {
		source.pipe.Close()
		return nil, n.withdrawSnapshot(p.destination, s)
	}
	return s, nil
}

// addSnapshot makes a transfer the one that gets the next result for its destination.
func (n *Node) addSnapshot(to destination, s *snapshotTransfer) error {
	n.cancelling.Lock()
	defer n.cancelling.Unlock()
	n.mu.Lock()
	defer n.mu.Unlock()
	if hasClosed(n.stopped) {
		return ErrStopped
	}
	if n.snapshots[to] != nil {
		return errors.New("hawser: another snapshot of the group is being sent to the node")
	}
	n.snapshots[to] = s
	return nil
}

// withdrawSnapshot removes a transfer that the library has refused, and returns the reason.
func (n *Node) withdrawSnapshot(to destination, s *snapshotTransfer) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.snapshots[to] != s {
		return s.result // The node has stopped meanwhile.
	}
	delete(n.snapshots, to)
	return ErrMalformed
}

// cancelSnapshot cancels a transfer unless it has ended, and does not wait for its result.
func (n *Node) cancelSnapshot(to destination, s *snapshotTransfer) {
	n.cancelling.Lock()
	defer n.cancelling.Unlock()
	n.mu.Lock()
	s.cancelled = true
	isRunning := n.snapshots[to] == s
	n.mu.Unlock()
	if isRunning {
		n.cancel(to.node, to.group, 0)
	}
}

// endSnapshot passes a result of the library to SendSnapshot or to Handler.SnapshotEnded.
func (n *Node) endSnapshot(to destination, err error) {
	n.mu.Lock()
	s := n.snapshots[to]
	// A success before the end of the data belongs to a MsgSnap of Send.
	isTransfer := s != nil && (err != nil || s.complete.Load())
	if isTransfer {
		delete(n.snapshots, to)
		s.end(err)
	}
	n.mu.Unlock()
	if !isTransfer && n.handler.SnapshotEnded != nil {
		n.handler.SnapshotEnded(to.node, to.group, err)
	}
}

func (s *snapshotTransfer) end(result error) {
	s.result = result
	close(s.ended)
}

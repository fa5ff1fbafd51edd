package hawser

// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"unsafe"
)

// SnapshotError explains why a snapshot was not received.
type SnapshotError struct{ Text string }

func (e *SnapshotError) Error() string { return "hawser: the snapshot was lost: " + e.Text }

// SendSnapshot sends a MsgSnap, and size bytes of data as its content. Returns when the peer has all of
// it. One snapshot of each group can be sent to a node at a time. The peer needs the option
// snapshot_directory, and its Handler.Snapshot gets a file.
func (n *Node) SendSnapshot(ctx context.Context, node, group uint64, m *Message, data io.Reader, size int64) error {
	to, ended := destination{node, group}, make(chan error, 1)
	pipe, err := n.startSnapshot(to, m, size, ended)
	if err != nil {
		return err
	}
	copied := make(chan error, 1)
	go func() {
		// Go's own buffer has 32 KiB, and each write can wake the thread that reads the pipe.
		bytes, err := io.CopyBuffer(struct{ io.Writer }{pipe}, io.LimitReader(data, size), make([]byte, 256<<10))
		if err == nil && bytes < size {
			err = io.ErrUnexpectedEOF
		}
		pipe.Close() // If the data is incomplete, the transfer fails.
		copied <- err
	}()
	select {
	case err = <-ended:
	case <-ctx.Done():
		n.cancel(node, group, 0)
		<-ended
		err = ctx.Err()
	}
	// The copy ends, because Hawser has closed the pipe. After this, data is not used any more.
	if failed := <-copied; failed != nil && !errors.Is(failed, syscall.EPIPE) {
		return fmt.Errorf("hawser: the data of the snapshot cannot be read: %w", failed)
	}
	return err
}

// startSnapshot returns the pipe for the data of a snapshot, whose result is then sent to ended.
func (n *Node) startSnapshot(to destination, m *Message, size int64, ended chan error) (*os.File, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.stopped {
		return nil, ErrStopped
	}
	if n.snapshots[to] != nil {
		return nil, errors.New("hawser: another snapshot of the group is being sent to the node")
	}
	var ends [2]int
	if err := syscall.Pipe2(ends[:], syscall.O_CLOEXEC); err != nil {
		return nil, fmt.Errorf("hawser: %w", err)
	}
	pipe, b := os.NewFile(uintptr(ends[1]), "snapshot"), newBuffer(m.Size())
	defer b.free()
	b.addMessage(to.node, to.group, m)
	if C.hawser_send_snapshot_bytes(n.c, unsafe.Pointer(&b.words[0]), C.int(ends[0]), C.uint64_t(size)) != 0 {
		pipe.Close()
		return nil, ErrMalformed
	}
	n.snapshots[to] = ended
	return pipe, nil
}

func (n *Node) endSnapshot(to destination, err error) {
	n.mu.Lock()
	ended := n.snapshots[to]
	delete(n.snapshots, to)
	n.mu.Unlock()
	if ended != nil {
		ended <- err
	} else if n.handler.SnapshotEnded != nil {
		n.handler.SnapshotEnded(to.node, to.group, err)
	}
}

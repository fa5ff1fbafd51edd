package hawser

// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"fmt"
	"runtime"
	"strings"
	"time"
)

// blockedHandlerTime is how long a cancelled snapshot and the operations of a stopped node wait for
// their results while a function of the handler does not return.
const blockedHandlerTime = time.Second

var errHandlerExited = fmt.Errorf("%w, because its handler has called runtime.Goexit", ErrStopped)

// Shutdown waits until the peers have received all messages, at most for patience, and closes all
// connections. Calls and snapshots that remain end with an error. Shutdown then waits for a running
// function of the handler, and at most 1 s for the logger. The handler is not called afterwards.
//
// Shutdown and Close can be called repeatedly and concurrently; the first patience applies. If the
// handler calls them, it does not get the messages and events that remain. A negative patience
// counts as 0, and one of more than 49.7 days as 49.7 days.
func (n *Node) Shutdown(patience time.Duration) {
	C.hawser_stop(n.c, C.uint32_t(toMilliseconds(patience)))
	if n.calledByHandler() {
		n.handler = Handler{}
		n.fail(ErrStopped)
		n.log.flush()
		return
	}
	if !closesWithin(n.ended, blockedHandlerTime) {
		n.fail(ErrStopped) // The handler may be waiting for one of these operations.
		<-n.ended
	}
}

// Close is Shutdown without waiting for the peers.
func (n *Node) Close() error {
	n.Shutdown(0)
	return nil
}

// stopAfterGoexit stops a node whose handler has ended the goroutine of the event loop. The node
// cannot go on, because a message that its sender counts as handled may be lost.
func (n *Node) stopAfterGoexit(p *poller) {
	C.hawser_stop(n.c, 0)
	n.log.add(logLevelError, "the node has stopped, because its handler has called runtime.Goexit")
	n.handler = Handler{}
	n.fail(errHandlerExited)
	n.run(p) // The remaining records can have files to remove.
}

// fail ends everything that waits for other nodes. The library must have stopped, so that it
// refuses further operations.
func (n *Node) fail(err error) {
	n.endDials()
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, call := range n.calls {
		call.Err = err
		close(call.Done)
	}
	for _, snapshot := range n.snapshots {
		snapshot.end(err)
	}
	n.calls = map[uint64]*Call{}
	n.snapshots = map[uint64]*snapshotTransfer{}
	n.connected = map[uint64]bool{}
	if !hasClosed(n.stopped) {
		close(n.stopped)
	}
}

// release frees what the node owns, after its last record.
func (n *Node) release(p *poller) {
	n.fail(ErrStopped)
	p.close()
	C.hawser_destroy(n.c)
	n.relays.close()
	n.pemFiles.close()
	n.log.flush()
	close(n.ended)
}

// calledByHandler returns true on the goroutine of the event loop, which must not wait for itself.
func (n *Node) calledByHandler() bool {
	return n.loopGoroutine.Load() == currentGoroutine()
}

// currentGoroutine returns a text that identifies the calling goroutine, such as "goroutine 7".
// Go reveals this only in stack traces.
func currentGoroutine() string {
	var trace [64]byte
	length := runtime.Stack(trace[:], false)
	name, _, _ := strings.Cut(string(trace[:length]), " [")
	name, _, _ = strings.Cut(name, " gp=") // GOTRACEBACK=system can add addresses.
	return name
}

// hasClosed returns true if a channel is closed.
func hasClosed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}

// closesWithin waits until a channel is closed. Returns false if that takes longer than limit.
func closesWithin(channel <-chan struct{}, limit time.Duration) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-channel:
		return true
	case <-timer.C:
		return false
	}
}

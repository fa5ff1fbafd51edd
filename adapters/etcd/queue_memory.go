package rafthttp

// Applies the option memory_bytes_max to the adapter's queues, with the rule of Hawser's own: a queue
// may take as much of the limit as is left free, and a short queue takes one message of any size.

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	// How often a message that waits for room looks at its queue.
	roomCheckInterval = time.Millisecond
	// A queue with fewer bytes has room even if a large message in another one has taken all memory.
	shortQueueBytes = 256 << 10
)

// sharedMemory counts the bytes in all queues of a transport. Any goroutine can use it.
type sharedMemory struct {
	limit uint64
	used  atomic.Int64
}

// queueMemory counts the bytes in one queue. Any goroutine can use it.
type queueMemory struct {
	shared *sharedMemory
	used   atomic.Int64
}

func (q *queueMemory) hasRoom() bool {
	own := q.used.Load()
	return own < shortQueueBytes || uint64(own+q.shared.used.Load()) < q.shared.limit
}

// awaitRoom returns false if ctx ends before the queue has room.
func (q *queueMemory) awaitRoom(ctx context.Context) bool {
	for !q.hasRoom() {
		if !sleepUnlessEnded(ctx, roomCheckInterval) {
			return false
		}
	}
	return true
}

func (q *queueMemory) add(bytes int) {
	q.used.Add(int64(bytes))
	q.shared.used.Add(int64(bytes))
}

func (q *queueMemory) remove(bytes int) { q.add(-bytes) }

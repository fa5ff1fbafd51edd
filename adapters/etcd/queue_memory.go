package rafthttp

// Applies the option memory_bytes_max to the adapter's queues, with the rule of Hawser's own: a queue
// may take as much of the limit as is left free, and an empty queue takes one message of any size.

import (
	"context"
	"sync/atomic"
	"time"
)

// How often a message that waits for room looks at its queue.
const roomCheckInterval = time.Millisecond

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
	return own <= 0 || uint64(own+q.shared.used.Load()) < q.shared.limit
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

package hawser

import (
	"fmt"
	"sync"
	"time"
)

const (
	queuedLinesMax = 1024        // Further lines are dropped and counted.
	logFlushTime   = time.Second // How long a node that stops waits for its logger.
)

// The levels of log lines, with the numbers of HAWSER_LOG.
const (
	logLevelWarning = 1
	logLevelError   = 2
)

type queuedLine struct {
	level uint64
	text  string
}

// logQueue passes lines to a logger on a goroutine of its own, because a logger can block or panic.
// Each node has one. Its methods can be called by any goroutine.
type logQueue struct {
	to logger

	mu      sync.Mutex
	lines   []queuedLine
	dropped uint64        // Lines whose loss has not been reported.
	drained chan struct{} // Closed when the goroutine ends. Nil if there is no goroutine.
}

// add queues a line, and never blocks.
func (q *logQueue) add(level uint64, text string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.lines) == queuedLinesMax {
		q.dropped++
		return
	}
	q.lines = append(q.lines, queuedLine{level, text})
	if q.drained == nil {
		q.drained = make(chan struct{})
		go q.drain()
	}
}

// flush waits until the logger has all lines, at most for logFlushTime.
func (q *logQueue) flush() {
	q.mu.Lock()
	drained := q.drained
	q.mu.Unlock()
	if drained != nil {
		closesWithin(drained, logFlushTime)
	}
}

// drain writes lines until the queue is empty.
func (q *logQueue) drain() {
	for lines, dropped := q.takeAll(0); len(lines) > 0; lines, dropped = q.takeAll(dropped) {
		for _, line := range lines {
			if !q.write(line) {
				dropped++
			}
		}
		if dropped == 0 {
			continue
		}
		report := fmt.Sprintf("%d log lines were dropped: the logger blocked or panicked", dropped)
		if q.write(queuedLine{logLevelWarning, report}) {
			dropped = 0
		}
	}
}

// takeAll empties the queue. Returns its lines, and the number of dropped lines including
// unreported. If there are no lines, the queue keeps that number, and drain must end.
func (q *logQueue) takeAll(unreported uint64) (lines []queuedLine, dropped uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.dropped += unreported
	if len(q.lines) == 0 {
		close(q.drained)
		q.drained = nil
		return nil, 0
	}
	lines, dropped = q.lines, q.dropped
	q.lines, q.dropped = nil, 0
	return lines, dropped
}

// write passes a line to the logger. Returns false if the logger panics or calls runtime.Goexit.
func (q *logQueue) write(line queuedLine) (written bool) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer func() { _ = recover() }()
		writeLog(q.to, line.level, line.text)
		written = true
	}()
	<-ended
	return written
}

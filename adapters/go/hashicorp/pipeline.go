package hashicorp

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	depthAtFirst = 2 // Until a response time is known.
	depthMax     = 128
	// depthStep is the response time for which one more append may be in flight. More appends on a
	// short link would be smaller and not faster, because Raft collects entries while it waits.
	depthStep = 250 * time.Microsecond
	// responseTimePeriod is how long a short response time counts, at least.
	responseTimePeriod = 10 * time.Second
	// unreadFuturesMax limits the responses that wait for Raft, which stops reading after a failure.
	unreadFuturesMax = 1024
)

// pipeline is a raft.AppendPipeline. It sends appends on a stream, and makes Raft wait while that
// has enough of them in flight.
type pipeline struct {
	transport *Transport
	stream    *stream
	server    raft.ServerID
	ended     chan raft.AppendFuture
	closed    atomic.Bool
}

func newPipeline(t *Transport, s *stream, server raft.ServerID) *pipeline {
	ended := make(chan raft.AppendFuture, unreadFuturesMax+depthMax)
	return &pipeline{transport: t, stream: s, server: server, ended: ended}
}

func (p *pipeline) AppendEntries(request *raft.AppendEntriesRequest,
	response *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if p.closed.Load() {
		return nil, raft.ErrPipelineShutdown
	}
	if err := p.stream.checkResponder(p.server); err != nil {
		return nil, err
	}
	if len(p.ended) >= unreadFuturesMax {
		return nil, errors.New("hawser: nobody reads the responses of the pipeline")
	}
	p.transport.members.seen.sendAppend(request)
	f := newFuture(request, response, p.ended)
	f.server = p.server
	f.hidesLoss = p.transport.elections != nil
	p.stream.send(f)
	// The wait follows the append, so that the next one has all entries that arrive meanwhile.
	if err := p.stream.awaitRoom(len(request.Entries), &p.closed); err != nil {
		if p.transport.open.Err() != nil {
			return nil, raft.ErrPipelineShutdown
		}
		return nil, err
	}
	return f, nil
}

func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.ended }

func (p *pipeline) Close() error {
	p.closed.Store(true)
	p.stream.wake()
	return nil
}

// future is a raft.AppendFuture.
type future struct {
	start    time.Time
	request  *raft.AppendEntriesRequest
	response *raft.AppendEntriesResponse
	consumer chan<- raft.AppendFuture // Gets the future at its end. Can be nil.
	server   raft.ServerID            // If set, only this server may respond.
	pending  sync.WaitGroup
	// hidesLoss keeps the future from the consumer if no response has arrived. Raft renews its lease
	// with each future that it reads. It learns of the loss from its next append instead.
	hidesLoss bool

	// The lock of the stream guards these fields.
	hasEnded bool
	err      error
}

func newFuture(request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse,
	consumer chan<- raft.AppendFuture) *future {
	f := &future{start: time.Now(), request: request, response: response, consumer: consumer}
	f.pending.Add(1)
	return f
}

func (f *future) Start() time.Time                      { return f.start }
func (f *future) Request() *raft.AppendEntriesRequest   { return f.request }
func (f *future) Response() *raft.AppendEntriesResponse { return f.response }

func (f *future) Error() error {
	f.pending.Wait()
	return f.err
}

// end sets the result unless there is one, and never blocks. Raft reads the responses of a pipeline
// without their errors, so the response must not be a success if there is an error.
func (f *future) end(response raft.AppendEntriesResponse, err error) {
	if f.hasEnded {
		return
	}
	f.hasEnded = true
	*f.response = response
	f.err = err
	f.pending.Done()
	select {
	case f.consumer <- f:
	default:
	}
}

// lose ends a future whose stream has failed.
func (f *future) lose(reason error) {
	if f.hidesLoss {
		f.consumer = nil
	}
	f.end(raft.AppendEntriesResponse{}, reason)
}

// responseTimes knows the shortest recent time from an append to its response. That is the time of
// the network and of one write at the follower, without the wait behind other appends.
type responseTimes struct {
	shortest       time.Duration // Of the current period.
	shortestBefore time.Duration
	periodStart    time.Time
}

func (r *responseTimes) add(took time.Duration, now time.Time) {
	switch {
	case r.periodStart.IsZero():
		*r = responseTimes{shortest: took, shortestBefore: took, periodStart: now}
	case now.Sub(r.periodStart) > responseTimePeriod:
		*r = responseTimes{shortest: took, shortestBefore: r.shortest, periodStart: now}
	default:
		r.shortest = min(r.shortest, took)
	}
}

// depth returns how many appends should be in flight.
func (r *responseTimes) depth() int {
	if r.periodStart.IsZero() {
		return depthAtFirst
	}
	steps := min(r.shortest, r.shortestBefore) / depthStep
	return int(min(steps+1, depthMax))
}

// depthAfter is depth after an append with so many entries. A single entry shows that Raft has
// nothing to collect, so a wait for its response would only cost a wake-up of Raft's goroutine.
func (r *responseTimes) depthAfter(entries int) int {
	if entries <= 1 {
		return max(r.depth(), 2)
	}
	return r.depth()
}

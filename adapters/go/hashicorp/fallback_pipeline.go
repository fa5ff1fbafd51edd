package hashicorp

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

var errStockStalls = errors.New("hawser: the stock transport does not respond, so replication moves to the link")

// stockPipeline is a pipeline of the stock transport. It goes on over the link when the server has a route.
//
// Raft takes each future that it reads for a contact with the server. It therefore gets none that has
// failed or is from another server, and learns of that from its next append.
type stockPipeline struct {
	stock      raft.AppendPipeline
	transport  *Transport
	id         raft.ServerID
	to         raft.ServerAddress
	checked    chan raft.AppendFuture
	open       context.Context
	end        context.CancelCauseFunc
	closeStock context.CancelFunc
	inFlight   atomic.Int64 // The appends of stock whose futures are not in checked yet.
	linked     *pipeline    // Takes the place of stock. Only AppendEntries uses this field.
}

func (t *Transport) openStockPipeline(id raft.ServerID, to raft.ServerAddress,
) (raft.AppendPipeline, error) {
	// A pipeline needs a connection of its own, so none is opened just before a route is ready.
	if t.expectsRoute(id, to) {
		return nil, raft.ErrPipelineReplicationNotSupported
	}
	stock, err := t.clientFor(id).AppendEntriesPipeline(id, to)
	if err != nil {
		return nil, err
	}
	p := &stockPipeline{stock: stock, transport: t, id: id, to: to,
		checked: make(chan raft.AppendFuture, unreadFuturesMax+depthMax)}
	p.open, p.end = context.WithCancelCause(t.open)
	usesStock, closeStock := context.WithCancel(p.open)
	p.closeStock = closeStock
	go p.checkResponses(usesStock)
	return p, nil
}

// checkResponses passes the futures on until ctx ends.
func (p *stockPipeline) checkResponses(ctx context.Context) {
	defer p.stock.Close()
	for {
		var f raft.AppendFuture
		select {
		case f = <-p.stock.Consumer():
		case <-ctx.Done():
			return
		}
		err := f.Error()
		if err = p.transport.checkStockResponse(p.id, f.Response(), err); err != nil {
			p.end(err)
			return
		}
		select {
		case p.checked <- f:
			p.inFlight.Add(-1)
		case <-ctx.Done():
			return
		}
	}
}

func (p *stockPipeline) AppendEntries(request *raft.AppendEntriesRequest,
	response *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if err := p.switchIfLinked(); err != nil {
		return nil, err
	}
	if err := context.Cause(p.open); err != nil {
		return nil, err
	}
	if p.linked != nil {
		return p.linked.AppendEntries(request, response)
	}
	p.transport.members.seen.sendAppend(request)
	p.inFlight.Add(1)
	return p.stock.AppendEntries(request, response)
}

// switchIfLinked sets linked if the server has a route. It first waits for the appends in flight, which
// those over the link must not overtake.
func (p *stockPipeline) switchIfLinked() error {
	if p.linked != nil {
		return nil
	}
	c, err := p.transport.connect(p.id, p.to)
	switch {
	case err == errUseOldTransport:
		return nil
	case err != nil:
		return err
	}
	for began := time.Now(); p.inFlight.Load() > 0 && p.open.Err() == nil; time.Sleep(time.Millisecond) {
		if time.Since(began) > connectTime {
			return errStockStalls // Raft repeats the appends of a pipeline without a backoff.
		}
	}
	p.closeStock()
	p.linked = &pipeline{transport: p.transport, stream: c.openStream(), server: p.id, ended: p.checked}
	context.AfterFunc(p.open, func() { p.linked.Close() })
	return nil
}

func (p *stockPipeline) Consumer() <-chan raft.AppendFuture { return p.checked }

func (p *stockPipeline) Close() error {
	p.end(raft.ErrPipelineShutdown)
	return nil
}

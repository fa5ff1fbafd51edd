package hashicorp

import (
	"context"

	"github.com/hashicorp/raft"
)

// stockPipeline is a pipeline of the stock transport. It fails when the server has a route, so that
// Raft opens another one.
//
// Raft takes each future that it reads for a contact with the server. It therefore gets none that has
// failed or is from another server, and learns of that from its next append.
type stockPipeline struct {
	stock     raft.AppendPipeline
	transport *Transport
	id        raft.ServerID
	to        raft.ServerAddress
	checked   chan raft.AppendFuture
	open      context.Context
	end       context.CancelCauseFunc
}

func (t *Transport) openStockPipeline(id raft.ServerID, to raft.ServerAddress,
) (raft.AppendPipeline, error) {
	// Raft logs an error at the end of a pipeline, so none is opened just before a route is ready.
	if t.expectsRoute(id, to) {
		return nil, raft.ErrPipelineReplicationNotSupported
	}
	stock, err := t.clientFor(id).AppendEntriesPipeline(id, to)
	if err != nil {
		return nil, err
	}
	p := &stockPipeline{stock: stock, transport: t, id: id, to: to, checked: make(chan raft.AppendFuture)}
	p.open, p.end = context.WithCancelCause(t.open)
	go p.checkResponses()
	return p, nil
}

// checkResponses passes the futures on until the pipeline ends.
func (p *stockPipeline) checkResponses() {
	defer p.stock.Close()
	for {
		var f raft.AppendFuture
		select {
		case f = <-p.stock.Consumer():
		case <-p.open.Done():
			return
		}
		err := f.Error()
		if err = p.transport.checkStockResponse(p.id, f.Response(), err); err != nil {
			p.end(err)
			return
		}
		select {
		case p.checked <- f:
		case <-p.open.Done():
			return
		}
	}
}

func (p *stockPipeline) AppendEntries(request *raft.AppendEntriesRequest,
	response *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if _, err := p.transport.connect(p.id, p.to); err == nil {
		return nil, errHasRoute
	} else if err != errUseOldTransport {
		return nil, err
	}
	if err := context.Cause(p.open); err != nil {
		return nil, err
	}
	p.transport.members.seen.sendAppend(request)
	return p.stock.AppendEntries(request, response)
}

func (p *stockPipeline) Consumer() <-chan raft.AppendFuture { return p.checked }

func (p *stockPipeline) Close() error {
	p.end(raft.ErrPipelineShutdown)
	return nil
}

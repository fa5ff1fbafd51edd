package hashicorp

// Appends to and from servers of Hawser 0.1, which has no stream of messages. Each append is a call.

import (
	"github.com/hashicorp/raft"

	"hawser"
)

const (
	// appendCallsMax limits the appends that have arrived as calls and wait for Raft.
	appendCallsMax = 1024
	// callPartBytes is the size of the parts of an append that is sent as calls.
	callPartBytes = 4 << 20
)

// appendCall is a received append that waits for Raft.
type appendCall struct {
	request *hawser.Request
	charge  hawser.Charge
}

// appendWithCalls sends an append to a server that does not take messages. Returns the result of
// the last part, or of the first one that is not a success.
func (c *connection) appendWithCalls(request *raft.AppendEntriesRequest,
	response *raft.AppendEntriesResponse) error {
	for rest := *request; ; {
		part, isLast := cutPart(&rest, partBytes(c.transport.node, c.node, callPartBytes))
		var result raft.AppendEntriesResponse
		if err := c.call(appendEndpoint, hawser.Normal, &part, &result); err != nil {
			return err
		}
		if isLast || !result.Success {
			*response = result
			return nil
		}
	}
}

// enqueueAppendCall handles a call of appendEndpoint on the goroutine of the event loop.
func (t *Transport) enqueueAppendCall(r *hawser.Request) {
	charge, fits := t.node.Charge(r.From, appendGroup, len(r.Data))
	// Only the event loop adds to the queue.
	if !fits || len(t.appendCalls) == appendCallsMax {
		charge.Release()
		r.Fail(hawser.ServerError, errInboxFull.Error())
		return
	}
	t.appendCalls <- appendCall{r, charge}
}

// serveAppendCalls passes the appends that arrive as calls to Raft in their order, until Close.
func (t *Transport) serveAppendCalls() {
	for {
		select {
		case call := <-t.appendCalls:
			call.charge.Release()
			if r := call.request; t.admit(r) {
				request := &raft.AppendEntriesRequest{}
				result := t.serve(r, request, t.deliver)
				t.elections.finish(r.From, leaderTerm(request, result))
				t.members.seen.receiveAppend(request, result)
			}
		case <-t.open.Done():
			return
		}
	}
}

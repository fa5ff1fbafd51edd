package hashicorp

// Requests as Hawser's calls, at both ends.

import (
	"errors"
	"strings"

	"github.com/hashicorp/raft"

	"hawser"
)

// The names of the endpoints are sent on the wire and must not change.
const (
	helloEndpoint      = "hello" // See greeting.go.
	heartbeatEndpoint  = "heartbeat"
	voteEndpoint       = "vote"
	preVoteEndpoint    = "prevote"
	timeoutNowEndpoint = "timeout"
	snapshotEndpoint   = "install"
)

// joiningEndpoints are those that a server needs before it knows the caller. A server that joins has no
// configuration, one that lags can miss its leader, and the transport of a plain raft.NewRaft knows
// nobody after a restart. Each of them must follow that leader and be able to vote, or to succeed it.
// Raft decides on these requests, as with the stock transport, and no response has data of the log.
var joiningEndpoints = []string{helloEndpoint, heartbeatEndpoint, snapshotEndpoint,
	voteEndpoint, preVoteEndpoint, timeoutNowEndpoint}

// call sends a request and waits for the response.
func (c *connection) call(endpoint string, lane hawser.Lane, request, response any) error {
	write := func(to []byte) []byte { return encode(to, request) }
	t := c.transport
	call := t.node.GoAppend(c.node, endpoint, roomFor(request), write, lane, t.Timeout)
	select {
	case <-call.Done:
	case <-c.ended: // The call can wait for the next link, whose response would not count.
		return c.err()
	}
	if hasStatus(call.Err, hawser.NotSent) || isNotAdmitted(call.Err) {
		t.routes.lose(c.node, call.Err)
	}
	if call.Err != nil {
		return errorOfRaft(call.Err)
	}
	// After the loss of the link, the response can be that of another server.
	if err := c.err(); err != nil {
		return err
	}
	return decode(call.Response, response)
}

func isNotAdmitted(err error) bool {
	return err != nil && errorOfRaft(err).Error() == errNotAdmitted.Error()
}

func hasStatus(err error, status hawser.Status) bool {
	failed, ok := err.(*hawser.CallError)
	return ok && failed.Status == status
}

// notSent returns the error of a request that was not sent for a reason of the node.
func notSent(reason error) error {
	if reason == hawser.ErrStopped {
		return reason
	}
	return &hawser.CallError{
		Status: hawser.NotSent, Text: strings.TrimPrefix(reason.Error(), "hawser: ")}
}

// errorOfRaft returns an error of the other server with its own text, which Raft examines.
func errorOfRaft(err error) error {
	if hasStatus(err, hawser.ServerError) {
		return errors.New(err.(*hawser.CallError).Text)
	}
	return err
}

type endpointsByName = map[string]func(*hawser.Request)

// endpoints returns the functions that the event loop calls for requests. They must not block.
func (t *Transport) endpoints() endpointsByName {
	return endpointsByName{
		helloEndpoint:      t.greetBack,
		heartbeatEndpoint:  t.heartbeats.receive,
		voteEndpoint:       endpointFor[raft.RequestVoteRequest](t),
		preVoteEndpoint:    endpointFor[raft.RequestPreVoteRequest](t),
		timeoutNowEndpoint: endpointFor[raft.TimeoutNowRequest](t),
	}
}

// contentEndpoints is endpoints for the calls with content.
func (t *Transport) contentEndpoints() endpointsByName {
	return endpointsByName{snapshotEndpoint: t.receiveSnapshot}
}

// endpointFor returns an endpoint for a kind of request whose order does not matter.
func endpointFor[Command any](t *Transport) func(*hawser.Request) {
	return func(r *hawser.Request) {
		t.heartbeats.expectChange()
		t.snapshots.dropInterrupted()
		go func() {
			t.serve(r, new(Command), t.handleUnordered)
			// A heartbeat can have been accepted before Raft has handled the request.
			t.heartbeats.expectChange()
		}()
	}
}

// handleUnordered passes a RequestVote, RequestPreVote or TimeoutNow to Raft.
func (t *Transport) handleUnordered(rpc raft.RPC) {
	if offer, ok := rpc.Command.(*raft.TimeoutNowRequest); ok && !t.acceptOffer(offer) {
		rpc.Respond(nil, errOutdatedOffer)
	} else if t.elections != nil {
		t.elections.handle(rpc)
	} else {
		t.deliver(rpc)
	}
}

// admit is elections.admit for a call. It returns false if the call has failed.
func (t *Transport) admit(r *hawser.Request) bool {
	err := t.elections.admit(r.From)
	if err != nil {
		r.Fail(hawser.ServerError, err.Error())
	}
	return err == nil
}

// serve decodes a request into command, passes it to handle, and sends and returns the result.
func (t *Transport) serve(r *hawser.Request, command any, handle func(raft.RPC)) raft.RPCResponse {
	results := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: command, Reader: r.File, RespChan: results}
	if err := decode(r.Data, command); err != nil {
		rpc.Respond(nil, err)
	} else {
		handle(rpc)
	}
	result := t.withOwnID(t.keepPromise(command, t.await(results)))
	respond(r, result)
	return result
}

// deliver waits until the consumer has room for a request, or until Close.
func (t *Transport) deliver(rpc raft.RPC) {
	select {
	case t.consumer <- rpc:
	case <-t.open.Done():
	}
}

// await waits for Raft's response to a request, or until Close.
func (t *Transport) await(results <-chan raft.RPCResponse) raft.RPCResponse {
	select {
	case result := <-results:
		return result
	case <-t.open.Done():
		return raft.RPCResponse{Error: raft.ErrTransportShutdown}
	}
}

func respond(r *hawser.Request, result raft.RPCResponse) {
	if result.Error != nil {
		r.Fail(hawser.ServerError, result.Error.Error())
	} else {
		r.Respond(encode(make([]byte, 0, 128), result.Response))
	}
}

package hawser

// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"context"
	"fmt"
	"io"
	"time"
	"unsafe"
)

// Lane determines the priority of a call. Calls of one lane to one node arrive in order.
type Lane uint32

// The lanes. Urgent calls overtake the others. Bulk calls are for large requests that are not urgent.
const (
	Normal Lane = C.HAWSER_LANE_NORMAL
	Urgent Lane = C.HAWSER_LANE_URGENT
	Bulk   Lane = C.HAWSER_LANE_BULK
)

// Status explains how a call has failed.
type Status uint32

// The reasons for which a call fails.
const (
	RequestError     Status = C.HAWSER_CALL_REQUEST_ERROR
	ServerError      Status = C.HAWSER_CALL_SERVER_ERROR
	UnknownEndpoint  Status = C.HAWSER_CALL_UNKNOWN_ENDPOINT
	PermissionDenied Status = C.HAWSER_CALL_PERMISSION_DENIED
	Unavailable      Status = C.HAWSER_CALL_UNAVAILABLE // The call may have been executed.
	DeadlineExceeded Status = C.HAWSER_CALL_DEADLINE_EXCEEDED
	Cancelled        Status = C.HAWSER_CALL_CANCELLED
	NotSent          Status = C.HAWSER_CALL_NOT_SENT
)

// CallError is the error of a call that has failed.
type CallError struct {
	Status Status
	Text   string
}

func (e *CallError) Error() string {
	return fmt.Sprintf("hawser: the call failed (%v): %s", e.Status, e.Text)
}

func (s Status) String() string {
	names := []string{"ok", "request error", "server error", "unknown endpoint", "permission denied", "unavailable",
		"deadline exceeded", "cancelled", "not sent"}
	if s < Status(len(names)) {
		return names[s]
	}
	return fmt.Sprint("status ", uint32(s))
}

// Call is a call whose response may not have arrived.
type Call struct {
	Done     chan struct{} // Closed when the call has ended.
	Response []byte        // Valid after Done.
	Err      error         // Valid after Done.
	// Refusal is the error of SendEnvelope, such as ErrUnknownPeer, if the call was not sent for
	// that reason. Valid after Done.
	Refusal error
	// OtherNode is the node that was found at the peer's address, if the call was not sent for that
	// reason, and otherwise 0. Valid after Done.
	OtherNode uint64

	node *Node
	id   C.uint64_t
}

// Go sends a request and returns without waiting for the response. Without a timeout (0), the call
// waits as long as the peer is connected, and at most 60 s for a peer that is not. A negative
// timeout has already passed, and one of more than 49.7 days counts as 49.7 days. A request above
// the message_bytes_max of either node ends with NotSent.
func (n *Node) Go(node uint64, endpoint string, request []byte, lane Lane, timeout time.Duration) *Call {
	if err := checkRequest(endpoint, len(request)); err != nil {
		return n.refusedCall(err)
	}
	return n.GoAppend(node, endpoint, len(request), func(to []byte) []byte { return append(to, request...) }, lane, timeout)
}

// GoAppend is like Go, but saves a copy of the request: write appends it to an empty slice that has room for bytes.
// If bytes is negative or above 2 GiB less 512 KiB, the call ends with NotSent, and write is not called.
func (n *Node) GoAppend(node uint64, endpoint string, bytes int, write func([]byte) []byte, lane Lane, timeout time.Duration) *Call {
	if timeout < 0 {
		return n.refusedCall(errNegativeTimeout())
	}
	if bytes < 0 || bytes > highestMessageBytesMax {
		return n.refusedCall(notSentError("the size %d is negative or too large for a request", bytes))
	}
	if err := checkRequest(endpoint, 0); err != nil {
		return n.refusedCall(err)
	}
	begin := requestOffset(endpoint)
	b := newBuffer(begin + padded(bytes))
	defer b.free()
	request := write(b.bytes()[begin : begin : begin+bytes])
	if len(request) > bytes {
		return n.Go(node, endpoint, request, lane, timeout)
	}
	call, tag := n.newCall()
	header := b.addCall(node, tag, endpoint, request, lane, timeout)
	if err := b.send(n); err != nil {
		n.failCall(tag, err)
	}
	call.id = header.id
	return call
}

// newCall returns a call that waits for the response with the tag.
func (n *Node) newCall() (call *Call, tag uint64) {
	call = &Call{Done: make(chan struct{}), node: n}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lastTag++
	n.calls[n.lastTag] = call
	return call, n.lastTag
}

// requestOffset returns where the request begins in the record of a call.
func requestOffset(endpoint string) int {
	return int(unsafe.Sizeof(C.hawser_call{})) + padded(len(endpoint))
}

// addCall writes a call into an empty buffer.
func (b *buffer) addCall(node, tag uint64, endpoint string, request []byte, lane Lane,
	timeout time.Duration) *C.hawser_call {
	header := take[C.hawser_call](b)
	*header = C.hawser_call{
		tag: C.uint64_t(tag), timeout_ms: C.uint32_t(toMilliseconds(timeout)), lane: C.uint32_t(lane),
		endpoint_bytes: C.uint32_t(len(endpoint)), data_bytes: C.uint32_t(len(request)),
	}
	b.add([]byte(endpoint))
	b.add(request) // Does not copy what is already in its place.
	header.record = C.hawser_record{
		bytes: C.uint32_t(b.used), kind: C.HAWSER_CALL, node: C.uint64_t(node)}
	return header
}

// refusedCall returns a call that has ended without being sent.
func (n *Node) refusedCall(err error) *Call {
	call := &Call{Done: make(chan struct{}), Err: err, node: n}
	close(call.Done)
	return call
}

// Call sends a request and waits for the response, or until ctx has ended. It first waits for a
// connection: until the deadline of ctx, or for 60 s if there is none.
//
// The call fails with a *CallError if its link is lost, which happens after peer_silent_ms if the
// peer is frozen. Only ctx limits the wait for a connected peer that does not respond. A request
// above message_bytes_max, or an endpoint of more than 64 bytes, ends with NotSent.
func (n *Node) Call(ctx context.Context, node uint64, endpoint string, request []byte) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	var timeout time.Duration
	if deadline, ok := ctx.Deadline(); ok {
		if timeout = time.Until(deadline); timeout <= 0 {
			return nil, context.DeadlineExceeded
		}
	}
	call := n.Go(node, endpoint, request, Normal, timeout)
	select {
	case <-call.Done:
		return call.Response, call.Err
	case <-ctx.Done():
		call.Cancel()
		return nil, ctx.Err()
	}
}

// Cancel ends the call with the status Cancelled, unless it has already ended. The peer may still
// execute the call.
func (c *Call) Cancel() {
	if c.id != 0 {
		c.node.cancel(c.id)
	}
}

// cancel cancels a call or a transfer.
func (n *Node) cancel(id C.uint64_t) {
	b := newBuffer(int(unsafe.Sizeof(C.hawser_call{})))
	defer b.free()
	header := take[C.hawser_call](b)
	*header = C.hawser_call{id: id}
	header.record = C.hawser_record{kind: C.HAWSER_CANCEL}
	_ = b.send(n)
}

// takeCall returns the call that the caller must end, or nil if it has ended.
func (n *Node) takeCall(tag uint64) *Call {
	n.mu.Lock()
	defer n.mu.Unlock()
	call := n.calls[tag]
	delete(n.calls, tag)
	return call
}

func (n *Node) failCall(tag uint64, err error) {
	if call := n.takeCall(tag); call != nil {
		call.Err = err
		close(call.Done)
	}
}

// Request is a call of another node. Respond or Fail must be called once, by any goroutine.
type Request struct {
	From uint64
	Data []byte
	File io.ReadCloser // The content of the call, or nil. Respond and Fail close it.

	node *Node
	id   C.uint64_t
}

// Respond sends the response. If that is impossible, for example because the response exceeds
// message_bytes_max, the call ends with ServerError.
func (r *Request) Respond(response []byte) {
	if len(response) > highestMessageBytesMax {
		r.Fail(ServerError, "the response is larger than message_bytes_max")
	} else if err := r.end(C.HAWSER_CALL_OK, response); err != nil {
		r.Fail(ServerError, "the response cannot be sent: "+err.Error())
	}
}

// Fail responds with an error, and the first 256 bytes of text. A status other than RequestError,
// UnknownEndpoint and PermissionDenied reaches the caller as ServerError.
func (r *Request) Fail(status Status, text string) {
	if status != RequestError && status != UnknownEndpoint && status != PermissionDenied {
		status = ServerError
	}
	if len(text) > failureTextBytesMax {
		text = text[:failureTextBytesMax]
	}
	// The library refuses this only if the call already has a response, or the node has stopped.
	_ = r.end(C.uint32_t(status), []byte(text))
}

func (r *Request) end(status C.uint32_t, data []byte) error {
	if r.File != nil {
		defer r.File.Close()
	}
	b := newBuffer(int(unsafe.Sizeof(C.hawser_call{})) + padded(len(data)))
	defer b.free()
	header := take[C.hawser_call](b)
	*header = C.hawser_call{id: r.id, status: status, data_bytes: C.uint32_t(len(data))}
	header.record = C.hawser_record{kind: C.HAWSER_RESPONSE}
	b.add(data)
	return b.send(r.node)
}

package hashicorp

import (
	"bytes"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

// repeatTime is how long after an accepted heartbeat an equal one counts as a repetition. It is
// below every useful HeartbeatTimeout, so the server is still a follower of the same leader.
const repeatTime = 20 * time.Millisecond

// heartbeats passes received heartbeats to Raft. A transport has one.
//
// VerifyLeader sends heartbeats for each consistent read, so they can be as frequent as appends.
// Raft's handler blocks only if the term, the role or the leader changes: it then writes to the
// disk and notifies observers. A heartbeat that repeats the last one changes none of them, so the
// event loop handles it without a goroutine. This applies only if no code of the program can run, in
// EncodePeer or in a wrapper of the transport.
type heartbeats struct {
	transport *Transport
	handle    atomic.Pointer[func(raft.RPC)] // Points to nil if the consumer gets heartbeats.
	results   chan raft.RPCResponse          // Only the event loop uses it.

	mu       sync.Mutex
	encoded  []byte // The last heartbeat that Raft has accepted.
	request  *raft.AppendEntriesRequest
	accepted time.Time
}

func (h *heartbeats) init(t *Transport) {
	h.transport = t
	h.handle.Store(new(func(raft.RPC)))
	h.results = make(chan raft.RPCResponse, 1)
}

func isHeartbeat(request *raft.AppendEntriesRequest) bool {
	return len(request.Entries) == 0 && request.LeaderCommitIndex == 0 &&
		request.PrevLogEntry == 0 && request.PrevLogTerm == 0
}

// receive handles a call on the goroutine of the event loop.
func (h *heartbeats) receive(r *hawser.Request) {
	t := h.transport
	if !t.admit(r) {
		return
	}
	t.snapshots.dropInterrupted()
	handle := *h.handle.Load()
	request := h.repeated(r.Data)
	if handle == nil || request == nil || t.handlerRunsProgram() {
		go h.serve(r, handle)
		return
	}
	handle(raft.RPC{Command: request, RespChan: h.results})
	select {
	case result := <-h.results:
		result = t.keepPromise(request, result)
		respond(r, result)
		h.remember(r.Data, request, result)
		t.elections.finish(r.From, leaderTerm(request, result))
	default:
		// The handler responds later, or never if Raft has shut down.
		results := h.results
		h.results = make(chan raft.RPCResponse, 1)
		go func() {
			result := t.keepPromise(request, t.await(results))
			respond(r, result)
			t.elections.finish(r.From, leaderTerm(request, result))
		}()
	}
}

// handlerRunsProgram returns true if the handler for heartbeats can run code of the program.
func (t *Transport) handlerRunsProgram() bool {
	own := t.own.Load()
	return own == nil || own.isWrapped || t.ServerAddressProvider != nil || t.hasSecondPort()
}

// serve handles a heartbeat on a goroutine that can block.
func (h *heartbeats) serve(r *hawser.Request, handle func(raft.RPC)) {
	if handle == nil {
		handle = h.transport.deliver
	}
	request := &raft.AppendEntriesRequest{}
	result := h.transport.serve(r, request, handle)
	h.remember(r.Data, request, result)
	h.transport.elections.finish(r.From, leaderTerm(request, result))
}

// repeated returns the decoded heartbeat if it repeats the last one, and otherwise nil.
func (h *heartbeats) repeated(encoded []byte) *raft.AppendEntriesRequest {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Since(h.accepted) > repeatTime || !bytes.Equal(encoded, h.encoded) {
		return nil
	}
	return h.request
}

func (h *heartbeats) remember(encoded []byte, request *raft.AppendEntriesRequest,
	result raft.RPCResponse) {
	response, _ := result.Response.(*raft.AppendEntriesResponse)
	if result.Error != nil || response == nil || !response.Success || !isHeartbeat(request) {
		h.expectChange()
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.encoded = encoded
	h.request = request
	h.accepted = time.Now()
}

// expectChange makes the next heartbeat use a goroutine, because Raft's state can be changing.
func (h *heartbeats) expectChange() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.request = nil
}

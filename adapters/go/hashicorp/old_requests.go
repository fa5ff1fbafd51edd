package hashicorp

// The requests that the old transport receives. They pass the same checks as those over Hawser, so
// that neither a fast election nor a vote can fall into the lease of a leader.

import (
	"io"

	"github.com/hashicorp/raft"
)

// forwardOldRequests passes the requests of the old transport to Raft, until Close. That transport
// waits for each response before it reads the next request of a connection.
func (t *Transport) forwardOldRequests() {
	requests := t.beside.old.Consumer()
	for {
		select {
		case rpc, ok := <-requests:
			if !ok {
				return
			}
			t.serveOld(rpc, t.deliver)
		case <-t.open.Done():
			return
		}
	}
}

// serveOld passes a request to handle, and responds later.
func (t *Transport) serveOld(rpc raft.RPC, handle func(raft.RPC)) {
	if own := t.own.Load(); own != nil && own.id == raft.ServerID(headerOf(rpc.Command).ID) {
		go refuseOld(rpc, errOwnRequest) // A leader would step down for its own heartbeat.
		return
	}
	t.heartbeats.expectChange()
	request, isAppend := rpc.Command.(*raft.AppendEntriesRequest)
	hasHeartbeat := isAppend && isHeartbeat(request)
	if hasHeartbeat {
		t.dialOrder.onHeartbeat(anyLeader)
	}
	if node := t.linkedSender(rpc.Command); node != 0 {
		t.serveLinkedHeartbeat(rpc, node, handle)
		return
	}
	t.members.contacts.note(raft.ServerID(headerOf(rpc.Command).ID), nil)
	// The sender of a snapshot sends its heartbeats this way until its link is back.
	if !hasHeartbeat {
		t.snapshots.dropInterrupted()
	}
	switch request := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		t.serveOldLeader(rpc, request.Term, handle)
	case *raft.InstallSnapshotRequest:
		t.serveOldLeader(rpc, request.Term, handle)
	default:
		go t.serveOldUnordered(rpc)
	}
}

// serveOldLeader is serveOld for an append, a heartbeat or a snapshot. The server promises nothing
// with its response, because a lease counts only the servers with a link.
func (t *Transport) serveOldLeader(rpc raft.RPC, term uint64, handle func(raft.RPC)) {
	if err := t.elections.admitOld(term); err != nil {
		go refuseOld(rpc, err)
		return
	}
	results := make(chan raft.RPCResponse, 1)
	handle(raft.RPC{Command: rpc.Command, Reader: rpc.Reader, RespChan: results})
	go func() {
		result := t.withOwnID(t.await(results))
		t.respondOld(rpc, result)
		switch request := rpc.Command.(type) {
		case *raft.AppendEntriesRequest:
			t.elections.finishOld(term, leaderTerm(request, result))
			t.members.seen.receiveAppend(request, result)
		case *raft.InstallSnapshotRequest:
			t.elections.finishOld(term, 0)
			t.members.seen.receiveSnapshot(request, result)
		}
	}()
}

func refuseOld(rpc raft.RPC, reason error) {
	if rpc.Reader != nil { // The old transport would take the rest for the next request.
		_, _ = io.Copy(io.Discard, rpc.Reader)
	}
	rpc.Respond(nil, reason)
}

// serveOldUnordered is serveOld for a RequestVote, RequestPreVote or TimeoutNow. The vote waits for a
// lease even in a transfer of the leadership, because a server without Hawser accepts an outdated offer.
func (t *Transport) serveOldUnordered(rpc raft.RPC) {
	results := make(chan raft.RPCResponse, 1)
	t.handleUnordered(raft.RPC{Command: rpc.Command, RespChan: results})
	result := t.await(results)
	if _, isVote := rpc.Command.(*raft.RequestVoteRequest); isVote {
		result = t.keepPromise(&raft.RequestVoteRequest{}, result)
	}
	t.respondOld(rpc, result)
}

// respondOld does nothing after Close, because Raft can still be reading from the connection.
func (t *Transport) respondOld(rpc raft.RPC, result raft.RPCResponse) {
	t.heartbeats.expectChange()
	if t.open.Err() == nil {
		rpc.Respond(result.Response, result.Error)
	}
}

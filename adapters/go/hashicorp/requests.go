package hashicorp

// The methods of raft.Transport that make requests. Each one finds the connection to the server,
// or uses the old transport of NewOver or NewBeside.

import (
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

// errUseOldTransport is the result of connect for a server that only the old transport reaches.
var errUseOldTransport = errors.New("hawser: the server is not connected")

// connect returns the connection to a server. Waits for it unless the old transport is to be used.
func (t *Transport) connect(id raft.ServerID, to raft.ServerAddress) (*connection, error) {
	if t.open.Err() != nil {
		return nil, hawser.ErrStopped
	}
	if t.lacksAttach() {
		return nil, errNotAttached
	}
	to = t.providedAddress(id, to)
	address := t.hawserAddress(to)
	if t.layer.lacksHawser(address) {
		return nil, errUseOldTransport
	}
	r := t.routes.find(id, address, t.Timeout)
	var usesOld <-chan struct{}
	switch {
	case r.isUsable():
	case t.layer != nil:
		usesOld = t.layer.probes.usesOld(address)
	case address != string(to):
		return nil, errUseOldTransport
	}
	select {
	case <-r.done:
		return r.connection, r.err
	case <-usesOld:
		return nil, errUseOldTransport
	}
}

// AppendEntriesPipeline implements raft.Transport.
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress,
) (raft.AppendPipeline, error) {
	c, err := t.connect(id, to)
	switch {
	case err == errUseOldTransport:
		return t.openOldPipeline(id, to)
	case err != nil:
		return nil, err
	case !c.takesMessages.Load():
		return nil, raft.ErrPipelineReplicationNotSupported
	}
	if err := c.checkServer(id); err != nil {
		return nil, err
	}
	return newPipeline(t, c.openStream()), nil
}

// AppendEntries implements raft.Transport.
func (t *Transport) AppendEntries(id raft.ServerID, to raft.ServerAddress,
	request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) error {
	t.members.seen.sendAppend(request)
	c, err := t.connect(id, to)
	switch {
	case err == errUseOldTransport:
		return t.beside.old.AppendEntries(id, to, request, response)
	case err != nil:
		return err
	}
	sent := time.Now()
	err = c.checkResponse(id, &response.RPCHeader, c.appendEntries(request, response))
	// Only a heartbeat delays a vote. For other appends, Raft refuses the vote, but not to a server
	// without Hawser that has accepted an outdated offer of the leadership.
	if err == nil && response.Success && (t.layer == nil || isHeartbeat(request)) {
		t.lease.renew(id, request.Term, sent)
	}
	return err
}

func (c *connection) appendEntries(request *raft.AppendEntriesRequest,
	response *raft.AppendEntriesResponse) error {
	switch {
	case isHeartbeat(request):
		return c.call(heartbeatEndpoint, hawser.Urgent, request, response)
	case !c.takesMessages.Load():
		return c.appendWithCalls(request, response)
	}
	f := newFuture(request, response, nil)
	c.openStream().send(f)
	return f.Error()
}

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(id raft.ServerID, to raft.ServerAddress,
	request *raft.RequestVoteRequest, response *raft.RequestVoteResponse) error {
	t.heartbeats.expectChange()
	if err := t.delayVote(request); err != nil {
		return err
	}
	c, err := t.connect(id, to)
	switch {
	case err == errUseOldTransport:
		return t.beside.old.RequestVote(id, to, t.elections.outgoing(request), response)
	case err != nil:
		return err
	}
	err = c.call(voteEndpoint, hawser.Urgent, t.elections.outgoing(request), response)
	return c.checkResponse(id, &response.RPCHeader, err)
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress,
	request *raft.RequestPreVoteRequest, response *raft.RequestPreVoteResponse) error {
	t.heartbeats.expectChange()
	c, err := t.connect(id, to)
	switch {
	case err == errUseOldTransport:
		return t.beside.requestPreVote(id, to, request, response)
	case err != nil:
		return err
	}
	err = c.call(preVoteEndpoint, hawser.Urgent, request, response)
	return c.checkResponse(id, &response.RPCHeader, err)
}

// TimeoutNow implements raft.Transport.
func (t *Transport) TimeoutNow(id raft.ServerID, to raft.ServerAddress,
	request *raft.TimeoutNowRequest, response *raft.TimeoutNowResponse) error {
	t.lease.giveUp(t.raft.Load())
	defer t.lease.giveUp(t.raft.Load()) // The request can wait until a later term.
	c, err := t.connect(id, to)
	switch {
	case err == errUseOldTransport:
		return t.beside.old.TimeoutNow(id, to, request, response)
	case err != nil:
		return err
	}
	return c.call(timeoutNowEndpoint, hawser.Urgent, request, response)
}

// InstallSnapshot implements raft.Transport.
func (t *Transport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress,
	request *raft.InstallSnapshotRequest, response *raft.InstallSnapshotResponse,
	data io.Reader) error {
	t.members.seen.sendSnapshot(request)
	c, err := t.connect(id, to)
	switch {
	case err == errUseOldTransport:
		return t.beside.old.InstallSnapshot(id, to, request, response, data)
	case err != nil:
		return errorOfSnapshot(err)
	}
	return c.checkResponse(id, &response.RPCHeader, c.installSnapshot(request, response, data))
}

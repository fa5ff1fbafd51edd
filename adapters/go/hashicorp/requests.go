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

// connect returns the connection to a server. It waits only if the old transport cannot reach the server.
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
	r := t.routes.find(serverAt{id, address}, t.Timeout)
	if !r.isUsable() && (address != string(to) || t.layer.hasStockPort(address)) {
		return nil, errUseOldTransport
	}
	<-r.done
	return r.connection, r.err
}

// expectsRoute returns true with NewOver if nothing is known that keeps a server from getting a route.
func (t *Transport) expectsRoute(id raft.ServerID, to raft.ServerAddress) bool {
	server := t.locate(id, to)
	return t.layer != nil && !t.layer.lacksHawser(server.address) && t.routes.missesOf(server).pause == 0
}

// locate returns a server of Raft's configuration with the address of its Hawser.
func (t *Transport) locate(id raft.ServerID, to raft.ServerAddress) serverAt {
	return serverAt{id, t.hawserAddress(t.providedAddress(id, to))}
}

// AppendEntriesPipeline implements raft.Transport.
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress,
) (raft.AppendPipeline, error) {
	c, err := t.connect(id, to)
	switch {
	case err == errUseOldTransport:
		return t.openStockPipeline(id, to)
	case err != nil:
		return nil, err
	}
	return newPipeline(t, c.openStream(), id), nil
}

// AppendEntries implements raft.Transport.
func (t *Transport) AppendEntries(id raft.ServerID, to raft.ServerAddress,
	request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) error {
	t.members.seen.sendAppend(request)
	if isHeartbeat(request) {
		heartbeat := t.confirmations.number(request.Term)
		err := t.sendHeartbeat(id, to, request, response)
		if err == nil && response.Success {
			t.confirmations.add(id, heartbeat)
		}
		return err
	}
	c, err := t.connect(id, to)
	switch {
	case err == errUseOldTransport:
		return overStock(t, raft.Transport.AppendEntries, (*connection).appendEntries, id, to, request, response)
	case err != nil:
		return err
	}
	return c.checkResponse(id, &response.RPCHeader, c.appendEntries(request, response))
}

// sendHeartbeat renews the lease if the server has a link. Only a heartbeat delays a vote.
func (t *Transport) sendHeartbeat(id raft.ServerID, to raft.ServerAddress,
	request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) error {
	c, err := t.connect(id, to)
	switch {
	case err == errUseOldTransport:
		return overStock(t, t.stockHeartbeat, (*connection).appendEntries, id, to, request, response)
	case err != nil:
		return err
	}
	sent := time.Now()
	promise, err := c.heartbeat(id, to, request, response)
	if err == nil && response.Success {
		t.lease.renew(id, request.Term, sent, promise)
	}
	return err
}

func (c *connection) appendEntries(request *raft.AppendEntriesRequest,
	response *raft.AppendEntriesResponse) error {
	if isHeartbeat(request) {
		return c.call(heartbeatEndpoint, hawser.Urgent, request, response)
	}
	f := newFuture(request, response, nil)
	c.openStream().send(f)
	return f.Error()
}

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(id raft.ServerID, to raft.ServerAddress,
	request *raft.RequestVoteRequest, response *raft.RequestVoteResponse) error {
	t.heartbeats.expectChange()
	request = t.voteToSend(request)
	if err := t.delayVote(request); err != nil {
		return err
	}
	c, err := t.connect(id, to)
	switch {
	// Over the stock transport, the vote of a transfer would wait for the lease.
	case err == errUseOldTransport, err == nil && !request.LeadershipTransfer && c.delaysVote():
		return overStock(t, raft.Transport.RequestVote, (*connection).requestVote, id, to, request, response)
	case err != nil:
		return err
	}
	return overLink(c, (*connection).requestVote, id, request, response)
}

func (c *connection) requestVote(request *raft.RequestVoteRequest,
	response *raft.RequestVoteResponse) error {
	return c.call(voteEndpoint, hawser.Urgent, request, response)
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress,
	request *raft.RequestPreVoteRequest, response *raft.RequestPreVoteResponse) error {
	t.heartbeats.expectChange()
	c, err := t.connect(id, to)
	switch {
	case err == errUseOldTransport, err == nil && c.delaysVote():
		return overStock(t, requestPreVote, (*connection).requestPreVote, id, to, request, response)
	case err != nil:
		return err
	}
	return overLink(c, (*connection).requestPreVote, id, request, response)
}

func (c *connection) requestPreVote(request *raft.RequestPreVoteRequest,
	response *raft.RequestPreVoteResponse) error {
	return c.call(preVoteEndpoint, hawser.Urgent, request, response)
}

// TimeoutNow implements raft.Transport.
func (t *Transport) TimeoutNow(id raft.ServerID, to raft.ServerAddress,
	request *raft.TimeoutNowRequest, response *raft.TimeoutNowResponse) error {
	request = t.makeOffer(request)
	defer t.lease.giveUp(t.raft.Load()) // The request can wait until a later term.
	c, err := t.connect(id, to)
	switch {
	case err == errUseOldTransport:
		return overStock(t, raft.Transport.TimeoutNow, (*connection).timeoutNow, id, to, request, response)
	case err != nil:
		return err
	}
	return c.timeoutNow(request, response)
}

func (c *connection) timeoutNow(request *raft.TimeoutNowRequest,
	response *raft.TimeoutNowResponse) error {
	return c.call(timeoutNowEndpoint, hawser.Urgent, request, response)
}

// InstallSnapshot implements raft.Transport.
func (t *Transport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress,
	request *raft.InstallSnapshotRequest, response *raft.InstallSnapshotResponse,
	data io.Reader) error {
	t.members.seen.sendSnapshot(request)
	if t.expectsRoute(id, to) { // No timer runs for a snapshot, and over a link it can be resumed.
		<-t.routes.find(t.locate(id, to), t.Timeout).done
	}
	c, err := t.connect(id, to)
	if err == nil || err == errUseOldTransport {
		err = t.identify(c, id, to, request)
	}
	if err == nil && c == nil { // The response can have come over a new link, and then names only its server.
		if c, _ = t.connect(id, to); c != nil {
			err = t.identify(c, id, to, request)
		}
	}
	if err != nil {
		return errorOfSnapshot(err)
	}
	if c == nil {
		err = t.clientFor(id).InstallSnapshot(id, to, request, response, data)
		return t.checkStockResponse(id, response, err)
	}
	return c.checkResponse(id, &response.RPCHeader, c.installSnapshot(request, response, data))
}

// identify returns an error if a snapshot would reach another server, over c or else over the old
// transport. Raft's response to a snapshot has no id, so an unknown server first gets a heartbeat.
func (t *Transport) identify(c *connection, id raft.ServerID, to raft.ServerAddress,
	snapshot *raft.InstallSnapshotRequest) error {
	if id == "" || len(snapshot.ID) == 0 {
		return nil
	}
	heartbeat := &raft.AppendEntriesRequest{RPCHeader: snapshot.RPCHeader, Term: snapshot.Term}
	//lint:ignore SA1019 Older versions of hashicorp/raft read this field.
	heartbeat.Leader = snapshot.Leader
	var response raft.AppendEntriesResponse
	switch {
	case c == nil:
		return overStock(t, raft.Transport.AppendEntries, (*connection).appendEntries, id, to, heartbeat, &response)
	case c.server.get() == nil:
		return c.checkResponse(id, &response.RPCHeader, c.appendEntries(heartbeat, &response))
	}
	return checkResponder(id, c.server.get())
}

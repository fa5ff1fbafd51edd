package hashicorp

// Between two servers of NewOver, heartbeats take the stock transport although there is a link. They
// could not overtake the entries that the link's TCP connection already holds.
//
// The stock transport does not know which process is at the other end. So the heartbeat names the node
// of its sender, and the response has the promise on which a lease relies. Each is a note after a
// field that Raft does not read.

import (
	"bytes"
	"strconv"
	"time"

	"github.com/hashicorp/raft"
)

// The marks begin the notes. They are sent on the wire and must not change.
const (
	nodeMark    = "\x00node="    // After the Leader of a heartbeat.
	promiseMark = "\x00promise=" // After the Addr of its response, in nanoseconds.
)

// stockPause is how long heartbeats take the link after one has failed over the stock transport.
const stockPause = 3 * time.Second

// withNote returns a copy of a field that ends with a mark and a number.
func withNote(field []byte, mark string, number uint64) []byte {
	const digitsMax = 20
	noted := make([]byte, 0, len(field)+len(mark)+digitsMax)
	return strconv.AppendUint(append(append(noted, field...), mark...), number, 10)
}

// cutNote removes the note from a field, and returns its number, or 0 if there is none.
func cutNote(field *[]byte, mark string) uint64 {
	rest, note, hasNote := bytes.Cut(*field, []byte(mark))
	if !hasNote {
		return 0
	}
	*field = rest
	number, _ := strconv.ParseUint(string(note), 10, 64)
	return number
}

// hasStockPath returns true if both servers use NewOver.
func (c *connection) hasStockPath() bool {
	return c.transport.layer != nil && c.greeting.Load().takesStockHeartbeats
}

// heartbeat sends a heartbeat to a server with a link. It returns for how long the server withholds
// its vote if it has accepted the heartbeat.
func (c *connection) heartbeat(id raft.ServerID, to raft.ServerAddress,
	request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) (time.Duration, error) {
	t := c.transport
	if failed := c.stockFailed.Load(); c.hasStockPath() && (failed == nil || time.Since(*failed) > stockPause) {
		noted := *request
		//lint:ignore SA1019 Raft reads this field only if Addr is empty.
		noted.Leader = withNote(noted.Leader, nodeMark, t.nodeID)
		err := overStock(t, t.stockHeartbeat, (*connection).repeatHeartbeat, id, to, &noted, response)
		return time.Duration(cutNote(&response.Addr, promiseMark)), err
	}
	return c.promise(), c.checkResponse(id, &response.RPCHeader, c.appendEntries(request, response))
}

// stockHeartbeat is the stockMethod for a heartbeat.
func (t *Transport) stockHeartbeat(stock raft.Transport, id raft.ServerID, to raft.ServerAddress,
	request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) error {
	err := stock.AppendEntries(id, to, request, response)
	if err != nil && t.dialOrder.awaits(id) { // The pooled connection has probably ended with the link.
		err = stock.AppendEntries(id, to, request, response)
	}
	if err == nil {
		t.dialOrder.onHeartbeat(id)
	}
	return err
}

// repeatHeartbeat is the linkMethod for a heartbeat with a note. The response gets its note here.
func (c *connection) repeatHeartbeat(request *raft.AppendEntriesRequest,
	response *raft.AppendEntriesResponse) error {
	now := time.Now()
	c.stockFailed.Store(&now)
	//lint:ignore SA1019 Raft reads this field only if Addr is empty.
	cutNote(&request.Leader, nodeMark)
	err := c.appendEntries(request, response)
	response.Addr = withNote(response.Addr, promiseMark, uint64(c.promise()))
	return err
}

// linkedSender removes the note from a request of the stock transport. It returns the node that has
// sent a heartbeat if that node has a link, and otherwise 0.
func (t *Transport) linkedSender(command any) uint64 {
	request, isAppend := command.(*raft.AppendEntriesRequest)
	if !isAppend || !isHeartbeat(request) {
		return 0
	}
	//lint:ignore SA1019 Raft reads this field only if Addr is empty.
	node := cutNote(&request.Leader, nodeMark)
	if _, isLinked := t.peers.connected.Load(node); !isLinked {
		return 0
	}
	return node
}

// serveLinkedHeartbeat is serveOld for a heartbeat that counts like one over the link of a node.
func (t *Transport) serveLinkedHeartbeat(rpc raft.RPC, node uint64, handle func(raft.RPC)) {
	if err := t.elections.admit(node); err != nil {
		rpc.Respond(nil, err)
		return
	}
	t.snapshots.dropInterrupted()
	request, results := rpc.Command.(*raft.AppendEntriesRequest), make(chan raft.RPCResponse, 1)
	handle(raft.RPC{Command: request, RespChan: results})
	finish := func() {
		result := t.keepPromise(request, t.await(results))
		t.respondOld(rpc, t.withPromise(result))
		t.elections.finish(node, leaderTerm(request, result))
	}
	if len(results) > 0 {
		finish()
	} else {
		go finish()
	}
}

// withPromise adds the note to a result of keepPromise.
func (t *Transport) withPromise(result raft.RPCResponse) raft.RPCResponse {
	response, _ := result.Response.(*raft.AppendEntriesResponse)
	if own := t.own.Load(); own != nil && response != nil {
		noted := *response
		noted.Addr = withNote(noted.Addr, promiseMark, uint64(own.promise))
		result.Response = &noted
	}
	return result
}

// delaysVote returns true if a request for a vote should take the stock transport, because it could
// wait behind the appends of this server's last term.
func (c *connection) delaysVote() bool {
	s := c.transport.routes.streamTo(c.node)
	return c.hasStockPath() && s != nil && s.hasFlight()
}

package hashicorp

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

const (
	// batchEntriesMax is the highest MaxAppendEntries that Raft accepts.
	batchEntriesMax = 1024
	// inboxBytesMax limits what waits for Raft. One leader alone stays far below it.
	inboxBytesMax = 4 * flightBytesMax
	// drainPause is the time between two attempts to send during a drain.
	drainPause = 100 * time.Millisecond
)

var (
	errInboxFull      = errors.New("too many appends wait for Raft")
	errAppendsDropped = errors.New("the server has dropped appends while their leader was silent")
	errUnknownStream  = errors.New("hawser: the beginning of the stream of appends was lost")
)

// inbox has the appends that arrive as messages, and gives Raft one request at a time. It joins the
// appends that arrive meanwhile, so that they need one write to the log. Otherwise, a deep pipeline
// would cost an fsync for each small append. A transport has one inbox.
type inbox struct {
	transport *Transport
	origins   map[uint64]*origin    // By node. Only the event loop uses it.
	results   chan raft.RPCResponse // Gets Raft's response to current.

	mu           sync.Mutex
	current      *batch // Raft has it.
	waiting      []*batch
	waitingBytes int
	foreign      foreignEntries
}

// origin is the stream of a leader, for as long as its appends have the same header.
type origin struct {
	node      uint64
	stream    uint64
	term      uint64 // Of the last append. Only the event loop uses it.
	header    *appendHeader
	responded *raft.RPCHeader // Of the last whole response. Only sendResponses uses it.
}

// batch is a request to Raft that consists of consecutive appends.
type batch struct {
	request raft.AppendEntriesRequest
	origin  *origin
	appends uint64
	bytes   int
	charges []hawser.Charge
	// A batch that has reached bytesMax gets no further appends. With more than the server's
	// flightBytes, it would wait for parts that the leader sends only after a response.
	bytesMax int
	end      uint64 // The index at which the last append ends.
	endTerm  uint64

	firstEntry [1]*raft.Log // The memory of request.Entries, unless there are more.

	leaderCommit uint64      // Above that of request while the last append lacks parts.
	restTimer    *time.Timer // Ends the wait for these parts. Nil before the wait.
	isOverdue    bool        // restTimer has expired.
}

func (in *inbox) init(t *Transport) {
	in.transport = t
	in.origins = map[uint64]*origin{}
	in.results = make(chan raft.RPCResponse, 1)
}

// receive handles a MsgApp on the goroutine of the event loop.
func (in *inbox) receive(node uint64, m *hawser.Message) {
	if err := in.add(node, m); err != nil {
		in.forget(node)
		in.failStream(node, m.From, m.Term, err)
	}
}

// failStream makes all appends of a stream fail at its leader.
func (in *inbox) failStream(node, stream, term uint64, reason error) {
	in.send(node, failureOf(stream, term, reason))
}

func failureOf(stream, term uint64, reason error) *hawser.Message {
	failure := &hawser.Message{Type: msgAppResp, To: stream, Term: term}
	putOutcome(failure, outcome{err: reason})
	return failure
}

// onLost notifies a leader of lost responses, on the goroutine of the event loop. If another link has
// taken over, the leader would wait for them until its timeout.
func (in *inbox) onLost(node, group, _ uint64, _ hawser.LossReason) {
	if from := in.origins[node]; from != nil && group == appendGroup {
		in.failStream(node, from.stream, from.term, errResponseLost)
	}
}

// forget ends the stream of a node, on the goroutine of the event loop.
func (in *inbox) forget(node uint64) {
	delete(in.origins, node)
	in.dropAppendsOf(node)
}

func (in *inbox) add(node uint64, m *hawser.Message) error {
	if !in.transport.admission.admits(node) {
		return errNotAdmitted
	}
	header, entries, err := decodeAppend(m)
	if err != nil {
		return err
	}
	from := in.originOf(node, m.From, header)
	if from == nil {
		return errUnknownStream
	}
	from.term = m.Term
	in.mu.Lock()
	defer in.mu.Unlock()
	bytes := entryOverheadBytes
	for i := range entries {
		bytes += sizeOfEntry(&entries[i])
	}
	charge, fits := in.charge(node, bytes)
	if !fits {
		return errInboxFull
	}
	if len(in.waiting) == 0 || !in.waiting[len(in.waiting)-1].canJoin(from, m) {
		b := newBatch(from, m, in.transport.flightBytes)
		if err = in.transport.elections.admit(node); err != nil {
			charge.Release()
			return err
		}
		in.waiting = append(in.waiting, b)
		in.waitingBytes += from.header.size()
	}
	in.waiting[len(in.waiting)-1].join(entries, m, bytes, charge)
	in.waitingBytes += bytes
	in.passOn()
	return nil
}

// charge counts an append of a node for memory_bytes_max if it must wait for Raft. Returns false if
// it must be refused. Requires the lock.
//
// One leader alone can exceed its share, because the flightBytes of this server limit it. It would
// repeat a refused append from its first part.
func (in *inbox) charge(node uint64, bytes int) (hawser.Charge, bool) {
	if isFull := in.waitingBytes >= inboxBytesMax; isFull || in.current == nil && len(in.waiting) == 0 {
		return hawser.Charge{}, !isFull
	}
	charge, fits := in.transport.node.Charge(node, appendGroup, bytes)
	isOfOther := func(b *batch) bool { return b.origin.node != node }
	return charge, fits || !slices.ContainsFunc(in.waiting, isOfOther)
}

// originOf returns the origin of an append, or nil if its stream has not sent a header.
func (in *inbox) originOf(node, stream uint64, header *appendHeader) *origin {
	known := in.origins[node]
	isKnown := known != nil && known.stream == stream
	if isKnown && (header == nil || header.equals(known.header)) {
		return known
	}
	if header == nil {
		return nil
	}
	if !isKnown {
		in.dropAppendsOf(node)
	}
	in.origins[node] = &origin{node: node, stream: stream, header: header}
	return in.origins[node]
}

// dropAppendsOf drops the waiting appends of a node that has started another stream, or is gone or
// silent. Raft would take each of them for a contact with its leader, and delay the election.
// Returns the last dropped batch, or nil.
func (in *inbox) dropAppendsOf(node uint64) (last *batch) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.waiting = slices.DeleteFunc(in.waiting, func(b *batch) bool {
		if b.origin.node == node {
			in.endWait(b)
			in.transport.elections.finish(node, 0)
			last = b
		}
		return b.origin.node == node
	})
	return last
}

// refuseAppendsOf is dropAppendsOf for a node that can go on, and would wait for the responses.
func (in *inbox) refuseAppendsOf(node uint64) {
	if b := in.dropAppendsOf(node); b != nil {
		in.failStream(node, b.origin.stream, b.request.Term, errAppendsDropped)
	}
}

// endWait frees what a batch has needed while it waited. Requires the lock.
func (in *inbox) endWait(b *batch) {
	in.waitingBytes -= b.bytes
	for _, charge := range b.charges {
		charge.Release()
	}
	if b.restTimer != nil {
		b.restTimer.Stop()
	}
}

// passOn gives Raft the next batch unless it has one. Requires the lock, and never blocks.
func (in *inbox) passOn() {
	if in.current != nil || len(in.waiting) == 0 {
		return
	}
	next := in.waiting[0]
	if !in.foreign.canFollow(next.request.Term, next.end) {
		next.request.LeaderCommitIndex = next.leaderCommit
	}
	if len(in.waiting) == 1 && next.needsRest() {
		in.limitWait(next)
		return
	}
	in.endWait(next)
	in.current = next
	in.waiting = slices.Delete(in.waiting, 0, 1)
	rpc := raft.RPC{Command: &in.current.request, RespChan: in.results}
	select {
	case in.transport.consumer <- rpc:
	default:
		go in.transport.deliver(rpc)
	}
}

// limitWait makes a batch go to Raft without its other parts if they take so long that the leader
// could give up, and repeat the append with the same result. Requires the lock.
func (in *inbox) limitWait(b *batch) {
	if b.restTimer != nil {
		return
	}
	b.restTimer = time.AfterFunc(cmp.Or(in.transport.Timeout, defaultTimeout)/2, func() {
		in.mu.Lock()
		defer in.mu.Unlock()
		b.isOverdue = true
		if in.transport.open.Err() == nil {
			in.passOn()
		}
	})
}

// sendResponses sends one MsgAppResp for each batch, until Close.
func (in *inbox) sendResponses() {
	for {
		result := in.transport.await(in.results)
		if in.transport.open.Err() != nil {
			// Raft must get no further batch, because it would wait for room for its response.
			return
		}
		in.mu.Lock()
		handled := in.current
		in.current = nil
		if handled != nil {
			in.foreign.learn(&handled.request, result)
		}
		in.passOn()
		in.mu.Unlock()
		if handled != nil {
			response := handled.responseFor(result)
			in.send(handled.origin.node, &response)
			in.transport.elections.finish(handled.origin.node, leaderTerm(&handled.request, result))
			in.transport.members.seen.receiveAppend(&handled.request, result)
		}
	}
}

// send ignores errors other than a drain, because the leader notices that a response is missing.
func (in *inbox) send(node uint64, response *hawser.Message) {
	envelope := hawser.Envelope{Node: node, Group: appendGroup, Message: *response}
	if in.transport.node.SendEnvelope(&envelope) == hawser.ErrDrained {
		go in.sendAfterDrain(node, failureOf(response.To, response.Term, errResponseLost))
	}
}

// sendAfterDrain ends the wait of a leader if the operator resumes the stream before its link closes.
func (in *inbox) sendAfterDrain(node uint64, failure *hawser.Message) {
	envelope := hawser.Envelope{Node: node, Group: appendGroup, Message: *failure}
	for t := in.transport; t.sleep(drainPause) && t.node.Connected(node); {
		if t.node.SendEnvelope(&envelope) != hawser.ErrDrained {
			return
		}
	}
}

// newBatch returns an empty batch that begins where an append begins.
func newBatch(from *origin, m *hawser.Message, bytesMax int) *batch {
	b := &batch{
		request: raft.AppendEntriesRequest{
			RPCHeader: from.header.RPCHeader,
			//lint:ignore SA1019 Older versions of hashicorp/raft read this field.
			Leader:       from.header.leader,
			Term:         m.Term,
			PrevLogEntry: m.Index,
			PrevLogTerm:  m.LogTerm,
		},
		origin:   from,
		bytes:    from.header.size(),
		bytesMax: bytesMax,
	}
	if len(m.Entries) > 0 {
		b.request.Entries = b.firstEntry[:0]
	}
	return b
}

// canJoin returns true if an append continues the batch, and the batch has room for it.
func (b *batch) canJoin(from *origin, m *hawser.Message) bool {
	return from == b.origin && m.Term == b.request.Term &&
		m.Index == b.end && m.LogTerm == b.endTerm &&
		len(b.request.Entries)+len(m.Entries) <= batchEntriesMax && b.bytes < b.bytesMax
}

// needsRest returns true if the batch should wait for the part with the leader's commit index.
func (b *batch) needsRest() bool {
	return b.request.LeaderCommitIndex < b.leaderCommit && b.bytes < b.bytesMax && !b.isOverdue
}

// join adds an append of this size.
func (b *batch) join(entries []raft.Log, m *hawser.Message, bytes int, charge hawser.Charge) {
	b.request.Entries = slices.Grow(b.request.Entries, len(entries))
	for i := range entries {
		b.request.Entries = append(b.request.Entries, &entries[i])
	}
	b.request.LeaderCommitIndex = max(b.request.LeaderCommitIndex, m.Commit)
	b.leaderCommit = max(b.leaderCommit, leaderCommitOf(m))
	b.end, b.endTerm = endOf(&b.request)
	b.appends++
	b.bytes += bytes
	if charge != (hawser.Charge{}) {
		b.charges = append(b.charges, charge)
	}
}

// responseFor returns the MsgAppResp for Raft's result. It leaves out a response that the leader
// can restore.
func (b *batch) responseFor(result raft.RPCResponse) hawser.Message {
	o := outcome{appends: b.appends, err: result.Error}
	response, _ := result.Response.(*raft.AppendEntriesResponse)
	switch {
	case o.err != nil:
	case response == nil:
		o.err = errors.New("the result of the append has no response")
	case !b.isUsual(response):
		o.response = response
		b.origin.responded = &response.RPCHeader
	}
	m := hawser.Message{Type: msgAppResp, To: b.origin.stream, Term: b.request.Term, Index: b.end}
	putOutcome(&m, o)
	return m
}

func (b *batch) isUsual(response *raft.AppendEntriesResponse) bool {
	return response.Success && !response.NoRetryBackoff &&
		response.Term == b.request.Term && response.LastLog == b.request.PrevLogEntry &&
		b.origin.responded != nil && sameHeader(b.origin.responded, &response.RPCHeader)
}

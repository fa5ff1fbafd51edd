package hashicorp

// An entry that fits into no message is sent ahead of its append, as the content of a call. The
// follower keeps it under a random number, its ticket. The append then takes its usual place in the
// stream, with the ticket instead of the entry's bytes, so order and responses need no other rules.
//
// The request of entryEndpoint has the ticket and the sizes of Data and Extensions, as varints. The
// content is Data, followed by Extensions. The format is sent on the wire and must not change.

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"runtime"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

const (
	// keptEntryTime is how long an entry that has arrived waits for its append.
	keptEntryTime = time.Minute
	// segmentBytes is the size of the steps in which an entry is read and copied.
	segmentBytes = 1 << 20
)

var (
	errEntryMissing    = errors.New("hawser: the large entry of the append is missing")
	errEntryIncomplete = errors.New("hawser: the large entry does not have the announced size")
)

// outgoingEntries sends large entries. A transport has one. Any goroutine can use it.
type outgoingEntries struct {
	transport *Transport

	mu     sync.Mutex
	latest map[uint64]*outgoingEntry // By node, until the append with the ticket is sent.
}

// outgoingEntry is the transfer of an entry. The lock of outgoingEntries guards hasArrived.
type outgoingEntry struct {
	// Of the entry. The term of the request identifies nothing, because a leader that was deposed can
	// still send requests of its term with the entries of its successor.
	term, index uint64
	ticket      uint64
	cancel      context.CancelFunc
	hasArrived  bool
}

func (o *outgoingEntries) init(t *Transport) {
	o.transport = t
	o.latest = map[uint64]*outgoingEntry{}
}

// send returns the ticket of the only entry of a part, when a node has that entry. It ends an
// earlier transfer to the node.
//
// A lost link fails the append, but not the transfer. The append that Raft repeats gets its ticket.
func (o *outgoingEntries) send(ctx context.Context, node uint64, part *raft.AppendEntriesRequest,
	timeout time.Duration) (ticket uint64, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	entry := part.Entries[0]
	transfer := &outgoingEntry{
		term: entry.Term, index: entry.Index, ticket: rand.Uint64() | 1, cancel: cancel}
	if arrived := o.begin(node, transfer); arrived != nil {
		return arrived.ticket, nil
	}
	request := putNumbers(nil, transfer.ticket, uint64(len(entry.Data)), uint64(len(entry.Extensions)))
	content := io.MultiReader(bytes.NewReader(entry.Data), bytes.NewReader(entry.Extensions))
	_, err = o.transport.node.CallWithContent(ctx, node, entryEndpoint, request, content,
		hawser.ContentTimeouts{Stall: timeout, Response: timeout})
	o.mu.Lock()
	defer o.mu.Unlock()
	transfer.hasArrived = err == nil
	return transfer.ticket, errorOfRaft(err)
}

// begin records a transfer and returns nil, or returns an earlier one that has delivered the entry.
func (o *outgoingEntries) begin(node uint64, transfer *outgoingEntry) *outgoingEntry {
	o.mu.Lock()
	defer o.mu.Unlock()
	if last := o.latest[node]; last != nil {
		if last.hasArrived && last.term == transfer.term && last.index == transfer.index {
			return last
		}
		last.cancel()
	}
	o.latest[node] = transfer
	return nil
}

// spend forgets a ticket, which is valid for one append.
func (o *outgoingEntries) spend(node, ticket uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if last := o.latest[node]; last != nil && last.ticket == ticket {
		delete(o.latest, node)
	}
}

// arrivedEntries has the large entries that wait for their appends. A transport has one. Any
// goroutine can use it.
type arrivedEntries struct {
	transport *Transport

	mu   sync.Mutex
	kept map[entryName]*arrivedEntry
}

type entryName struct{ node, ticket uint64 }

type arrivedEntry struct {
	content   []byte
	dataBytes int // The rest of the content is Extensions.
	expiry    *time.Timer
}

func (a *arrivedEntries) init(t *Transport) {
	a.transport = t
	a.kept = map[entryName]*arrivedEntry{}
}

// receive handles a call of entryEndpoint on the goroutine of the event loop.
func (a *arrivedEntries) receive(r *hawser.Request) {
	request := reader{rest: r.Data}
	ticket, dataBytes, extensionBytes := request.number(), request.number(), request.number()
	if request.err != nil || max(dataBytes, extensionBytes) > math.MaxInt/4 {
		r.Fail(hawser.RequestError, errMalformed.Error())
		return
	}
	a.makeRoom()
	go func() {
		content, err := readExactly(r.File, int(dataBytes+extensionBytes))
		if err != nil {
			r.Fail(hawser.ServerError, err.Error())
			return
		}
		a.keep(entryName{r.From, ticket}, &arrivedEntry{content: content, dataBytes: int(dataBytes)})
		r.Respond(nil)
	}()
}

// readExactly returns all content, which must have this size. It takes memory as the bytes arrive.
func readExactly(content io.Reader, size int) ([]byte, error) {
	var segments [][]byte
	for left := size; left > 0; left -= segmentBytes {
		segment := make([]byte, min(left, segmentBytes))
		if _, err := io.ReadFull(content, segment); err != nil {
			return nil, errors.Join(errEntryIncomplete, err)
		}
		segments = append(segments, segment)
	}
	// Only io.EOF shows that the source has confirmed the content.
	if _, err := io.ReadFull(content, make([]byte, 1)); err != io.EOF {
		return nil, errors.Join(errEntryIncomplete, err)
	}
	return joinSegments(segments, size), nil
}

// joinSegments is bytes.Join, but lets other goroutines run after each segment. The garbage collector
// would otherwise stop all of them until the end of the copy.
func joinSegments(segments [][]byte, size int) []byte {
	joined := make([]byte, 0, size)
	for i, segment := range segments {
		joined = append(joined, segment...)
		segments[i] = nil
		runtime.Gosched()
	}
	return joined
}

// makeRoom drops all entries if they are more than a leader has in flight when it sends another one.
// Some of them then belong to appends that were given up.
func (a *arrivedEntries) makeRoom() {
	a.mu.Lock()
	defer a.mu.Unlock()
	total := 0
	for _, entry := range a.kept {
		total += len(entry.content)
	}
	if total >= a.transport.flightBytes {
		for name := range a.kept {
			a.remove(name)
		}
	}
}

func (a *arrivedEntries) keep(name entryName, entry *arrivedEntry) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.remove(name)
	a.kept[name] = entry
	entry.expiry = time.AfterFunc(keptEntryTime, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.remove(name)
	})
}

// take moves the bytes with a name into an entry. Returns false if there are none.
func (a *arrivedEntries) take(name entryName, entry *raft.Log) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	arrived := a.kept[name]
	if arrived == nil {
		return false
	}
	a.remove(name)
	content := reader{rest: arrived.content}
	entry.Data = content.take(uint64(arrived.dataBytes))
	entry.Extensions = content.take(uint64(len(content.rest)))
	return true
}

// remove requires the lock.
func (a *arrivedEntries) remove(name entryName) {
	if entry := a.kept[name]; entry != nil {
		entry.expiry.Stop()
		delete(a.kept, name)
	}
}

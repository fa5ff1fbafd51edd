package hawser

import (
	"bytes"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

const manyGroups = 100_000

// roomy has queues for a burst of all groups, and patience for a slow machine.
var roomy = map[string]string{
	"urgent_queue_messages_max": "1048576", "urgent_queue_bytes_max": "268435456",
	"append_queue_messages_max": "1048576", "no_link_append_ms": "60000", "peer_silent_ms": "60000"}

// connect creates a node with a handler, and waits until from is connected with it.
func connect(t *testing.T, from *Node, id uint64, handler Handler) {
	t.Helper()
	to := create(t, id, handler, roomy)
	if err := to.SetPeer(1); err != nil {
		t.Fatal(err)
	}
	if err := from.SetPeer(id, to.Address()); err != nil {
		t.Fatal(err)
	}
	_, err := from.Call(soon(t), id, "none", nil)
	expectStatus(t, err, UnknownEndpoint, "")
}

func sendAccepted(t *testing.T, from *Node, batch []Envelope) {
	t.Helper()
	for i, err := range from.SendBatch(batch) {
		if err != nil {
			t.Fatalf("message %d: %v", i, err)
		}
	}
}

// oneForEachGroup returns messages to node 2 for the groups from 1 on.
func oneForEachGroup(groups int, messageType uint32) []Envelope {
	batch := make([]Envelope, groups)
	for i := range batch {
		batch[i] = Envelope{Node: 2, Group: uint64(i + 1), Message: Message{Type: messageType}}
	}
	return batch
}

type generator struct{ *rand.Rand }

// number returns 0, a small number or a large one.
func (g generator) number() uint64 { return []uint64{0, uint64(g.Intn(5)), g.Uint64()}[g.Intn(3)] }

// bytes returns nil in half of the cases.
func (g generator) bytes() []byte {
	if g.Intn(2) == 0 {
		return nil
	}
	data := make([]byte, 1+g.Intn(20))
	g.Read(data)
	return data
}

// fields returns nil, or a field with a tag and a length.
func (g generator) fields(tag ...byte) []byte {
	value := g.bytes()
	if value == nil {
		return nil
	}
	return append(append(tag, byte(len(value))), value...)
}

func (g generator) envelope(group uint64, messageType uint32) Envelope {
	const entryContext = 6<<3 | 2
	e := Envelope{Node: 2 + uint64(g.Intn(2)), Group: group}
	e.Message = Message{Type: messageType, Reject: g.Intn(2) == 0, To: g.number(), From: g.number(),
		Term: g.number(), LogTerm: g.number(), Index: g.number(), Commit: g.number(), RejectHint: g.number(),
		Vote: g.number(), Context: g.bytes(), Metadata: g.bytes(), Snapshot: g.bytes()}
	e.Unknown = UnknownFields{Message: g.fields(0xa2, 1), Snapshot: g.fields(0xa2, 1)}
	for count := g.Intn(4); count > 0; count-- {
		entry := Entry{Term: g.number(), Index: g.number(), Type: uint32(g.Intn(3)), Data: g.bytes()}
		if g.Intn(40) == 0 {
			entry.Data = bytes.Repeat([]byte{7}, 40_000) // The receiver gets it by its address.
		}
		e.Message.Entries = append(e.Message.Entries, entry)
		e.Unknown.Entries = append(e.Unknown.Entries, g.fields(entryContext))
	}
	if !slices.ContainsFunc(e.Unknown.Entries, func(fields []byte) bool { return fields != nil }) {
		e.Unknown.Entries = nil
	}
	return e
}

// seeds returns a fixed seed, and one that follows from the digest of the tested code.
func seeds() []int64 {
	hash := fnv.New32()
	hash.Write([]byte(os.Getenv("HAWSER_DIGEST")))
	return []int64{1, int64(hash.Sum32())}
}

func TestRandomMessagesOfManyGroupsAndPeersArriveWithAllFields(t *testing.T) {
	types := []uint32{2, 3, 4, 5, 6, 8, 9, 13, 14, 15, 16, 17, 18}
	batch := make([]Envelope, 1000)
	arrived := make(chan *Envelope, len(batch))
	from := create(t, 1, Handler{}, roomy)
	for _, id := range []uint64{2, 3} {
		id := id
		connect(t, from, id, Handler{Envelope: func(e *Envelope) {
			if e.Node != 1 {
				t.Errorf("a message from node %d", e.Node)
			}
			e.Node = id
			arrived <- e
		}})
	}
	for _, seed := range seeds() {
		g := generator{rand.New(rand.NewSource(seed))}
		for group := range batch {
			messageType := types[g.Intn(len(types))]
			if group < 4 {
				messageType = 7 // Only a few snapshots can wait at a time.
			}
			batch[group] = g.envelope(uint64(group), messageType)
		}
		sendAccepted(t, from, batch)
		for range batch {
			got := receive(t, arrived)
			if !reflect.DeepEqual(*got, batch[got.Group]) {
				t.Fatalf("seed %d: received %+v instead of %+v", seed, *got, batch[got.Group])
			}
			batch[got.Group] = Envelope{}
		}
	}
}

func TestSnapshotInFileKeepsUnknownFields(t *testing.T) {
	arrived := make(chan *Envelope, 1)
	from, _ := pair(t, Handler{SnapshotEnvelope: func(e *Envelope, path string) {
		e.Message.Snapshot, _ = os.ReadFile(path)
		arrived <- e
	}})
	sent := Envelope{Node: 2, Group: 9, Message: Message{Type: 7, Metadata: []byte("m")},
		Unknown: UnknownFields{Message: []byte{0x78, 5}, Snapshot: []byte{0x18, 1}}}
	if err := from.SendSnapshotEnvelope(soon(t), &sent, strings.NewReader("content"), 7); err != nil {
		t.Fatal(err)
	}
	sent.Node = 1
	sent.Message.Snapshot = []byte("content")
	if got := receive(t, arrived); !reflect.DeepEqual(*got, sent) {
		t.Errorf("received %+v", *got)
	}
}

func TestEachMessageOfBatchHasItsOwnResult(t *testing.T) {
	arrived := make(chan *Message, 2)
	from := create(t, 1, Handler{}, roomy)
	connect(t, from, 2, Handler{Envelope: func(e *Envelope) { arrived <- &e.Message }})
	batch := oneForEachGroup(6, 3)
	batch[0].Message.Entries = []Entry{{Data: []byte("first")}}
	batch[0].Unknown.Entries = [][]byte{{0x32, 1, 'c'}}
	batch[1].Unknown.Message = untouched(t, highestMessageBytesMax+1)
	batch[2].Node = 5
	batch[3].Unknown.Message = []byte{0xa2, 1, 9}
	batch[4].Unknown.Entries = [][]byte{{0x32, 1, 'c'}}
	batch[5].Message.Context = []byte("last")
	expected := []error{nil, ErrTooLarge, ErrUnknownPeer, ErrMalformed, ErrMalformed, nil}
	if results := from.SendBatch(batch); !slices.Equal(results, expected) {
		t.Errorf("results: %v", results)
	}
	for _, sent := range []Message{batch[0].Message, batch[5].Message} {
		if got := receive(t, arrived); !reflect.DeepEqual(*got, sent) {
			t.Errorf("received %+v instead of %+v", *got, sent)
		}
	}
	if results := from.SendBatch(nil); results != nil {
		t.Errorf("an empty batch has the results %v", results)
	}
}

func TestBatchAllocatesNothingForEachMessage(t *testing.T) {
	from := create(t, 1, Handler{}, roomy)
	connect(t, from, 2, Handler{})
	batch := oneForEachGroup(1000, 3)
	for i := range batch {
		batch[i].Message.Entries = []Entry{{Data: []byte("data")}}
		batch[i].Unknown.Entries = [][]byte{{0x32, 1, 'c'}}
	}
	// The count includes other goroutines, and a new buffer after a garbage collection.
	if count := testing.AllocsPerRun(20, func() { sendAccepted(t, from, batch) }); count > 10 {
		t.Errorf("%v allocations for %d messages", count, len(batch))
	}
}

func TestBurstOfAllGroupsArrives(t *testing.T) {
	groups := make(chan uint64, 2*manyGroups)
	from := create(t, 1, Handler{}, roomy)
	connect(t, from, 2, Handler{Envelope: func(e *Envelope) { groups <- e.Group }})
	sendAccepted(t, from, oneForEachGroup(cap(groups), 8))
	expectEachGroupOnce(t, groups)
}

func TestLossHasItsNumberAndReason(t *testing.T) {
	losses := make(chan [4]uint64, 1)
	lost := func(node, group, messages uint64, reason LossReason) {
		losses <- [4]uint64{node, group, messages, uint64(reason)}
	}
	from := create(t, 1, Handler{Lost: lost}, map[string]string{"no_link_urgent_ms": "0"})
	if err := from.SetPeer(2); err != nil {
		t.Fatal(err)
	}
	batch := oneForEachGroup(1, 8)
	sendAccepted(t, from, batch)
	select {
	case loss := <-losses:
		if loss != [4]uint64{2, batch[0].Group, 1, uint64(LossExpired)} {
			t.Fatal(loss)
		}
	case <-soon(t).Done():
		t.Fatal("no loss was reported")
	}
}

func TestLossIsReportedForEachOfManyGroups(t *testing.T) {
	groups := make(chan uint64, manyGroups)
	options := maps.Clone(roomy)
	options["no_link_urgent_ms"] = "0"
	from := create(t, 1, Handler{Unreachable: func(_, group uint64) { groups <- group }}, options)
	if err := from.SetPeer(2); err != nil {
		t.Fatal(err)
	}
	sendAccepted(t, from, oneForEachGroup(cap(groups), 8))
	// Without a link, the heartbeats are lost. One report follows when the peer is connected.
	allLost := fmt.Appendf(nil, `"lost_total":{"messages":"%d"`, manyGroups)
	for ctx := soon(t); !bytes.Contains(from.Describe(), allLost); time.Sleep(10 * time.Millisecond) {
		if ctx.Err() != nil {
			t.Fatalf("%s", from.Describe())
		}
	}
	connect(t, from, 2, Handler{})
	expectEachGroupOnce(t, groups)
}

// expectEachGroupOnce receives the groups from 1 to the capacity of the channel, in any order.
func expectEachGroupOnce(t *testing.T, groups chan uint64) {
	t.Helper()
	seen := make([]bool, cap(groups)+1)
	deadline := time.After(3 * patience)
	for count := 0; count < cap(groups); count++ {
		select {
		case group := <-groups:
			if group == 0 || seen[group] {
				t.Fatalf("group %d is not expected", group)
			}
			seen[group] = true
		case <-deadline:
			t.Fatalf("only %d groups have arrived", count)
		}
	}
}

func TestBufferOfBurstIsCollectedWhileSmallerOnesAreUsed(t *testing.T) {
	collected := make(chan struct{})
	burst := newBuffer(sendBatchBytes)
	runtime.SetFinalizer(burst, func(*buffer) { close(collected) })
	burst.free()
	for deadline := time.Now().Add(patience); !hasClosed(collected); runtime.GC() {
		if time.Now().After(deadline) {
			t.Fatal("the buffer is kept")
		}
		newBuffer(2 * smallBufferBytesMax).free()
	}
}

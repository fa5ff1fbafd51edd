package rafthttp

// Large messages, and the options message_bytes_max and memory_bytes_max.

import (
	"bytes"
	"math/rand"
	"reflect"
	"runtime"
	"testing"
	"time"

	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"
)

const (
	lowLimit        = 64 << 10
	lowLimitOption  = "message_bytes_max=65536"
	lowMemory       = 16 << 20
	lowMemoryOption = "memory_bytes_max=16777216"
)

// startPairWith returns two connected members with these options.
func startPairWith(t *testing.T, first, second string) (*member, *member) {
	t.Setenv("HAWSER_OPTIONS", first+" merge_runs=false")
	a := startMember(t, 1, loopbackHost)
	t.Setenv("HAWSER_OPTIONS", second+" merge_runs=false")
	return connect(t, a, startMember(t, 2, loopbackHost))
}

// appendWith returns an append with random entries of these sizes.
func appendWith(index uint64, sizes ...int) raftpb.Message {
	m := appendOf(index, index+uint64(len(sizes)), index)
	for i, size := range sizes {
		if size > 0 {
			m.Entries[i].Data = make([]byte, size)
			rand.Read(m.Entries[i].Data)
		}
	}
	return m
}

func proposalWith(size int) raftpb.Message {
	return raftpb.Message{Type: raftpb.MsgProp, From: 1, To: 2,
		Entries: []raftpb.Entry{{Data: bytes.Repeat([]byte{7}, size)}}}
}

func (m *member) expect(t *testing.T, messages ...raftpb.Message) {
	t.Helper()
	for _, expected := range messages {
		select {
		case got := <-m.raft.received:
			if !reflect.DeepEqual(got, expected) {
				t.Fatalf("Raft gets a %v at %d instead of the %v at %d, or other fields", got.Type,
					got.Index, expected.Type, expected.Index)
			}
		case <-time.After(patience):
			t.Fatalf("Raft does not get the %v at %d", expected.Type, expected.Index)
		}
	}
}

func TestLargeMessagesArriveUnchangedAndInOrder(t *testing.T) {
	a, b := startPairWith(t, lowMemoryOption, lowMemoryOption)
	appends := []raftpb.Message{appendWith(1, 10), appendWith(2, heldMessageBytesMin), appendWith(3, 10),
		appendWith(4, 10, heldMessageBytesMin/2, 0, heldMessageBytesMin/2), appendWith(8)}
	appends[3].Entries[2].Type = raftpb.EntryConfChange
	for _, messages := range [][]raftpb.Message{appends, {appendWith(8, lowMemory)}, {proposalWith(lowMemory)}} {
		a.Send(messages)
		b.expect(t, messages...)
	}
}

func TestRepeatedLargeProbeIsNeitherCopiedNorSentAgain(t *testing.T) {
	a, b := startPairWith(t, "", "")
	probe := appendWith(1, 4*heldMessageBytesMin)
	a.Send([]raftpb.Message{probe})
	b.expect(t, probe)
	runtime.GC() // Two collections empty the pools of buffers.
	runtime.GC()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	a.Send([]raftpb.Message{probe})
	b.expect(t, appendWith(1))
	if runtime.ReadMemStats(&after); after.TotalAlloc-before.TotalAlloc > heldMessageBytesMin {
		t.Errorf("%d bytes were allocated", after.TotalAlloc-before.TotalAlloc)
	}
}

func TestAppendAboveLimitOfEitherMemberIsCutAndEntryAboveItIsRefused(t *testing.T) {
	for _, options := range [][2]string{{lowLimitOption, ""}, {"", lowLimitOption}} {
		a, b := startPairWith(t, options[0], options[1])
		a.Send([]raftpb.Message{appendWith(1, lowLimit/2, lowLimit/2, lowLimit/2)})
		expectEntriesUpTo(t, b, 4)
		const refusals = "peer_sent_failures_total"
		before := samples(t, refusals, "2")
		a.Send([]raftpb.Message{appendWith(4, lowLimit), proposalWith(heldMessageBytesMin), proposalWith(10)})
		b.expect(t, proposalWith(10))
		waitUntil(t, "both refusals are counted", func() bool { return samples(t, refusals, "2") == before+2 })
		a.expectWarning(t, "message_bytes_max")
	}
}

func TestUnknownMemberCanLead(t *testing.T) {
	a, b := startMember(t, 1, loopbackHost), startMember(t, 2, loopbackHost)
	a.AddPeer(2, b.urls)
	waitUntil(t, "there is a link", func() bool { return a.hasLinkTo(2) })
	sent := appendWith(1, 10)
	a.Send([]raftpb.Message{sent})
	b.expect(t, sent)
	a.sendSmallSnapshot(1)
	a.expectReport(t, raft.SnapshotFinish)
}

// startStalled returns a member with little memory, whose Raft takes a message only when it is read.
func startStalled(t *testing.T) *member {
	t.Setenv("HAWSER_OPTIONS", lowMemoryOption)
	m := newMember(t, 2, loopbackHost)
	m.raft.received = make(chan raftpb.Message)
	return m.start(t)
}

// messagesInShare is how many messages of a little over 1 MiB fit into a third of lowMemory.
const messagesInShare = 5

// hasFreeShare returns true if nothing is charged for a group of a member. The first charge keeps
// the second one from passing on top of the limit.
func (m *member) hasFreeShare(peer, group uint64) bool {
	excess, hasExcess := m.node.Charge(peer, group, lowMemory)
	defer excess.Release()
	share, hasShare := m.node.Charge(peer, group, lowMemory/3-(256<<10))
	defer share.Release()
	return hasExcess && hasShare
}

func TestProposalsForStalledRaftTakeThirdOfMemory(t *testing.T) {
	b, sent := startStalled(t), proposalWith(1<<20)
	for i := 0; i < 100; i++ {
		m := toHawser(&sent)
		b.receiver.onMessage(1, &m)
	}
	if count := len(b.receiver.proposals.waiting); count < messagesInShare-1 || count > messagesInShare {
		t.Errorf("%d proposals of 1 MiB wait", count)
	}
	waitUntil(t, "the memory is free again", func() bool {
		select {
		case <-b.raft.received:
		default:
		}
		return b.hasFreeShare(1, groupOfProposals)
	})
}

func TestSmallProposalsPassWhileLargeAppendTakesAllMemory(t *testing.T) {
	b := startStalled(t)
	if _, hasRoom := b.node.Charge(1, groupOfAppends, lowMemory); !hasRoom {
		t.Fatal("the large append is refused")
	}
	const count = 100
	sent := proposalWith(100)
	for i := 0; i < count; i++ {
		m := toHawser(&sent)
		b.receiver.onMessage(1, &m)
	}
	if waiting := len(b.receiver.proposals.waiting); waiting < count-1 { // Raft can have one.
		t.Errorf("%d of %d proposals wait", waiting, count)
	}
}

func TestAppendsForStalledRaftWaitAtThirdOfMemory(t *testing.T) {
	b, sent := startStalled(t), appendWith(1, 1<<20)
	const count = 30
	go func() {
		for i := 0; i < count; i++ {
			m := toHawser(&sent)
			b.receiver.onMessage(1, &m)
		}
	}()
	waitUntil(t, "the queue is full", func() bool { return len(b.receiver.messages.waiting) >= messagesInShare })
	for i := 0; i < count; i++ {
		if waiting := len(b.receiver.messages.waiting); waiting > messagesInShare {
			t.Fatalf("%d appends of 1 MiB wait", waiting)
		}
		b.expect(t, sent)
	}
}

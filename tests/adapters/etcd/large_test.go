package rafthttp

// Messages above message_bytes_max, and the option memory_bytes_max.

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math/rand"
	"reflect"
	"testing"
	"testing/iotest"
	"time"

	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"

	"hawser"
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

func TestMessagesAboveLimitOfEitherMemberArriveUnchangedAndInOrder(t *testing.T) {
	const limits = lowLimitOption + " message_entries_max=4"
	for _, options := range [][2]string{{limits, ""}, {"", limits}} {
		a, b := startPairWith(t, options[0], options[1])
		appends := []raftpb.Message{appendWith(1, 10), appendWith(2, 2*lowLimit), appendWith(3, 10),
			appendWith(4, lowLimit/2, 0, lowLimit/2), appendWith(7, 1, 1, 1, 1, 1), appendWith(12),
			appendWith(12, 3<<20)}
		appends[3].Entries[1].Type = raftpb.EntryConfChange
		largest := a.node.PayloadBytesMax(2, 1)
		for i := 0; i < 16; i++ {
			appends = append(appends, appendWith(uint64(13+i), largest-8+i))
		}
		a.Send(appends)
		b.expect(t, appends...)
		a.Send([]raftpb.Message{proposalWith(2 * lowLimit)})
		b.expect(t, proposalWith(2*lowLimit))
	}
}

func TestRepeatedLargeAppendIsSentOnceWhileOtherMessagesPass(t *testing.T) {
	a, b := startPairWith(t, lowLimitOption+" content_bytes_per_s_max=1000000", "")
	large, marker := appendWith(1, 2<<20), appendWith(2, 10)
	others := []raftpb.Message{{Type: raftpb.MsgHeartbeat, From: 1, To: 2, Term: 2}, proposalWith(10)}
	a.Send([]raftpb.Message{large})
	for _, other := range others {
		a.sender.reportUnreachable(2) // Ends the open probe.
		a.Send([]raftpb.Message{large, other})
	}
	a.Send([]raftpb.Message{marker})
	for range others {
		if m := <-b.raft.received; m.Type == raftpb.MsgApp {
			t.Fatal("a message has waited for the large append")
		}
	}
	b.expect(t, large, marker)
}

func TestPatienceForProbeBeginsWhenItHasArrived(t *testing.T) {
	var probe openProbe
	sent := appendWith(1, probeBytesMin)
	m := toHawser(&sent)
	probe.admit(&m)
	probe.sent = probe.sent.Add(-probePatience)
	if probe.onDelivered(&m); probe.admit(&m) {
		t.Error("the probe is repeated")
	}
}

func (q *largeQueue) awaitTransfer(t *testing.T) {
	waitUntil(t, "the transfer begins", func() bool {
		q.mu.Lock()
		defer q.mu.Unlock()
		return q.cancel != nil
	})
}

func TestAppendOfLaterTermEndsLargeOne(t *testing.T) {
	a, b := startPairWith(t, lowLimitOption+" content_bytes_per_s_max=100000", "")
	a.Send([]raftpb.Message{appendWith(1, 16<<20), appendWith(2, 10)})
	a.peers.state(2).peer.appends.awaitTransfer(t)
	later := appendWith(1, 10)
	later.Term++
	a.Send([]raftpb.Message{later})
	b.expect(t, later)
}

// A proposal that arrives after its client has given up could replace a newer value.
func TestLargeProposalDoesNotWaitForConnection(t *testing.T) {
	t.Setenv("HAWSER_OPTIONS", lowLimitOption)
	a, b := startMember(t, 1, loopbackHost), newMember(t, 2, loopbackHost)
	b.isClosed.Store(true)
	b.start(t)
	a.AddPeer(2, b.urls)
	before := samples(t, "peer_sent_failures_total", "2")
	a.Send([]raftpb.Message{proposalWith(3 * lowLimit)})
	waitUntil(t, "the proposal fails", func() bool {
		return samples(t, "peer_sent_failures_total", "2") > before
	})
	b.isClosed.Store(false)
	connect(t, a, b)
	a.Send([]raftpb.Message{proposalWith(2 * lowLimit)})
	b.expect(t, proposalWith(2*lowLimit))
}

func TestLostConnectionEndsLargeProposals(t *testing.T) {
	a, b := startPairWith(t, lowLimitOption+" content_bytes_per_s_max=1000000", "")
	a.Send([]raftpb.Message{proposalWith(32 << 20), proposalWith(3 * lowLimit)})
	a.peers.state(2).peer.proposals.awaitTransfer(t)
	a.peers.setConnected(2, false)
	a.peers.setConnected(2, true)
	a.Send([]raftpb.Message{proposalWith(2 * lowLimit)})
	b.expect(t, proposalWith(2*lowLimit))
}

func TestRaftGetsNoIncompleteOrMalformedLargeMessage(t *testing.T) {
	a, b := startPair(t, loopbackHost)
	contentOf := func(sent raftpb.Message) []byte {
		m := toHawser(&sent)
		content, _, err := encodeLarge(&m)
		check(t, err)
		return bytes.Join(content, nil)
	}
	valid := contentOf(appendWith(1, 100))
	call := func(size int, content io.Reader) error {
		_, err := a.node.CallWithContent(context.Background(), 2, largeAppendEndpoint,
			binary.BigEndian.AppendUint64(nil, uint64(size)), content, hawser.ContentTimeouts{})
		return err
	}
	exactly := func(content []byte) error { return call(len(content), bytes.NewReader(content)) }
	for name, err := range map[string]error{
		"huge size":  call(1<<50, bytes.NewReader(valid)),
		"small size": call(len(valid)-1, bytes.NewReader(valid)),
		"no end": call(len(valid),
			io.MultiReader(bytes.NewReader(valid), iotest.ErrReader(errors.New("failed")))),
		"cut entry":  exactly(valid[:len(valid)-1]),
		"more bytes": exactly(append(valid[:len(valid):len(valid)], 0)),
		"other type": exactly(contentOf(proposalWith(10))),
		"nothing":    exactly(nil),
	} {
		if err == nil {
			t.Errorf("%s: the content is accepted", name)
		}
	}
	b.CutPeer(1)
	if exactly(valid) == nil {
		t.Error("the content of a member that is cut off is accepted")
	}
	b.MendPeer(1)
	marker := appendWith(50, 1)
	check(t, exactly(contentOf(marker)))
	b.expect(t, marker)
}

func TestUnknownMemberCanLeadButCannotForwardLargeProposal(t *testing.T) {
	t.Setenv("HAWSER_OPTIONS", lowLimitOption)
	a, b := startMember(t, 1, loopbackHost), startMember(t, 2, loopbackHost)
	a.AddPeer(2, b.urls)
	waitUntil(t, "there is a link", func() bool { return a.hasLinkTo(2) })
	large := appendWith(1, 2*lowLimit)
	a.Send([]raftpb.Message{large})
	b.expect(t, large)
	a.sendSmallSnapshot(1)
	a.expectReport(t, raft.SnapshotFinish)

	proposal := proposalWith(2 * lowLimit)
	converted := toHawser(&proposal)
	var failed *hawser.CallError
	err := a.node.sendLarge(a.node.ctx, &converted)
	if !errors.As(err, &failed) || failed.Status != hawser.PermissionDenied {
		t.Errorf("the proposal ends with %v", err)
	}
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
	if _, hasRoom := b.node.Charge(1, groupOfLarge, lowMemory); !hasRoom {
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

func TestAppendsBehindLargeOneTakeThirdOfMemory(t *testing.T) {
	t.Setenv("HAWSER_OPTIONS", lowMemoryOption+" "+lowLimitOption)
	a, sent := startMember(t, 1, loopbackHost), appendWith(1, 1<<20)
	var q largeQueue
	m := toHawser(&sent)
	for ; m.Index < 100 && q.offer(a.node, &m) != offerRefused; m.Index++ {
	}
	if len(q.waiting) != messagesInShare {
		t.Errorf("%d appends of 1 MiB wait", len(q.waiting))
	}
	if q.advance(context.Background(), true); !a.hasFreeShare(2, groupOfUnsent) {
		t.Error("memory stays in use after a failure")
	}
}

package hawser

// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"math/bits"
	"sync"
	"unsafe"
)

// Message is a Raft message, with the fields and the numbers of etcd's raftpb.Message. An Envelope
// can have further fields.
type Message struct {
	Type       uint32 // MsgApp, MsgHeartbeat, ...
	Reject     bool
	To         uint64 // The replica, which can differ from the node.
	From       uint64
	Term       uint64
	LogTerm    uint64
	Index      uint64
	Commit     uint64
	RejectHint uint64
	Vote       uint64
	Entries    []Entry
	Context    []byte
	Metadata   []byte // Of a snapshot.
	Snapshot   []byte
}

// Entry is an entry of the log.
type Entry struct {
	Term  uint64
	Index uint64
	Type  uint32 // EntryNormal, EntryConfChange, ...
	Data  []byte
}

// buffer has records, aligned to 8 bytes.
type buffer struct {
	words []uint64
	used  int // Bytes.
}

// smallBufferBytesMax is the size up to which buffers share a pool.
const smallBufferBytesMax = 64 << 10

// bufferPools has a pool for each power of two, so that smaller records do not keep the buffer of a
// burst from being collected.
var bufferPools [bits.UintSize]sync.Pool

func poolFor(bytes int) *sync.Pool {
	return &bufferPools[bits.Len(uint(bytes-1)/smallBufferBytesMax)]
}

// newBuffer returns a buffer for records. The caller returns it with free.
func newBuffer(bytes int) *buffer {
	b, _ := poolFor(bytes).Get().(*buffer)
	if b == nil || len(b.words) < bytes/8 {
		b = &buffer{words: make([]uint64, bytes/8)}
	}
	b.used = 0
	return b
}

func (b *buffer) free() { poolFor(len(b.words) * 8).Put(b) }

func (b *buffer) bytes() []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(&b.words[0])), len(b.words)*8)
}

// take returns memory for the next fixed part of a record.
func take[T any](b *buffer) *T {
	part := (*T)(unsafe.Pointer(&b.words[b.used/8]))
	b.used += int(unsafe.Sizeof(*part))
	return part
}

func padded(bytes int) int { return (bytes + 7) &^ 7 }

func (b *buffer) add(data []byte) {
	copy(b.bytes()[b.used:], data)
	b.used += padded(len(data))
}

// addInSteps is add for large data.
func (b *buffer) addInSteps(data []byte) {
	copyInSteps(b.bytes()[b.used:], data)
	b.used += padded(len(data))
}

// send passes the only record to Hawser, and returns its result.
func (b *buffer) send(n *Node) error {
	record := (*C.hawser_record)(unsafe.Pointer(&b.words[0]))
	record.bytes = C.uint32_t(b.used)
	if C.hawser_send(n.c, unsafe.Pointer(record), C.size_t(b.used)) < 0 {
		return ErrMalformed
	}
	return errorOf(record.result)
}

func (b *buffer) addMessage(p parcel) {
	begin, m := b.used, p.message
	header := b.addMessageHeader(p.node, p.group, m)
	for i := range m.Entries {
		b.addEntryHeader(&m.Entries[i])
		if data := m.Entries[i].Data; len(data) <= copyStepBytes {
			b.add(data)
		} else {
			b.addInSteps(data)
		}
	}
	b.addMessageEnd(m)
	b.addUnknownFields(p.unknown)
	header.record.bytes = C.uint32_t(b.used - begin)
}

func (b *buffer) addMessageHeader(node, group uint64, m *Message) *C.hawser_message {
	header := take[C.hawser_message](b)
	*header = C.hawser_message{
		_type: C.uint32_t(m.Type), to: C.uint64_t(m.To), from: C.uint64_t(m.From),
		term: C.uint64_t(m.Term), log_term: C.uint64_t(m.LogTerm), index: C.uint64_t(m.Index),
		commit: C.uint64_t(m.Commit), reject_hint: C.uint64_t(m.RejectHint), vote: C.uint64_t(m.Vote),
		entries: C.uint32_t(len(m.Entries)), context_bytes: C.uint32_t(len(m.Context)),
		metadata_bytes: C.uint32_t(len(m.Metadata)), snapshot_bytes: C.uint32_t(len(m.Snapshot)),
	}
	// The result stays if hawser_send does not reach the record.
	header.record = C.hawser_record{kind: C.HAWSER_MESSAGE, result: C.HAWSER_MALFORMED, node: C.uint64_t(node),
		group: C.uint64_t(group)}
	if m.Reject {
		header.reject = 1
	}
	return header
}

func (b *buffer) addEntryHeader(e *Entry) *C.hawser_entry {
	header := take[C.hawser_entry](b)
	*header = C.hawser_entry{term: C.uint64_t(e.Term), index: C.uint64_t(e.Index),
		_type: C.uint32_t(e.Type), data_bytes: C.uint32_t(len(e.Data))}
	return header
}

// addMessageEnd adds what follows the entries.
func (b *buffer) addMessageEnd(m *Message) {
	b.add(m.Context)
	b.add(m.Metadata)
	b.add(m.Snapshot)
}

// Size returns the bytes of the message before it is encoded for the network.
func (m *Message) Size() int {
	bytes := int(unsafe.Sizeof(C.hawser_message{})) + padded(len(m.Context)) + padded(len(m.Metadata)) +
		padded(len(m.Snapshot))
	for i := range m.Entries {
		bytes += int(unsafe.Sizeof(C.hawser_entry{})) + padded(len(m.Entries[i].Data))
	}
	return bytes
}

// SendEnvelope sends a copy of a message, and never blocks. If it refuses the message, it returns
// the reason, such as ErrQueueFull. Handler.Unreachable reports messages that are lost later.
//
// A message above PayloadBytesMax is refused with ErrTooLarge, unless the option flow_rules lets the
// node cut it. The node checks that limit after the copy, so prefer SendHeld for very large entries.
func (n *Node) SendEnvelope(e *Envelope) error { return n.send(e.parcel()) }

func (n *Node) send(p parcel) error {
	if err := n.checkMessage(p); err != nil {
		return err
	}
	b := newBuffer(p.size())
	defer b.free()
	b.addMessage(p)
	return b.send(n)
}

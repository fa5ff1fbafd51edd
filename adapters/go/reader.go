package hawser

// The conversion of received records to messages. Only the bytes that a message refers to are copied.

// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"syscall"
	"unsafe"
)

const (
	populatedBytesMin    = 256 << 10
	madvisePopulateWrite = 23 // MADV_POPULATE_WRITE of Linux 5.14.
)

// reader reads a record in memory of the library, which is valid only until the next turn. Only
// the results of next and the entries in lent refer to that memory.
type reader struct {
	record []byte
	used   int
	tail   []byte   // A copy of the end of the record, from its first data on. Nil before that.
	lent   []*Entry // The large entries, whose data is not copied.
}

// readEnvelope returns a copy of the message in a record, with all its fields. The data of the entries
// in lent is still the library's, and the caller must pass them to Node.startCopy.
func readEnvelope(record *C.hawser_record) (e *Envelope, lent []*Entry) {
	r := reader{record: unsafe.Slice((*byte)(unsafe.Pointer(record)), record.bytes)}
	header := next[C.hawser_message](&r)
	e, entries := newEnvelope(int(header.entries))
	e.Node, e.Group = uint64(record.node), uint64(record.group)
	for i := range entries {
		r.readEntry(&entries[i])
	}
	e.Message = Message{
		Type: uint32(header._type), Reject: header.reject != 0, To: uint64(header.to),
		From: uint64(header.from), Term: uint64(header.term), LogTerm: uint64(header.log_term),
		Index: uint64(header.index), Commit: uint64(header.commit),
		RejectHint: uint64(header.reject_hint), Vote: uint64(header.vote), Entries: entries,
	}
	e.Message.Context = r.data(header.context_bytes)
	e.Message.Metadata = r.data(header.metadata_bytes)
	e.Message.Snapshot = r.data(header.snapshot_bytes)
	r.unknownFields(&e.Unknown, len(entries))
	return e, r.lent
}

// newEnvelope returns an empty envelope and room for its entries. A single entry needs no allocation
// of its own.
func newEnvelope(entries int) (*Envelope, []Entry) {
	switch entries {
	case 0:
		return new(Envelope), nil
	case 1:
		both := new(struct {
			envelope Envelope
			entries  [1]Entry
		})
		return &both.envelope, both.entries[:]
	}
	return new(Envelope), make([]Entry, entries)
}

// next returns the next fixed part of the record, without a copy.
func next[T any](r *reader) *T {
	part := (*T)(unsafe.Pointer(&r.record[r.used]))
	r.used += int(unsafe.Sizeof(*part))
	return part
}

// data returns a copy of the next bytes. All such copies of a record share one allocation.
func (r *reader) data(bytes C.uint32_t) []byte {
	if bytes == 0 {
		return nil
	}
	if r.tail == nil {
		r.tail = cloned(r.record[r.used:])
	}
	begin := r.used - (len(r.record) - len(r.tail))
	end := begin + int(bytes)
	r.used += padded(int(bytes))
	return r.tail[begin:end:end]
}

// dataAtAddress returns data of which the record has only the address, without a copy.
func (r *reader) dataAtAddress(bytes C.uint32_t) []byte {
	first := *(**byte)(unsafe.Pointer(next[uint64](r)))
	return unsafe.Slice(first, bytes)
}

func (r *reader) readEntry(e *Entry) {
	header := next[C.hawser_entry](r)
	*e = Entry{Term: uint64(header.term), Index: uint64(header.index),
		Type: uint32(header._type &^ C.HAWSER_AT_ADDRESS)}
	switch {
	case header._type&C.HAWSER_AT_ADDRESS == 0:
		e.Data = r.data(header.data_bytes)
	case header.data_bytes < C.HAWSER_ADOPT_BYTES_MIN:
		e.Data = cloned(r.dataAtAddress(header.data_bytes))
	default:
		e.Data = r.dataAtAddress(header.data_bytes)
		r.lent = append(r.lent, e)
	}
}

// unknownFields reads the rest of a message that has so many entries.
func (r *reader) unknownFields(u *UnknownFields, entries int) {
	for r.used < len(r.record) {
		header := next[C.hawser_fields](r)
		switch owner := int64(header.owner); {
		case owner == C.HAWSER_OF_MESSAGE:
			u.Message = r.data(header.bytes)
		case owner == C.HAWSER_OF_SNAPSHOT:
			u.Snapshot = r.data(header.bytes)
		case owner < int64(entries):
			if u.Entries == nil {
				u.Entries = make([][]byte, entries)
			}
			u.Entries[owner] = r.data(header.bytes)
		default:
			return // A later library has added something else.
		}
	}
}

// cloned returns a copy of bytes of the library.
func cloned(borrowed []byte) []byte {
	if len(borrowed) < populatedBytesMin {
		data := make([]byte, len(borrowed)) // Go does not clear memory that the next statement fills.
		copy(data, borrowed)
		return data
	}
	data := make([]byte, len(borrowed))
	for begin := 0; begin < len(data); begin += copyStepBytes {
		step := data[begin:]
		if len(step) > copyStepBytes {
			step = step[:copyStepBytes]
		}
		// Without this call, which older kernels refuse, the copy causes a fault for each new page.
		// No other thread can map memory during the call, so it covers only one step.
		_ = syscall.Madvise(step, madvisePopulateWrite)
		copyStep(step, borrowed[begin:])
	}
	return data
}

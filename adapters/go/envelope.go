package hawser

// #include "hawser/adapters/c/hawser.h"
import "C"

import "unsafe"

// Envelope is a message with its peer, its group, and the fields that etcd's messages lack.
type Envelope struct {
	Node    uint64 // The receiver of a message to send, or the sender of a received one.
	Group   uint64
	Message Message
	Unknown UnknownFields
}

// UnknownFields are the fields of a message that etcd's raftpb does not have, such as the context of
// an entry in raft-rs. They are bytes in the wire format of protobuf, and arrive unchanged. A message
// is refused with ErrMalformed if one of them is incomplete, has the number and the wire type of a
// field of raftpb, or belongs to an entry that does not exist.
type UnknownFields struct {
	Message  []byte
	Snapshot []byte
	// The fields of each entry, by position. The slice can be shorter than Message.Entries. In a
	// received message, it is nil if no entry has such fields, and otherwise has the same length.
	Entries [][]byte
}

// parcel refers to the parts of a message that is sent.
type parcel struct {
	destination
	message *Message
	unknown *UnknownFields
}

// noUnknownFields stands for the unknown fields of a plain Message. It never changes.
var noUnknownFields UnknownFields

func parcelOf(node, group uint64, m *Message) parcel {
	return parcel{destination{node, group}, m, &noUnknownFields}
}

func (e *Envelope) parcel() parcel {
	return parcel{destination{e.Node, e.Group}, &e.Message, &e.Unknown}
}

// size returns the bytes of the record.
func (p parcel) size() int {
	bytes := p.message.Size()
	p.unknown.each(func(_ uint32, fields []byte) {
		bytes += int(unsafe.Sizeof(C.hawser_fields{})) + padded(len(fields))
	})
	return bytes
}

// each visits the fields that are not empty, in the order that they have in a record.
func (u *UnknownFields) each(visit func(owner uint32, fields []byte)) {
	for i, fields := range u.Entries {
		if len(fields) > 0 {
			visit(uint32(i), fields)
		}
	}
	if len(u.Snapshot) > 0 {
		visit(C.HAWSER_OF_SNAPSHOT, u.Snapshot)
	}
	if len(u.Message) > 0 {
		visit(C.HAWSER_OF_MESSAGE, u.Message)
	}
}

func (b *buffer) addUnknownFields(u *UnknownFields) {
	u.each(func(owner uint32, fields []byte) {
		*take[C.hawser_fields](b) = C.hawser_fields{owner: C.uint32_t(owner), bytes: C.uint32_t(len(fields))}
		b.add(fields)
	})
}

package hashicorp

// The format of appends and their responses as Hawser's messages. It is sent on the wire and must
// not change. Terms, indexes and the commit index are Raft's own, so that the codec predicts them
// and the tools know the leader and the distance of each follower.
//
// MsgApp: From is the number of the stream. A message with a context has no short form, so usually
// the data of each entry begins with the entry's details: its type, time and extensions. The first
// message of a stream, one with another header, and one with a large entry, which must not be
// copied, have a context instead. It has the header, followed by the details of each entry. If
// Commit is lowered, because the message is a part of an append, RejectHint has the leader's commit
// index.
//
// MsgAppResp: To is the number of the stream, and Index is the end of the last append to which it
// responds. Without a context, it reports the success of one append, with the same header as the
// last response. A context has the number of appends, and can go on with a result.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"
	"time"
	"unicode"

	"github.com/hashicorp/raft"

	"hawser"
)

const (
	msgApp      = 3
	msgAppResp  = 4
	appendGroup = 0
)

// The forms of the details of an entry. The number 2 is reserved.
const (
	commandDetails = 0 // A LogCommand without extensions: 8 bytes of nanoseconds since 1970.
	fullDetails    = 1 // The type, the time and the extensions.
)

// The results in the context of a response.
const (
	resultResponse = 0 // Raft's whole response follows.
	resultError    = 1 // The text of an error follows. With 0 appends, the error ends the stream.
)

const (
	largeEntryBytes = 32 << 10
	// errorTextBytesMax keeps a response in the urgent lane, so that no other one overtakes it.
	errorTextBytesMax = 512
)

var errMalformed = errors.New("hawser: a message is malformed")

// appendHeader has the fields of an append that rarely change.
type appendHeader struct {
	raft.RPCHeader
	leader []byte
}

func sameHeader(a, b *raft.RPCHeader) bool {
	return a.ProtocolVersion == b.ProtocolVersion &&
		bytes.Equal(a.ID, b.ID) && bytes.Equal(a.Addr, b.Addr)
}

// equals returns false if h is nil or has other values.
func (h *appendHeader) equals(other *appendHeader) bool {
	return h != nil && sameHeader(&h.RPCHeader, &other.RPCHeader) &&
		bytes.Equal(h.leader, other.leader)
}

func (h *appendHeader) size() int { return len(h.ID) + len(h.Addr) + len(h.leader) }

// appendEncoder makes the messages of one stream. Each message is valid until the next one.
type appendEncoder struct {
	header  *appendHeader // The last one that was sent.
	message hawser.Message
	memory  []byte // Of the context, or of the data of the entries. It is reused, so never lent.
}

// encode returns the message for an append. Its entries can be lent if the data of each one is
// Raft's own, which never changes. Otherwise, the data of each one is in the encoder's memory.
func (e *appendEncoder) encode(stream uint64, request *raft.AppendEntriesRequest,
) (m *hawser.Message, canLend bool) {
	e.message = hawser.Message{
		Type:    msgApp,
		From:    stream,
		Term:    request.Term,
		Index:   request.PrevLogEntry,
		LogTerm: request.PrevLogTerm,
		Commit:  request.LeaderCommitIndex,
		Entries: e.message.Entries[:0],
	}
	needsContext := false
	for _, entry := range request.Entries {
		e.message.Entries = append(e.message.Entries,
			hawser.Entry{Term: entry.Term, Index: entry.Index, Data: entry.Data})
		needsContext = needsContext || len(entry.Data) >= largeEntryBytes
	}
	//lint:ignore SA1019 Older versions of hashicorp/raft read this field.
	leader := request.Leader
	if !e.header.equals(&appendHeader{request.RPCHeader, leader}) {
		e.header = &appendHeader{request.RPCHeader, leader}
		needsContext = true
	}
	if needsContext {
		e.putContext(request.Entries)
		return &e.message, true
	}
	e.putDetailsBeforeData(request.Entries)
	return &e.message, false
}

func (e *appendEncoder) putContext(entries []*raft.Log) {
	e.memory = putNumbers(e.memory[:0], uint64(e.header.ProtocolVersion))
	e.memory = putBytes(e.memory, e.header.ID, e.header.Addr, e.header.leader)
	for _, entry := range entries {
		e.memory = putDetails(e.memory, entry)
	}
	e.message.Context = e.memory
}

func (e *appendEncoder) putDetailsBeforeData(entries []*raft.Log) {
	e.memory = e.memory[:0]
	for i, entry := range entries {
		begin := len(e.memory)
		e.memory = append(putDetails(e.memory, entry), entry.Data...)
		e.message.Entries[i].Data = e.memory[begin:]
	}
}

// release drops the references of the last message to Raft's entries.
func (e *appendEncoder) release() { clear(e.message.Entries) }

// putDetails depends only on the entry, so that all followers share its compressed form.
func putDetails(to []byte, entry *raft.Log) []byte {
	nanoseconds := entry.AppendedAt.UnixNano()
	timeFits := time.Unix(0, nanoseconds).Equal(entry.AppendedAt)
	if entry.Type == raft.LogCommand && len(entry.Extensions) == 0 && timeFits {
		return binary.LittleEndian.AppendUint64(append(to, commandDetails), uint64(nanoseconds))
	}
	to = putNumbers(to, fullDetails, uint64(entry.Type))
	return putBytes(putTime(to, entry.AppendedAt), entry.Extensions)
}

func (r *reader) readDetails(entry *raft.Log) {
	switch r.number() {
	case commandDetails:
		if field := r.take(8); field != nil {
			entry.AppendedAt = time.Unix(0, int64(binary.LittleEndian.Uint64(field))).UTC()
		}
	case fullDetails:
		entry.Type = r.logType()
		entry.AppendedAt = r.time()
		entry.Extensions = r.bytes()
	default:
		r.fail(errMalformed)
	}
}

// decodeAppend returns the header of a MsgApp, or nil if it has none, and its entries, which refer
// to the memory of the message.
func decodeAppend(m *hawser.Message) (header *appendHeader, entries []raft.Log, err error) {
	context := reader{rest: m.Context}
	if len(m.Context) > 0 {
		header = &appendHeader{}
		header.ProtocolVersion = raft.ProtocolVersion(context.number())
		header.ID = context.ownBytes()
		header.Addr = context.ownBytes()
		header.leader = context.ownBytes()
	}
	entries = make([]raft.Log, len(m.Entries))
	for i, received := range m.Entries {
		entry := &entries[i]
		entry.Index = received.Index
		entry.Term = received.Term
		data := reader{rest: received.Data}
		if header != nil {
			context.readDetails(entry)
		} else {
			data.readDetails(entry)
		}
		if data.err != nil {
			return nil, nil, errMalformed
		}
		entry.Data = data.take(uint64(len(data.rest)))
	}
	if context.err != nil || len(context.rest) > 0 {
		return nil, nil, errMalformed
	}
	return header, entries, nil
}

// outcome is the content of a MsgAppResp.
type outcome struct {
	appends  uint64                      // The number of appends to which the message responds.
	response *raft.AppendEntriesResponse // Nil after an error, and after a usual success.
	err      error
}

// putOutcome sets the fields of a MsgAppResp that describe an outcome.
func putOutcome(m *hawser.Message, o outcome) {
	switch {
	case o.err != nil:
		text := o.err.Error()
		m.Reject = true
		m.Context = putNumbers(nil, o.appends, resultError)
		m.Context = append(m.Context, text[:min(len(text), errorTextBytesMax)]...)
	case o.response != nil:
		m.Term = o.response.Term
		m.Context = putAppendResponse(putNumbers(nil, o.appends, resultResponse), o.response)
		if m.Reject = !o.response.Success; m.Reject {
			m.RejectHint = o.response.LastLog
		}
	case o.appends != 1:
		m.Context = putNumbers(nil, o.appends)
	}
}

// decodeOutcome returns an error of 0 appends if the message is malformed.
func decodeOutcome(m *hawser.Message) outcome {
	o := outcome{appends: 1}
	r := reader{rest: m.Context}
	if len(r.rest) > 0 {
		o.appends = r.number()
	}
	if len(r.rest) > 0 {
		switch r.number() {
		case resultResponse:
			o.response = &raft.AppendEntriesResponse{}
			r.readAppendResponse(o.response)
		case resultError:
			o.err = errors.New(printable(string(r.rest)))
		default:
			r.fail(errMalformed)
		}
	}
	isSuccess := o.err == nil && (o.response == nil || o.response.Success)
	if r.err != nil || isSuccess == m.Reject || (o.appends == 0 && o.err == nil) {
		return outcome{err: errMalformed}
	}
	return o
}

// printable returns the text of a peer as valid UTF-8 without control characters. Raft logs it.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return '?'
	}, text)
}

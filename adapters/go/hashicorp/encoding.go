package hashicorp

// The encoding of requests and responses in calls. Appends and their responses consist of varints,
// and of bytes that follow their length, which is much faster than reflection. Everything else is
// JSON. The encoding is sent on the wire and must not change.

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"math"
	"time"

	"github.com/hashicorp/raft"
)

// roomFor returns a number of bytes that suffices for most encoded requests with these entries.
func roomFor(request any) int {
	room := 512
	if request, ok := request.(*raft.AppendEntriesRequest); ok {
		room += sizeOfEntries(request.Entries)
	}
	return room
}

// encode appends a pointer to one of Raft's requests or responses.
func encode(to []byte, value any) []byte {
	switch value := value.(type) {
	case *raft.AppendEntriesRequest:
		return putAppend(to, value)
	case *raft.AppendEntriesResponse:
		return putAppendResponse(to, value)
	}
	text, _ := json.Marshal(value) // Raft's types have nothing that JSON refuses.
	return append(to, text...)
}

// decode reads what encode has written. The value then refers to data.
func decode(data []byte, value any) error {
	r := reader{rest: data}
	switch value := value.(type) {
	case *raft.AppendEntriesRequest:
		r.readAppend(value)
	case *raft.AppendEntriesResponse:
		r.readAppendResponse(value)
	default:
		return json.Unmarshal(data, value)
	}
	return r.err
}

func putAppend(to []byte, request *raft.AppendEntriesRequest) []byte {
	to = putNumbers(to, uint64(request.ProtocolVersion), request.Term, request.PrevLogEntry,
		request.PrevLogTerm, request.LeaderCommitIndex)
	//lint:ignore SA1019 Older versions of hashicorp/raft read this field.
	to = putBytes(to, request.ID, request.Addr, request.Leader)
	for _, entry := range request.Entries {
		to = putNumbers(to, entry.Index, entry.Term, uint64(entry.Type))
		to = putTime(to, entry.AppendedAt)
		to = putBytes(to, entry.Data, entry.Extensions)
	}
	return to
}

func (r *reader) readAppend(request *raft.AppendEntriesRequest) {
	request.ProtocolVersion = raft.ProtocolVersion(r.number())
	request.Term = r.number()
	request.PrevLogEntry = r.number()
	request.PrevLogTerm = r.number()
	request.LeaderCommitIndex = r.number()
	request.ID = r.bytes()
	request.Addr = r.bytes()
	//lint:ignore SA1019 Older versions of hashicorp/raft read this field.
	request.Leader = r.bytes()
	for len(r.rest) > 0 {
		entry := &raft.Log{}
		entry.Index = r.number()
		entry.Term = r.number()
		entry.Type = r.logType()
		entry.AppendedAt = r.time()
		entry.Data = r.bytes()
		entry.Extensions = r.bytes()
		request.Entries = append(request.Entries, entry)
	}
}

func putAppendResponse(to []byte, response *raft.AppendEntriesResponse) []byte {
	to = putNumbers(to, uint64(response.ProtocolVersion), response.Term, response.LastLog,
		numberOf(response.Success), numberOf(response.NoRetryBackoff))
	return putBytes(to, response.ID, response.Addr)
}

func (r *reader) readAppendResponse(response *raft.AppendEntriesResponse) {
	response.ProtocolVersion = raft.ProtocolVersion(r.number())
	response.Term = r.number()
	response.LastLog = r.number()
	success := r.number() == 1
	response.NoRetryBackoff = r.number() == 1
	response.ID = r.bytes()
	response.Addr = r.bytes()
	response.Success = success && r.err == nil
}

func numberOf(flag bool) uint64 {
	if flag {
		return 1
	}
	return 0
}

func putNumbers(to []byte, numbers ...uint64) []byte {
	for _, number := range numbers {
		to = binary.AppendUvarint(to, number)
	}
	return to
}

func putBytes(to []byte, fields ...[]byte) []byte {
	for _, field := range fields {
		to = binary.AppendUvarint(to, uint64(len(field)))
		to = append(to, field...)
	}
	return to
}

func putTime(to []byte, at time.Time) []byte {
	return putNumbers(to, uint64(at.Unix()), uint64(at.Nanosecond()))
}

// reader reads what the put functions have written. After an error, it returns zero values.
type reader struct {
	rest []byte
	err  error
}

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
	r.rest = nil
}

// take returns the next bytes, or nil if size is 0. Appending to them overwrites nothing.
func (r *reader) take(size uint64) []byte {
	if size > uint64(len(r.rest)) {
		r.fail(io.ErrUnexpectedEOF)
		return nil
	}
	if size == 0 {
		return nil
	}
	taken := r.rest[:size:size]
	r.rest = r.rest[size:]
	return taken
}

func (r *reader) number() uint64 {
	number, size := binary.Uvarint(r.rest)
	if size <= 0 {
		r.fail(io.ErrUnexpectedEOF)
		return 0
	}
	r.rest = r.rest[size:]
	return number
}

func (r *reader) bytes() []byte { return r.take(r.number()) }

// ownBytes is like bytes, but the result does not keep the memory of the input alive.
func (r *reader) ownBytes() []byte { return bytes.Clone(r.bytes()) }

func (r *reader) time() time.Time {
	seconds := r.number()
	nanoseconds := r.number()
	return time.Unix(int64(seconds), int64(nanoseconds)).UTC()
}

func (r *reader) logType() raft.LogType {
	number := r.number()
	if number > math.MaxUint8 {
		r.fail(errors.New("the type of an entry is above 255"))
	}
	return raft.LogType(number)
}

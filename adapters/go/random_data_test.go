package hawser

// The data of the random program. Everything that is sent follows from a key, which travels with
// it, so that the receiver can compare every byte.

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand"
	"time"
)

// sizeBitsMax is the logarithm of the largest power of two around which there are sizes.
const sizeBitsMax = 21

// key determines a message, a call or a transfer. Its lowest byte is the logarithm of the size that
// it prefers, so that many similar messages can be in one queue.
type key uint64

// splitMix is a rand.Source that costs nothing to create.
type splitMix uint64

func (s *splitMix) Seed(seed int64) { *s = splitMix(seed) }
func (s *splitMix) Int63() int64    { return int64(s.Uint64() >> 1) }

func (s *splitMix) Uint64() uint64 {
	*s += 0x9e3779b97f4a7c15
	z := uint64(*s)
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// generator returns the random numbers of the key for one purpose.
func (k key) generator(purpose byte) generator {
	source := splitMix(uint64(k) ^ uint64(purpose)<<56)
	return generator{rand.New(&source)}
}

// data returns new memory with bytes that are random, or that compression can shorten.
func (k key) data(g generator) []byte {
	size := 1<<byte(k) + g.Intn(129) - 64
	if g.Intn(4) == 0 {
		size = g.Intn(1 << g.Intn(int(byte(k))+2))
	}
	if size <= 0 {
		return nil
	}
	data := make([]byte, padded(size))
	source, mask := splitMix(g.Uint64()), []uint64{1<<64 - 1, 3}[g.Intn(2)]
	for i := 0; i < size; i += 8 {
		binary.LittleEndian.PutUint64(data[i:], source.Uint64()&mask)
	}
	return data[:size]
}

// track names the messages or calls that must arrive in their order.
type track struct {
	process, node, group uint64 // Of the sender, and of the receiver.
	kind                 uint32 // The type of the messages, or callKind plus the lane.
}

const callKind = 100

// envelope returns the message of a key, at a position in its track.
func (k key) envelope(on track, position uint64, hasUnknownFields bool) *Envelope {
	g := k.generator('m')
	e := &Envelope{Node: on.node, Group: on.group, Message: Message{Type: on.kind, To: on.node,
		From: on.process, Term: uint64(k), Index: position, LogTerm: g.number(), Commit: g.number(),
		Context: g.bytes()}}
	switch m := &e.Message; on.kind {
	case MsgSnap:
		m.Metadata, m.Snapshot = g.bytes(), k.data(g)
	case MsgApp, MsgProp:
		for count := g.Intn(4); count > 0; count-- {
			m.Entries = append(m.Entries,
				Entry{Term: g.number(), Index: g.number(), Type: uint32(g.Intn(3)), Data: k.data(g)})
		}
	}
	if hasUnknownFields {
		e.Message.Vote = 1
		e.Unknown.Message = g.fields(0xa2, 1)
	}
	return e
}

// request returns the request of a key, which begins with the key, the process and the position.
func (k key) request(process, position uint64) []byte {
	var request []byte
	for _, number := range []uint64{uint64(k), process, position} {
		request = binary.LittleEndian.AppendUint64(request, number)
	}
	return append(request, k.data(k.generator('q'))...)
}

func readRequest(request []byte) (k key, process, position uint64) {
	number := binary.LittleEndian.Uint64
	return key(number(request)), number(request[8:]), number(request[16:])
}

func (k key) response() []byte {
	return append([]byte{byte(k)}, k.data(k.generator('r'))...)
}

// contentResponse is short, because the response to content is limited.
func (k key) contentResponse() []byte { return binary.LittleEndian.AppendUint64(nil, uint64(k)) }

func (k key) content() []byte { return k.data(k.generator('c')) }

// sourceFails returns true if the content of the key must never arrive as complete.
func (k key) sourceFails() bool { return k.generator('f').Intn(4) == 0 }

// source returns a reader of the content, and the size to announce. If the source fails and
// isSizeKnown, it can also end early without an error.
func (k key) source(isSizeKnown bool) (io.Reader, int64) {
	g, content := k.generator('s'), k.content()
	size, end := len(content), error(io.EOF)
	if k.sourceFails() {
		content = content[:[]int{size, g.Intn(size + 1)}[g.Intn(2)]]
		size++
		if !isSizeKnown || g.Intn(2) == 0 {
			end = errBroken
		}
	}
	rest := bytes.NewReader(content)
	return readerFunc(func(to []byte) (int, error) {
		if g.Intn(8) == 0 {
			time.Sleep(time.Duration(g.Intn(2000)) * time.Microsecond)
		}
		if limit := 1 + g.Intn(1+size); limit < len(to) {
			to = to[:limit]
		}
		count, _ := rest.Read(to)
		if rest.Len() == 0 && (count == 0 || g.Intn(2) == 0) {
			return count, end
		}
		return count, nil
	}), int64(size)
}

// overwrite reuses memory.
func overwrite(buffers ...[]byte) {
	for _, buffer := range buffers {
		for i := 0; i < len(buffer); i += 1 + i/64 {
			buffer[i] ^= 0xff
		}
	}
}

// overwriteEnvelope reuses all memory of a message that is not lent.
func overwriteEnvelope(e *Envelope, areEntriesLent bool) {
	m := &e.Message
	overwrite(m.Context, m.Metadata, m.Snapshot, e.Unknown.Message)
	for i := range m.Entries {
		if !areEntriesLent {
			overwrite(m.Entries[i].Data)
		}
		m.Entries[i] = Entry{}
	}
	*e = Envelope{}
}

package hawser

// The records of the C interface have fields of 32 bits. The checks in this file come before each
// conversion to such a field, and before memory is reserved for a record.

import (
	"fmt"
	"math"
	"strconv"
	"time"
)

// The limits of the library.
const (
	defaultMessageBytesMax = 256 << 20
	highestMessageBytesMax = 500 << 20
	highestEntriesMax      = 1 << 20
	endpointNameBytesMax   = 64
	failureTextBytesMax    = 256
)

// requestRoomMax limits the room of GoAppend, which is an estimate and can exceed the request.
const requestRoomMax = 2 * highestMessageBytesMax

// messageBytesMax returns the value of the option message_bytes_max.
func (o *Options) messageBytesMax() int {
	text, isSet := o.find("message_bytes_max")
	if !isSet {
		return defaultMessageBytesMax
	}
	bytes, err := strconv.Atoi(text)
	if err != nil || bytes > highestMessageBytesMax {
		return highestMessageBytesMax // hawser_create decides whether the value is valid.
	}
	return bytes
}

// dataBytes returns the sum of the lengths of all byte slices in the message.
func (p parcel) dataBytes() uint64 {
	m := p.message
	bytes := uint64(len(m.Context)) + uint64(len(m.Metadata)) + uint64(len(m.Snapshot))
	for i := range m.Entries {
		bytes += uint64(len(m.Entries[i].Data))
	}
	p.unknown.each(func(_ uint32, fields []byte) { bytes += uint64(len(fields)) })
	return bytes
}

// fits returns false for a message that is certainly too large. The library has the exact limits.
func (n *Node) fits(p parcel) bool {
	return len(p.message.Entries) <= highestEntriesMax && len(p.unknown.Entries) <= highestEntriesMax &&
		p.dataBytes() <= uint64(n.bytesMax)
}

// checkMessage logs and returns ErrTooLarge if a message does not fit.
func (n *Node) checkMessage(p parcel) error {
	if n.fits(p) {
		return nil
	}
	// Raft sends such a message repeatedly, so only powers of two are logged.
	if count := n.tooLarge.Add(1); count&(count-1) == 0 {
		n.log.add(logLevelWarning, fmt.Sprintf(
			"a message with %d entries and %d bytes is refused (%d so far): it exceeds "+
				"message_bytes_max (%d) or message_entries_max",
			len(p.message.Entries), p.dataBytes(), count, n.bytesMax))
	}
	return ErrTooLarge
}

// checkRequest returns an error for a call that is too large to be sent.
func (n *Node) checkRequest(endpoint string, bytes int) error {
	if len(endpoint) > endpointNameBytesMax {
		return notSentError("the name of the endpoint has %d bytes; the limit is %d",
			len(endpoint), endpointNameBytesMax)
	}
	if bytes > n.bytesMax {
		return notSentError("the request is too large: it has %d bytes, and message_bytes_max is %d",
			bytes, n.bytesMax)
	}
	return nil
}

func notSentError(format string, values ...any) error {
	return &CallError{Status: NotSent, Text: fmt.Sprintf(format, values...)}
}

func errNegativeSize(size int64) error {
	return &SnapshotError{fmt.Sprintf("not_sent: the size %d is negative", size)}
}

func errNegativeTimeout() error {
	return &CallError{Status: DeadlineExceeded, Text: "the timeout is negative"}
}

// toMilliseconds rounds a duration up, and limits it to the range from 0 to 49.7 days.
func toMilliseconds(duration time.Duration) uint32 {
	if duration <= 0 {
		return 0
	}
	if duration >= math.MaxUint32*time.Millisecond {
		return math.MaxUint32
	}
	return uint32((duration + time.Millisecond - 1) / time.Millisecond)
}

package hawser

// The records of the C interface have fields of 32 bits. The checks in this file come before each
// conversion to such a field, and before memory is reserved for a record. The library checks the limits
// of the node and of its peer, and reports the refusals to the operator.

import (
	"fmt"
	"math"
	"time"
)

// The limits of the library.
const (
	highestMessageBytesMax = 2<<30 - 512<<10 // Also the default of message_bytes_max.
	highestEntriesMax      = 1 << 20
	endpointNameBytesMax   = 64
	failureTextBytesMax    = 256
)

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

// fits returns false for a message that is too large with any options.
func (p parcel) fits() bool {
	return len(p.message.Entries) <= highestEntriesMax && len(p.unknown.Entries) <= highestEntriesMax &&
		p.dataBytes() <= highestMessageBytesMax
}

// checkMessage logs and returns ErrTooLarge if a message does not fit.
func (n *Node) checkMessage(p parcel) error {
	if p.fits() {
		return nil
	}
	return n.refuseTooLarge(p)
}

// refuseTooLarge logs a message that cannot be passed to the library, and returns ErrTooLarge.
func (n *Node) refuseTooLarge(p parcel) error {
	// Raft sends such a message repeatedly, so only powers of two are logged.
	if count := n.tooLarge.Add(1); count&(count-1) == 0 {
		n.log.add(logLevelWarning, fmt.Sprintf(
			"a message with %d entries and %d bytes is refused (%d so far): no message can have more "+
				"than %d entries or %d bytes; write smaller entries, or send fewer at a time",
			len(p.message.Entries), p.dataBytes(), count, highestEntriesMax, highestMessageBytesMax))
	}
	return ErrTooLarge
}

// checkRequest returns an error for a call that is too large to be sent.
func checkRequest(endpoint string, bytes int) error {
	if len(endpoint) > endpointNameBytesMax {
		return notSentError("the name of the endpoint has %d bytes; the limit is %d",
			len(endpoint), endpointNameBytesMax)
	}
	if bytes > highestMessageBytesMax {
		return notSentError("the request is too large: it has %d bytes, and no message can have more than %d",
			bytes, highestMessageBytesMax)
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

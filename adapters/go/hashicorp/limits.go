package hashicorp

// The sizes of what a server accepts, which it announces in its response to helloEndpoint.

import (
	"strconv"

	"github.com/hashicorp/raft"
)

const (
	defaultMessageBytes = 256 << 20
	// messageOverheadBytes is more than a message counts beyond its header and its entries.
	messageOverheadBytes = 512
)

// limits are the limits for the appends to a server.
type limits struct {
	partBytes    int  // Of a part with several entries.
	messageBytes int  // The option message_bytes_max.
	flightBytes  int  // No further part is sent while so many bytes have no response.
	takesContent bool // True if the server has entryEndpoint.
}

// limitsFor returns the limits of a node with these options and this memory_bytes_max.
func limitsFor(options map[string]string, memoryBytes uint64) limits {
	messageBytes, err := strconv.Atoi(options["message_bytes_max"])
	if err != nil {
		messageBytes = defaultMessageBytes
	}
	return limits{
		partBytes:    min(messageBytes/2, partBytesMax), // The rest is for the header.
		messageBytes: messageBytes,
		flightBytes:  int(min(memoryBytes/4, flightBytesMax)),
		takesContent: true,
	}
}

// putHello appends the response to helloEndpoint. Before version 0.2.2, it ends with the address.
func putHello(to []byte, own limits, address string) []byte {
	to = putBytes(putNumbers(to, uint64(own.partBytes)), []byte(address))
	return putNumbers(to, uint64(own.messageBytes), uint64(own.flightBytes))
}

// readHello returns the limits that hold for both servers, and the address of the other one.
func (r *reader) readHello(own limits) (both limits, address string) {
	both = limits{messageBytes: own.messageBytes, flightBytes: flightBytesMax}
	both.partBytes = int(min(r.number(), uint64(own.partBytes)))
	address = string(r.bytes())
	if both.takesContent = len(r.rest) > 0; both.takesContent {
		both.messageBytes = int(min(r.number(), uint64(own.messageBytes)))
		// This server's own value does not count, because the other one can wait for so many bytes.
		both.flightBytes = int(min(max(r.number(), 1), flightBytesMax))
	}
	return both, address
}

// needsContent returns true if a part is one entry that must be sent ahead of its message.
func (l *limits) needsContent(part *raft.AppendEntriesRequest) bool {
	if !l.takesContent || len(part.Entries) != 1 {
		return false
	}
	//lint:ignore SA1019 Older versions of hashicorp/raft read this field.
	header := appendHeader{part.RPCHeader, part.Leader}
	return messageOverheadBytes+header.size()+sizeOfEntry(part.Entries[0]) > l.messageBytes
}

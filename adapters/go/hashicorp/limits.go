package hashicorp

// The sizes of what a server accepts, which it announces in its response to helloEndpoint.

import (
	"github.com/hashicorp/raft"

	"hawser"
)

// limits are what the appends to a server must obey, in addition to the limits of its node.
type limits struct {
	flightBytes  int  // No further part is sent while so many bytes have no response.
	takesContent bool // True if the server has entryEndpoint.
}

// partBytes returns the size of a part with several entries. Half of a message is for the header.
func partBytes(node *hawser.Node, peer uint64, bytesMax int) int {
	return min(node.PayloadBytesMax(peer, 0)/2, bytesMax)
}

// putHello appends the response to helloEndpoint. Before version 0.2.2, it ends with the address.
// Only servers up to version 0.3.0 read the sizes of parts and messages.
func (t *Transport) putHello(to []byte) []byte {
	to = putBytes(putNumbers(to, uint64(partBytes(t.node, t.nodeID, partBytesMax))), []byte(t.address))
	return putNumbers(to, uint64(t.node.PayloadBytesMax(t.nodeID, 0)), uint64(t.flightBytes))
}

// readHello returns the limits and the address of the other server.
func (r *reader) readHello() (other limits, address string) {
	other.flightBytes = flightBytesMax
	r.number()
	address = string(r.bytes())
	if other.takesContent = len(r.rest) > 0; other.takesContent {
		r.number()
		other.flightBytes = int(min(max(r.number(), 1), flightBytesMax))
	}
	return other, address
}

// needsContent returns true if a part is one entry that must be sent ahead of its message.
func (s *stream) needsContent(part *raft.AppendEntriesRequest) bool {
	if !s.limits.takesContent || len(part.Entries) != 1 {
		return false
	}
	//lint:ignore SA1019 Older versions of hashicorp/raft read this field.
	header := appendHeader{part.RPCHeader, part.Leader}
	return header.size()+sizeOfEntry(part.Entries[0]) > s.node.PayloadBytesMax(s.peer, 1)
}

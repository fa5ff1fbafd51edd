package hashicorp

// Keeps the requests that NewOver makes over the stock transport out of another cluster, whose server
// can be at a reused address.
//
// Such a request is a byte for its type, and a map in MessagePack. The first one of each connection
// gets a further field at the beginning of its map. Raft ignores that field, so it needs no round trip.

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"slices"

	"hawser"
)

const (
	// clusterKey is the name of the field, and the type of a 64-bit number. It is sent on the wire and
	// must not change.
	clusterKey = "\xa6Hawser\xcf"
	// fieldsOffset is the position after the type of the request and the byte that begins the map.
	fieldsOffset = 2
	// That byte is emptyMap plus the number of fields.
	emptyMap, fullMap = 0x80, 0x8f
	lastRequestType   = 4
)

// clusterMark is the encoded field.
type clusterMark []byte

func markOf(cluster string) clusterMark {
	return binary.BigEndian.AppendUint64([]byte(clusterKey), hawser.IDOf(cluster))
}

// check returns true if the first request of a connection has the mark of another cluster, and a
// connection that still has all bytes. Each request is longer than the part that is read.
func (m clusterMark) check(conn net.Conn) (whole net.Conn, isForeign bool) {
	read := make([]byte, fieldsOffset+len(m))
	count, _ := io.ReadFull(conn, read) // The next Read has the error.
	field := read[fieldsOffset:]
	return withUnread(conn, read[:count]), bytes.HasPrefix(field, []byte(clusterKey)) && !bytes.Equal(field, m)
}

// markingConn is a connection that the stock transport has dialed.
type markingConn struct {
	net.Conn
	mark clusterMark // Nil after the first Write.
}

func (c *markingConn) Write(data []byte) (int, error) {
	mark := c.mark
	c.mark = nil
	if mark == nil || len(data) < fieldsOffset || data[1] < emptyMap || data[1] >= fullMap {
		return c.Conn.Write(data)
	}
	count, err := c.Conn.Write(slices.Concat([]byte{data[0], data[1] + 1}, mark, data[fieldsOffset:]))
	return max(count-len(mark), 0), err
}

package hashicorp

// The connections that the layer of NewOver accepts.

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// hawserByte begins each connection of Hawser. Those of raft.NetworkTransport begin with 0 to 4.
	hawserByte = 'P'
	// firstByteTime limits the wait for the bytes that tell the two apart.
	firstByteTime = 10 * time.Second
)

// sharedLayer divides the connections of the program's layer between the node and the old transport,
// whose raft.StreamLayer it is. A transport of NewOver has one. Any goroutine can use it.
type sharedLayer struct {
	raft.StreamLayer
	transport *Transport
	mark      clusterMark
	forOld    chan acceptance
	closed    chan struct{}
	probes    probes
	resets    atomic.Uint64 // The calls of CloseStreams.
	expired   atomic.Uint64 // Those of them whose overlap has ended.
}

// acceptance is a result of Accept.
type acceptance struct {
	conn net.Conn
	err  error
}

func newSharedLayer(layer raft.StreamLayer, cluster string) *sharedLayer {
	return &sharedLayer{StreamLayer: layer, mark: markOf(cluster), forOld: make(chan acceptance),
		closed: make(chan struct{}), probes: probes{servers: map[string]*probedServer{}}}
}

// Accept returns the next connection for the old transport.
func (l *sharedLayer) Accept() (net.Conn, error) {
	select {
	case next := <-l.forOld:
		return next.conn, next.err
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close is called once, by the old transport.
func (l *sharedLayer) Close() error {
	close(l.closed)
	return l.StreamLayer.Close()
}

// acceptAll sorts the connections of the program's layer, until Close.
func (l *sharedLayer) acceptAll() {
	for l.transport.open.Err() == nil {
		if conn, err := l.StreamLayer.Accept(); err != nil {
			l.passToOld(acceptance{err: err}) // The old transport logs it, and pauses.
		} else {
			go l.sort(conn)
		}
	}
}

func (l *sharedLayer) passToOld(next acceptance) {
	select {
	case l.forOld <- next:
	case <-l.transport.open.Done():
		if next.conn != nil {
			next.conn.Close()
		}
	}
}

// sort gives a connection to the node or to the old transport.
func (l *sharedLayer) sort(conn net.Conn) {
	resets := l.resets.Load()
	// A deadline would replace one that the layer has set.
	ctx, cancel := context.WithTimeout(l.transport.open, firstByteTime)
	defer cancel()
	keep := context.AfterFunc(ctx, func() { conn.Close() })
	whole, first, err := peek(conn)
	if err == nil && first == probe[0] {
		whole, first, err = respondToProbe(whole)
	}
	// A connection from before CloseStreams has passed the earlier rules of the layer.
	isOutdated := l.resets.Load() != resets && (first == hawserByte || first == tokenByte)
	if first == tokenByte && !isOutdated {
		l.transport.admission.serveToken(whole)
	}
	isForeign := false
	if err == nil && first <= lastRequestType {
		whole, isForeign = l.mark.check(whole) // The nodes log that their clusters differ.
	}
	switch {
	case !keep() || err == io.EOF || isOutdated || isForeign || first == tokenByte:
		conn.Close()
	case err == nil && first == hawserByte:
		_ = l.transport.node.Accept(whole) // The other node connects again.
	default:
		// The old transport logs errors, such as those of TLS.
		l.passToOld(acceptance{conn: &expiringConn{Conn: whole, layer: l, resets: resets}})
	}
}

// expiringConn is an accepted connection that ends with its first response after the overlap of a
// later CloseStreams. The stock transport's own CloseStreams would also end the connections that were
// made during that overlap. One goroutine reads and writes it.
type expiringConn struct {
	net.Conn
	layer    *sharedLayer
	resets   uint64 // Before the connection was accepted.
	hasEnded bool
}

func (c *expiringConn) Read(to []byte) (int, error) {
	if c.hasEnded {
		return 0, io.EOF
	}
	return c.Conn.Read(to)
}

func (c *expiringConn) Write(response []byte) (int, error) {
	c.hasEnded = c.resets < c.layer.expired.Load()
	return c.Conn.Write(response)
}

// respondToProbe is peek for a connection that can begin with a probe, which it leaves out.
func respondToProbe(conn net.Conn) (whole net.Conn, first byte, err error) {
	read := make([]byte, len(probe))
	for i := range read {
		if count, err := io.ReadFull(conn, read[i:i+1]); err != nil || read[i] != probe[i] {
			return withUnread(conn, read[:i+count]), read[0], err
		}
	}
	if _, err := conn.Write([]byte{hasHawserByte}); err != nil {
		return conn, 0, io.EOF
	}
	return peek(conn)
}

// peek returns the next byte of a connection, and a connection that still has it. A plain socket
// keeps its type, so that the node can take it over.
func peek(conn net.Conn) (whole net.Conn, first byte, err error) {
	switch conn.(type) {
	case *net.TCPConn, *net.UnixConn:
		first, err = peekSocket(conn.(syscall.Conn))
		return conn, first, err
	}
	read := make([]byte, 1)
	if _, err := io.ReadFull(conn, read); err != nil {
		return conn, 0, err
	}
	return withUnread(conn, read), read[0], nil
}

func peekSocket(socket syscall.Conn) (byte, error) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return 0, err
	}
	read, count := make([]byte, 1), 0
	err = raw.Read(func(fd uintptr) bool {
		var failure error = syscall.EINTR
		for failure == syscall.EINTR {
			count, _, failure = syscall.Recvfrom(int(fd), read, syscall.MSG_PEEK)
		}
		return failure != syscall.EAGAIN
	})
	if err == nil && count < 1 {
		err = io.EOF
	}
	return read[0], err
}

// unreadConn is a connection with bytes that were read from it, and are to be read again.
type unreadConn struct {
	net.Conn
	unread bytes.Reader
}

func withUnread(conn net.Conn, read []byte) net.Conn {
	whole := &unreadConn{Conn: conn}
	whole.unread.Reset(read)
	return whole
}

func (c *unreadConn) Read(to []byte) (int, error) {
	if c.unread.Len() > 0 {
		return c.unread.Read(to)
	}
	return c.Conn.Read(to)
}

// NetConn lets the node find the socket.
func (c *unreadConn) NetConn() net.Conn { return c.Conn }

// CloseWrite lets the node deliver its last bytes.
func (c *unreadConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return c.Close()
}

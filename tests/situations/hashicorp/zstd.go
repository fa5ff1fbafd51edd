//go:build zstd

package main

import (
	"net"
	"time"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/zstd"
)

// historyBytes is how far a stream can refer back, as with Hawser's compression=stream.
const historyBytes = 2 * mib

func init() {
	withZstd = func(layer raft.StreamLayer, listen string, advertised net.Addr) raft.StreamLayer {
		if layer == nil {
			layer = tcpLayer{must(net.Listen("tcp", listen)), advertised}
		}
		return zstdLayer{layer}
	}
}

// zstdLayer makes each direction of each connection one zstd stream.
type zstdLayer struct{ raft.StreamLayer }

func (l zstdLayer) Accept() (net.Conn, error) { return compressed(l.StreamLayer.Accept()) }

func (l zstdLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return compressed(l.StreamLayer.Dial(address, timeout))
}

// zstdConn has no goroutines, so closing its connection is enough.
type zstdConn struct {
	net.Conn
	encoder *zstd.Encoder
	decoder *zstd.Decoder
}

func compressed(conn net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	encoder := must(zstd.NewWriter(conn, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(historyBytes)))
	return zstdConn{conn, encoder, must(zstd.NewReader(conn, zstd.WithDecoderConcurrency(1)))}, nil
}

func (c zstdConn) Read(p []byte) (int, error) { return c.decoder.Read(p) }

// Write flushes, because Raft's transport writes whole requests and then waits for the response.
func (c zstdConn) Write(p []byte) (int, error) {
	n, err := c.encoder.Write(p)
	if err != nil {
		return n, err
	}
	return n, c.encoder.Flush()
}

// tcpLayer is the layer of raft.NewTCPTransport, which has no constructor of its own.
type tcpLayer struct {
	net.Listener
	advertised net.Addr
}

func (l tcpLayer) Addr() net.Addr { return l.advertised }

func (tcpLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(address), timeout)
}

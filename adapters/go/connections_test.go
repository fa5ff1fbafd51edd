package hawser

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// maskedConn changes the bytes of a socket like TLS, and has all methods of the socket.
type maskedConn struct {
	*net.TCPConn
	reads *atomic.Int64
}

func masked(data []byte) []byte {
	result := make([]byte, len(data))
	for i := range data {
		result[i] = ^data[i]
	}
	return result
}

func (c maskedConn) Write(data []byte) (int, error) { return c.TCPConn.Write(masked(data)) }

func (c maskedConn) Read(to []byte) (int, error) {
	c.reads.Add(1)
	count, err := c.TCPConn.Read(to)
	copy(to, masked(to[:count]))
	return count, err
}

func listen(t *testing.T) net.Listener {
	listener, err := net.Listen("tcp", "127.0.0.3:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	return listener
}

func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

func withoutPort(t *testing.T, options Options, handler Handler) *Node {
	options.Cluster, options.Listen = "test", NoListener
	node, err := New(options, handler)
	must(t, err)
	t.Cleanup(func() { node.Close() })
	return node
}

// acceptFor passes the connections of a listener to a node.
func acceptFor(node *Node, listener net.Listener, wrap func(net.Conn) net.Conn) {
	for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
		_ = node.Accept(wrap(conn))
	}
}

func TestCallsUseConnectionsOfProgram(t *testing.T) {
	var reads atomic.Int64
	for name, wrap := range map[string]func(net.Conn) net.Conn{
		"taken over": func(conn net.Conn) net.Conn { return conn },
		"copied":     func(conn net.Conn) net.Conn { return maskedConn{conn.(*net.TCPConn), &reads} },
	} {
		t.Run(name, func(t *testing.T) {
			echo := map[string]func(*Request){"echo": func(r *Request) { r.Respond(r.Data) }}
			two, listener := withoutPort(t, Options{NodeID: 2}, Handler{Endpoints: echo}), listen(t)
			must(t, two.SetPeer(1))
			go acceptFor(two, listener, wrap)
			one := withoutPort(t, Options{NodeID: 1, Dial: func(ctx context.Context, address string) (net.Conn, error) {
				conn, err := dialTCP(ctx, strings.TrimPrefix(address, "two/"))
				if err != nil {
					return nil, err
				}
				return wrap(conn), nil
			}}, Handler{})
			must(t, one.SetPeer(2, AppAddress("two/"+listener.Addr().String())))
			for _, size := range []int{1, relayBytes - 1, relayBytes + 1, 900 << 10} {
				data := make([]byte, size)
				rand.Read(data)
				response, err := one.Call(soon(t), 2, "echo", data)
				must(t, err)
				if !bytes.Equal(response, data) {
					t.Errorf("%d bytes have changed", size)
				}
			}
		})
	}
	if reads.Load() == 0 {
		t.Error("the socket of a wrapper was taken over")
	}
}

func TestNodeWithDialerOpensOnlyPortThatIsNamed(t *testing.T) {
	for _, test := range []struct {
		options Options
		hasPort bool
	}{
		{Options{}, false},
		{Options{Listen: "127.0.0.1:0"}, true},
		{Options{More: map[string]string{"listen_address": "127.0.0.1:0"}}, true},
	} {
		options := test.options
		options.NodeID, options.Cluster, options.Dial = 1, "test", dialTCP
		node, err := New(options, Handler{})
		must(t, err)
		if hasPort := node.Address() != NoListener; hasPort != test.hasPort {
			t.Errorf("with %+v, the node listens at %s", test.options, node.Address())
		}
		node.Close()
	}
}

func TestProvenConnectionServesOnlyItsNode(t *testing.T) {
	for name, wrap := range map[string]func(net.Conn) net.Conn{
		"taken over": func(conn net.Conn) net.Conn { return conn },
		"copied":     func(conn net.Conn) net.Conn { return struct{ net.Conn }{conn} },
	} {
		t.Run(name, func(t *testing.T) {
			echo := map[string]func(*Request){"echo": func(r *Request) { r.Respond(r.Data) }}
			server, listener := withoutPort(t, Options{NodeID: 2}, Handler{Endpoints: echo}), listen(t)
			must(t, errors.Join(server.SetPeer(1), server.SetPeer(3)))
			go func() {
				for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
					_ = server.AcceptFrom(1, wrap(conn))
				}
			}()
			call := func(id uint64) (*Node, error) {
				node := withoutPort(t, Options{NodeID: id, Dial: dialTCP}, Handler{})
				must(t, node.SetPeer(2, AppAddress(listener.Addr().String())))
				_, err := node.Call(soon(t), 2, "echo", nil)
				return node, err
			}
			_, err := call(3)
			expectStatus(t, err, NotSent, "")
			proven, err := call(1)
			must(t, err)
			// The first call can arrive before the link is reported.
			deadline := time.Now().Add(patience)
			for !(server.Connected(1) && proven.Connected(2)) && time.Now().Before(deadline) {
				time.Sleep(time.Millisecond)
			}
			if !server.DialedBy(1) || server.DialedBy(3) || proven.DialedBy(2) || !proven.Connected(2) {
				t.Errorf("the link is not known to be dialed by node 1: %s", server.Describe())
			}
		})
	}
}

func TestProvenIDCannotBeZero(t *testing.T) {
	near, far := net.Pipe()
	expectError(t, withoutPort(t, Options{NodeID: 1}, Handler{}).AcceptFrom(0, near), ErrPeer, "0")
	if _, err := far.Read(make([]byte, 1)); err != io.EOF {
		t.Error("the connection is not closed: ", err)
	}
}

func TestEvidenceArrivesOverCopiedConnection(t *testing.T) {
	for _, expected := range []Evidence{EvidenceStopped, EvidenceRefused} {
		t.Run(expected.String(), func(t *testing.T) {
			wrap := func(conn net.Conn) net.Conn { return struct{ net.Conn }{conn} }
			options := Options{NodeID: 2}.WithFastElection(FastElectionDirect).WithPeerSuspect(4 * time.Second)
			two, listener := withoutPort(t, options, Handler{}), listen(t)
			accepted := make(chan net.Conn, 16)
			go acceptFor(two, listener, func(conn net.Conn) net.Conn {
				accepted <- conn
				return wrap(conn)
			})
			found := make(chan Evidence, 16)
			options.NodeID, options.Dial = 1, dialTCP
			one := withoutPort(t, options, Handler{Evidence: func(_ uint64, e Evidence, _ uint64) { found <- e }})
			must(t, one.SetPeer(2, AppAddress(listener.Addr().String())))
			receive(t, found)
			if expected == EvidenceStopped {
				two.Resign()
				two.Close()
			} else {
				listener.Close()
			}
			for len(accepted) > 0 { // As at the end of the process.
				(<-accepted).Close()
			}
			if evidence := receive(t, found); evidence != expected {
				t.Errorf("the evidence is %v", evidence)
			}
		})
	}
}

func TestCloseEndsDialsAndRefusesConnections(t *testing.T) {
	dials := make(chan context.Context, 16)
	node := withoutPort(t, Options{NodeID: 1, Dial: func(ctx context.Context, _ string) (net.Conn, error) {
		dials <- ctx
		<-ctx.Done()
		return nil, ctx.Err()
	}, More: map[string]string{"hello_timeout_ms": "60000"}}, Handler{})
	must(t, node.SetPeer(2, AppAddress("two")))
	ctx := receive(t, dials)
	node.Close()
	receive(t, ctx.Done())
	near, far := net.Pipe()
	if err := node.Accept(near); err != ErrStopped {
		t.Error(err)
	}
	if _, err := far.Read(make([]byte, 1)); err != io.EOF {
		t.Error("the connection is not closed: ", err)
	}
}

func TestErrorOfDialIsInStatus(t *testing.T) {
	for text, dial := range map[string]func(context.Context, string) (net.Conn, error){
		"Options.Dial is not set": nil,
		"no such tenant":          func(context.Context, string) (net.Conn, error) { return nil, errors.New("no such tenant") },
	} {
		node := withoutPort(t, Options{NodeID: 1, Dial: dial}, Handler{})
		must(t, node.SetPeer(2, AppAddress("two")))
		for ctx := soon(t); !bytes.Contains(node.Describe(), []byte(text)); time.Sleep(time.Millisecond) {
			must(t, ctx.Err())
		}
	}
}

// startRelay returns a relay and the other end of the network, which has no buffer.
func startRelay(t *testing.T) (all *relays, r *relay, far net.Conn) {
	t.Parallel()
	all = &relays{closing: make(chan struct{})}
	near, far := net.Pipe()
	r, event, err := all.start(near)
	must(t, err)
	syscall.Close(event)
	must(t, far.SetDeadline(time.Now().Add(patience)))
	return all, r, far
}

// fill writes until a relay accepts no more, and returns the number of bytes.
func fill(r *relay) (total int) {
	segment := syscall.Iovec{Base: &make([]byte, 4096)[0], Len: 4096}
	for {
		count := r.write([]syscall.Iovec{segment})
		if count <= 0 {
			return total
		}
		total += count
	}
}

func awaitEnd(t *testing.T, all *relays) {
	ended := make(chan struct{})
	go func() {
		all.running.Wait()
		close(ended)
	}()
	receive(t, ended)
}

func TestRelayBuffersLittleAndDeliversLastBytes(t *testing.T) {
	all, r, far := startRelay(t)
	_, err := far.Write([]byte("never read"))
	must(t, err)
	written := fill(r)
	r.close()
	if read, _ := io.ReadAll(far); len(read) != written || written > 2*unsentBytes {
		t.Errorf("%d of %d bytes have arrived", len(read), written)
	}
	awaitEnd(t, all)
}

func TestRelayEndsAfterLibraryWhileNetworkIsStuck(t *testing.T) {
	all, r, _ := startRelay(t)
	fill(r)
	r.close()
	awaitEnd(t, all)
}

func TestRelayEndsAfterNetworkAndKeepsItsLastBytes(t *testing.T) {
	all, r, far := startRelay(t)
	defer r.close()
	_, err := far.Write([]byte("last"))
	must(t, err)
	far.Close()
	awaitEnd(t, all)
	for _, expected := range []int{4, relayEnded} {
		if count := r.read(make([]byte, 16)); count != expected {
			t.Errorf("the library reads %d bytes instead of %d", count, expected)
		}
	}
}

func TestRelayStopsReadingWhileItIsFull(t *testing.T) {
	_, r, far := startRelay(t)
	defer r.close()
	sent := make([]byte, 3*relayBytes+1)
	_, err := rand.Read(sent)
	must(t, err)
	_, err = far.Write(sent[:relayBytes])
	must(t, err)
	go func() {
		_, _ = far.Write(sent[relayBytes:])
		far.Close()
	}()
	var read []byte
	buffer := make([]byte, len(sent))
	deadline := time.Now().Add(patience)
	for count := 0; count != relayEnded && time.Now().Before(deadline); count = r.read(buffer) {
		if count > relayBytes {
			t.Fatalf("the relay has held %d bytes", count)
		}
		read = append(read, buffer[:count]...)
		time.Sleep(time.Millisecond)
	}
	if !bytes.Equal(read, sent) {
		t.Errorf("%d bytes have arrived, which are not the %d that were sent", len(read), len(sent))
	}
}

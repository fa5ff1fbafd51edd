package hawser

// The copying between a connection of the program and a pair of sockets, whose other end the library has.

// #define _GNU_SOURCE
// #include <poll.h>
//
// static int has_hung_up(int fd) {
//   struct pollfd watched = {fd, POLLRDHUP, 0};
//   return poll(&watched, 1, 0) > 0;
// }
import "C"

import (
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

const (
	// relayBytes is the size of the buffer of each direction, and half of what the pair of sockets
	// holds for the network, unless the library has the TCP socket and sets that limit itself. It is
	// small, because heartbeats wait behind these bytes.
	relayBytes = 32 << 10
	// lingerTime is how long a relay goes on after one side has ended, to deliver the last bytes.
	lingerTime = time.Second
	// lastBytesTime replaces lingerTime when the node closes.
	lastBytesTime = 200 * time.Millisecond
)

// relays are the running relays of a node. Any goroutine can use them.
type relays struct {
	closing chan struct{} // Closed with mu, when the library has closed its sockets.
	mu      sync.Mutex
	running sync.WaitGroup
}

// relay copies the bytes of one connection in both directions.
type relay struct {
	network  net.Conn
	library  *os.File
	sent     chan struct{} // Closed when nothing more is written to the network.
	received chan struct{} // Closed when nothing more is read from the network.
}

// start starts a relay, and returns the descriptor for the library. Closing that ends the relay.
func (all *relays) start(conn net.Conn) (int, error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if hasClosed(all.closing) {
		return -1, ErrStopped
	}
	ends, err := syscall.Socketpair(syscall.AF_UNIX,
		syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return -1, fmt.Errorf("hawser: cannot create a pair of sockets: %w", err)
	}
	_ = syscall.SetsockoptInt(ends[1], syscall.SOL_SOCKET, syscall.SO_SNDBUF, relayBytes)
	r := &relay{network: conn, library: os.NewFile(uintptr(ends[0]), "hawser"),
		sent: make(chan struct{}), received: make(chan struct{})}
	all.running.Add(1)
	go func() {
		defer all.running.Done()
		r.run(all.closing)
	}()
	return ends[1], nil
}

// close waits until the last bytes are written, because the process can end afterwards.
func (all *relays) close() {
	all.mu.Lock()
	close(all.closing)
	all.mu.Unlock()
	ended := make(chan struct{})
	go func() {
		all.running.Wait()
		close(ended)
	}()
	closesWithin(ended, 2*lastBytesTime) // The Close of a connection can block.
}

func (r *relay) run(closing <-chan struct{}) {
	defer r.network.Close()
	defer r.library.Close()
	_ = r.network.SetDeadline(time.Time{})
	go r.send()
	go r.receive()
	r.awaitEnd(closing)
	linger := time.NewTimer(lingerTime)
	defer linger.Stop()
	for _, direction := range []chan struct{}{r.sent, r.received} {
		select {
		case <-direction:
		case <-linger.C:
			return
		case <-closing:
			closesWithin(r.sent, lastBytesTime)
			return
		}
	}
}

// awaitEnd waits until one side has ended. While the network takes and brings nothing, neither
// direction notices that the library has closed its socket.
func (r *relay) awaitEnd(closing <-chan struct{}) {
	check := time.NewTicker(lingerTime)
	defer check.Stop()
	for hasHungUp := false; !hasHungUp; {
		select {
		case <-r.sent:
			return
		case <-r.received:
			return
		case <-closing:
			return
		case <-check.C:
			r.control(func(fd int) { hasHungUp = C.has_hung_up(C.int(fd)) != 0 })
		}
	}
}

func (r *relay) send() {
	defer close(r.sent)
	copyBytes(r.network, r.library)
	if half, ok := r.network.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	} else {
		r.network.Close()
	}
}

func (r *relay) receive() {
	defer close(r.received)
	copyBytes(r.library, r.network)
	r.control(func(fd int) { _ = syscall.Shutdown(fd, syscall.SHUT_WR) })
	// Closing a socket with unread bytes would reset the connection, and drop the unsent ones.
	copyBytes(io.Discard, r.network)
}

// control calls use with the descriptor of the relay's socket, unless that is closed.
func (r *relay) control(use func(fd int)) {
	if raw, err := r.library.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { use(int(fd)) })
	}
}

// copyBytes copies until the first error. It hides ReadFrom and WriteTo, which a wrapper can have
// inherited from the socket below it.
func copyBytes(to io.Writer, from io.Reader) {
	_, _ = io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, relayBytes))
}

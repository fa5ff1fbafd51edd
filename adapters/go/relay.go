package hawser

// The buffers between a connection of the program, whose methods block, and the library, which must not.

import (
	"fmt"
	"net"
	"sync"
	"syscall"
	"time"
	"unsafe"
)

const (
	// relayBytes is the size of a relay's buffers.
	relayBytes = 128 << 10
	// unsentBytes is how many bytes may wait for a write before a relay accepts no more. It is small,
	// because heartbeats wait behind these bytes. The library limits how many it offers at a time.
	unsentBytes = 8 << 10
	// lingerTime is how long a relay goes on after one side has ended, to deliver the last bytes.
	lingerTime = time.Second
	// lastBytesTime replaces lingerTime when the node closes.
	lastBytesTime = 200 * time.Millisecond
	// relayEnded is the result of read and write after the end of the connection.
	relayEnded = -1
)

// relays are the running relays of a node. Any goroutine can use them.
type relays struct {
	closing chan struct{} // Closed with mu, when the library has closed its connections.
	mu      sync.Mutex
	running sync.WaitGroup
}

// relay is the hawser_layer of one connection. It has a goroutine for each direction.
type relay struct {
	network  net.Conn
	closed   chan struct{} // Closed with mu, when the library has closed the layer.
	sent     chan struct{} // Closed with mu, when nothing more is written to the network.
	received chan struct{} // Closed with mu, when nothing more is read from the network.

	mu         sync.Mutex
	event      int    // An eventfd, for which the library waits.
	unread     []byte // What the library has not read. The network is read into its spare capacity.
	drained    sync.Cond
	awaitsData bool // True if read has returned 0 since the last event.
	unsent     []byte
	filled     sync.Cond
	awaitsRoom bool // True if write has returned 0 since the last event.
}

// start starts a relay, which runs until its close is called. Returns a duplicate of its eventfd.
func (all *relays) start(conn net.Conn) (*relay, int, error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if hasClosed(all.closing) {
		return nil, -1, ErrStopped
	}
	event, _, errno := syscall.Syscall(syscall.SYS_EVENTFD2, 0, syscall.O_CLOEXEC|syscall.O_NONBLOCK, 0)
	if errno != 0 {
		return nil, -1, fmt.Errorf("hawser: cannot create an eventfd: %w", errno)
	}
	fd, _, errno := syscall.Syscall(syscall.SYS_FCNTL, event, syscall.F_DUPFD_CLOEXEC, 0)
	if errno != 0 {
		syscall.Close(int(event))
		return nil, -1, fmt.Errorf("hawser: cannot duplicate an eventfd: %w", errno)
	}
	r := &relay{network: conn, event: int(event), awaitsData: true,
		closed: make(chan struct{}), sent: make(chan struct{}), received: make(chan struct{})}
	r.drained.L, r.filled.L = &r.mu, &r.mu
	all.running.Add(1)
	go func() {
		defer all.running.Done()
		r.run(all.closing)
	}()
	return r, int(fd), nil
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

// read implements hawser_layer.read.
func (r *relay) read(to []byte) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.unread) == 0 && hasClosed(r.received) {
		return relayEnded
	}
	count := copy(to, r.unread)
	r.unread = r.unread[count:]
	r.awaitsData = count == 0
	if len(r.unread) == 0 {
		r.drained.Signal()
	}
	return count
}

// write implements hawser_layer.write.
func (r *relay) write(segments []syscall.Iovec) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if hasClosed(r.sent) {
		return relayEnded
	}
	before := len(r.unsent)
	if r.awaitsRoom = before >= unsentBytes; r.awaitsRoom {
		return 0
	}
	for _, segment := range segments {
		bytes := unsafe.Slice(segment.Base, segment.Len)
		if room := relayBytes - len(r.unsent); len(bytes) > room {
			bytes = bytes[:room]
		}
		r.unsent = append(r.unsent, bytes...)
	}
	r.filled.Signal()
	return len(r.unsent) - before
}

// close implements hawser_layer.close.
func (r *relay) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.closed)
	syscall.Close(r.event)
	r.drained.Signal()
	r.filled.Signal()
}

// notify causes an event for the library if it waits for one. The caller holds mu.
func (r *relay) notify(awaits *bool) {
	if *awaits && !hasClosed(r.closed) {
		*awaits = false
		one := uint64(1)
		_, _, _ = syscall.RawSyscall(syscall.SYS_WRITE, uintptr(r.event), uintptr(unsafe.Pointer(&one)), 8)
	}
}

// end records that a direction has ended.
func (r *relay) end(direction chan struct{}, awaits *bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(direction)
	r.notify(awaits)
}

func (r *relay) run(closing <-chan struct{}) {
	defer r.network.Close()
	_ = r.network.SetDeadline(time.Time{})
	go r.send()
	go r.receive()
	select {
	case <-r.sent:
	case <-r.received:
	case <-r.closed:
	case <-closing:
	}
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

func (r *relay) send() {
	defer r.end(r.sent, &r.awaitsRoom)
	for bytes := r.takeUnsent(nil); len(bytes) > 0; bytes = r.takeUnsent(bytes[:0]) {
		if count, err := r.network.Write(bytes); err != nil || count != len(bytes) {
			break
		}
	}
	if half, ok := r.network.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	} else {
		r.network.Close()
	}
}

// takeUnsent waits for bytes to send, and exchanges them for an empty buffer. Returns no bytes after
// the last ones.
func (r *relay) takeUnsent(empty []byte) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.unsent) == 0 && !hasClosed(r.closed) {
		r.filled.Wait()
	}
	bytes := r.unsent
	r.unsent = empty
	r.notify(&r.awaitsRoom)
	return bytes
}

func (r *relay) receive() {
	defer r.end(r.received, &r.awaitsData)
	buffer := make([]byte, relayBytes)
	for {
		count, err := r.network.Read(r.awaitRoom(buffer))
		r.mu.Lock()
		r.unread = r.unread[:len(r.unread)+count]
		r.notify(&r.awaitsData)
		r.mu.Unlock()
		if err != nil {
			return
		}
	}
}

// awaitRoom returns the part of the buffer that follows the unread bytes. After close, it drops
// them: closing a socket with unread bytes would reset the connection, and lose the unsent ones.
func (r *relay) awaitRoom(buffer []byte) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.unread) > 0 && len(r.unread) == cap(r.unread) && !hasClosed(r.closed) {
		r.drained.Wait()
	}
	if len(r.unread) == 0 || hasClosed(r.closed) {
		r.unread = buffer[:0]
	}
	return r.unread[len(r.unread):cap(r.unread)]
}

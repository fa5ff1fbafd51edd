package hawser

// Connections that the program dials and accepts for the node (docs/connections.md).

// #include <stdlib.h>
// #include "hawser/adapters/c/hawser.h"
//
// int64_t hawserGoRelayRead(uintptr_t, void *, size_t);
// int64_t hawserGoRelayWrite(uintptr_t, const struct iovec *, size_t);
// void hawserGoRelayClose(uintptr_t);
//
// /* `peer` is the proven id, or 0. `relay` is a cgo.Handle, or 0 for a connection whose socket the
//  * library takes over. */
// static int add_connection(hawser_node *node, uint64_t dial, uint64_t peer, int fd, int network_fd,
//                           const char *remote, uintptr_t relay, char *error, size_t bytes) {
//   const hawser_layer layer = {relay, hawserGoRelayRead, hawserGoRelayWrite, hawserGoRelayClose};
//   if (peer != 0) {
//     return hawser_add_proven_connection(node, peer, fd, network_fd, remote, relay ? &layer : NULL,
//                                         error, bytes);
//   }
//   if (relay == 0) return hawser_add_connection(node, dial, fd, network_fd, remote, error, bytes);
//   return hawser_add_layered_connection(node, dial, fd, network_fd, remote, &layer, error, bytes);
// }
import "C"

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime/cgo"
	"strings"
	"syscall"
	"time"
	"unsafe"
)

// NoListener is the value of Options.Listen for a node that opens no port.
const NoListener = "none"

// wrappersMax limits the search for the socket below a connection.
const wrappersMax = 16

// AppAddress returns the address of a peer that the node reaches with Options.Dial, which then gets
// `address`. That text can have at most 249 bytes, and no comma.
func AppAddress(address string) string { return "app://" + address }

// Accept gives the node a connection that the program has accepted from the Options.Dial of another
// node. That node sends first, and begins with the byte 'P'. The node closes the connection, also if
// Accept fails. It adds no TLS, and believes the node id that the other side states, so use AcceptFrom
// if the program knows that id. A node without Options.Dial needs Options.Listen, such as NoListener.
//
// The node takes over the socket of a *net.TCPConn or a *net.UnixConn, which costs nothing afterwards.
// It copies the bytes of any other connection, such as a *tls.Conn. A wrapper should have the method
// NetConn of tls.Conn, which returns the inner connection. The node then finds the socket, and can
// tell a brief outage from a slow peer.
func (n *Node) Accept(conn net.Conn) error { return n.addConnection(0, 0, conn) }

// AcceptFrom is Accept for a connection whose other side has proven to the program that it is the node
// `peer`, for example with its certificate. The node closes the connection if that side states another
// id. It returns ErrPeer if peer is 0.
func (n *Node) AcceptFrom(peer uint64, conn net.Conn) error {
	if peer == 0 && conn != nil {
		conn.Close()
		return setupErrorf(ErrPeer, "the proven id of a connection cannot be 0")
	}
	return n.addConnection(0, peer, conn)
}

// dial handles a HAWSER_DIAL. It runs on a goroutine of its own.
func (n *Node) dial(id uint64, address string, timeout time.Duration) {
	if n.dialer == nil {
		n.failDial(id, errors.New("Options.Dial is not set"))
		return
	}
	ctx, cancel := context.WithTimeout(n.dials, timeout)
	defer cancel()
	conn, err := n.dialer(ctx, address)
	if err == nil {
		err = n.addConnection(id, 0, conn)
	}
	if err != nil {
		n.failDial(id, err)
	}
}

func (n *Node) failDial(id uint64, err error) {
	text := C.CString(strings.ReplaceAll(err.Error(), "\x00", " "))
	defer C.free(unsafe.Pointer(text))
	var refusedBy *C.char
	var operation *net.OpError
	if errors.As(err, &operation) && operation.Op == "dial" && errors.Is(operation, syscall.ECONNREFUSED) {
		refusedBy = ipAndPort(operation.Addr)
		defer C.free(unsafe.Pointer(refusedBy))
	}
	C.hawser_fail_dial(n.c, C.uint64_t(id), text, refusedBy)
}

// addConnection hands over the result of a dial, or with dial 0 an accepted connection. peer is the
// id that the program has proven, or 0.
func (n *Node) addConnection(dial, peer uint64, conn net.Conn) error {
	if conn == nil {
		return errors.New("hawser: the connection is nil")
	}
	remote := ipAndPort(conn.RemoteAddr())
	defer C.free(unsafe.Pointer(remote))
	fd, networkFD, relay, err := n.descriptorsOf(conn)
	if err != nil {
		return err
	}
	var reason [512]C.char
	if C.add_connection(n.c, C.uint64_t(dial), C.uint64_t(peer), C.int(fd), C.int(networkFD), remote,
		C.uintptr_t(relay), &reason[0], C.size_t(len(reason))) == 0 {
		return nil
	}
	if hasClosed(n.stopped) {
		return ErrStopped
	}
	return errors.New("hawser: " + C.GoString(&reason[0]))
}

// descriptorsOf returns the descriptors and the relay for add_connection. It closes the connection, or
// starts a relay that closes it later.
func (n *Node) descriptorsOf(conn net.Conn) (fd, networkFD int, handle cgo.Handle, err error) {
	switch conn.(type) {
	case *net.TCPConn, *net.UnixConn: // A wrapper can buffer or encrypt, although it has SyscallConn.
		defer conn.Close()
		fd, err = duplicate(conn.(syscall.Conn))
		return fd, -1, 0, err
	}
	relay, fd, err := n.relays.start(conn)
	if err != nil {
		conn.Close()
		return -1, -1, 0, err
	}
	return fd, duplicateTCPBelow(conn), cgo.NewHandle(relay), nil
}

// duplicateTCPBelow returns a duplicate of the TCP socket that carries a connection, or -1.
func duplicateTCPBelow(conn net.Conn) int {
	for i := 0; i < wrappersMax && conn != nil; i++ {
		if socket, ok := conn.(syscall.Conn); ok {
			if _, isTCP := conn.LocalAddr().(*net.TCPAddr); isTCP {
				fd, _ := duplicate(socket) // The connection also works without it.
				return fd
			}
		}
		wrapper, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		conn = wrapper.NetConn()
	}
	return -1
}

// duplicate returns a new descriptor of a socket, or -1 and an error.
func duplicate(socket syscall.Conn) (int, error) {
	var fd uintptr
	var errno syscall.Errno
	raw, err := socket.SyscallConn()
	if err == nil {
		err = raw.Control(func(own uintptr) {
			fd, _, errno = syscall.Syscall(syscall.SYS_FCNTL, own, syscall.F_DUPFD_CLOEXEC, 0)
		})
	}
	if err == nil && errno != 0 {
		err = errno
	}
	if err != nil {
		return -1, fmt.Errorf("hawser: cannot duplicate the socket: %w", err)
	}
	return int(fd), nil
}

// ipAndPort returns "IP:port" in memory that the caller frees, or nil for another kind of address.
func ipAndPort(address net.Addr) *C.char {
	if address == nil {
		return nil
	}
	parsed, err := netip.ParseAddrPort(address.String())
	if err != nil {
		return nil
	}
	return C.CString(netip.AddrPortFrom(parsed.Addr().Unmap().WithZone(""), parsed.Port()).String())
}

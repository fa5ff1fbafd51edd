package hashicorp

// The connections that the layer of NewOver dials, and which servers lack Hawser.
//
// A raft.NetworkTransport logs an error for each connection of Hawser. So a connection begins with a
// probe, unless the server is known to have Hawser. The probe is a request that Raft refuses without
// a line in its log. A server with Hawser responds with one byte instead, and the connection goes on.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// probe is sent on the wire and must not change. It is a RequestVote of raft.NetworkTransport in
	// MessagePack, with the ProtocolVersion -1.
	probe         = "\x01\x81\xafProtocolVersion\xff"
	hasHawserByte = 'H'
	// reprobeTime is the interval at which a server without Hawser is probed. A server that gets Hawser
	// usually connects by itself.
	reprobeTime = 10 * time.Second
	// spareTime is how long the connection of such a probe waits for the next dial of the node.
	spareTime = 4 * time.Second
)

var (
	errLacksHawser = errors.New("the server has no Hawser, so Raft uses its old transport")
	errOnlyHawser  = errors.New("the server has a port only for Hawser")
)

// probes has the results of the probes, by address.
type probes struct {
	mu      sync.Mutex
	servers map[string]*probedServer
}

type probedServer struct {
	lacksHawser   bool
	hasOnlyHawser bool
	reprobeAt     time.Time
	spare         chan net.Conn // Offers a connection of reprobe.
}

// probeLog drops the node's warnings about dials to a server without Hawser, which are no fault.
// sharedLayer.record logs such a server once, and routes.fail one with the same node id. A dial that
// dialOrder has declined is no fault either.
type probeLog struct{ slog.Handler }

func (l probeLog) Handle(ctx context.Context, line slog.Record) error {
	isLogged := strings.HasSuffix(line.Message, errLacksHawser.Error()) ||
		strings.Contains(line.Message, "): "+ownIDReason) || strings.HasSuffix(line.Message, errDialPending.Error())
	if line.Level == slog.LevelWarn && isLogged {
		return nil
	}
	return l.Handler.Handle(ctx, line)
}

// dialHawser is the Options.Dial of the node.
func (l *sharedLayer) dialHawser(ctx context.Context, address string) (net.Conn, error) {
	if l.lacksHawser(address) {
		return nil, errLacksHawser
	}
	if l.transport.routes.hasUsable(address) { // The link moves after a gap, and must not wait.
		return l.dialUntil(ctx, address)
	}
	if l.hasStockPort(address) {
		done, err := l.transport.dialOrder.admit(ctx, address, l.transport.needsRefusal(address))
		defer done()
		if err != nil {
			return nil, err
		}
	}
	select {
	case conn := <-l.probes.spare(address):
		return conn, nil
	default:
	}
	conn, err := l.dialAndProbe(ctx, address)
	if err == errOnlyHawser {
		return l.dialUntil(ctx, address)
	}
	// The node allows less than 2 s, but the layer can need the whole timeout of the old transport.
	if deadline, _ := ctx.Deadline(); err != nil && time.Until(deadline) <= 0 {
		l.probes.mu.Lock()
		defer l.probes.mu.Unlock()
		l.reprobeIfDue(address)
	}
	return conn, err
}

// dialUntil dials with the program's layer, at most until the deadline that ctx must have.
func (l *sharedLayer) dialUntil(ctx context.Context, address string) (net.Conn, error) {
	deadline, _ := ctx.Deadline()
	return l.Dial(raft.ServerAddress(address), max(time.Until(deadline), time.Millisecond))
}

// dialAndProbe returns a connection to a server that has responded that it has Hawser.
func (l *sharedLayer) dialAndProbe(ctx context.Context, address string) (net.Conn, error) {
	conn, err := l.dialUntil(ctx, address)
	if err != nil {
		return nil, err
	}
	keep := context.AfterFunc(ctx, func() { conn.Close() })
	err = sendProbe(conn)
	if !keep() {
		err = errors.New("the server has accepted the connection, but does not respond")
	}
	l.record(address, err)
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// sendProbe returns nil, errLacksHawser, errOnlyHawser, or an error of the connection.
func sendProbe(conn net.Conn) error {
	if _, err := io.WriteString(conn, probe); err != nil {
		return err
	}
	// Raft's whole response is read, because the server would log a connection that is reset.
	response := make([]byte, 256)
	if _, err := io.ReadAtLeast(conn, response, 1); err != nil {
		return fmt.Errorf("the server has closed the connection: %w", err)
	}
	switch response[0] {
	case hasHawserByte:
		return nil
	case 0: // A frame of HTTP/2, from a transport of New.
		return errOnlyHawser
	}
	return errLacksHawser
}

// record remembers the result of a probe.
func (l *sharedLayer) record(address string, result error) {
	if !l.probes.record(address, result) {
		return
	}
	t, text := l.transport, errLacksHawser.Error()
	if result != errLacksHawser {
		text = "the server has got Hawser"
	}
	t.log(slog.LevelInfo, text, "address", address, "component", "hawser")
	t.members.wake()
}

// lacksHawser returns true if the last response from an address was that of an old transport. It
// starts the next probe if that is due. l can be nil.
func (l *sharedLayer) lacksHawser(address string) bool {
	if l == nil {
		return false
	}
	l.probes.mu.Lock()
	defer l.probes.mu.Unlock()
	server := l.probes.servers[address]
	if server == nil || !server.lacksHawser {
		return false
	}
	l.reprobeIfDue(address)
	return true
}

// reprobeIfDue requires the lock of the probes.
func (l *sharedLayer) reprobeIfDue(address string) {
	if server, now := l.probes.serverAt(address), time.Now(); now.After(server.reprobeAt) {
		server.reprobeAt = now.Add(reprobeTime)
		go l.reprobe(address)
	}
}

// reprobe probes a server without the time limit of the node, and offers the connection to the node.
func (l *sharedLayer) reprobe(address string) {
	t := l.transport
	ctx, cancel := context.WithTimeout(t.open, max(reprobeTime, t.Timeout))
	defer cancel()
	spare := l.probes.spare(address)
	conn, err := l.dialAndProbe(ctx, address)
	if err != nil {
		return
	}
	select {
	case spare <- conn:
		return
	case <-time.After(spareTime):
	case <-t.open.Done():
	}
	conn.Close()
}

// onGreeting makes all probes due. The server that has connected can spell its address differently.
// l can be nil.
func (l *sharedLayer) onGreeting() {
	if l == nil {
		return
	}
	l.probes.mu.Lock()
	defer l.probes.mu.Unlock()
	for _, server := range l.probes.servers {
		server.reprobeAt = time.Time{}
	}
	l.transport.members.wake()
}

// hasStockPort returns true unless the server at an address is known to have a port only for Hawser.
// It returns false if l is nil.
func (l *sharedLayer) hasStockPort(address string) bool {
	if l == nil {
		return false
	}
	l.probes.mu.Lock()
	defer l.probes.mu.Unlock()
	return !l.probes.serverAt(address).hasOnlyHawser
}

func (p *probes) spare(address string) chan net.Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.serverAt(address).spare
}

// dropSpares keeps the node from getting a connection whose dial has already begun.
func (p *probes) dropSpares() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, server := range p.servers {
		server.spare, server.reprobeAt = make(chan net.Conn), time.Time{}
	}
}

// record returns true if the result changes whether the server lacks Hawser.
func (p *probes) record(address string, result error) (hasChanged bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	server := p.serverAt(address)
	if lacks := result == errLacksHawser; lacks || result == nil || result == errOnlyHawser {
		server.hasOnlyHawser = result == errOnlyHawser
		if hasChanged = lacks != server.lacksHawser; hasChanged {
			server.lacksHawser, server.reprobeAt = lacks, time.Now().Add(reprobeTime)
		}
	}
	return hasChanged
}

// serverAt requires the lock.
func (p *probes) serverAt(address string) *probedServer {
	if p.servers[address] == nil {
		p.servers[address] = &probedServer{spare: make(chan net.Conn)}
	}
	return p.servers[address]
}

package rafthttp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

// How long a relay waits for the node, and for one direction of a connection after the other one
// has ended.
const relayPatience = 5 * time.Second

// relays passes the connections to further hosts of a member on to its node, which can listen at
// only one host. TLS ends at the node.
type relays struct {
	target    string                  // The address of the node.
	listeners map[string]net.Listener // By host.
	ctx       context.Context         // Ends with close.
	cancel    context.CancelFunc
	running   sync.WaitGroup
}

// startRelays listens at each of the hosts, except at nodeHost, where the node has the address
// `target`.
func startRelays(hosts []string, target string) (*relays, error) {
	r := &relays{target: target, listeners: make(map[string]net.Listener)}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	for _, host := range hosts {
		if host == nodeHost(hosts) {
			continue
		}
		listener, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		if err != nil {
			r.close()
			return nil, fmt.Errorf("hawser: %w", err)
		}
		r.listeners[host] = listener
		r.running.Add(1)
		go r.accept(listener)
	}
	return r, nil
}

// portAt returns the port that leads to the node at the host of a local address, which can be nil.
func (r *relays) portAt(local net.Addr) string {
	address := r.target
	if local != nil {
		host, _, _ := net.SplitHostPort(local.String())
		if listener := r.listeners[host]; listener != nil {
			address = listener.Addr().String()
		}
	}
	_, port, _ := net.SplitHostPort(address)
	return port
}

// close closes the listeners and all connections.
func (r *relays) close() {
	r.cancel()
	for _, listener := range r.listeners {
		listener.Close()
	}
	r.running.Wait()
}

func (r *relays) accept(listener net.Listener) {
	defer r.running.Done()
	for {
		outer, err := listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(100 * time.Millisecond) // The process may have no descriptor left.
			continue
		}
		r.running.Add(1)
		go r.serve(outer)
	}
}

// serve copies bytes between a connection and the node. The node closes silent connections.
func (r *relays) serve(outer net.Conn) {
	defer r.running.Done()
	defer outer.Close()
	dialer := net.Dialer{Timeout: relayPatience}
	inner, err := dialer.DialContext(r.ctx, "tcp", r.target)
	if err != nil {
		return // The other member logs that its connection was closed.
	}
	defer inner.Close()
	ended := make(chan struct{}, 2)
	pass := func(to, from net.Conn) {
		defer r.running.Done()
		io.Copy(to, from)
		to.(*net.TCPConn).CloseWrite()
		// The last bytes of the other direction can have the reason for the end.
		to.SetDeadline(time.Now().Add(relayPatience))
		from.SetDeadline(time.Now().Add(relayPatience))
		ended <- struct{}{}
	}
	r.running.Add(2)
	go pass(inner, outer)
	go pass(outer, inner)
	for i := 0; i < cap(ended); i++ {
		select {
		case <-ended:
		case <-r.ctx.Done():
			return
		}
	}
}

package rafthttp

// Carries Hawser's link through etcd's peer port, as an HTTP upgrade. etcd's dialer opens the
// connection and etcd's listener accepts it, so all their rules apply: TLS and its expiry, allowed
// names, source addresses, proxies and firewalls. As in etcd, anyone who passes them can act as a
// member.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"time"

	"go.etcd.io/etcd/pkg/transport"
	"go.etcd.io/etcd/version"

	"go.uber.org/zap"
)

const (
	upgradePath     = addressPath + "/link"
	upgradeProtocol = "hawser"
	// upgradeBody keeps Go's server from reading in the background, which it does after the end of a
	// request. Hijack cannot reliably end that read, because etcd's listener renews its deadline.
	// In HTTP mode, HAProxy removes the Upgrade header from a request with a body.
	upgradeBody     = "\n"
	upgradeResponse = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " +
		upgradeProtocol + "\r\n\r\n"
	// upgradeDone is the byte that the caller sends when it has the response. The other node may send
	// at once, and bytes that arrive with the response would stay in the buffer of Go's client.
	upgradeDone = "\n"
)

// dialContextKey is the key under which the context of a request has itself as a value.
type dialContextKey struct{}

// portClient sends requests to the peer ports of other members. Each one has a connection of its own,
// because one that was made with an outdated name would keep leading to another member.
type portClient struct {
	node *localNode
	http *http.Client
}

func newPortClient(node *localNode, info transport.TLSInfo, dialTimeout time.Duration) (*portClient, error) {
	roundTripper, err := transport.NewTimeoutTransport(info, dialTimeout, 0, 0)
	if err != nil {
		return nil, err
	}
	roundTripper.DisableKeepAlives = true
	// Since Go 1.23, a dial outlives its request. After a gap in the network, Hawser gives up many.
	if dial := roundTripper.DialContext; dial != nil {
		roundTripper.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			return dial(ctx.Value(dialContextKey{}).(context.Context), network, address)
		}
	}
	return &portClient{node, &http.Client{Transport: roundTripper, Timeout: 5 * time.Second}}, nil
}

// newRequest returns a request with the headers by which etcd's transport checks its caller.
func (c *portClient) newRequest(ctx context.Context, method, url, body string) (*http.Request, error) {
	ctx = context.WithValue(ctx, dialContextKey{}, ctx)
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("X-Server-From", c.node.id.String())
	request.Header.Set("X-Server-Version", version.Version)
	request.Header.Set("X-Min-Cluster-Version", version.MinClusterVersion)
	request.Header.Set("X-Etcd-Cluster-ID", c.node.cluster.String())
	return request, nil
}

// dial returns a connection for Hawser's link to the member with a peer URL.
func (c *portClient) dial(ctx context.Context, peerURL string) (net.Conn, error) {
	var conn net.Conn
	ctx = httptrace.WithClientTrace(ctx,
		&httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) { conn = info.Conn }})
	request, err := c.newRequest(ctx, "POST", peerURL+upgradePath, upgradeBody)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Connection", "Upgrade")
	request.Header.Set("Upgrade", upgradeProtocol)
	response, err := c.http.Transport.RoundTrip(request)
	if failed := (*net.OpError)(nil); errors.As(err, &failed) && failed.Op != "dial" {
		return nil, errors.New(err.Error()) // The refusal of an HTTP proxy is no evidence.
	}
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusSwitchingProtocols {
		defer response.Body.Close()
		return nil, refusalIn(response)
	}
	if _, err = io.WriteString(conn, upgradeDone); err != nil {
		conn.Close()
		return nil, err
	}
	return forHawser(conn), nil
}

// refusalIn returns the error that a response with an unexpected status stands for.
func refusalIn(response *http.Response) error {
	if response.StatusCode == http.StatusNotFound {
		return errWithoutHawser
	}
	text, _ := io.ReadAll(io.LimitReader(response.Body, 200)) // The status is enough.
	if response.StatusCode == http.StatusServiceUnavailable {
		return fmt.Errorf("%w: %q", errUnavailable, strings.TrimSpace(string(text)))
	}
	return fmt.Errorf("status %d: %q", response.StatusCode, strings.TrimSpace(string(text)))
}

// serveUpgrade gives the connection of a request to the node.
func (s *portServer) serveUpgrade(w http.ResponseWriter, r *http.Request) {
	if !s.admits(w, r) {
		return
	}
	err := checkClusterCompatibilityFromHeader(s.node.warnings.Logger, s.node.id, r.Header, s.node.cluster)
	if err != nil {
		http.Error(w, err.Error(), http.StatusPreconditionFailed)
		return
	}
	hijacker, canHijack := w.(http.Hijacker)
	if !canHijack || r.Header.Get("Upgrade") != upgradeProtocol ||
		r.ContentLength != int64(len(upgradeBody)) {
		http.Error(w, "the request is no upgrade to Hawser; a proxy may have changed it",
			http.StatusBadRequest)
		return
	}
	// A caller gives up its other dials when one succeeds, and logs real failures itself.
	if err = s.upgrade(hijacker); err != nil {
		s.node.warnings.Debug("cannot accept the link of a member",
			zap.String("remote-address", r.RemoteAddr), zap.Error(err))
	}
}

// upgrade responds to a valid request, and passes its connection to the node or closes it.
func (s *portServer) upgrade(hijacker http.Hijacker) error {
	conn, buffered, err := hijacker.Hijack()
	if err != nil {
		return err
	}
	conn.SetDeadline(time.Now().Add(ConnReadTimeout)) // If this fails, the next step fails too.
	if _, err = buffered.Discard(len(upgradeBody)); err == nil && buffered.Reader.Buffered() > 0 {
		err = errors.New("the caller has not waited for the response")
	}
	if err == nil {
		_, err = io.WriteString(conn, upgradeResponse)
	}
	if err == nil {
		_, err = io.ReadFull(conn, make([]byte, len(upgradeDone)))
	}
	if err != nil {
		conn.Close()
		return err
	}
	conn.SetDeadline(time.Time{})
	return s.node.Accept(forHawser(conn))
}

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
	upgradeBody     = "\n"
	upgradeResponse = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " +
		upgradeProtocol + "\r\n\r\n"
	// upgradeDone is the byte that the caller sends when it has the response. The other node may send
	// at once, and bytes that arrive with the response would stay in the buffer of Go's client.
	upgradeDone = "\n"
)

// dialContextKey is the key under which the context of an upgrade has itself as a value.
type dialContextKey struct{}

// newUpgrader returns etcd's round tripper, changed so that each request has its own connection.
func newUpgrader(info transport.TLSInfo, dialTimeout time.Duration) (*http.Transport, error) {
	upgrader, err := transport.NewTimeoutTransport(info, dialTimeout, 0, 0)
	if err != nil {
		return nil, err
	}
	upgrader.DisableKeepAlives = true
	// Since Go 1.23, a dial outlives its request. After a gap in the network, Hawser gives up many.
	if dial := upgrader.DialContext; dial != nil {
		upgrader.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			return dial(ctx.Value(dialContextKey{}).(context.Context), network, address)
		}
	}
	return upgrader, nil
}

// newRequest returns a request with the headers by which etcd's transport checks its caller.
func (t *Transport) newRequest(ctx context.Context, url, body string) (*http.Request, error) {
	request, err := http.NewRequestWithContext(ctx, "POST", url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("X-Server-From", t.ID.String())
	request.Header.Set("X-Server-Version", version.Version)
	request.Header.Set("X-Min-Cluster-Version", version.MinClusterVersion)
	request.Header.Set("X-Etcd-Cluster-ID", t.ClusterID.String())
	return request, nil
}

// dialPeerURL returns a connection for Hawser's link to the member with a peer URL.
func (t *Transport) dialPeerURL(ctx context.Context, peerURL string) (net.Conn, error) {
	var conn net.Conn
	ctx = httptrace.WithClientTrace(context.WithValue(ctx, dialContextKey{}, ctx),
		&httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) { conn = info.Conn }})
	request, err := t.newRequest(ctx, peerURL+upgradePath, upgradeBody)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Connection", "Upgrade")
	request.Header.Set("Upgrade", upgradeProtocol)
	response, err := t.upgrader.RoundTrip(request)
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
		return fmt.Errorf("%w: %s", errUnavailable, strings.TrimSpace(string(text)))
	}
	return fmt.Errorf("status %d: %s", response.StatusCode, strings.TrimSpace(string(text)))
}

// serveUpgrade gives the connection of a request to the node.
func (t *Transport) serveUpgrade(w http.ResponseWriter, r *http.Request) {
	if !t.admits(w, r) {
		return
	}
	err := checkClusterCompatibilityFromHeader(t.warnings.Logger, t.ID, r.Header, t.ClusterID)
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
	if err = t.upgrade(hijacker); err != nil {
		t.warnings.Debug("cannot accept the link of a member",
			zap.String("remote-address", r.RemoteAddr), zap.Error(err))
	}
}

// upgrade responds to a valid request, and passes its connection to the node or closes it.
func (t *Transport) upgrade(hijacker http.Hijacker) error {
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
	return t.node.Accept(forHawser(conn))
}

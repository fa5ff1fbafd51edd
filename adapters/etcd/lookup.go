package rafthttp

// The request with which a member asks another one whether it has Hawser, and how to reach it.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"go.etcd.io/etcd/pkg/types"

	"go.uber.org/zap"

	"hawser"
)

// addressPath is requested from the peer URLs of a member. The request has the id and, with TLS,
// the sender's certificate. The response has the port of the member's Hawser and its certificate,
// or is empty if the link must pass the peer port. An official etcd responds with the status 404.
const addressPath = "/raft/hawser"

const (
	// addressesHeader is a header of the response that has the option advertised_addresses, if it is
	// set. It replaces the port in the body.
	addressesHeader = "X-Hawser-Addresses"
	// memberHeader has the id of the member that responds.
	memberHeader = "X-Hawser-Member"
)

const (
	maxAddressBytes = 64 * 1024
	loopbackHost    = "127.0.0.1"
)

var (
	errWithoutHawser = errors.New("the member does not use Hawser")
	errUnavailable   = errors.New("status 503") // Of a member that stops, or of its proxy.
)

// portServer responds to the requests for Hawser at the peer port of this member.
type portServer struct {
	node  *localNode
	peers *peerTable
}

// admits returns true if a request is from this cluster and this member runs. It responds otherwise.
func (s *portServer) admits(w http.ResponseWriter, r *http.Request) bool {
	if cluster := r.Header.Get("X-Etcd-Cluster-ID"); cluster != s.node.cluster.String() {
		err := fmt.Errorf("cluster ID mismatch: %.16q is not %q", cluster, s.node.cluster)
		s.warnOfRequest(r, "refused a member of another cluster", err)
		http.Error(w, err.Error(), http.StatusPreconditionFailed)
		return false
	}
	if s.node.ctx.Err() != nil {
		http.Error(w, "the member has stopped", http.StatusServiceUnavailable)
		return false
	}
	return true
}

func (s *portServer) serveAddress(w http.ResponseWriter, r *http.Request) {
	if !s.admits(w, r) {
		return
	}
	from, err := types.IDFromString(r.Header.Get("X-Server-From"))
	if err != nil {
		http.Error(w, "the request has no valid member id", http.StatusBadRequest)
		return
	}
	s.peers.change(from, (*peer).admit)
	w.Header().Set(memberHeader, s.node.id.String())
	// A member without a usable certificate, such as one without TLS, must pass the peer port.
	if !s.node.hasPort || s.trustSender(from, r) != nil {
		return
	}
	if len(s.node.advertised) > 0 {
		w.Header().Set(addressesHeader, strings.Join(s.node.advertised, ","))
	}
	fmt.Fprintf(w, "%s\n%s", s.node.port(), s.node.identity.certificate())
}

func (s *portServer) warnOfRequest(r *http.Request, message string, err error) {
	s.node.warnings.limited(message, "", zap.String("remote-address", r.RemoteAddr),
		zap.String("remote-peer-id", fmt.Sprintf("%.16q", r.Header.Get("X-Server-From"))),
		zap.Error(err))
}

// trustSender trusts the certificate in a request, if this member uses TLS.
func (s *portServer) trustSender(from types.ID, r *http.Request) error {
	if s.node.identity == nil {
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, maxAddressBytes))
	if err != nil {
		return err
	}
	return s.node.identity.trust(from, body)
}

// requestAddresses returns the addresses of the Hawser of a member, from one of its peer URLs.
func (c *portClient) requestAddresses(ctx context.Context, id types.ID, u url.URL,
) ([]string, error) {
	request, err := c.newRequest(ctx, "POST", u.String()+addressPath, c.node.identity.certificate())
	if err != nil {
		return nil, err
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, refusalIn(response)
	}
	if found := response.Header.Get(memberHeader); found != id.String() {
		return nil, fmt.Errorf("member ID mismatch: %.16q is at the URL of %q", found, id)
	}
	addresses, err := c.ownPortIn(ctx, response, id, u)
	// The member has no port, or only one of the two members has TLS.
	if err != nil {
		return []string{hawser.AppAddress(u.String())}, nil
	}
	return addresses, nil
}

// ownPortIn returns the addresses of the port in the response from a peer URL, when the node can
// connect to them.
func (c *portClient) ownPortIn(ctx context.Context, response *http.Response, id types.ID, u url.URL,
) ([]string, error) {
	body, err := io.ReadAll(io.LimitReader(response.Body, maxAddressBytes))
	if err != nil {
		return nil, err
	}
	port, certificate, _ := strings.Cut(string(body), "\n")
	if _, err = strconv.ParseUint(port, 10, 16); err != nil {
		return nil, fmt.Errorf("the response has %.40q instead of a port", port)
	}
	if c.node.identity != nil {
		if err = c.node.identity.trust(id, []byte(certificate)); err != nil {
			return nil, fmt.Errorf("the certificate of the member is refused: %w", err)
		}
		c.node.identity.awaitReload(ctx)
	}
	if advertised := splitAddresses(response.Header.Get(addressesHeader)); len(advertised) > 0 {
		return advertised, nil
	}
	return []string{net.JoinHostPort(hostOf(u), port)}, nil
}

// hostOf returns the host of a peer URL. URLs of unix sockets belong to this machine.
func hostOf(u url.URL) string {
	if strings.HasPrefix(u.Scheme, "unix") || u.Hostname() == "localhost" {
		return loopbackHost
	}
	return u.Hostname()
}

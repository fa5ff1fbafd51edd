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
	// set. Members that do not know this header use the port in the body.
	addressesHeader = "X-Hawser-Addresses"
	// upgradesHeader is in the requests and responses of members that have upgrade.go.
	upgradesHeader = "X-Hawser-Upgrades"
	// memberHeader has the id of the member that responds. Earlier releases lack it.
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

// Handler returns the handler for requests below RaftPrefix.
func (t *Transport) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc(addressPath, t.serveAddress)
	mux.HandleFunc(upgradePath, t.serveUpgrade)
	mux.Handle("/", t.http.Handler())
	return mux
}

// admits returns true if a request is from this cluster and this member runs. It responds otherwise.
func (t *Transport) admits(w http.ResponseWriter, r *http.Request) bool {
	if cluster := r.Header.Get("X-Etcd-Cluster-ID"); cluster != t.ClusterID.String() {
		err := fmt.Errorf("cluster ID mismatch: %.16q is not %q", cluster, t.ClusterID)
		t.warnOfRequest(r, "refused a member of another cluster", err)
		http.Error(w, err.Error(), http.StatusPreconditionFailed)
		return false
	}
	if t.ctx.Err() != nil {
		http.Error(w, "the member has stopped", http.StatusServiceUnavailable)
		return false
	}
	return true
}

func (t *Transport) serveAddress(w http.ResponseWriter, r *http.Request) {
	if !t.admits(w, r) {
		return
	}
	from, err := types.IDFromString(r.Header.Get("X-Server-From"))
	if err != nil {
		http.Error(w, "the request has no valid member id", http.StatusBadRequest)
		return
	}
	isKnown, upgrades := t.noteRequest(from), r.Header.Get(upgradesHeader) != ""
	w.Header().Set(upgradesHeader, upgradeProtocol)
	w.Header().Set(memberHeader, t.ID.String())
	if !t.hasPort {
		if !upgrades {
			t.serveEarlierRelease(w, r, from, isKnown)
		}
		return
	}
	if err = t.trustSender(from, r); err != nil {
		if !upgrades {
			t.warnOfRequest(r, "refused the certificate of a member", err)
			http.Error(w, "the certificate is refused: "+err.Error(), http.StatusBadRequest)
		}
		return
	}
	if len(t.advertised) > 0 {
		w.Header().Set(addressesHeader, strings.Join(t.advertised, ","))
	}
	fmt.Fprintf(w, "%s\n%s", t.portFor(r), t.certificate())
}

func (t *Transport) warnOfRequest(r *http.Request, message string, err error) {
	t.warnings.limited(message, "", zap.String("remote-address", r.RemoteAddr),
		zap.String("remote-peer-id", fmt.Sprintf("%.16s", r.Header.Get("X-Server-From"))),
		zap.Error(err))
}

// certificate returns the certificate of this member, or "" without TLS.
func (t *Transport) certificate() string {
	if t.identity == nil {
		return ""
	}
	return t.identity.certificate
}

// trustSender trusts the certificate in a request, if this member uses TLS.
func (t *Transport) trustSender(from types.ID, r *http.Request) error {
	if t.identity == nil {
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, maxAddressBytes))
	if err != nil {
		return err
	}
	return t.identity.trust(from, body)
}

// requestAddresses returns the addresses of the Hawser of a member, from one of its peer URLs.
func (t *Transport) requestAddresses(ctx context.Context, id types.ID, u url.URL,
) ([]string, error) {
	request, err := t.newRequest(ctx, u.String()+addressPath, t.certificate())
	if err != nil {
		return nil, err
	}
	request.Header.Set(upgradesHeader, upgradeProtocol)
	// A connection that was made with an outdated name would keep leading to another member.
	request.Close = true
	response, err := t.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, refusalIn(response)
	}
	if found := response.Header.Get(memberHeader); found != "" && found != id.String() {
		return nil, fmt.Errorf("member ID mismatch: %.16q is at the URL of %q", found, id)
	}
	addresses, err := t.ownPortIn(ctx, response, u)
	// The member has no port, or only one of the two members has TLS.
	if err != nil && response.Header.Get(upgradesHeader) != "" {
		return []string{hawser.AppAddress(u.String())}, nil
	}
	return addresses, err
}

// ownPortIn returns the addresses of the port in the response from a peer URL, when the node can
// connect to them.
func (t *Transport) ownPortIn(ctx context.Context, response *http.Response, u url.URL,
) ([]string, error) {
	body, err := io.ReadAll(io.LimitReader(response.Body, maxAddressBytes))
	if err != nil {
		return nil, err
	}
	port, certificate, _ := strings.Cut(string(body), "\n")
	if _, err = strconv.ParseUint(port, 10, 16); err != nil {
		return nil, fmt.Errorf("the response has %.40q instead of a port", port)
	}
	if t.identity != nil {
		if err = t.identity.trustAny([]byte(certificate)); err != nil {
			return nil, fmt.Errorf("the certificate of the member is refused: %w", err)
		}
		t.identity.awaitReload(ctx)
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

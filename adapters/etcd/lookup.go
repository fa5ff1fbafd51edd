package rafthttp

// The request with which a member asks another one for the addresses of its Hawser.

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
)

// addressPath is requested from the peer URLs of a member. The request has the id and, with TLS,
// the sender's certificate. The response has the port of the member's Hawser, and its certificate.
const addressPath = RaftPrefix + "/hawser"

// addressesHeader is a header of the response that has the option advertised_addresses, if it is
// set. Members that do not know this header use the port in the body.
const addressesHeader = "X-Hawser-Addresses"

const maxAddressBytes = 64 * 1024

var errWithoutHawser = errors.New("the member does not use Hawser; all members need such a build")

// Handler returns the handler for requests below RaftPrefix.
func (t *Transport) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc(addressPath, t.serveAddress)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		// etcd's own transport sets this header.
		if r.Header.Get("X-Server-From") != "" {
			t.warnOfRequest(r, "refused a member that does not use Hawser", errWithoutHawser)
		}
		http.NotFound(w, r)
	})
	return mux
}

func (t *Transport) serveAddress(w http.ResponseWriter, r *http.Request) {
	if cluster := r.Header.Get("X-Etcd-Cluster-ID"); cluster != t.ClusterID.String() {
		err := fmt.Errorf("%w: %.16q is not %q", ErrClusterIDMismatch, cluster, t.ClusterID)
		t.warnOfRequest(r, "refused a member of another cluster", err)
		http.Error(w, err.Error(), http.StatusPreconditionFailed)
		return
	}
	if t.ctx.Err() != nil {
		http.Error(w, "the member has stopped", http.StatusServiceUnavailable)
		return
	}
	if err := t.trustSender(r); err != nil {
		t.warnOfRequest(r, "refused the certificate of a member", err)
		http.Error(w, "the certificate is refused: "+err.Error(), http.StatusBadRequest)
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
func (t *Transport) trustSender(r *http.Request) error {
	if t.identity == nil {
		return nil
	}
	id, err := types.IDFromString(r.Header.Get("X-Server-From"))
	if err != nil {
		return errors.New("the request has no valid member id")
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, maxAddressBytes))
	if err != nil {
		return err
	}
	return t.identity.trust(id, body)
}

// portFor returns the port of this member's Hawser at the host to which a request was sent.
func (t *Transport) portFor(r *http.Request) string {
	if len(t.advertised) == 0 {
		_, port, _ := net.SplitHostPort(t.node.Address())
		return port
	}
	requested := url.URL{Host: r.Host}
	for _, address := range t.advertised {
		if host, port, _ := net.SplitHostPort(address); host == requested.Hostname() {
			return port
		}
	}
	_, port, _ := net.SplitHostPort(t.advertised[0])
	return port
}

// requestAddresses returns the addresses of the Hawser of the member with this peer URL.
func (t *Transport) requestAddresses(ctx context.Context, u url.URL) ([]string, error) {
	u.Path = addressPath
	request, err := http.NewRequestWithContext(ctx, "POST", u.String(),
		strings.NewReader(t.certificate()))
	if err != nil {
		return nil, err
	}
	request.Header.Set("X-Server-From", t.ID.String())
	request.Header.Set("X-Etcd-Cluster-ID", t.ClusterID.String())
	response, err := t.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxAddressBytes))
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusNotFound {
		return nil, errWithoutHawser
	}
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("status %d: %.200s", response.StatusCode,
			strings.TrimSpace(string(body)))
	}
	port, certificate, _ := strings.Cut(string(body), "\n")
	if _, err = strconv.ParseUint(port, 10, 16); err != nil {
		return nil, fmt.Errorf("the response has %.40q instead of a port", port)
	}
	if t.identity != nil {
		if err = t.identity.trustAny([]byte(certificate)); err != nil {
			return nil, fmt.Errorf("the certificate of the member is refused: %w", err)
		}
	}
	if advertised := splitAddresses(response.Header.Get(addressesHeader)); len(advertised) > 0 {
		return advertised, nil
	}
	return []string{net.JoinHostPort(hostOf(u), port)}, nil
}

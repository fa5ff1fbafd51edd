package rafthttp

import (
	"fmt"
	"io"
	"io/ioutil"
	"net"
	"net/http"
	"net/url"
	"sort"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/pkg/types"

	"github.com/prometheus/client_golang/prometheus"
)

// addressPath is requested from the peer URLs of a member. The request has the id and, with TLS, the
// certificate of the sender. The response has the port of the member's Hawser, and its certificate.
const addressPath = RaftPrefix + "/hawser"

const maxAddressBytes = 64 * 1024

// peer is the state of another member. Transport.mu guards all fields except the channels.
type peer struct {
	urls        types.URLs // nil for a member that has connected before etcd has added it.
	remote      bool
	cut         bool
	activeSince time.Time
	sent        prometheus.Counter // Bytes.
	received    prometheus.Counter
	stopped     chan struct{}
	changed     chan struct{} // Ends a wait of connect.
	endSnapshot func()        // Cancels the last snapshot, and waits until it has ended. Can be nil.
}

// newPeer returns a peer without URLs.
func newPeer(id types.ID) *peer {
	return &peer{
		remote: true, stopped: make(chan struct{}), changed: make(chan struct{}, 1),
		sent: sentBytes.WithLabelValues(id.String()), received: receivedBytes.WithLabelValues(id.String()),
	}
}

func (p *peer) wake() {
	select {
	case p.changed <- struct{}{}:
	default:
	}
}

// Handler returns the handler for requests below RaftPrefix.
func (t *Transport) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc(addressPath, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Etcd-Cluster-ID") != t.ClusterID.String() {
			http.Error(w, ErrClusterIDMismatch.Error(), http.StatusPreconditionFailed)
			return
		}
		certificate := ""
		if t.identity != nil {
			body, err := ioutil.ReadAll(io.LimitReader(r.Body, maxAddressBytes))
			id, idErr := types.IDFromString(r.Header.Get("X-Server-From"))
			if err != nil || idErr != nil || t.identity.trust(id, body) != nil {
				http.Error(w, "invalid certificate", http.StatusBadRequest)
				return
			}
			certificate = t.identity.certificate
		}
		_, port, _ := net.SplitHostPort(t.node.Address())
		fmt.Fprintf(w, "%s\n%s", port, certificate)
	})
	return mux
}

// connect requests the address of a member whenever it is not connected, because it changes when the
// member restarts. It is enough if one of two members has the address of the other.
func (t *Transport) connect(id types.ID, p *peer) {
	defer t.running.Done()
	shortest := time.Duration(float64(time.Second) / float64(t.DialRetryFrequency))
	wait := time.Duration(0)
	for {
		select {
		case <-p.stopped:
			return
		case <-p.changed:
			wait = 0
		case <-time.After(wait):
		}
		t.mu.RLock()
		active, urls := !p.activeSince.IsZero(), p.urls
		t.mu.RUnlock()
		if !active {
			if addresses := t.addressesOf(urls); len(addresses) > 0 {
				t.mu.RLock()
				if t.peers[id] == p {
					t.node.SetPeer(uint64(id), addresses...)
				}
				t.mu.RUnlock()
			}
		}
		if wait = 2 * wait; wait < shortest {
			wait = shortest
		} else if wait > time.Second {
			wait = time.Second
		}
	}
}

// addressesOf returns the addresses of the Hawser of the member with these peer URLs.
func (t *Transport) addressesOf(urls types.URLs) []string {
	var addresses []string
	for _, u := range urls {
		if port, err := t.requestPort(u); err == nil {
			addresses = append(addresses, net.JoinHostPort(hostOf(u), port))
		}
	}
	return addresses
}

func (t *Transport) requestPort(u url.URL) (string, error) {
	u.Path = addressPath
	certificate := ""
	if t.identity != nil {
		certificate = t.identity.certificate
	}
	request, err := http.NewRequest("POST", u.String(), strings.NewReader(certificate))
	if err != nil {
		return "", err
	}
	request.Header.Set("X-Server-From", t.ID.String())
	request.Header.Set("X-Etcd-Cluster-ID", t.ClusterID.String())
	response, err := t.client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := ioutil.ReadAll(io.LimitReader(response.Body, maxAddressBytes))
	if err != nil || response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", u.String(), response.Status)
	}
	parts := strings.SplitN(string(body), "\n", 2)
	if t.identity != nil && len(parts) == 2 {
		if err = t.identity.trustAny([]byte(parts[1])); err != nil {
			return "", err
		}
	}
	return parts[0], nil
}

// hostOf returns the host of a peer URL. URLs of unix sockets belong to this machine.
func hostOf(u url.URL) string {
	if strings.HasPrefix(u.Scheme, "unix") || u.Hostname() == "localhost" {
		return "127.0.0.1"
	}
	return u.Hostname()
}

// etcdHosts has the hosts at which etcd listens for peers in this process.
var etcdHosts = struct {
	sync.Mutex
	hosts map[string]bool
}{hosts: make(map[string]bool)}

func addHost(host string) {
	etcdHosts.Lock()
	defer etcdHosts.Unlock()
	etcdHosts.hosts[host] = true
}

func hosts() []string {
	etcdHosts.Lock()
	defer etcdHosts.Unlock()
	var hosts []string
	for host := range etcdHosts.hosts {
		hosts = append(hosts, host)
	}
	sort.Strings(hosts)
	return hosts
}

// listenHost returns the IP address at which this member listens. This is one of `listening`, where
// etcd listens for peers, and one of the peer URLs if possible. If `listening` is empty, etcd runs in
// a program that has opened the listeners itself, and only the peer URLs are known.
func listenHost(urls types.URLs, listening []string) string {
	known := make(map[string]bool)
	for _, host := range listening {
		known[host] = true
	}
	if known["0.0.0.0"] || known["::"] || known[""] {
		return anyHost()
	}
	for _, u := range urls {
		host := hostOf(u)
		if known[host] || (len(listening) == 0 && net.ParseIP(host) != nil) {
			return host
		}
	}
	if len(listening) > 0 {
		return listening[0] // The URLs have a name, or an address that is translated on the way.
	}
	return anyHost()
}

// anyHost returns the address of all interfaces, with IPv6 if this machine has it.
func anyHost() string {
	listener, err := net.Listen("tcp6", "[::]:0")
	if err != nil {
		return "0.0.0.0"
	}
	listener.Close()
	return "::"
}

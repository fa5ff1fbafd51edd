package rafthttp

// Members in one process, for the other tests of this directory.

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/etcdserver/api/snap"
	stats "go.etcd.io/etcd/etcdserver/api/v2stats"
	"go.etcd.io/etcd/pkg/transport"
	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

const (
	patience      = 20 * time.Second
	ownPortOption = "listen_address=127.0.0.1:0"
)

type fakeRaft struct {
	received chan raftpb.Message
	reported chan raft.SnapshotStatus
	removed  uint64 // The member that was removed.
}

func (r *fakeRaft) Process(ctx context.Context, m raftpb.Message) error {
	select {
	case r.received <- m:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
func (r *fakeRaft) IsIDRemoved(id uint64) bool { return id == r.removed }
func (r *fakeRaft) ReportUnreachable(uint64)   {}
func (r *fakeRaft) ReportSnapshot(_ uint64, status raft.SnapshotStatus) {
	r.reported <- status
}

type member struct {
	*Transport
	raft      *fakeRaft
	directory string // Of the snapshotter.
	urls      []string
	listeners []net.Listener
	isClosed  atomic.Bool // True if the peer URLs refuse all new requests.
	log       *observer.ObservedLogs
}

// newMember returns a member that has not started, with a peer URL at each of the hosts.
func newMember(t *testing.T, id types.ID, hosts ...string) *member {
	m := &member{directory: filepath.Join(t.TempDir(), "snap")}
	check(t, os.Mkdir(m.directory, 0700))
	for _, host := range hosts {
		listener, err := NewListener(url.URL{Scheme: "http", Host: net.JoinHostPort(host, "0")}, nil)
		if err != nil {
			t.Skipf("cannot listen at %s: %v", host, err)
		}
		t.Cleanup(func() { listener.Close() })
		m.listeners = append(m.listeners, listener)
		m.urls = append(m.urls, "http://"+listener.Addr().String())
	}
	core, log := observer.New(zap.WarnLevel)
	m.log = log
	m.raft = &fakeRaft{received: make(chan raftpb.Message, 10),
		reported: make(chan raft.SnapshotStatus, 10)}
	m.Transport = &Transport{ID: id, ClusterID: 7, Raft: m.raft, URLs: types.MustNewURLs(m.urls),
		Logger: zap.New(core), Snapshotter: snap.New(nil, m.directory),
		ServerStats: stats.NewServerStats("", ""), LeaderStats: newLeaderStats(),
		ErrorC: make(chan error, 1)}
	return m
}

func newLeaderStats() *stats.LeaderStats {
	leader := &stats.LeaderStats{}
	leader.Followers = make(map[string]*stats.FollowerStats)
	return leader
}

// withTLS gives a member a certificate, and peer URLs with TLS.
func (m *member) withTLS(t *testing.T) *member {
	m.withCertificate(t)
	for i := range m.listeners {
		listener, err := transport.NewTLSListener(m.listeners[i], &m.TLSInfo)
		check(t, err)
		m.listeners[i], m.urls[i] = listener, strings.Replace(m.urls[i], "http", "https", 1)
	}
	m.URLs = types.MustNewURLs(m.urls)
	return m
}

// withCertificate gives a member a certificate. The peer URLs keep using plain text.
func (m *member) withCertificate(t *testing.T) *member {
	m.TLSInfo = transport.TLSInfo{
		CertFile:           filepath.Join(m.directory, "..", "certificate.pem"),
		KeyFile:            filepath.Join(m.directory, "..", "key.pem"),
		InsecureSkipVerify: true,
	}
	server := httptest.NewTLSServer(nil) // The package has a certificate for tests.
	defer server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	check(t, err)
	for path, block := range map[string]*pem.Block{
		m.TLSInfo.CertFile: {Type: "CERTIFICATE", Bytes: server.Certificate().Raw},
		m.TLSInfo.KeyFile:  {Type: "PRIVATE KEY", Bytes: key},
	} {
		check(t, os.WriteFile(path, pem.EncodeToMemory(block), 0600))
	}
	return m
}

func (m *member) start(t *testing.T) *member {
	check(t, m.Start())
	m.serve(t, m.Handler())
	t.Cleanup(m.Stop)
	return m
}

// serve responds at the peer URLs until the test ends.
func (m *member) serve(t *testing.T, handler http.Handler) {
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if m.isClosed.Load() {
			http.Error(w, "closed", http.StatusServiceUnavailable)
			return
		}
		handler.ServeHTTP(w, r)
	})}
	for _, listener := range m.listeners {
		go server.Serve(listener)
	}
	t.Cleanup(func() { server.Close() })
}

// startMember starts a member whose peer URL has this host.
func startMember(t *testing.T, id types.ID, host string) *member {
	return newMember(t, id, host).start(t)
}

// warnings returns the number of warnings that contain a text.
func (m *member) warnings(text string) int {
	count := 0
	for _, entry := range m.log.All() {
		if strings.Contains(fmt.Sprint(entry.Message, entry.ContextMap()), text) {
			count++
		}
	}
	return count
}

func (m *member) expectWarning(t *testing.T, text string) {
	t.Helper()
	for begin := time.Now(); m.warnings(text) == 0; time.Sleep(time.Millisecond) {
		if time.Since(begin) > patience {
			t.Fatalf("no warning has %q: %v", text, m.log.All())
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func waitUntil(t *testing.T, what string, done func() bool) {
	t.Helper()
	for begin := time.Now(); !done(); time.Sleep(time.Millisecond) {
		if time.Since(begin) > patience {
			t.Fatalf("not within %v: %s", patience, what)
		}
	}
}

// hasLinkTo returns true if the messages to another member take Hawser.
func (m *member) hasLinkTo(id types.ID) bool {
	return m.peers.state(uint64(id)).usesHawser()
}

// connect returns when the messages of both members take Hawser.
func connect(t *testing.T, a, b *member) (*member, *member) {
	t.Helper()
	a.AddPeer(b.ID, b.urls)
	b.AddPeer(a.ID, a.urls)
	waitUntil(t, "the members are connected", func() bool {
		return a.hasLinkTo(b.ID) && b.hasLinkTo(a.ID)
	})
	return a, b
}

// startPair starts two members and connects them.
func startPair(t *testing.T, host string) (*member, *member) {
	return connect(t, startMember(t, 1, host), startMember(t, 2, host))
}

// expectHeartbeat sends a heartbeat from a to b until one arrives.
func expectHeartbeat(t *testing.T, a, b *member) {
	t.Helper()
	waitUntil(t, "a heartbeat arrives", func() bool {
		a.Send([]raftpb.Message{{Type: raftpb.MsgHeartbeat, From: uint64(a.ID), To: uint64(b.ID)}})
		return len(b.raft.received) > 0
	})
}

// expectHeartbeatOverHawser is expectHeartbeat for the link of Hawser.
func expectHeartbeatOverHawser(t *testing.T, a, b *member) {
	t.Helper()
	waitUntil(t, "there is a link", func() bool { return a.hasLinkTo(b.ID) })
	expectHeartbeat(t, a, b)
}

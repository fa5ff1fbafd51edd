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
	"os"
	"path/filepath"
	"strings"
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

const patience = 20 * time.Second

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
	log       *observer.ObservedLogs
}

// newMember returns a member that has not started, with a peer URL at each of the hosts.
func newMember(t *testing.T, id types.ID, hosts ...string) *member {
	m := &member{directory: filepath.Join(t.TempDir(), "snap")}
	check(t, os.Mkdir(m.directory, 0700))
	for _, host := range hosts {
		listener, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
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
		ServerStats: stats.NewServerStats("", ""), LeaderStats: &stats.LeaderStats{},
		ErrorC: make(chan error, 1)}
	return m
}

// withTLS makes Hawser use TLS. The peer URLs keep using plain text.
func (m *member) withTLS(t *testing.T) *member {
	m.TLSInfo = transport.TLSInfo{
		CertFile: filepath.Join(m.directory, "..", "certificate.pem"),
		KeyFile:  filepath.Join(m.directory, "..", "key.pem"),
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
	server := &http.Server{Handler: m.Handler()}
	for _, listener := range m.listeners {
		go server.Serve(listener)
	}
	t.Cleanup(func() { m.Stop(); server.Close() })
	return m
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

func connect(t *testing.T, a, b *member) (*member, *member) {
	t.Helper()
	a.AddPeer(b.ID, b.urls)
	b.AddPeer(a.ID, a.urls)
	waitUntil(t, "the members are connected", func() bool {
		return !a.ActiveSince(b.ID).IsZero() && !b.ActiveSince(a.ID).IsZero()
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

package rafthttp

// Tests where members listen, how they find each other, and what they log if they do not.

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft/raftpb"

	"github.com/soheilhy/cmux"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"hawser"
)

func TestMemberOpensNoPortAndTakesOverPlainSockets(t *testing.T) {
	a, b := startPair(t, loopbackHost)
	if address := a.node.Address(); address != hawser.NoListener {
		t.Errorf("the node listens at %s", address)
	}
	dialed, err := a.peers.client.dial(a.node.ctx, b.urls[0])
	check(t, err)
	defer dialed.Close()
	c := newMember(t, 3, loopbackHost)
	caller, err := net.Dial("tcp", c.listeners[0].Addr().String())
	check(t, err)
	defer caller.Close()
	accepted, err := c.listeners[0].Accept()
	check(t, err)
	defer accepted.Close()
	for _, conn := range []net.Conn{dialed, forHawser(&cmux.MuxConn{Conn: accepted})} {
		if _, ok := conn.(*net.TCPConn); !ok {
			t.Errorf("the node gets a %T", conn)
		}
	}
}

func TestFirstBytesOfAcceptingNodeReachTheCaller(t *testing.T) {
	const settingsFrame = 4 // Of HTTP/2, in the fourth byte.
	a, b := startMember(t, 1, loopbackHost), startMember(t, 2, loopbackHost)
	for i := 0; i < 200; i++ {
		conn, err := a.peers.client.dial(a.node.ctx, b.urls[0])
		check(t, err)
		check(t, conn.SetDeadline(time.Now().Add(patience)))
		_, err = io.WriteString(conn, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
		check(t, err)
		var header [4]byte
		_, err = io.ReadFull(conn, header[:])
		if conn.Close(); err != nil || header[3] != settingsFrame {
			t.Fatalf("connection %d begins with %v, %v", i, header, err)
		}
	}
}

func TestLinkHasTLSOfPeerPortAndShowsItsSocket(t *testing.T) {
	a, b := newMember(t, 1, loopbackHost).withTLS(t), newMember(t, 2, loopbackHost).withTLS(t)
	connect(t, a.start(t), b.start(t))
	sent := appendWith(1, 3<<20)
	a.Send([]raftpb.Message{sent})
	b.expect(t, sent)
	conn, err := a.peers.client.dial(a.node.ctx, b.urls[0])
	check(t, err)
	defer conn.Close()
	if _, ok := conn.(encryptedConn).NetConn().(*net.TCPConn); !ok {
		t.Error("the socket is not found")
	}
}

func TestMembersWithAndWithoutCertificateUsePeerPortInsteadOfOwnPorts(t *testing.T) {
	t.Setenv("HAWSER_OPTIONS", ownPortOption)
	a := newMember(t, 1, loopbackHost).withCertificate(t).start(t)
	a, b := connect(t, a, startMember(t, 2, loopbackHost))
	expectHeartbeat(t, a, b)
}

func TestUpgradeIsRefusedForOtherClusterAndWithoutHeaders(t *testing.T) {
	a, other := startMember(t, 1, loopbackHost), newMember(t, 2, loopbackHost)
	other.ClusterID = 8
	_, err := other.start(t).peers.client.dial(other.node.ctx, a.urls[0])
	if err == nil || !strings.Contains(err.Error(), "cluster ID mismatch") {
		t.Errorf("another cluster gets %v", err)
	}
	request, err := a.peers.client.newRequest(a.node.ctx, "POST", a.urls[0]+upgradePath, upgradeBody)
	check(t, err)
	response, err := a.peers.client.http.Do(request)
	check(t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusBadRequest {
		t.Errorf("a request without Upgrade gets %s", response.Status)
	}
}

func TestPausesBetweenRefusedUpgradesGrow(t *testing.T) {
	a, b := startMember(t, 1, loopbackHost), startMember(t, 2, loopbackHost)
	var upgrades, lookUps atomic.Int64
	handler := b.Handler()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case upgradePath:
			upgrades.Add(1)
			r.Header.Del("Upgrade")
		case addressPath:
			lookUps.Add(1)
		}
		handler.ServeHTTP(w, r)
	}))
	defer proxy.Close()
	defer a.Stop()
	a.AddPeer(2, []string{proxy.URL})
	waitUntil(t, "an upgrade is refused", func() bool { return upgrades.Load() > 0 })
	// With a pause of 20 ms at first, the node needs over 2 s for so many further attempts.
	const attempts = 10
	begin := time.Now()
	for lookUps.Load() < 2*attempts && time.Since(begin) < 2*time.Second {
		a.peers.change(2, (*peer).wake)
		time.Sleep(10 * time.Millisecond)
	}
	if count, took := upgrades.Load(), time.Since(begin); count > attempts+int64(took/time.Second) {
		t.Errorf("%d upgrades were refused in %v", count, took)
	}
}

func TestOwnPortHasVersionsAndSuitesOfEtcd(t *testing.T) {
	const allowed = tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
	t.Setenv("HAWSER_OPTIONS", ownPortOption)
	a, b := newMember(t, 1, loopbackHost).withTLS(t), newMember(t, 2, loopbackHost).withTLS(t)
	a.TLSInfo.CipherSuites = []uint16{allowed, tls.TLS_RSA_WITH_AES_128_CBC_SHA}
	connect(t, a.start(t), b.start(t))
	for suite, isAllowed := range map[uint16]bool{
		allowed: true, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256: false} {
		agreed := false
		_, err := tls.Dial("tcp", a.node.Address(), &tls.Config{MaxVersion: tls.VersionTLS12,
			CipherSuites: []uint16{suite}, NextProtos: []string{"h2"}, InsecureSkipVerify: true,
			VerifyConnection: func(tls.ConnectionState) error { agreed = true; return nil }})
		if agreed != isAllowed {
			t.Errorf("%s: %v", tls.CipherSuiteName(suite), err)
		}
	}
	rules, err := tlsRulesOf(&tls.Config{MinVersion: tls.VersionTLS13})
	if err != nil || fmt.Sprint(rules.versions) != "[1.3]" {
		t.Errorf("with only TLS 1.3: %v, %v", rules, err)
	}
	if _, err = tlsRulesOf(&tls.Config{MaxVersion: tls.VersionTLS12,
		CipherSuites: []uint16{tls.TLS_RSA_WITH_AES_128_CBC_SHA}}); err == nil {
		t.Error("rules that Hawser cannot keep are accepted")
	}
}

func TestLinesOfHawserHaveTheirLevelInLogOfEtcd(t *testing.T) {
	core, log := observer.New(zap.InfoLevel)
	a := newMember(t, 1, loopbackHost)
	a.Logger = zap.New(core)
	connect(t, a.start(t), startMember(t, 2, loopbackHost))
	a.node.log.add(logLevelError, "the line")
	waitUntil(t, "the line is logged", func() bool { return log.FilterMessage("the line").Len() > 0 })
	if level := log.FilterMessage("the line").All()[0].Level; level != zap.ErrorLevel {
		t.Errorf("the level is %v", level)
	}
}

func TestMemberIsReachedOverEachOfItsNetworks(t *testing.T) {
	a := newMember(t, 1, "127.0.1.1", "127.0.2.1").withTLS(t).start(t)
	for i, u := range a.urls {
		b := newMember(t, types.ID(2+i), "127.0.0.1").withTLS(t).start(t)
		b.AddPeer(1, []string{u})
		expectHeartbeatOverHawser(t, a, b)
	}
}

// silentURL returns a URL at which connections are opened, but nothing responds.
func silentURL(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { listener.Close() })
	return "http://" + listener.Addr().String()
}

func TestSilentURLDelaysNeitherOtherURLsNorStop(t *testing.T) {
	a, b := startMember(t, 1, "127.0.0.1"), newMember(t, 2, "127.0.0.2").start(t)
	a.peers.client.http.Timeout = 2 * patience
	begin := time.Now()
	a.AddPeer(2, []string{silentURL(t), b.urls[0]})
	expectHeartbeatOverHawser(t, a, b)
	a.Stop()
	if time.Since(begin) > patience {
		t.Errorf("Stop has returned after %v", time.Since(begin))
	}
}

// serve returns the URL of a member that responds to all requests with a status and a body.
func serve(t *testing.T, id types.ID, status int, body string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(memberHeader, id.String())
		w.WriteHeader(status)
		io.WriteString(w, body)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// reservedPort returns a port of 127.0.0.1 that refuses connections. A listener with the option
// SO_REUSEADDR can use it, but the kernel chooses it for no other socket.
func reservedPort(t *testing.T) int {
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	check(t, err)
	t.Cleanup(func() { syscall.Close(socket) })
	check(t, syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1))
	check(t, syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	address, err := syscall.Getsockname(socket)
	check(t, err)
	return address.(*syscall.SockaddrInet4).Port
}

func TestMemberIsReachedAtItsAdvertisedAddresses(t *testing.T) {
	a := startMember(t, 1, "127.0.0.1")
	closed, port := reservedPort(t), reservedPort(t)
	t.Setenv("HAWSER_OPTIONS", fmt.Sprintf("listen_address=127.0.0.1:%d "+
		"advertised_addresses=127.0.0.1:%d,127.0.0.1:%d", port, closed, port))
	b := startMember(t, 2, "127.0.0.2")
	a.AddPeer(2, b.urls)
	expectHeartbeatOverHawser(t, a, b)
}

// The name in the URL can lead to the right member by the next lookup.
func TestLookupKeepsNoConnectionToAnotherMember(t *testing.T) {
	closes := make(chan bool, 1)
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(memberHeader, "3")
		if r.URL.Path == addressPath {
			select {
			case closes <- r.Close:
			default:
			}
		}
	}))
	t.Cleanup(other.Close)
	a := startMember(t, 1, "127.0.0.1")
	a.AddPeer(2, []string{other.URL})
	a.expectWarning(t, "member ID mismatch")
	if !<-closes {
		t.Error("the connection stays in the pool")
	}
}

func TestEachReasonForUnreachedMemberIsLogged(t *testing.T) {
	other := newMember(t, 2, "127.0.0.1")
	other.ClusterID = 8
	unknownCA := httptest.NewTLSServer(nil)
	defer unknownCA.Close()
	a := startMember(t, 1, "127.0.0.1")
	members := map[types.ID]struct{ reason, url string }{
		11: {"cluster ID mismatch", other.start(t).urls[0]},
		12: {"x509", unknownCA.URL},
		13: {"no such host", "http://not..valid:2380"}, // Go asks no server for this name.
		14: {"connect: connection refused", fmt.Sprint("http://127.0.0.1:", reservedPort(t))},
		15: {"<html>", serve(t, 15, http.StatusOK, "<html>")},
		16: {"cannot connect to the Hawser", serve(t, 16, http.StatusOK, fmt.Sprintln(reservedPort(t)))},
		17: {"member ID mismatch", startMember(t, 2, "127.0.0.1").urls[0]},
	}
	for id, member := range members {
		a.AddPeer(id, []string{member.url})
	}
	for _, member := range members {
		a.expectWarning(t, member.reason)
	}
	other.expectWarning(t, "cluster ID mismatch")
}

func TestTextOfRefusalIsLoggedWithoutControlCharacters(t *testing.T) {
	a := startMember(t, 1, loopbackHost)
	a.AddPeer(2, []string{serve(t, 2, http.StatusForbidden, "no\n\x1b[2J\u009b")})
	a.expectWarning(t, `status 403: "no\n\x1b[2J\u009b"`)
}

func TestMessageOfAnotherGroupDoesNotReachRaft(t *testing.T) {
	a, b := startPair(t, loopbackHost)
	foreign, own := appendWith(1, 1), appendWith(5, 1)
	check(t, a.node.SendEnvelope(&hawser.Envelope{Node: 2, Group: 1, Message: toHawser(&foreign)}))
	_, err := a.node.Call(a.node.ctx, 2, installedEndpoint, make([]byte, 8)) // Waits behind the append.
	check(t, err)
	a.Send([]raftpb.Message{own})
	b.expect(t, own)
}

func TestRepeatedFailureIsLoggedOncePerInterval(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == addressPath {
			requests.Add(1)
		}
		http.Error(w, "failed", http.StatusInternalServerError)
	}))
	defer server.Close()
	a := newMember(t, 1, "127.0.0.1")
	a.DialRetryFrequency = 1000
	begin := time.Now()
	a.start(t).AddPeer(2, []string{server.URL})
	waitUntil(t, "the request is repeated", func() bool { return requests.Load() > 6 })
	if count := a.warnings("cannot get the Hawser address"); count == 0 ||
		count > 1+int(time.Since(begin)/warningInterval) {
		t.Errorf("%d warnings", count)
	}
}

func TestCertificateIsValidWhateverTheClockShowsIfEtcdVerifiesNone(t *testing.T) {
	a := newMember(t, 1, "127.0.0.1").withTLS(t).start(t)
	for _, now := range []time.Time{time.Unix(0, 0), time.Date(2100, time.January, 1, 0, 0, 0, 0, time.UTC)} {
		a.verifyCertificate(t, a.node.identity.certificate(), now)
	}
}

// verifyCertificate checks the certificate that the node presents against one that others trust.
func (m *member) verifyCertificate(t *testing.T, trusted string, now time.Time) {
	presented, err := os.ReadFile(m.node.identity.certificateFile.path())
	check(t, err)
	block, _ := pem.Decode(presented)
	certificate, err := x509.ParseCertificate(block.Bytes)
	check(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(trusted))
	_, err = certificate.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: now})
	check(t, err)
}

// expireAt replaces the certificate of a member by one with this expiry.
func (m *member) expireAt(t *testing.T, expiry time.Time) {
	pair, err := tls.LoadX509KeyPair(m.TLSInfo.CertFile, m.TLSInfo.KeyFile)
	check(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: expiry}
	der, err := x509.CreateCertificate(rand.Reader, template, template,
		pair.PrivateKey.(crypto.Signer).Public(), pair.PrivateKey)
	check(t, err)
	check(t, os.WriteFile(m.TLSInfo.CertFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0600))
}

func TestNodeHasExpiryOfEtcdsCertificateAndConnectsAfterItsRenewal(t *testing.T) {
	t.Setenv("HAWSER_OPTIONS", ownPortOption)
	a, b := newMember(t, 1, loopbackHost).withCertificate(t), newMember(t, 2, loopbackHost).withCertificate(t)
	a.TLSInfo.InsecureSkipVerify = false
	a.expireAt(t, time.Now().Add(-time.Hour))
	a.start(t).expectWarning(t, "the certificate of this node expire")
	b.start(t)
	exchanged := a.node.identity.certificate()
	for _, expiry := range []time.Time{time.Now().Add(time.Hour), time.Now().Add(1000 * time.Hour)} {
		a.expireAt(t, expiry)
		waitUntil(t, "the node has the expiry", func() bool {
			return strings.Contains(string(a.node.Describe()), fmt.Sprint(expiry.Unix()))
		})
		a.verifyCertificate(t, exchanged, time.Now())
		a.RemoveAllPeers()
		connect(t, a, b)
	}
}

func TestCertificateIsTrustedOnlyForOwnPortAndUntilRemoval(t *testing.T) {
	for options, isTrusted := range map[string]bool{"": false, ownPortOption: true} {
		t.Setenv("HAWSER_OPTIONS", options)
		a, b := newMember(t, 1, loopbackHost).withTLS(t), newMember(t, 2, loopbackHost).withTLS(t)
		removing := &removingRaft{fakeRaft: a.raft}
		a.Raft = removing
		connect(t, a.start(t), b.start(t))
		trusts := func() bool {
			trusted, err := os.ReadFile(a.node.identity.trustedFile.path())
			check(t, err)
			return strings.Contains(string(trusted), b.node.identity.certificate())
		}
		before := trusts()
		removing.hasRemoved.Store(true)
		b.Stop()
		if a.RemovePeer(2); before != isTrusted || trusts() {
			t.Errorf("with %q, the member is trusted: %v, and then %v", options, before, trusts())
		}
	}
}

// removingRaft is a Raft that can remove all other members while its transport runs.
type removingRaft struct {
	*fakeRaft
	hasRemoved atomic.Bool
}

func (r *removingRaft) IsIDRemoved(uint64) bool { return r.hasRemoved.Load() }

func TestFailedWriteOfCertificateIsRepeated(t *testing.T) {
	t.Setenv("HAWSER_OPTIONS", ownPortOption)
	a := newMember(t, 1, "127.0.0.1").withTLS(t).start(t)
	b := newMember(t, 2, "127.0.0.1").withTLS(t).start(t)
	var limit syscall.Rlimit
	check(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	check(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 0, Max: limit.Max}))
	err := a.node.identity.trust(2, []byte(b.node.identity.certificate()))
	check(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit))
	if err == nil {
		t.Fatal("the certificate was written without a descriptor")
	}
	connect(t, a, b)
}

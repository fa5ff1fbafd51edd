package rafthttp

// Tests where members listen, how they find each other, and what they log if they do not.

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/pkg/types"
)

func urlsOf(list string) (urls []url.URL) {
	for _, text := range strings.Fields(list) {
		urls = append(urls, types.MustNewURLs([]string{text})...)
	}
	return urls
}

func TestMemberListensWhereEtcdListens(t *testing.T) {
	for _, test := range []struct{ advertised, listening, hosts string }{
		{"http://10.0.0.1:1", "", "10.0.0.1"},
		{"http://[2001:db8::1]:1", "", "2001:db8::1"},
		{"http://localhost:1", "", "127.0.0.1"},
		{"unix://localhost:1", "", "127.0.0.1"},
		{"http://member1:1 http://10.0.0.1:1", "", "10.0.0.1"},
		{"http://member1:1", "http://10.0.0.1:1 http://10.0.0.1:2", "10.0.0.1"},
		{"http://192.0.2.7:1", "http://10.0.0.1:1", "10.0.0.1"},
		{"http://192.0.2.7:1", "http://10.0.0.1:1 http://0.0.0.0:2", anyHost()},
		{"http://member1:1", "http://localhost:1 http://10.0.0.1:1", "127.0.0.1 10.0.0.1"},
		{"http://member1:1", "http://10.0.0.1:1 http://10.1.0.1:1", "10.0.0.1 10.1.0.1"},
	} {
		hosts, err := listenHosts(urlsOf(test.advertised), urlsOf(test.listening))
		if err != nil || strings.Join(hosts, " ") != test.hosts {
			t.Errorf("%+v: %v, %v", test, hosts, err)
		}
	}
}

func TestMemberWithUnknownHostStartsOnlyWithListenAddress(t *testing.T) {
	a := newMember(t, 1, "127.0.0.1")
	a.URLs = urlsOf("http://member.invalid:2380")
	// The hosts of another member in this process do not count.
	SetListenURLs(urlsOf("http://other.invalid:2380"), urlsOf("http://0.0.0.0:2380"))
	if err := a.Start(); err == nil || !strings.Contains(err.Error(), "listen_address") {
		t.Fatalf("Start returns %v", err)
	}
	t.Setenv("HAWSER_OPTIONS", "listen_address=127.0.0.1:0")
	a.start(t)
}

func TestMemberIsReachedOverEachOfItsNetworks(t *testing.T) {
	a := newMember(t, 1, "127.0.1.1", "127.0.2.1").withTLS(t).start(t)
	for i, u := range a.urls {
		b := newMember(t, types.ID(2+i), "127.0.0.1").withTLS(t).start(t)
		b.AddPeer(1, []string{u})
		expectHeartbeat(t, a, b)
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
	a.client.Timeout = 2 * patience
	begin := time.Now()
	a.AddPeer(2, []string{silentURL(t), b.urls[0]})
	expectHeartbeat(t, a, b)
	a.Stop()
	if time.Since(begin) > patience {
		t.Errorf("Stop has returned after %v", time.Since(begin))
	}
}

// serve returns the URL of a server that responds to all requests with a status and a body.
func serve(t *testing.T, status int, body string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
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
	expectHeartbeat(t, a, b)
}

func TestBodyOfResponseHasAdvertisedPortOfRequestedHost(t *testing.T) {
	t.Setenv("HAWSER_OPTIONS", "advertised_addresses=127.0.9.1:2481,127.0.9.2:2482")
	a := startMember(t, 1, "127.0.0.1")
	for host, port := range map[string]string{"127.0.9.2:2380": "2482\n", "member1:2380": "2481\n"} {
		request := httptest.NewRequest("POST", "http://"+host+addressPath, nil)
		request.Header.Set("X-Etcd-Cluster-ID", "7")
		response := httptest.NewRecorder()
		a.Handler().ServeHTTP(response, request)
		if response.Body.String() != port {
			t.Errorf("%s: %q", host, response.Body)
		}
	}
}

func TestEachReasonForUnreachedMemberIsLogged(t *testing.T) {
	other := newMember(t, 2, "127.0.0.1")
	other.ClusterID = 8
	unknownCA := httptest.NewTLSServer(nil)
	defer unknownCA.Close()
	a := startMember(t, 1, "127.0.0.1")
	reasons := map[string]string{
		"cluster ID mismatch":          other.start(t).urls[0],
		"x509":                         unknownCA.URL,
		"no such host":                 "http://not..valid:2380", // Go asks no server for this name.
		"connect: connection refused":  fmt.Sprint("http://127.0.0.1:", reservedPort(t)),
		"does not use Hawser":          serve(t, http.StatusNotFound, ""),
		"instead of a port":            serve(t, http.StatusOK, "<html>"),
		"either all members use TLS":   newMember(t, 2, "127.0.0.1").withTLS(t).start(t).urls[0],
		"cannot connect to the Hawser": serve(t, http.StatusOK, fmt.Sprintln(reservedPort(t))),
		"wrong_node":                   startMember(t, 2, "127.0.0.1").urls[0],
	}
	id := types.ID(10)
	for _, u := range reasons {
		id++
		a.AddPeer(id, []string{u})
	}
	for reason := range reasons {
		a.expectWarning(t, reason)
	}
	other.expectWarning(t, "cluster ID mismatch")
}

func TestMemberWithoutHawserIsLoggedWhenItConnects(t *testing.T) {
	a := startMember(t, 1, "127.0.0.1")
	request := httptest.NewRequest("GET", "/raft/stream/message/2", nil)
	request.Header.Set("X-Server-From", "2")
	a.Handler().ServeHTTP(httptest.NewRecorder(), request)
	a.expectWarning(t, "does not use Hawser")
}

func TestRepeatedFailureIsLoggedOncePerInterval(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		http.NotFound(w, r)
	}))
	defer server.Close()
	a := newMember(t, 1, "127.0.0.1")
	a.DialRetryFrequency = 1000
	begin := time.Now()
	a.start(t).AddPeer(2, []string{server.URL})
	waitUntil(t, "the request is repeated", func() bool { return requests.Load() > 6 })
	if count := a.log.Len(); count == 0 || count > 1+int(time.Since(begin)/warningInterval) {
		t.Errorf("%d warnings", count)
	}
}

func TestCertificateIsValidWhateverTheClockShows(t *testing.T) {
	a := newMember(t, 1, "127.0.0.1").withTLS(t).start(t)
	block, _ := pem.Decode([]byte(a.identity.certificate))
	certificate, err := x509.ParseCertificate(block.Bytes)
	check(t, err)
	if certificate.NotBefore.After(time.Unix(0, 0)) || certificate.NotAfter.Year() < 2100 {
		t.Errorf("valid from %v to %v", certificate.NotBefore, certificate.NotAfter)
	}
}

func TestFailedWriteOfCertificateIsRepeated(t *testing.T) {
	a := newMember(t, 1, "127.0.0.1").withTLS(t).start(t)
	b := newMember(t, 2, "127.0.0.1").withTLS(t).start(t)
	var limit syscall.Rlimit
	check(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	check(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 0, Max: limit.Max}))
	err := a.identity.trust(2, []byte(b.identity.certificate))
	check(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit))
	if err == nil {
		t.Fatal("the certificate was written without a descriptor")
	}
	connect(t, a, b)
}

package hashicorp

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

func byName(address raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(strings.Replace(string(address), "127.0.0.1", "localhost", 1))
}

func TestServerIsFoundUnderOtherSpellingAlsoAfterItChangesItsOwn(t *testing.T) {
	leader, server := newTransport(t), newTransport(t)
	address := server.LocalAddr()
	for number, own := range []raft.ServerAddress{address, byName(address), address} {
		server.Close()
		server = newTransportAt(t, own)
		grantVotes(t, server, uint64(number))
		for _, to := range []raft.ServerAddress{byName(address), address} {
			if got := voterAt(t, leader, "", to); got != uint64(number) {
				t.Errorf("server %d responds at %s instead of %d", got, to, number)
			}
		}
	}
}

func TestPort0BecomesPortOfAddressAndOfListenAddress(t *testing.T) {
	options := testOptions(t)
	options.Listen = "127.0.0.1:0"
	transport, err := New("localhost:0", options)
	must(t, err)
	defer transport.Close()
	if listens := transport.node.Address(); hasPort0(listens) ||
		transport.LocalAddr() != byName(raft.ServerAddress(listens)) {
		t.Error(transport.LocalAddr(), listens)
	}
}

func TestServerThatWasMissingAtItsAddressCanConnectLater(t *testing.T) {
	server, other := newPair(t)
	name := byName(other.LocalAddr())
	connectTo(t, server, name) // Finds another node than the one with the id of this name.
	other.Close()
	other = newTransportAt(t, name)
	grantVotes(t, server, 1)
	voterAt(t, other, "", server.LocalAddr())
}

func TestServersThatAreGoneMakeRoomForNewOnes(t *testing.T) {
	leader := newTransport(t, "peers_max=2")
	for range 4 {
		follower := newTransport(t)
		connect(t, leader, follower)
		follower.Close()
	}
}

type addressesByID map[raft.ServerID]raft.ServerAddress

func (a addressesByID) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if address, ok := a[id]; ok {
		return address, nil
	}
	return "", errors.New("unknown server")
}

func TestServerAddressProviderOverridesAddressUnlessItFails(t *testing.T) {
	leader, one, two := newTransport(t), newTransport(t), newTransport(t)
	grantVotes(t, one, 1)
	grantVotes(t, two, 2)
	leader.ServerAddressProvider = addressesByID{"moved": two.LocalAddr()}
	if voterAt(t, leader, "moved", one.LocalAddr()) != 2 ||
		voterAt(t, leader, "other", one.LocalAddr()) != 1 {
		t.Error("the wrong server responds")
	}
	if encoded := leader.EncodePeer("moved", "old:1"); leader.DecodePeer(encoded) != two.LocalAddr() {
		t.Errorf("%s", encoded)
	}
}

// authority issues certificates.
type authority struct {
	t           *testing.T
	certificate *x509.Certificate
	key         ed25519.PrivateKey
	file        string
}

func newAuthority(t *testing.T) *authority {
	a := &authority{t: t, certificate: &x509.Certificate{Subject: pkix.Name{CommonName: "CA"},
		IsCA: true, BasicConstraintsValid: true}}
	_, a.key, _ = ed25519.GenerateKey(rand.Reader)
	a.file = a.sign(a.certificate, a.key)
	return a
}

// sign returns a file with the certificate.
func (a *authority) sign(certificate *x509.Certificate, key ed25519.PrivateKey) string {
	certificate.NotBefore = time.Now().Add(-time.Hour)
	certificate.NotAfter = time.Now().Add(30 * 24 * time.Hour)
	data, err := x509.CreateCertificate(rand.Reader, certificate, a.certificate, key.Public(), a.key)
	must(a.t, err)
	return a.write("CERTIFICATE", data)
}

func (a *authority) write(kind string, data []byte) string {
	path := filepath.Join(a.t.TempDir(), "file.pem")
	must(a.t, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: data}), 0o600))
	return path
}

// issue returns the options for a new certificate with a URI.
func (a *authority) issue(name string) []string {
	uri, err := url.Parse(name)
	must(a.t, err)
	_, key, _ := ed25519.GenerateKey(rand.Reader)
	encodedKey, err := x509.MarshalPKCS8PrivateKey(key)
	must(a.t, err)
	certificate := &x509.Certificate{Subject: pkix.Name{CommonName: "node"}, URIs: []*url.URL{uri}}
	return []string{"tls_ca_file=" + a.file, "tls_certificate_file=" + a.sign(certificate, key),
		"tls_key_file=" + a.write("PRIVATE KEY", encodedKey), "tls_identities=spiffe://test/b:77"}
}

func TestNodeIDComesFromCertificateInMemory(t *testing.T) {
	ca := newAuthority(t)
	var inMemory []string
	for _, option := range ca.issue("hawser://test/5") {
		if name, path, isFile := strings.Cut(option, "_file="); isFile {
			content, err := os.ReadFile(path)
			must(t, err)
			inMemory = append(inMemory, name+"="+string(content))
		}
	}
	server, leader := newTransport(t, inMemory...), newTransport(t, ca.issue("hawser://test/6")...)
	grantVotes(t, server, 5)
	if voterAt(t, leader, "", server.LocalAddr()) != 5 {
		t.Error("the wrong server responds")
	}
}

func TestServersKeepTheirCertificatesWhenOneTakesAddressOfOther(t *testing.T) {
	ca, free := newAuthority(t), newTransport(t)
	free.Close()
	first := free.LocalAddr()
	// The certificate of the first server has the id of its first address.
	ofOne := ca.issue(fmt.Sprint("hawser://test/", hawser.IDOf(string(first))))
	one := newTransportAt(t, first, ofOne...)
	grantVotes(t, one, 1)
	leader := newTransport(t, ca.issue("hawser://test/5")...)
	grantVotes(t, leader, 5)
	voterAt(t, leader, "", first)

	one.Close()
	two := newTransportAt(t, first, ca.issue("spiffe://test/b")...)
	one = newTransport(t, ofOne...)
	grantVotes(t, one, 1)
	grantVotes(t, two, 2)
	voterAt(t, one, "", leader.LocalAddr()) // The node with the id of the address is connected.
	if voterAt(t, leader, "", first) != 2 || voterAt(t, leader, "", one.LocalAddr()) != 1 {
		t.Error("the wrong server responds")
	}
	leader.routes.lose(77, errConnectionLost) // The node with the id of the address has a route.
	if voterAt(t, leader, "", first) != 2 {
		t.Error("the wrong server responds")
	}
}

func TestServerThatIsDownKeepsTheIDOfItsCertificate(t *testing.T) {
	ca := newAuthority(t)
	leader := newTransport(t, ca.issue("hawser://test/1")...)
	server := newTransport(t, ca.issue("hawser://test/3")...)
	grantVotes(t, server, 3)
	address := server.LocalAddr()
	voterAt(t, leader, "", address)
	server.Close()
	until(t, "the server cannot be reached", func() bool {
		_, err := leader.connect("", address)
		return err != nil
	})
	_, _ = leader.connect("", address)
	status := string(leader.node.Describe())
	if strings.Contains(status, fmt.Sprint(hawser.IDOf(string(address)))) {
		t.Error("the status has a node that does not exist: ", status)
	}
}

func TestFormerLeaderThatIsDownKeepsTheIDOfItsCertificate(t *testing.T) {
	ca := newAuthority(t)
	leader := newTransport(t, ca.issue("hawser://test/1")...)
	follower := newTransport(t, ca.issue("hawser://test/3")...)
	connect(t, leader, follower)
	address := leader.LocalAddr()
	leader.Close()
	until(t, "the leader is gone", func() bool { return !follower.node.Connected(1) })
	if _, err := follower.connect("", address); err == nil {
		t.Fatal("a closed transport was reached")
	}
	status := string(follower.node.Describe())
	if strings.Contains(status, fmt.Sprint(hawser.IDOf(string(address)))) {
		t.Error("the status has a node that does not exist: ", status)
	}
}

func TestKnownServerThatIsConnectedIsFoundWithoutRefusal(t *testing.T) {
	ca := newAuthority(t)
	leader := newTransport(t, ca.issue("hawser://test/1")...)
	follower := newTransport(t, ca.issue("hawser://test/3")...)
	connect(t, leader, follower)
	address := leader.LocalAddr()
	for range 2 {
		connectTo(t, follower, address)
		follower.routes.lose(1, errConnectionLost)
	}
	status := string(follower.node.Describe())
	if strings.Contains(status, fmt.Sprint(hawser.IDOf(string(address)))) {
		t.Error("another node was tried: ", status)
	}
}

func TestServerOfOtherClusterOrAuthorityIsNotFound(t *testing.T) {
	options := testOptions(t)
	options.Cluster = "other"
	ofOtherCluster, err := New("127.0.0.1:0", options)
	must(t, err)
	defer ofOtherCluster.Close()
	trusting := newTransport(t, newAuthority(t).issue("hawser://test/1")...)
	ofOtherAuthority := newTransport(t, newAuthority(t).issue("hawser://test/2")...)
	for reason, pair := range map[string][2]*Transport{
		"wrong_cluster":   {newTransport(t), ofOtherCluster},
		"unauthenticated": {trusting, ofOtherAuthority},
	} {
		until(t, "the error names "+reason, func() bool {
			_, err := pair[0].connect("", byName(pair[1].LocalAddr()))
			if err == nil {
				t.Fatal("the server is accepted in spite of ", reason)
			}
			return strings.Contains(err.Error(), reason)
		})
	}
}

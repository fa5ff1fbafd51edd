package hawser

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"
)

// issueCertificates returns certificates of a new CA for the nodes 1 and 2, by node.
func issueCertificates(t *testing.T) map[uint64]Certificates {
	_, caKey, _ := ed25519.GenerateKey(rand.Reader)
	ca := &x509.Certificate{Subject: pkix.Name{CommonName: "CA"}, IsCA: true, BasicConstraintsValid: true}
	sign := func(certificate *x509.Certificate, key ed25519.PrivateKey) []byte {
		certificate.NotBefore = time.Now().Add(-time.Hour)
		certificate.NotAfter = time.Now().Add(30 * 24 * time.Hour)
		data, err := x509.CreateCertificate(rand.Reader, certificate, ca, key.Public(), caKey)
		must(t, err)
		return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: data})
	}
	issued, caPEM := map[uint64]Certificates{}, sign(ca, caKey)
	for id := uint64(1); id <= 2; id++ {
		_, key, _ := ed25519.GenerateKey(rand.Reader)
		encodedKey, err := x509.MarshalPKCS8PrivateKey(key)
		must(t, err)
		uris := []*url.URL{{Scheme: "hawser", Host: "test", Path: fmt.Sprint("/", id)}}
		issued[id] = Certificates{
			Certificate: sign(&x509.Certificate{Subject: pkix.Name{CommonName: "node"}, URIs: uris}, key),
			Key:         pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encodedKey}),
			CA:          caPEM,
		}
	}
	return issued
}

func countPEMFiles(t *testing.T) (count int) {
	descriptors, err := os.ReadDir("/proc/self/fd")
	must(t, err)
	for _, descriptor := range descriptors {
		if target, _ := os.Readlink("/proc/self/fd/" + descriptor.Name()); strings.Contains(target, "memfd:pem") {
			count++
		}
	}
	return count
}

func TestCertificatesComeFromMemoryAndCanBeReplaced(t *testing.T) {
	old, current := issueCertificates(t), issueCertificates(t)
	options := func(id uint64, c Certificates) Options {
		more := map[string]string{"tls_reload_ms": "10", "redial_delay_ms_max": "50"}
		return Options{NodeID: id, Cluster: "test", More: more}.WithCertificates(c)
	}
	_, err := New(options(1, old[2]), Handler{})
	expectError(t, err, ErrOptions, "it is of node 2")
	one, err := New(options(1, old[1]), Handler{})
	must(t, err)
	defer one.Close()
	two, err := New(options(2, current[2]), Handler{})
	must(t, err)
	defer two.Close()

	// The nodes can connect only when they have the same CA.
	must(t, one.SetCertificates(current[1]))
	must(t, one.SetPeer(2, two.Address()))
	for ctx := soon(t); !one.Connected(2); time.Sleep(time.Millisecond) {
		must(t, ctx.Err())
	}

	one.Close()
	two.Close()
	if count := countPEMFiles(t); count != 0 {
		t.Errorf("%d files remain", count)
	}
	expectError(t, one.SetCertificates(current[1]), ErrStopped, "")
	expectError(t, create(t, 1, Handler{}, nil).SetCertificates(current[1]), ErrOptions, "WithCertificates")
}

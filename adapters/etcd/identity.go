package rafthttp

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/ioutil"
	"math/big"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/pkg/types"
)

// identity is the certificate with which this member proves its id to the Hawser of others, and the
// certificates of the others that it trusts.
//
// Members exchange their certificates over etcd's own TLS connections, so a certificate is worth as
// much as the connection on which it came. Each process makes a new one.
type identity struct {
	cluster     types.ID
	directory   string
	certificate string // PEM

	mu      sync.Mutex
	trusted map[string]string // PEM, by the URI in the certificate
}

func uriOf(cluster, id types.ID) string {
	return fmt.Sprintf("hawser://%s/%d", cluster, uint64(id))
}

func newIdentity(cluster, id types.ID) (*identity, error) {
	directory, err := ioutil.TempDir("", "hawser-etcd-")
	if err != nil {
		return nil, err
	}
	i := &identity{cluster: cluster, directory: directory, trusted: make(map[string]string)}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	uri, err := url.Parse(uriOf(cluster, id))
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()),
		Subject:      pkix.Name{CommonName: id.String()},
		NotBefore:    time.Now().Add(-time.Hour),
		NotAfter:     time.Now().AddDate(10, 0, 0),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		URIs:         []*url.URL{uri},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	keyBytes, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	i.certificate = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	keyPEM := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyBytes})
	if err = ioutil.WriteFile(i.file("certificate"), []byte(i.certificate), 0600); err != nil {
		return nil, err
	}
	if err = ioutil.WriteFile(i.file("key"), keyPEM, 0600); err != nil {
		return nil, err
	}
	return i, i.trust(id, []byte(i.certificate))
}

func (i *identity) file(name string) string { return filepath.Join(i.directory, name+".pem") }

func (i *identity) close() { os.RemoveAll(i.directory) }

// options returns the options with which Hawser uses this identity. It reads the file of trusted
// certificates again when the file changes.
func (i *identity) options() map[string]string {
	return map[string]string{"tls_certificate_file": i.file("certificate"), "tls_key_file": i.file("key"),
		"tls_ca_file": i.file("trusted"), "tls_reload_ms": "100"}
}

// trustAny trusts a certificate of any member.
func (i *identity) trustAny(certificate []byte) error {
	uri, canonical, err := parseCertificate(certificate)
	if err != nil {
		return err
	}
	if !strings.HasPrefix(uri, "hawser://"+i.cluster.String()+"/") {
		return errors.New("the certificate is for no member of this cluster")
	}
	return i.add(uri, canonical)
}

// trust trusts a certificate of the member `id`.
func (i *identity) trust(id types.ID, certificate []byte) error {
	uri, canonical, err := parseCertificate(certificate)
	if err != nil {
		return err
	}
	if uri != uriOf(i.cluster, id) {
		return errors.New("the certificate is for another member")
	}
	return i.add(uri, canonical)
}

// parseCertificate returns the URI in a certificate, or "" if it does not have exactly one, and the
// certificate without other content.
func parseCertificate(certificate []byte) (uri, canonical string, err error) {
	block, _ := pem.Decode(certificate)
	if block == nil {
		return "", "", errors.New("no certificate")
	}
	parsed, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return "", "", err
	}
	if len(parsed.URIs) == 1 {
		uri = parsed.URIs[0].String()
	}
	return uri, string(pem.EncodeToMemory(block)), nil
}

// add writes the file of trusted certificates if this one is new.
func (i *identity) add(uri, certificate string) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.trusted[uri] == certificate {
		return nil
	}
	i.trusted[uri] = certificate
	all := ""
	for _, one := range i.trusted {
		all += one
	}
	if err := ioutil.WriteFile(i.file("new"), []byte(all), 0600); err != nil {
		return err
	}
	return os.Rename(i.file("new"), i.file("trusted"))
}

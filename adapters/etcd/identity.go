package rafthttp

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"sync"
	"time"

	"go.etcd.io/etcd/pkg/types"

	"go.uber.org/zap"
)

const (
	// How often Hawser looks at the file of trusted certificates. It uses a file that it has seen twice.
	reloadInterval = 100 * time.Millisecond
	// How often etcd's certificate is read, which can be renewed without a restart.
	expiryInterval = time.Second
)

var (
	earliestTime = time.Date(1969, time.January, 1, 0, 0, 0, 0, time.UTC)
	latestTime   = time.Date(2200, time.January, 1, 0, 0, 0, 0, time.UTC)
)

// identity is the certificate with which this member proves its id at a port of Hawser's own, and the
// certificates of the others that it trusts.
//
// Members exchange their certificates over etcd's own TLS connections, so a certificate is worth as
// much as the connection on which it came: as in etcd, anyone who can open one can act as a member.
// Each process makes a new key. The files are in memory, where Hawser reads them through /proc/self/fd,
// so the key is never on a disk.
//
// The exchanged certificate is valid from 1969 to 2200, whatever the clocks show, and signs the one that
// the node presents. If etcd verifies certificates, the node's expires with that of etcd, so that Hawser's
// metrics and warnings have the date that matters. The others thus accept a renewal without a lookup.
// An issuer could sign another member's id, but its owner could also send a certificate with that id.
type identity struct {
	cluster, id types.ID
	key         crypto.Signer
	issuer      *x509.Certificate // The exchanged certificate.
	followed    certificateFiles  // Those of etcd, or empty if their expiry does not matter.
	expiry      time.Time         // Of etcd's certificate. Only the caller of renew uses it.

	certificateFile, keyFile, trustedFile *memoryFile

	mu      sync.Mutex
	trusted map[string]string // PEM, by the URI in the certificate. Includes that of this member.
	changed time.Time         // When trustedFile was last written.
}

func uriOf(cluster, id types.ID) string {
	return fmt.Sprintf("hawser://%s/%d", cluster, uint64(id))
}

func newKey(usesRSA bool) (crypto.Signer, error) {
	if usesRSA {
		return rsa.GenerateKey(rand.Reader, 2048)
	}
	return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
}

func newIdentity(cluster, id types.ID, usesRSA bool, followed certificateFiles) (*identity, error) {
	key, err := newKey(usesRSA)
	if err != nil {
		return nil, err
	}
	i := &identity{cluster: cluster, id: id, key: key, followed: followed, trusted: make(map[string]string)}
	if err = i.createFiles(); err != nil {
		i.close()
		return nil, err
	}
	return i, nil
}

func (i *identity) createFiles() error {
	key, err := x509.MarshalPKCS8PrivateKey(i.key)
	if err != nil {
		return err
	}
	if i.keyFile, err = newMemoryFile(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})); err != nil {
		return err
	}
	if i.certificateFile, err = newMemoryFile(nil); err != nil {
		return err
	}
	if i.trustedFile, err = newMemoryFile(nil); err != nil {
		return err
	}
	if err = i.createIssuer(); err != nil {
		return err
	}
	return i.renew(i.followed.expiry(latestTime))
}

func (i *identity) createIssuer() error {
	i.issuer = i.template("issuer of "+i.id.String(), latestTime)
	i.issuer.IsCA, i.issuer.BasicConstraintsValid, i.issuer.MaxPathLenZero = true, true, true
	i.issuer.KeyUsage = x509.KeyUsageCertSign
	certificate, err := i.sign(i.issuer)
	if err != nil {
		return err
	}
	return i.add(uriOf(i.cluster, i.id), string(certificate))
}

func (i *identity) template(name string, expiry time.Time) *x509.Certificate {
	uri, _ := url.Parse(uriOf(i.cluster, i.id)) // Consists of two numbers.
	return &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()),
		Subject:      pkix.Name{CommonName: name},
		NotBefore:    earliestTime,
		NotAfter:     expiry,
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		URIs:         []*url.URL{uri},
	}
}

// sign returns a certificate of the issuer as PEM.
func (i *identity) sign(template *x509.Certificate) ([]byte, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, i.issuer, i.key.Public(), i.key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), nil
}

// follow renews the certificate whenever that of etcd has another expiry, until ctx ends.
func (i *identity) follow(ctx context.Context, log *warnings) {
	for i.followed.certificate != "" && sleepUnlessEnded(ctx, expiryInterval) {
		if expiry := i.followed.expiry(i.expiry); !expiry.Equal(i.expiry) {
			if err := i.renew(expiry); err != nil { // The next round repeats it.
				log.limited("cannot renew the certificate of Hawser", "", zap.Error(err))
			}
		}
	}
}

// renew makes the certificate that the node presents.
func (i *identity) renew(expiry time.Time) error {
	template := i.template(i.id.String(), expiry)
	// A node refuses to start with an expired certificate, but etcd does not.
	if soon := time.Now().Add(time.Minute); expiry.Before(soon) {
		template.NotAfter = soon
	}
	certificate, err := i.sign(template)
	if err != nil {
		return err
	}
	if err = i.certificateFile.replace(certificate); err == nil {
		i.expiry = expiry
	}
	return err
}

// certificate returns the exchanged certificate of this member as PEM. i is nil without TLS, and returns "".
func (i *identity) certificate() string {
	if i == nil {
		return ""
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.trusted[uriOf(i.cluster, i.id)]
}

func (i *identity) close() {
	// A request that arrives late must not replace a file whose descriptor is being closed.
	i.mu.Lock()
	defer i.mu.Unlock()
	i.keyFile.close()
	i.certificateFile.close()
	i.trustedFile.close()
}

// options returns the options with which Hawser uses this identity. It reads the file of trusted
// certificates again when the file changes.
func (i *identity) options() map[string]string {
	return map[string]string{
		"tls_certificate_file": i.certificateFile.path(),
		"tls_key_file":         i.keyFile.path(),
		"tls_ca_file":          i.trustedFile.path(),
		"tls_reload_ms":        fmt.Sprint(reloadInterval.Milliseconds()),
	}
}

// trust trusts a certificate of the member `id`, and ignores what follows it.
func (i *identity) trust(id types.ID, certificate []byte) error {
	block, _ := pem.Decode(certificate)
	if block == nil {
		return errors.New("no certificate")
	}
	parsed, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return err
	}
	uri := uriOf(i.cluster, id)
	if len(parsed.URIs) != 1 || parsed.URIs[0].String() != uri {
		return errors.New("the certificate is for another member")
	}
	return i.add(uri, string(pem.EncodeToMemory(block)))
}

// forget stops trusting the certificate of a member that has left. If the file cannot be written, the
// node still refuses that member.
func (i *identity) forget(id types.ID) { i.add(uriOf(i.cluster, id), "") }

// awaitReload returns when Hawser has the trusted certificates, and the other members have had as long
// for this one. An earlier connection would fail, and both sides would log that.
func (i *identity) awaitReload(ctx context.Context) {
	for {
		i.mu.Lock()
		left := time.Until(i.changed.Add(3 * reloadInterval))
		i.mu.Unlock()
		if left <= 0 || !sleepUnlessEnded(ctx, left) {
			return
		}
	}
}

// add writes the file of trusted certificates if this one is new. An empty one removes the earlier one.
func (i *identity) add(uri, certificate string) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.trusted[uri] == certificate {
		return nil
	}
	all := certificate
	for other, one := range i.trusted {
		if other != uri {
			all += one
		}
	}
	if err := i.trustedFile.replace([]byte(all)); err != nil {
		return err // The next request of the member repeats the write.
	}
	i.trusted[uri], i.changed = certificate, time.Now()
	return nil
}

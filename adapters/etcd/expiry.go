package rafthttp

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"os"
	"time"
)

// certificateFiles has the path of etcd's peer certificate, which etcd reads for each connection, and the
// CAs that etcd has read at its start. Hawser's metrics and warnings show when that certificate or a CA of
// its chain expires, unless etcd verifies no certificates.
type certificateFiles struct {
	certificate string
	trusted     []*x509.Certificate
}

// expiry returns when the certificate or a CA of its chain expires, or `otherwise` if there is no certificate.
func (f certificateFiles) expiry(otherwise time.Time) time.Time {
	chain := readCertificates(f.certificate)
	if len(chain) == 0 {
		return otherwise
	}
	if len(f.trusted) == 0 { // The roots of the system can make the rest of the chain unnecessary.
		return chain[0].NotAfter
	}
	return expiryOfChain(chain, f.trusted)
}

// expiryOfChain returns until when chain[0] can be verified. x509.Certificate.Verify cannot tell that
// once the time has passed. Each certificate of the chain is followed by its issuer.
func expiryOfChain(chain, trusted []*x509.Certificate) time.Time {
	var issuerExpiry time.Time
	if len(chain) > 1 && hasIssued(chain[1], chain[0]) {
		issuerExpiry = expiryOfChain(chain[1:], trusted)
	}
	for _, ca := range trusted {
		if ca.NotAfter.After(issuerExpiry) && hasIssued(ca, chain[0]) {
			issuerExpiry = ca.NotAfter
		}
	}
	if issuerExpiry.IsZero() || issuerExpiry.After(chain[0].NotAfter) {
		return chain[0].NotAfter
	}
	return issuerExpiry
}

func hasIssued(ca, certificate *x509.Certificate) bool {
	return bytes.Equal(ca.RawSubject, certificate.RawIssuer) && certificate.CheckSignatureFrom(ca) == nil
}

func readCertificates(path string) []*x509.Certificate {
	var certificates []*x509.Certificate
	rest, _ := os.ReadFile(path) // etcd logs a file that it cannot read.
	for block, rest := pem.Decode(rest); block != nil; block, rest = pem.Decode(rest) {
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
			certificates = append(certificates, certificate)
		}
	}
	return certificates
}

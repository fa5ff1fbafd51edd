package main

import (
	"crypto/tls"
	"crypto/x509"
	"log"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// tlsLayer is a raft.StreamLayer with mutual TLS.
type tlsLayer struct {
	net.Listener
	advertised net.Addr
	config     *tls.Config
}

// certificate is what the member presents in a handshake.
var certificate atomic.Pointer[tls.Certificate]

func loadCertificate() error {
	loaded, err := tls.LoadX509KeyPair(tlsFile("cert"), tlsFile("key"))
	if err == nil {
		certificate.Store(&loaded)
	}
	return err
}

func newTLSLayer(listen string, advertised net.Addr) *tlsLayer {
	authorities := x509.NewCertPool()
	if !authorities.AppendCertsFromPEM(must(os.ReadFile(tlsFile("ca")))) {
		log.Fatal(tlsFile("ca"), " has no certificate")
	}
	check(loadCertificate())
	config := &tls.Config{
		RootCAs:    authorities,
		ClientCAs:  authorities,
		ClientAuth: tls.RequireAndVerifyClientCert,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return certificate.Load(), nil
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return certificate.Load(), nil
		},
	}
	return &tlsLayer{must(tls.Listen("tcp", listen, config)), advertised, config}
}

func (l *tlsLayer) Addr() net.Addr { return l.advertised }

func (l *tlsLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return tls.DialWithDialer(&net.Dialer{Timeout: timeout}, "tcp", string(address), l.config)
}

// reload reads the certificate of the layer again, and replaces the connections of the transport.
func (s *server) reload() error {
	closer, ok := s.transport.(interface{ CloseStreams() })
	if !ok || certificate.Load() == nil {
		return errUnsupported
	}
	if err := loadCertificate(); err != nil {
		return err
	}
	closer.CloseStreams()
	return nil
}

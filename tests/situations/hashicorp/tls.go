package main

import (
	"crypto/tls"
	"crypto/x509"
	"log"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"
)

// tlsLayer is a raft.StreamLayer with mutual TLS.
type tlsLayer struct {
	net.Listener
	advertised net.Addr
	config     *tls.Config
}

func newTLSLayer(listen string, advertised net.Addr) *tlsLayer {
	authorities := x509.NewCertPool()
	if !authorities.AppendCertsFromPEM(must(os.ReadFile(tlsFile("ca")))) {
		log.Fatal(tlsFile("ca"), " has no certificate")
	}
	config := &tls.Config{
		Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(tlsFile("cert"), tlsFile("key")))},
		RootCAs:      authorities,
		ClientCAs:    authorities,
		ClientAuth:   tls.RequireAndVerifyClientCert,
	}
	return &tlsLayer{must(tls.Listen("tcp", listen, config)), advertised, config}
}

func (l *tlsLayer) Addr() net.Addr { return l.advertised }

func (l *tlsLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return tls.DialWithDialer(&net.Dialer{Timeout: timeout}, "tcp", string(address), l.config)
}

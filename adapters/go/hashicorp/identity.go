package hashicorp

// The address and the node id of this server.

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"hawser"
)

// freePortAttempts is more than 1, because another program can take a port that was just free.
const freePortAttempts = 5

// checkAddress returns an error for a wildcard, at which each server would reach itself.
func checkAddress(address string) error {
	host, _, err := net.SplitHostPort(address)
	if err != nil || (host != "" && !net.ParseIP(host).IsUnspecified()) {
		return nil
	}
	return fmt.Errorf("hawser: the address %q of the server is a wildcard; use the address at which the "+
		"other servers reach it, and the wildcard only to listen", address)
}

func hasPort0(address string) bool { return strings.HasSuffix(address, ":0") }

// withPort replaces the port 0 of each address in a list.
func withPort(addresses, port string) string {
	list := strings.Split(addresses, ",")
	for i, address := range list {
		if hasPort0(address) {
			list[i] = strings.TrimSuffix(address, "0") + port
		}
	}
	return strings.Join(list, ",")
}

// startAtFreePort creates a transport whose address has port 0. The node cannot choose the port,
// because its id depends on the address.
func startAtFreePort(address string, options hawser.Options) (t *Transport, err error) {
	listen := options.Listen
	first, _, _ := strings.Cut(listen, ",")
	for range freePortAttempts {
		var listener net.Listener
		if listener, err = net.Listen("tcp", first); err != nil {
			return nil, fmt.Errorf("hawser: %w", err)
		}
		port := strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)
		listener.Close()
		options.Listen = withPort(listen, port)
		if t, err = start(withPort(address, port), options, nil); err == nil {
			break
		}
	}
	return t, err
}

// nodeOfCertificate returns the node that the certificate of this server names, or 0. hawser.New
// checks the certificate, and reports what is wrong with it.
func nodeOfCertificate(options *hawser.Options) uint64 {
	certificate := readCertificate(options)
	if certificate == nil {
		return 0
	}
	names := certificate.DNSNames
	for _, uri := range certificate.URIs {
		if id, ok := strings.CutPrefix(uri.String(), "hawser://"+options.Cluster+"/"); ok {
			return parseNode(id)
		}
		names = append(names, uri.String())
	}
	for identity := range strings.SplitSeq(options.More["tls_identities"], ",") {
		colon := strings.LastIndex(identity, ":")
		if colon >= 0 && slices.Contains(names, identity[:colon]) {
			return parseNode(identity[colon+1:])
		}
	}
	return 0
}

// readCertificate returns the first certificate of this server, from memory or from its file, or nil.
func readCertificate(options *hawser.Options) *x509.Certificate {
	text := []byte(options.More["tls_certificate"])
	if len(text) == 0 {
		text, _ = os.ReadFile(options.More["tls_certificate_file"])
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			certificate, _ := x509.ParseCertificate(block.Bytes)
			return certificate
		}
	}
	return nil
}

// parseNode returns the node id in text, or 0.
func parseNode(text string) uint64 {
	node, err := strconv.ParseUint(strings.TrimSpace(text), 10, 64)
	if err != nil {
		return 0
	}
	return node
}

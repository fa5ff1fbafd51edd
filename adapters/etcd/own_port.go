package rafthttp

// Applies etcd's rules for peers to links that do not pass the peer port: those through a port of
// Hawser's own (listen_address), and those over RDMA.
//
// A member with such a link requests the address of the other one each second, at its peer URLs. If no
// such request has succeeded in either direction for as long as etcd lets a connection be silent, the
// link carries no messages. Each of the two members decides this itself, so one that still gets a message
// closes the link. Both then use etcd's transport, whose open connections may still work.
//
// If you block a member's peer port in both directions, its dedicated port and RDMA stop carrying
// messages after 5 s, even if another member now responds at the blocked member's peer URL. If the open
// connections between two members work but new ones fail, as during a DNS outage, the two switch from
// the dedicated port or RDMA to the connections that the stock transport still has open. A write that a
// follower forwards during that switch can time out.

import (
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"time"

	"go.etcd.io/etcd/pkg/types"

	"go.uber.org/zap"
)

// barringDelay returns how long a link may bypass a peer port that does not work. Tests replace it.
var barringDelay = func() time.Duration { return ConnReadTimeout }

// bypassesPeerPort returns true if the link to the member may use another port.
func (p *peer) bypassesPeerPort() bool {
	return p.table.node.hasPort || p.hasPort || p.usesRDMA
}

// setUsesRDMA records the kind of the present link, which both members know.
func (p *peer) setUsesRDMA(usesRDMA bool) {
	if usesRDMA && !p.bypassesPeerPort() {
		p.admitted = time.Now() // A connection through the peer port has just set up the link.
	}
	p.usesRDMA = usesRDMA
}

// isBarred returns true if the link to a member must not carry messages. A member without known URLs
// cannot be asked; its messages tell this member about it.
func (p *peer) isBarred() bool {
	return p.bypassesPeerPort() && len(p.routes) > 0 && time.Since(p.admitted) > barringDelay()
}

// senderState returns the state of a member from which something has arrived over Hawser. If its link
// is barred, the node closes it, and refuses the member until admit.
func (t *peerTable) senderState(id uint64) peerState {
	state := t.state(id)
	if state.isBarred {
		state.peer.warnIfBarred()
		t.change(types.ID(id), func(p *peer) {
			if p.isBarred() {
				p.isRefused = true
				t.node.RemovePeer(id)
			}
		})
	}
	return state
}

// admit records that a request between the two members has passed a peer port, and lets the node accept
// the link that follows.
func (p *peer) admit() {
	p.admitted = time.Now()
	p.setOfficial(false)
	if p.isRefused {
		p.isRefused, p.addresses = false, ""
		p.table.node.SetPeer(uint64(p.id)) // lookUp repeats this with addresses, and logs an error.
		p.wake()
	}
}

// warnIfBarred logs that the link to a connected member is not used.
func (p *peer) warnIfBarred() {
	p.table.mu.RLock()
	isBarred := !p.activeSince.IsZero() && p.isBarred()
	p.table.mu.RUnlock()
	if isBarred {
		p.table.node.warnings.limited("the link to a member is not used while its peer URLs fail", p.id.String(),
			zap.Stringer("remote-peer-id", p.id))
	}
}

// port returns the port of this member's Hawser.
func (n *localNode) port() string {
	address := n.Address()
	if len(n.advertised) > 0 {
		address = n.advertised[0]
	}
	_, port, _ := net.SplitHostPort(address)
	return port
}

// tlsRules are the versions and cipher suites of etcd's peer port that Hawser has too.
type tlsRules struct {
	versions []string
	suites   []string // Of TLS 1.2, with ECDHE and AEAD. Empty if etcd does not restrict them.
}

// tlsRulesOf returns the rules of etcd's listener, or an error if Hawser has nothing that they allow.
func tlsRulesOf(config *tls.Config) (rules tlsRules, err error) {
	for _, suite := range config.CipherSuites {
		name := tls.CipherSuiteName(suite)
		if strings.HasPrefix(name, "TLS_ECDHE_") &&
			(strings.Contains(name, "_GCM_") || strings.Contains(name, "_CHACHA20_")) {
			rules.suites = append(rules.suites, name)
		}
	}
	allows := func(version uint16) bool {
		return config.MinVersion <= version && (config.MaxVersion == 0 || version <= config.MaxVersion)
	}
	if allows(tls.VersionTLS12) && (len(config.CipherSuites) == 0 || len(rules.suites) > 0) {
		rules.versions = append(rules.versions, "1.2")
	}
	if allows(tls.VersionTLS13) {
		rules.versions = append(rules.versions, "1.3")
	}
	if len(rules.versions) == 0 {
		return tlsRules{}, errors.New("hawser: a port of Hawser's own needs TLS 1.3, or a cipher suite " +
			"with ECDHE and GCM or ChaCha20; allow one, or remove listen_address from HAWSER_OPTIONS")
	}
	return rules, nil
}

// needRSA returns true if the suites allow no certificate with an elliptic curve.
func (r tlsRules) needRSA() bool {
	return len(r.suites) > 0 && !strings.Contains(strings.Join(r.suites, ","), "_ECDSA_")
}

// addTo sets the options of a node that stand for the rules.
func (r tlsRules) addTo(options map[string]string) {
	if len(r.versions) > 0 {
		options["tls_versions"] = strings.Join(r.versions, ",")
	}
	if len(r.suites) > 0 {
		options["tls_cipher_suites"] = strings.Join(r.suites, ",")
	}
}

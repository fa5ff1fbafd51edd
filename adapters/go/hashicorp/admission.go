package hashicorp

// Who may make requests with NewOver. A raft.NetworkTransport serves only the connections that the
// program's layer has accepted, but a link carries requests in both directions.
//
// So a node that this server has dialed gets a random token with its greeting. It must dial this
// server, and present the token there, before it can make requests. The connection has tokenByte and
// the token, and tokenByte as the response. A transport of New cannot do that, and must dial the link
// itself. An admission ends with the link, which CloseStreams closes.

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"hawser"
)

const (
	tokenByte  = 'T'
	tokenBytes = 32
	// earlyGreetingsMax limits the greetings of a node that wait for the report of its link.
	earlyGreetingsMax = 8
)

// The text of errNotAdmitted is sent on the wire and must not change.
var errNotAdmitted = errors.New("hawser: the server has accepted no connection from this one")

// admission knows the nodes that have passed the Accept of the program's layer. A transport of NewOver
// has one. The others have nil, which admits all nodes. Except for serveToken, the methods run on the
// goroutine of the event loop.
type admission struct {
	transport *Transport
	early     map[uint64][]*hawser.Request // The postponed greetings, by node.

	mu     sync.Mutex
	tokens map[uint64]string // By connected node. The token of an admitted node is "".
}

// tokenFor returns the token that a node must present, or "" if the node is admitted.
func (a *admission) tokenFor(node uint64) string {
	if a == nil {
		return ""
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	token, isKnown := a.tokens[node]
	switch {
	case isKnown && token == "":
	case a.transport.node.DialedBy(node):
		token = ""
		a.tokens[node] = token
	case !isKnown:
		random := make([]byte, tokenBytes/2)
		rand.Read(random)
		token = hex.EncodeToString(random)
		a.tokens[node] = token
	}
	return token
}

// postpones returns true if it keeps a greeting until the node reports who has dialed the link. A call
// can precede that report, but its response could not leave earlier.
func (a *admission) postpones(r *hawser.Request) bool {
	if a == nil || a.transport.node.Connected(r.From) {
		return false
	}
	if early := a.early[r.From]; len(early) < earlyGreetingsMax {
		a.early[r.From] = append(early, r)
	} else { // The oldest one probably belongs to a link that has failed.
		early[0].Fail(hawser.ServerError, errNotAdmitted.Error())
		a.early[r.From] = append(early[1:], r)
	}
	return true
}

// onConnected responds to the greetings that have waited for a node's link.
func (a *admission) onConnected(node uint64) {
	if a == nil {
		return
	}
	early := a.early[node]
	delete(a.early, node)
	for _, r := range early {
		a.transport.greetBack(r)
	}
}

// admits returns true if a node may make a request.
func (a *admission) admits(node uint64) bool { return a.tokenFor(node) == "" }

// forget ends the admission of a node whose link has ended.
func (a *admission) forget(node uint64) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.tokens, node)
}

// serveToken admits the node whose token is in an accepted connection.
func (a *admission) serveToken(conn net.Conn) {
	presented := make([]byte, 1+tokenBytes)
	if _, err := io.ReadFull(conn, presented); err == nil && a.redeem(presented[1:]) {
		_, _ = conn.Write([]byte{tokenByte}) // Without this response, the node greets again.
	}
}

func (a *admission) redeem(presented []byte) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	for node, token := range a.tokens {
		if subtle.ConstantTimeCompare([]byte(token), presented) == 1 {
			a.tokens[node] = ""
			return true
		}
	}
	return false
}

// presentToken returns nil when the server at an address has admitted this one.
func (l *sharedLayer) presentToken(address string, token []byte) error {
	ctx, cancel := context.WithTimeout(l.transport.open, max(firstByteTime, l.transport.Timeout))
	defer cancel()
	conn, err := l.dialUntil(ctx, address)
	if err != nil {
		return fmt.Errorf("%w: %w", errNotAdmitted, err)
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	response := make([]byte, 1)
	if _, err = conn.Write(append([]byte{tokenByte}, token...)); err == nil {
		_, err = io.ReadFull(conn, response)
	}
	if err != nil || response[0] != tokenByte {
		return errNotAdmitted
	}
	return nil
}

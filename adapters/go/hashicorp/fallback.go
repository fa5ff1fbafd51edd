package hashicorp

// The requests that take the stock transport, mostly because their server has no route. Raft does not
// check who has responded, so that is done here as well.

import (
	"errors"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

var errOwnRequest = errors.New("hawser: this server itself is at the address of the other one")

// stockClients has separate raft.NetworkTransports for each server, because such a transport
// cannot close the connections to a single one. A transport of NewOver has one. Any goroutine can use it.
type stockClients struct {
	config  raft.NetworkTransportConfig
	overlap time.Duration // How long a retired client carries heartbeats.

	mu      sync.Mutex
	byLane  clientsByLane
	retired clientsByLane
}

// stockLane separates heartbeats and votes from entries, which would take their pooled connection.
type stockLane struct {
	server   raft.ServerID
	isUrgent bool
}

type clientsByLane map[stockLane]*raft.NetworkTransport

func newStockClients(config *raft.NetworkTransportConfig) *stockClients {
	return &stockClients{config: *config, overlap: connectTime, byLane: clientsByLane{}}
}

// dialingLayer is a raft.StreamLayer that accepts nothing.
type dialingLayer struct {
	raft.StreamLayer
	mark   clusterMark
	closed chan struct{}
}

func (l dialingLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := l.StreamLayer.Dial(address, timeout)
	if err != nil {
		return nil, err
	}
	return &markingConn{conn, l.mark}, nil
}

func (l dialingLayer) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

func (l dialingLayer) Close() error {
	close(l.closed)
	return nil
}

// clientFor returns the stock transport for the entries and snapshots that a server gets.
func (t *Transport) clientFor(id raft.ServerID) raft.Transport {
	client, _ := t.stockClient(stockLane{server: id})
	return client
}

// stockClient returns the stock transport of a lane, and true if it is new.
func (t *Transport) stockClient(lane stockLane) (raft.Transport, bool) {
	clients := t.clients
	if clients == nil {
		return t.beside.old, false
	}
	clients.mu.Lock()
	defer clients.mu.Unlock()
	if t.open.Err() != nil { // Nothing would close a new one.
		return t.beside.old, false
	}
	if client := clients.byLane[lane]; client != nil {
		return client, false
	}
	config := clients.config
	config.Timeout, config.ServerAddressProvider = t.Timeout, t.ServerAddressProvider
	config.MaxPool = max(config.MaxPool, 1) // Each heartbeat would dial.
	config.Stream = dialingLayer{config.Stream, t.layer.mark, make(chan struct{})}
	clients.byLane[lane] = raft.NewNetworkTransportWithConfig(&config)
	return clients.byLane[lane], true
}

// clientForRequest returns the stock transport for a request. That is the retired one for a
// heartbeat, of which a copy makes the connection for later heartbeats.
func (t *Transport) clientForRequest(id raft.ServerID, to raft.ServerAddress, request any) raft.Transport {
	heartbeat, isAppend := request.(*raft.AppendEntriesRequest)
	if isAppend && !isHeartbeat(heartbeat) {
		return t.clientFor(id)
	}
	lane := stockLane{server: id, isUrgent: true}
	client, isNew := t.stockClient(lane)
	if !isAppend || t.clients == nil {
		return client
	}
	t.clients.mu.Lock()
	retired := t.clients.retired[lane]
	t.clients.mu.Unlock()
	if retired == nil {
		return client
	}
	if copied := *heartbeat; isNew {
		go func() {
			var response raft.AppendEntriesResponse
			_ = t.checkStockResponse(id, &response, client.AppendEntries(id, to, &copied, &response))
		}()
	}
	return retired
}

// retireAll is dropAll, except that heartbeats keep their connections while the other requests dial.
// On a long path, a leader without any connection would lose its lease. s can be nil.
func (s *stockClients) retireAll() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.retired != nil {
		s.byLane.closeIf(anyServer)
		return
	}
	s.retired, s.byLane = s.byLane, clientsByLane{}
	time.AfterFunc(s.overlap, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.retired.closeIf(anyServer)
		s.retired = nil
	})
}

// drop closes the connections to a server, each after its request. s can be nil.
func (s *stockClients) drop(id raft.ServerID) {
	s.dropIf(func(lane stockLane) bool { return lane.server == id })
}

// dropLane is drop for one lane of a server.
func (s *stockClients) dropLane(unwanted stockLane) {
	s.dropIf(func(lane stockLane) bool { return lane == unwanted })
}

// dropAll closes the connections to all servers, each after its request. s can be nil.
func (s *stockClients) dropAll() { s.dropIf(anyServer) }

func anyServer(stockLane) bool { return true }

func (s *stockClients) dropIf(isUnwanted func(stockLane) bool) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.byLane.closeIf(isUnwanted)
	s.retired.closeIf(isUnwanted)
}

func (clients clientsByLane) closeIf(isUnwanted func(stockLane) bool) {
	for lane, client := range clients {
		if isUnwanted(lane) {
			delete(clients, lane)
			_ = client.Close()
			go client.CloseStreams() // The Close of a connection can block.
		}
	}
}

// stockMethod is a method of raft.Transport that makes a request.
type stockMethod[Request, Response any] func(
	raft.Transport, raft.ServerID, raft.ServerAddress, *Request, *Response) error

// linkMethod is a method of connection that makes a request.
type linkMethod[Request, Response any] func(*connection, *Request, *Response) error

// attempt is the result of a request over one of the two transports.
type attempt[Response any] struct {
	response Response
	err      error
}

// beginAttempt makes a request on another goroutine, with a copy because Raft reuses its own.
func beginAttempt[Request, Response any](request Request, send func(*Request, *Response) error,
) <-chan *attempt[Response] {
	ended := make(chan *attempt[Response], 1)
	go func() {
		result := new(attempt[Response])
		result.err = send(&request, &result.response)
		ended <- result
	}()
	return ended
}

// overStock makes a request over the stock transport. If that fails or is slow, as it can be for its whole
// timeout after an outage, the request also takes the link as soon as there is one. The first response
// counts. Raft pauses for up to 10 s after an error, so it gets one only if no attempt is left.
func overStock[Request, Response any](t *Transport, stock stockMethod[Request, Response],
	link linkMethod[Request, Response], id raft.ServerID, to raft.ServerAddress,
	request *Request, response *Response) error {
	first := beginAttempt(*request, func(request *Request, response *Response) error {
		return t.checkStockResponse(id, response, stock(t.clientForRequest(id, to, request), id, to, request, response))
	})
	var second <-chan *attempt[Response]
	var last *attempt[Response]
	var repeated time.Time
	for patience := connectTime; first != nil || second != nil; patience = recheckTime {
		select {
		case last = <-first:
			first = nil
			t.members.contacts.note(id, last.err)
		case last = <-second:
			second = nil
		case <-time.After(patience):
			t.members.contacts.noteDelay(id)
		case <-t.open.Done():
			return hawser.ErrStopped
		}
		if last != nil && last.err == nil {
			*response = last.response
			return nil
		}
		// Raft cannot repeat the request while the stock transport keeps it waiting.
		isDue := repeated.IsZero() || (first != nil && time.Since(repeated) > connectTime/2)
		if second != nil || !isDue {
			continue
		}
		if c, err := t.connect(id, to); err == nil {
			repeated, second = time.Now(), beginAttempt(*request, func(request *Request, response *Response) error {
				return overLink(c, link, id, request, response)
			})
		}
	}
	return last.err
}

// overLink makes a request over a link, and checks who has responded.
func overLink[Request, Response any](c *connection, link linkMethod[Request, Response], id raft.ServerID,
	request *Request, response *Response) error {
	err := link(c, request, response)
	header := headerOf(response)
	return c.checkResponse(id, &header, err)
}

// checkStockResponse returns err, or else an error if another server has responded. It then closes the
// connections, because the address can lead to the right server by now.
func (t *Transport) checkStockResponse(id raft.ServerID, response any, err error) error {
	if err == nil {
		err = checkResponder(id, headerOf(response).ID)
	} else if err.Error() != errOwnRequest.Error() {
		return err
	}
	if err != nil && t.clients != nil {
		t.clients.drop(id)
	} else if err != nil {
		t.beside.closeStreams()
	}
	return err
}

// headerOf returns the header of a pointer to one of Raft's requests or responses.
func headerOf(message any) raft.RPCHeader {
	if message, ok := message.(raft.WithRPCHeader); ok {
		return message.GetRPCHeader()
	}
	return raft.RPCHeader{}
}

// requestPreVote is the stockMethod for a pre-vote.
func requestPreVote(stock raft.Transport, id raft.ServerID, to raft.ServerAddress,
	request *raft.RequestPreVoteRequest, response *raft.RequestPreVoteResponse) error {
	if stock, ok := stock.(raft.WithPreVote); ok {
		return stock.RequestPreVote(id, to, request, response)
	}
	// Raft recognizes a server without pre-vote by this text.
	return errors.New("unexpected command")
}

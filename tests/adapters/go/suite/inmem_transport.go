package raft

// Takes the place of hashicorp's file of this name, so that its tests send every request over another transport.
// The tests choose the addresses and which servers reach each other. Each server has a real address as well.

import (
	"errors"
	"io"
	"sync"
)

// NewRealTransport creates the transport under test.
var NewRealTransport func() Transport

type InmemTransport struct {
	sync.Mutex
	address   ServerAddress
	real      Transport // nil until a Raft or a test waits for requests, and after Close.
	peers     map[ServerAddress]*InmemTransport
	pipelines map[ServerAddress][]AppendPipeline
}

func NewInmemAddr() ServerAddress { return ServerAddress(generateUUID()) }

func NewInmemTransport(address ServerAddress) (ServerAddress, *InmemTransport) {
	if address == "" {
		address = NewInmemAddr()
	}
	return address, &InmemTransport{address: address, peers: map[ServerAddress]*InmemTransport{},
		pipelines: map[ServerAddress][]AppendPipeline{}}
}

func (t *InmemTransport) open() Transport {
	t.Lock()
	defer t.Unlock()
	if t.real == nil {
		t.real = NewRealTransport()
	}
	return t.real
}

// via calls send with the real transport and the real address of a server, if the test has connected the server.
func (t *InmemTransport) via(to ServerAddress, send func(Transport, ServerAddress) error) error {
	t.Lock()
	peer := t.peers[to]
	t.Unlock()
	if peer == nil {
		return errors.New("not connected: " + string(to))
	}
	peer.Lock()
	real := peer.real
	peer.Unlock()
	if real == nil {
		return errors.New("closed: " + string(to))
	}
	return send(t.open(), real.LocalAddr())
}

func (t *InmemTransport) SetHeartbeatHandler(handle func(RPC))          { t.open().SetHeartbeatHandler(handle) }
func (t *InmemTransport) Consumer() <-chan RPC                          { return t.open().Consumer() }
func (t *InmemTransport) LocalAddr() ServerAddress                      { return t.address }
func (t *InmemTransport) EncodePeer(_ ServerID, a ServerAddress) []byte { return []byte(a) }
func (t *InmemTransport) DecodePeer(address []byte) ServerAddress       { return ServerAddress(address) }

func (t *InmemTransport) AppendEntriesPipeline(id ServerID, to ServerAddress) (pipeline AppendPipeline, err error) {
	err = t.via(to, func(real Transport, a ServerAddress) error {
		pipeline, err = real.AppendEntriesPipeline(id, a)
		return err
	})
	t.Lock()
	defer t.Unlock()
	if err == nil && t.peers[to] == nil {
		return nil, errors.Join(errors.New("disconnected"), pipeline.Close())
	} else if err == nil {
		t.pipelines[to] = append(t.pipelines[to], pipeline)
	}
	return pipeline, err
}

func (t *InmemTransport) AppendEntries(id ServerID, to ServerAddress, q *AppendEntriesRequest, r *AppendEntriesResponse) error {
	return t.via(to, func(real Transport, a ServerAddress) error { return real.AppendEntries(id, a, q, r) })
}

func (t *InmemTransport) RequestVote(id ServerID, to ServerAddress, q *RequestVoteRequest, r *RequestVoteResponse) error {
	return t.via(to, func(real Transport, a ServerAddress) error { return real.RequestVote(id, a, q, r) })
}

func (t *InmemTransport) RequestPreVote(id ServerID, to ServerAddress, q *RequestPreVoteRequest, r *RequestPreVoteResponse) error {
	return t.via(to, func(real Transport, a ServerAddress) error { return real.(WithPreVote).RequestPreVote(id, a, q, r) })
}

func (t *InmemTransport) TimeoutNow(id ServerID, to ServerAddress, q *TimeoutNowRequest, r *TimeoutNowResponse) error {
	return t.via(to, func(real Transport, a ServerAddress) error { return real.TimeoutNow(id, a, q, r) })
}

func (t *InmemTransport) InstallSnapshot(id ServerID, to ServerAddress, q *InstallSnapshotRequest, r *InstallSnapshotResponse, data io.Reader) error {
	return t.via(to, func(real Transport, a ServerAddress) error { return real.InstallSnapshot(id, a, q, r, data) })
}

func (t *InmemTransport) Connect(to ServerAddress, peer Transport) {
	t.Lock()
	defer t.Unlock()
	t.peers[to] = peer.(*InmemTransport)
}

func (t *InmemTransport) Disconnect(to ServerAddress) {
	t.disconnect(func(a ServerAddress) bool { return a == to })
}
func (t *InmemTransport) DisconnectAll() { t.disconnect(func(ServerAddress) bool { return true }) }

func (t *InmemTransport) disconnect(chosen func(ServerAddress) bool) {
	t.Lock()
	defer t.Unlock()
	for to := range t.peers {
		if chosen(to) {
			for _, pipeline := range t.pipelines[to] {
				_ = pipeline.Close()
			}
			delete(t.pipelines, to)
			delete(t.peers, to)
		}
	}
}

func (t *InmemTransport) Close() error {
	t.DisconnectAll()
	t.Lock()
	real := t.real
	t.real = nil
	t.Unlock()
	if real == nil {
		return nil
	}
	return real.(WithClose).Close()
}

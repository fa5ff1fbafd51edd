// Package hashicorp lets hashicorp/raft use Hawser.
//
//	transport, err := hashicorp.New("10.0.0.1:7001", hawser.Options{Cluster: "orders", More: map[string]string{
//		"snapshot_directory": "/var/lib/orders/received", "tls_certificate_file": ...}})
//	r, err := raft.NewRaft(config, fsm, logs, stable, snapshots, transport)
package hashicorp

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"

	"hawser"
)

// Raft repeats calls, so those to servers that are not connected need not wait long.
const callTimeout, connectTimeout = 10 * time.Second, time.Second

// Transport is a raft.Transport.
type Transport struct {
	address   raft.ServerAddress
	node      *hawser.Node
	peers     sync.Map // The addresses that are peers of the node.
	heartbeat atomic.Pointer[func(raft.RPC)]
	appends   chan *hawser.Request // Handled in order.
	consumer  chan raft.RPC
	closed    chan struct{}
	close     func()
}

// New creates a transport for the server that the others reach at address ("host:port"). The id of its
// node is hawser.IDOf(address). Without options.Listen, it listens at this address.
func New(address string, options hawser.Options) (*Transport, error) {
	t := &Transport{address: raft.ServerAddress(address), appends: make(chan *hawser.Request, 1024),
		consumer: make(chan raft.RPC), closed: make(chan struct{})}
	t.SetHeartbeatHandler(t.pass)
	options.NodeID = hawser.IDOf(address)
	if options.Listen == "" {
		options.Listen = address
	}
	heartbeat := func(rpc raft.RPC) { (*t.heartbeat.Load())(rpc) }
	var err error
	t.node, err = hawser.New(options, hawser.Handler{Endpoints: map[string]func(*hawser.Request){
		"append":    func(r *hawser.Request) { t.appends <- r },
		"heartbeat": func(r *hawser.Request) { go t.serve(r, &raft.AppendEntriesRequest{}, heartbeat) },
		"vote":      func(r *hawser.Request) { go t.serve(r, &raft.RequestVoteRequest{}, t.pass) },
		"prevote":   func(r *hawser.Request) { go t.serve(r, &raft.RequestPreVoteRequest{}, t.pass) },
		"timeout":   func(r *hawser.Request) { go t.serve(r, &raft.TimeoutNowRequest{}, t.pass) },
		"install":   func(r *hawser.Request) { go t.serve(r, &raft.InstallSnapshotRequest{}, t.pass) },
	}})
	if err != nil {
		return nil, err
	}
	t.close = sync.OnceFunc(func() {
		close(t.closed)
		_ = t.node.Close()
		close(t.appends)
	})
	go func() {
		for r := range t.appends {
			t.serve(r, &raft.AppendEntriesRequest{}, t.pass)
		}
	}()
	return t, nil
}

// serve decodes a request, passes it to Raft, and sends the response.
func (t *Transport) serve(r *hawser.Request, command any, pass func(raft.RPC)) {
	if err := decode(r.Data, nil, command); err != nil {
		r.Fail(hawser.RequestError, err.Error())
		return
	}
	responses := make(chan raft.RPCResponse, 1)
	pass(raft.RPC{Command: command, Reader: r.File, RespChan: responses})
	select {
	case response := <-responses:
		data, err := encode(response.Response)
		if err = errors.Join(response.Error, err); err != nil {
			r.Fail(hawser.ServerError, err.Error())
		} else {
			r.Respond(data)
		}
	case <-t.closed:
	}
}

func (t *Transport) pass(rpc raft.RPC) {
	select {
	case t.consumer <- rpc:
	case <-t.closed:
	}
}

var handle codec.MsgpackHandle // Shared, because it keeps what it has found out about the types.

func encode(value any) (data []byte, err error) {
	err = codec.NewEncoderBytes(&data, &handle).Encode(value)
	return data, err
}

// decode reads the response to a call, or returns the error of the other Raft or of the call.
func decode(data []byte, err error, response any) error {
	var failed *hawser.CallError
	if errors.As(err, &failed) && failed.Status == hawser.ServerError {
		return errors.New(failed.Text)
	}
	if err != nil {
		return err
	}
	return codec.NewDecoderBytes(data, &handle).Decode(response)
}

// peer returns the node of a server, and makes it a peer.
func (t *Transport) peer(server raft.ServerAddress) (uint64, error) {
	node := hawser.IDOf(string(server))
	if _, known := t.peers.LoadOrStore(server, true); known {
		return node, nil
	}
	return node, t.node.SetPeer(node, string(server))
}

// start sends a request.
func (t *Transport) start(to raft.ServerAddress, endpoint string, args any, lane hawser.Lane) (*hawser.Call, error) {
	node, err := t.peer(to)
	request, failed := encode(args)
	if err = errors.Join(err, failed); err != nil {
		return nil, err
	}
	timeout := callTimeout
	if !t.node.Connected(node) {
		timeout = connectTimeout
	}
	return t.node.Go(node, endpoint, request, lane, timeout), nil
}

func (t *Transport) call(to raft.ServerAddress, endpoint string, args, response any, lane hawser.Lane) error {
	call, err := t.start(to, endpoint, args, lane)
	if err != nil {
		return err
	}
	<-call.Done
	return decode(call.Response, call.Err, response)
}

// The methods of raft.Transport, raft.WithPreVote and raft.WithClose.

func (t *Transport) Close() error                                            { t.close(); return nil }
func (t *Transport) Consumer() <-chan raft.RPC                               { return t.consumer }
func (t *Transport) LocalAddr() raft.ServerAddress                           { return t.address }
func (t *Transport) EncodePeer(_ raft.ServerID, a raft.ServerAddress) []byte { return []byte(a) }
func (t *Transport) DecodePeer(address []byte) raft.ServerAddress            { return raft.ServerAddress(address) }
func (t *Transport) SetHeartbeatHandler(handle func(raft.RPC))               { t.heartbeat.Store(&handle) }

func (t *Transport) AppendEntries(_ raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) error {
	if args.PrevLogEntry == 0 && args.PrevLogTerm == 0 && len(args.Entries) == 0 && args.LeaderCommitIndex == 0 {
		return t.call(to, "heartbeat", args, response, hawser.Urgent)
	}
	return t.call(to, "append", args, response, hawser.Normal)
}

func (t *Transport) RequestVote(_ raft.ServerID, to raft.ServerAddress, args *raft.RequestVoteRequest, response *raft.RequestVoteResponse) error {
	return t.call(to, "vote", args, response, hawser.Urgent)
}

func (t *Transport) RequestPreVote(_ raft.ServerID, to raft.ServerAddress, args *raft.RequestPreVoteRequest, response *raft.RequestPreVoteResponse) error {
	return t.call(to, "prevote", args, response, hawser.Urgent)
}

func (t *Transport) TimeoutNow(_ raft.ServerID, to raft.ServerAddress, args *raft.TimeoutNowRequest, response *raft.TimeoutNowResponse) error {
	return t.call(to, "timeout", args, response, hawser.Urgent)
}

func (t *Transport) InstallSnapshot(_ raft.ServerID, to raft.ServerAddress, args *raft.InstallSnapshotRequest, response *raft.InstallSnapshotResponse, data io.Reader) error {
	node, err := t.peer(to)
	request, failed := encode(args)
	if err = errors.Join(err, failed); err != nil {
		return err
	}
	ctx, cancel := t.node.WhileConnected(node, 2*connectTimeout)
	defer cancel()
	answer, err := t.node.CallWithData(ctx, node, "install", request, data, args.Size)
	return decode(answer, err, response)
}

// pipeline sends an append while the response to the earlier one is missing. More of them would be smaller and not
// faster, because Raft collects the entries that arrive meanwhile.
type pipeline struct {
	transport *Transport
	to        raft.ServerAddress
	ended     chan raft.AppendFuture
	started   chan *future
	closed    chan struct{}
}

type future struct {
	start    time.Time
	request  *raft.AppendEntriesRequest
	response *raft.AppendEntriesResponse
	err      error
	call     *hawser.Call
	decoded  chan struct{}
}

func (f *future) Start() time.Time                      { return f.start }
func (f *future) Request() *raft.AppendEntriesRequest   { return f.request }
func (f *future) Response() *raft.AppendEntriesResponse { return f.response }
func (f *future) Error() error                          { <-f.decoded; return f.err }

func (t *Transport) AppendEntriesPipeline(_ raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	// Raft reads no further responses after an append has failed, but can still send some appends.
	p := &pipeline{t, to, make(chan raft.AppendFuture, 64), make(chan *future), make(chan struct{})}
	go p.run()
	return p, nil
}

func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.ended }
func (p *pipeline) Close() error                       { close(p.closed); close(p.started); return nil }

func (p *pipeline) AppendEntries(args *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	call, err := p.transport.start(p.to, "append", args, hawser.Normal)
	if err != nil {
		return nil, err
	}
	f := &future{time.Now(), args, response, nil, call, make(chan struct{})}
	p.started <- f
	return f, nil
}

// run passes the responses to Raft in the order of the requests.
func (p *pipeline) run() {
	for f := range p.started {
		<-f.call.Done
		f.err = decode(f.call.Response, f.call.Err, f.response)
		close(f.decoded)
		select {
		case p.ended <- f:
		case <-p.closed:
		}
	}
}

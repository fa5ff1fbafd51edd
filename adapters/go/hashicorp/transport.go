// Package hashicorp lets hashicorp/raft use Hawser. example_test.go is a complete program.
package hashicorp

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

// Transport is a raft.Transport.
type Transport struct {
	Timeout time.Duration // For the response to a request, 10 s by default. Set it before Raft starts.

	address   raft.ServerAddress
	node      *hawser.Node
	logger    *slog.Logger
	peers     sync.Map // The ids of the peers, by address.
	heartbeat atomic.Pointer[func(raft.RPC)]
	consumer  chan raft.RPC
	open      context.Context // Ends with Close.
	close     func()
}

// New creates a transport for the server that the others reach at address ("host:port"). The id of its
// node is hawser.IDOf(address). Without options.Listen, it listens at this address.
func New(address string, options hawser.Options) (t *Transport, err error) {
	open, end := context.WithCancel(context.Background())
	t = &Transport{Timeout: 10 * time.Second, address: raft.ServerAddress(address), consumer: make(chan raft.RPC), open: open, logger: cmp.Or(options.Logger, slog.Default())}
	options.NodeID, options.Listen = hawser.IDOf(address), cmp.Or(options.Listen, address)
	// Every server can receive snapshots, so it must not start without a directory for them.
	more := map[string]string{"snapshot_directory": os.TempDir()}
	maps.Copy(more, options.More)
	options.More = more
	t.SetHeartbeatHandler(nil)
	appends := make(chan *hawser.Request, 1024) // Handled in order.
	t.node, err = hawser.New(options, hawser.Handler{Endpoints: map[string]func(*hawser.Request){
		"append":    func(r *hawser.Request) { enqueue(appends, r) },
		"heartbeat": func(r *hawser.Request) { go t.serve(r, &raft.AppendEntriesRequest{}, *t.heartbeat.Load()) },
		"vote":      func(r *hawser.Request) { go t.serve(r, &raft.RequestVoteRequest{}, nil) },
		"prevote":   func(r *hawser.Request) { go t.serve(r, &raft.RequestPreVoteRequest{}, nil) },
		"timeout":   func(r *hawser.Request) { go t.serve(r, &raft.TimeoutNowRequest{}, nil) },
		"install":   func(r *hawser.Request) { go t.serve(r, &raft.InstallSnapshotRequest{}, nil) },
	}})
	t.close = sync.OnceFunc(func() { end(); _ = t.node.Close(); close(appends) })
	if err != nil {
		return nil, err
	}
	go func() {
		for r := range appends {
			t.serve(r, &raft.AppendEntriesRequest{}, nil)
		}
	}()
	return t, nil
}

// enqueue fails an append if the queue is full, because the event loop must not wait for Raft.
func enqueue(appends chan<- *hawser.Request, r *hawser.Request) {
	select {
	case appends <- r:
	default:
		r.Fail(hawser.ServerError, "too many appends wait for Raft")
	}
}

// log writes a line without making Raft depend on a logger that blocks or panics.
func (t *Transport) log(level slog.Level, text string, attributes ...any) {
	go func() {
		defer func() { _ = recover() }()
		t.logger.Log(context.Background(), level, text, attributes...)
	}()
}

// serve decodes a request, passes it to handle or to the consumer, and sends the response.
func (t *Transport) serve(r *hawser.Request, command any, handle func(raft.RPC)) {
	responses := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: command, Reader: r.File, RespChan: responses}
	if err := decode(r.Data, nil, command); err != nil {
		rpc.Respond(nil, err)
	} else if handle != nil {
		handle(rpc)
	} else {
		_ = pass(t.open, t.consumer, rpc)
	}
	if response, ok := take(t.open, responses); !ok || response.Error != nil {
		r.Fail(hawser.ServerError, cmp.Or(response.Error, raft.ErrTransportShutdown).Error())
	} else {
		r.Respond(encode(make([]byte, 0, 128), response.Response))
	}
}

// peer returns the node of a server, and makes it a peer.
func (t *Transport) peer(server raft.ServerAddress) uint64 {
	if node, known := t.peers.Load(server); known {
		return node.(uint64)
	}
	node := hawser.IDOf(string(server))
	t.log(slog.LevelInfo, "a server is a peer", "address", server, "peer", node, "component", "hawser")
	if err := t.node.SetPeer(node, string(server)); err != nil {
		t.log(slog.LevelError, "calls to a server will fail", "address", server, "error", err)
	}
	t.peers.Store(server, node)
	return node
}

// start sends a request. Returns a function that waits for the response.
func (t *Transport) start(to raft.ServerAddress, endpoint string, args, response any, lane hawser.Lane) func() error {
	node, timeout := t.peer(to), t.Timeout
	if !t.node.Connected(node) {
		timeout = min(cmp.Or(timeout, time.Second), time.Second) // Raft repeats the call.
	}
	call := t.node.GoAppend(node, endpoint, sizeOf(args), func(to []byte) []byte { return encode(to, args) }, lane, timeout)
	return func() error { <-call.Done; return decode(call.Response, call.Err, response) }
}

// startAppend sends the entries in parts of about 4 MiB, one after the other, because it is slow to get new
// memory for large requests. It ends at the first part that fails, and does not wait for the last one. Only
// the last part can make response a success, because Raft reads the responses of a pipeline without their errors.
func (t *Transport) startAppend(to raft.ServerAddress, rest raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) func() error {
	for count := 1 + len(rest.Entries)*(4<<20)/sizeOf(&rest); len(rest.Entries) > count; {
		part, last, ofPart := rest, rest.Entries[count-1], raft.AppendEntriesResponse{}
		part.Entries, part.LeaderCommitIndex = rest.Entries[:count], 0
		rest.Entries, rest.PrevLogEntry, rest.PrevLogTerm = rest.Entries[count:], last.Index, last.Term
		if err := t.start(to, "append", &part, &ofPart, hawser.Normal)(); err != nil || !ofPart.Success {
			return func() error { *response = ofPart; return err }
		}
	}
	return t.start(to, "append", &rest, response, hawser.Normal)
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
		return t.start(to, "heartbeat", args, response, hawser.Urgent)()
	}
	return t.startAppend(to, *args, response)()
}

func (t *Transport) RequestVote(_ raft.ServerID, to raft.ServerAddress, args *raft.RequestVoteRequest, response *raft.RequestVoteResponse) error {
	return t.start(to, "vote", args, response, hawser.Urgent)()
}

func (t *Transport) RequestPreVote(_ raft.ServerID, to raft.ServerAddress, args *raft.RequestPreVoteRequest, response *raft.RequestPreVoteResponse) error {
	return t.start(to, "prevote", args, response, hawser.Urgent)()
}

func (t *Transport) TimeoutNow(_ raft.ServerID, to raft.ServerAddress, args *raft.TimeoutNowRequest, response *raft.TimeoutNowResponse) error {
	return t.start(to, "timeout", args, response, hawser.Urgent)()
}

func (t *Transport) InstallSnapshot(_ raft.ServerID, to raft.ServerAddress, args *raft.InstallSnapshotRequest, response *raft.InstallSnapshotResponse, data io.Reader) error {
	ctx, cancel := t.node.WhileConnected(t.peer(to), 2*time.Second)
	defer cancel()
	encoded, err := t.node.CallWithData(ctx, t.peer(to), "install", encode(nil, args), data, args.Size)
	return decode(encoded, err, response)
}

// pipeline sends an append while the response to the earlier one is missing. More of them would be smaller and not
// faster, because Raft collects the entries that arrive meanwhile.
type pipeline struct {
	transport *Transport
	to        raft.ServerAddress
	started   chan *future
	ended     chan raft.AppendFuture
	open      context.Context
	close     context.CancelFunc
}

type future struct {
	start    time.Time
	request  *raft.AppendEntriesRequest
	response *raft.AppendEntriesResponse
	wait     func() error
}

func (f *future) Start() time.Time                      { return f.start }
func (f *future) Request() *raft.AppendEntriesRequest   { return f.request }
func (f *future) Response() *raft.AppendEntriesResponse { return f.response }
func (f *future) Error() error                          { return f.wait() }
func (p *pipeline) Consumer() <-chan raft.AppendFuture  { return p.ended }
func (p *pipeline) Close() error                        { p.close(); return nil }

func (t *Transport) AppendEntriesPipeline(_ raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	open, end := context.WithCancel(t.open)
	// Raft reads no further responses after an append has failed, but can still send some appends.
	p := &pipeline{t, to, make(chan *future), make(chan raft.AppendFuture, 64), open, end}
	go func() {
		for f, ok := take(open, p.started); ok; f, ok = take(open, p.started) {
			_ = f.Error() // Waits for the response.
			_ = pass(open, p.ended, raft.AppendFuture(f))
		}
	}()
	return p, nil
}

func (p *pipeline) AppendEntries(args *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	f := &future{time.Now(), args, response, sync.OnceValue(p.transport.startAppend(p.to, *args, response))}
	return f, pass(p.open, p.started, f)
}

// pass sends a value to a channel, unless the context ends first.
func pass[T any](ctx context.Context, to chan T, value T) error {
	select {
	case to <- value:
		return nil
	case <-ctx.Done():
		return raft.ErrPipelineShutdown
	}
}

// take receives a value from a channel. Returns false if the context ends first.
func take[T any](ctx context.Context, from chan T) (value T, ok bool) {
	select {
	case value, ok = <-from:
	case <-ctx.Done():
	}
	return value, ok
}

// sizeOf returns the bytes that suffice for most requests with these entries.
func sizeOf(args any) (bytes int) {
	if request, ok := args.(*raft.AppendEntriesRequest); ok {
		for _, entry := range request.Entries {
			bytes += 64 + len(entry.Data) + len(entry.Extensions)
		}
	}
	return 512 + bytes
}

func put(to []byte, numbers []uint64, parts ...[]byte) []byte {
	for _, number := range numbers {
		to = binary.AppendUvarint(to, number)
	}
	for _, part := range parts {
		to = append(binary.AppendUvarint(to, uint64(len(part))), part...)
	}
	return to
}

var flag = map[bool]uint64{true: 1}

// encode appends a value. Appends and their responses consist of varints, and of bytes that follow their length,
// which is much faster than reflection. Everything else is JSON.
func encode(to []byte, value any) []byte {
	switch v := value.(type) {
	case *raft.AppendEntriesRequest:
		to = put(to, []uint64{uint64(v.ProtocolVersion), v.Term, v.PrevLogEntry, v.PrevLogTerm, v.LeaderCommitIndex}, v.ID, v.Addr, v.Leader)
		for _, e := range v.Entries {
			to = put(to, []uint64{e.Index, e.Term, uint64(e.Type), uint64(e.AppendedAt.Unix()), uint64(e.AppendedAt.Nanosecond())}, e.Data, e.Extensions)
		}
		return to
	case *raft.AppendEntriesResponse:
		return put(to, []uint64{uint64(v.ProtocolVersion), v.Term, v.LastLog, flag[v.Success], flag[v.NoRetryBackoff]}, v.ID, v.Addr)
	}
	text, _ := json.Marshal(value) // Raft's types have nothing that JSON refuses.
	return append(to, text...)
}

type reader struct {
	bytes.Buffer
	err error
}

func (r *reader) number() uint64 {
	number, err := binary.ReadUvarint(&r.Buffer)
	r.err = cmp.Or(r.err, err)
	return number
}

func (r *reader) logType() raft.LogType {
	number := r.number()
	if number > math.MaxUint8 {
		r.err = cmp.Or(r.err, errors.New("the type of an entry is above 255"))
	}
	return raft.LogType(number)
}

func (r *reader) bytes() (part []byte) {
	if size := r.number(); size > uint64(r.Len()) {
		r.err = io.ErrUnexpectedEOF
	} else if size > 0 {
		part = r.Next(int(size))[:size:size]
	}
	return part
}

// decode reads a value, which then points into data. Returns the error of the other Raft or of the call instead.
func decode(data []byte, err error, value any) error {
	if failed, ok := err.(*hawser.CallError); ok && failed.Status == hawser.ServerError {
		return errors.New(failed.Text)
	} else if err != nil {
		return err
	}
	r := reader{Buffer: *bytes.NewBuffer(data)}
	switch v := value.(type) {
	case *raft.AppendEntriesRequest:
		v.ProtocolVersion, v.Term, v.PrevLogEntry, v.PrevLogTerm = raft.ProtocolVersion(r.number()), r.number(), r.number(), r.number()
		v.LeaderCommitIndex, v.ID, v.Addr, v.Leader = r.number(), r.bytes(), r.bytes(), r.bytes()
		for r.Len() > 0 && r.err == nil {
			v.Entries = append(v.Entries, &raft.Log{Index: r.number(), Term: r.number(), Type: r.logType(),
				AppendedAt: time.Unix(int64(r.number()), int64(r.number())).UTC(), Data: r.bytes(), Extensions: r.bytes()})
		}
	case *raft.AppendEntriesResponse:
		v.ProtocolVersion, v.Term, v.LastLog = raft.ProtocolVersion(r.number()), r.number(), r.number()
		v.Success, v.NoRetryBackoff, v.ID, v.Addr = r.number() == 1, r.number() == 1, r.bytes(), r.bytes()
		v.Success = v.Success && r.err == nil
	default:
		return json.Unmarshal(data, value)
	}
	return r.err
}

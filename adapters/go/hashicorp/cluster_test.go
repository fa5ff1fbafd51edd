package hashicorp

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"reflect"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

const patience = 30 * time.Second

// server is a Raft server whose log is in memory.
type server struct {
	*raft.Raft
	address raft.ServerAddress
	fsm     *raft.MockFSM
}

func newTransport(t testing.TB) raft.Transport {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := listener.Addr().String()
	listener.Close()
	transport, err := New(address, hawser.Options{Cluster: "test", Logger: slog.New(slog.DiscardHandler),
		More: map[string]string{"snapshot_directory": t.TempDir()}})
	if err != nil {
		t.Fatal(err)
	}
	return transport
}

func newServer(t testing.TB) *server {
	t.Helper()
	transport := newTransport(t)
	s := &server{address: transport.LocalAddr(), fsm: &raft.MockFSM{}}
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(s.address)
	config.LogLevel = "ERROR"
	// The leader keeps its role if the machine is busy with other tests.
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = 2*time.Second, 2*time.Second, 2*time.Second
	config.TrailingLogs = 10
	snapshots, err := raft.NewFileSnapshotStore(t.TempDir(), 1, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	store := raft.NewInmemStore()
	if s.Raft, err = raft.NewRaft(config, s.fsm, store, store, snapshots, transport); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Shutdown().Error(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// newCluster returns three servers, of which the first one is the leader.
func newCluster(t testing.TB) []*server {
	t.Helper()
	servers := []*server{newServer(t), newServer(t), newServer(t)}
	leader := servers[0]
	configuration := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(leader.address), Address: leader.address}}}
	if err := leader.BootstrapCluster(configuration).Error(); err != nil {
		t.Fatal(err)
	}
	until(t, "the first server leads", func() bool { return leader.State() == raft.Leader })
	for _, s := range servers[1:] {
		if err := leader.AddVoter(raft.ServerID(s.address), s.address, 0, patience).Error(); err != nil {
			t.Fatal(err)
		}
	}
	return servers
}

func until(t testing.TB, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !done(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("not in time: " + what)
		}
	}
}

func apply(t testing.TB, s *server, count int) {
	t.Helper()
	var last raft.ApplyFuture
	for i := 0; i < count; i++ {
		last = s.Apply([]byte(fmt.Sprint("entry ", i)), patience)
	}
	if err := last.Error(); err != nil {
		t.Fatal(err)
	}
}

func TestServersReplicateAndElect(t *testing.T) {
	servers := newCluster(t)
	apply(t, servers[0], 1000)
	for _, s := range servers {
		until(t, "every server has all entries", func() bool { return len(s.fsm.Logs()) == 1000 })
	}
	if err := servers[0].LeadershipTransfer().Error(); err != nil {
		t.Fatal(err)
	}
	until(t, "another server leads", func() bool {
		return servers[1].State() == raft.Leader || servers[2].State() == raft.Leader
	})
}

func TestLargeAppendArrivesInParts(t *testing.T) {
	leader, follower := newTransport(t), newTransport(t)
	defer leader.(raft.WithClose).Close()
	defer follower.(raft.WithClose).Close()
	sent := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 10, PrevLogTerm: 1, LeaderCommitIndex: 15}
	for index := uint64(11); index <= 21; index++ {
		sent.Entries = append(sent.Entries, &raft.Log{Index: index, Term: 2, Data: make([]byte, 1<<20)})
	}
	// Each part is the previous entry and its term, the number of entries, and the committed entry.
	parts := [][4]uint64{{10, 1, 4, 0}, {14, 2, 4, 0}, {18, 2, 3, 15}}
	for _, refused := range []int{1, len(parts)} {
		response, ended := &raft.AppendEntriesResponse{}, make(chan error)
		go func() { ended <- leader.AppendEntries("", follower.LocalAddr(), sent, response) }()
		for i, expected := range parts[:min(refused+1, len(parts))] {
			rpc := <-follower.Consumer()
			part := rpc.Command.(*raft.AppendEntriesRequest)
			if got := [4]uint64{part.PrevLogEntry, part.PrevLogTerm, uint64(len(part.Entries)), part.LeaderCommitIndex}; got != expected {
				t.Errorf("part %v instead of %v", got, expected)
			}
			rpc.Respond(&raft.AppendEntriesResponse{Success: i != refused}, nil)
		}
		if err := <-ended; err != nil || response.Success != (refused == len(parts)) {
			t.Errorf("part %d is refused: %+v, %v", refused, response, err)
		}
	}
}

// Raft reads the responses of a pipeline without their errors, and would count the lost entries as stored.
func TestAppendWithLostPartIsNoSuccess(t *testing.T) {
	leader, follower := newTransport(t), newTransport(t)
	defer leader.(raft.WithClose).Close()
	defer follower.(raft.WithClose).Close()
	sent := &raft.AppendEntriesRequest{Term: 1}
	for index := uint64(1); index <= 3; index++ {
		sent.Entries = append(sent.Entries, &raft.Log{Index: index, Term: 1, Data: make([]byte, 5<<20)})
	}
	for lost := range sent.Entries { // Each entry is a part.
		response, ended := &raft.AppendEntriesResponse{}, make(chan error)
		go func() { ended <- leader.AppendEntries("", follower.LocalAddr(), sent, response) }()
		for range lost {
			rpc := <-follower.Consumer()
			rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
		}
		rpc := <-follower.Consumer()
		rpc.Respond(nil, io.ErrUnexpectedEOF)
		if err := <-ended; err == nil || response.Success {
			t.Errorf("part %d is lost: %+v, %v", lost, response, err)
		}
	}
}

func TestNewServerGetsSnapshot(t *testing.T) {
	servers := newCluster(t)
	apply(t, servers[0], 1000)
	if err := servers[0].Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	late := newServer(t)
	if err := servers[0].AddVoter(raft.ServerID(late.address), late.address, 0, patience).Error(); err != nil {
		t.Fatal(err)
	}
	until(t, "the new server has all entries", func() bool { return len(late.fsm.Logs()) == 1000 })
	// Raft records the snapshot after the state machine has taken it.
	until(t, "the entries have arrived in a snapshot", func() bool { return late.Stats()["last_snapshot_index"] != "0" })
}

// Raft reads no further responses after an append has failed. A leader that waited for it could neither stop nor
// replicate to this follower again.
func TestPipelineDoesNotWaitForRaft(t *testing.T) {
	transport := newTransport(t)
	defer transport.(raft.WithClose).Close()
	pipeline, err := transport.AppendEntriesPipeline("", "127.0.0.1:1")
	if err != nil {
		t.Fatal(err)
	}
	defer pipeline.Close()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for i := 0; i < 4; i++ {
			if _, err := pipeline.AppendEntries(&raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{}); err != nil {
				t.Error(err)
			}
		}
	}()
	select {
	case <-ended:
	case <-time.After(patience):
		t.Fatal("AppendEntries waits")
	}
}

func TestSnapshotToMissingServerFails(t *testing.T) {
	transport := newTransport(t)
	defer transport.(raft.WithClose).Close()
	ended := make(chan error, 1)
	go func() {
		ended <- transport.InstallSnapshot("", "127.0.0.1:1", &raft.InstallSnapshotRequest{Size: 32 << 20},
			&raft.InstallSnapshotResponse{}, bytes.NewReader(make([]byte, 32<<20)))
	}()
	select {
	case err := <-ended:
		if err == nil {
			t.Error("there is no error")
		}
	case <-time.After(patience):
		t.Fatal("InstallSnapshot waits")
	}
}

func TestClosedPipelineRefusesAppends(t *testing.T) {
	transport := newTransport(t)
	defer transport.(raft.WithClose).Close()
	pipeline, err := transport.AppendEntriesPipeline("", "127.0.0.1:1")
	if err = errors.Join(err, pipeline.Close(), pipeline.Close()); err != nil {
		t.Fatal(err)
	}
	until(t, "appends are refused", func() bool {
		_, err = pipeline.AppendEntries(&raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{})
		return errors.Is(err, raft.ErrPipelineShutdown)
	})
}

// fill sets every field to a value of its own, so that the test notices a field that Raft has added.
func fill(t *testing.T, value reflect.Value, last *uint64) {
	*last++
	switch {
	case value.Type() == reflect.TypeFor[time.Time]():
		value.Set(reflect.ValueOf(time.Unix(int64(*last), 5).UTC()))
	case value.CanUint():
		value.SetUint(*last)
	case value.CanInt():
		value.SetInt(int64(*last))
	case value.Kind() == reflect.Bool:
		value.SetBool(true)
	case value.Kind() == reflect.Pointer:
		value.Set(reflect.New(value.Type().Elem()))
		fill(t, value.Elem(), last)
	case value.Kind() == reflect.Slice:
		value.Set(reflect.MakeSlice(value.Type(), 2, 2))
		fill(t, value.Index(0), last)
		fill(t, value.Index(1), last)
	case value.Kind() == reflect.Struct:
		for i := range value.NumField() {
			fill(t, value.Field(i), last)
		}
	default:
		t.Fatal("cannot fill ", value.Type())
	}
}

func TestEveryFieldArrives(t *testing.T) {
	for _, sent := range []any{&raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{}, &raft.RequestVoteRequest{},
		&raft.RequestVoteResponse{}, &raft.RequestPreVoteRequest{}, &raft.RequestPreVoteResponse{},
		&raft.InstallSnapshotRequest{}, &raft.InstallSnapshotResponse{}, &raft.TimeoutNowRequest{}, &raft.TimeoutNowResponse{}} {
		fill(t, reflect.ValueOf(sent).Elem(), new(uint64))
		data, received := encode(nil, sent), reflect.New(reflect.TypeOf(sent).Elem()).Interface()
		if err := decode(data, nil, received); err != nil || !reflect.DeepEqual(sent, received) {
			t.Errorf("%+v instead of %+v, %v", received, sent, err)
		}
		if decode(data[:len(data)-1], nil, received) == nil {
			t.Errorf("a %T without its last byte is accepted", sent)
		}
		if response, ok := received.(*raft.AppendEntriesResponse); ok && response.Success {
			t.Error("a response without its last byte is a success")
		}
	}
}

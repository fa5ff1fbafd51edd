package hashicorp

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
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

// newTransport creates a transport over Hawser, or hashicorp's transport over TCP.
func newTransport(t testing.TB, tcp bool) raft.Transport {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := listener.Addr().String()
	listener.Close()
	if tcp {
		transport, err := raft.NewTCPTransport(address, nil, 3, callTimeout, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		return transport
	}
	transport, err := New(address, hawser.Options{Cluster: "test", Logger: slog.New(slog.DiscardHandler),
		More: map[string]string{"snapshot_directory": t.TempDir()}})
	if err != nil {
		t.Fatal(err)
	}
	return transport
}

func newServer(t testing.TB, tcp bool) *server {
	t.Helper()
	transport := newTransport(t, tcp)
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
func newCluster(t testing.TB, tcp bool) []*server {
	t.Helper()
	servers := []*server{newServer(t, tcp), newServer(t, tcp), newServer(t, tcp)}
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
	servers := newCluster(t, false)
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

func TestNewServerGetsSnapshot(t *testing.T) {
	servers := newCluster(t, false)
	apply(t, servers[0], 1000)
	if err := servers[0].Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	late := newServer(t, false)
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
	transport := newTransport(t, false)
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
	transport := newTransport(t, false)
	defer transport.(raft.WithClose).Close()
	ended := make(chan error, 1)
	go func() {
		ended <- transport.InstallSnapshot("", "127.0.0.1:1", &raft.InstallSnapshotRequest{Size: 4},
			&raft.InstallSnapshotResponse{}, strings.NewReader("data"))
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

// The benchmarks compare Hawser with hashicorp's transport over TCP.
//
//	go test -bench . -run '^$' -count 10 | tee results; benchstat -col /transport results
func BenchmarkApply(b *testing.B) {
	for _, clients := range []int{1, 16, 64} {
		for _, transport := range []string{"tcp", "hawser"} {
			b.Run(fmt.Sprintf("clients=%d/transport=%s", clients, transport), func(b *testing.B) {
				leader := newCluster(b, transport == "tcp")[0]
				entry := make([]byte, 128)
				work := make(chan struct{}, b.N)
				for i := 0; i < b.N; i++ {
					work <- struct{}{}
				}
				close(work)
				ended := make(chan error, clients)
				times := make(chan time.Duration, b.N)
				b.ResetTimer()
				for i := 0; i < clients; i++ {
					go func() {
						var err error
						for range work {
							begin := time.Now()
							if failed := leader.Apply(entry, patience).Error(); failed != nil {
								err = failed
							}
							times <- time.Since(begin)
						}
						ended <- err
					}()
				}
				for i := 0; i < clients; i++ {
					if err := <-ended; err != nil {
						b.Error(err)
					}
				}
				b.StopTimer()
				sorted := make([]time.Duration, b.N)
				for i := range sorted {
					sorted[i] = <-times
				}
				slices.Sort(sorted)
				b.ReportMetric(float64(sorted[b.N/2].Nanoseconds()), "median-ns")
			})
		}
	}
}

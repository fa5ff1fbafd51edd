package hashicorp

import (
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

const patience = 30 * time.Second

// server is a Raft server whose log is in memory.
type server struct {
	*raft.Raft
	address raft.ServerAddress
	fsm     *raft.MockFSM
}

func newServer(t testing.TB) *server {
	t.Helper()
	return newServerWith(t, newTransport(t))
}

func newServerWith(t testing.TB, transport raft.Transport) *server {
	t.Helper()
	return newServerOf(t, transport, func(config *raft.Config, fsm raft.FSM, logs raft.LogStore,
		stable raft.StableStore, snapshots raft.SnapshotStore) (*raft.Raft, error) {
		return raft.NewRaft(config, fsm, logs, stable, snapshots, transport)
	})
}

type constructor func(*raft.Config, raft.FSM, raft.LogStore, raft.StableStore, raft.SnapshotStore,
) (*raft.Raft, error)

func newServerOf(t testing.TB, transport raft.Transport, newRaft constructor) *server {
	t.Helper()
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
	if s.Raft, err = newRaft(config, s.fsm, store, store, snapshots); err != nil {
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
	return formCluster(t, newServer(t), newServer(t), newServer(t))
}

func formCluster(t testing.TB, servers ...*server) []*server {
	t.Helper()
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
	t.Parallel()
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

func TestNewServerGetsSnapshot(t *testing.T) {
	t.Parallel()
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
	// Without the response to the snapshot, the leader's Shutdown would wait for the closed server.
	apply(t, servers[0], 1)
	until(t, "appends follow the snapshot", func() bool { return len(late.fsm.Logs()) == 1001 })
}

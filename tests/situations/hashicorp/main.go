// This is the member program for hashicorp/raft. See docs/internals/situations.md.
package main

import (
	"log"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
	"hawser/hashicorp"
)

const (
	requestTimeout = 10 * time.Second
	// deepPipeline is how many appends the transport "tuned" has in flight on a long path. The default is 2.
	deepPipeline = 128
)

// openDiskLog is nil unless the program is built with bolt.go.
var openDiskLog func(directory string) raft.LogStore

// withZstd compresses the connections of a layer, or of TCP if that is nil. It is nil unless the
// program is built with zstd.go.
var withZstd func(layer raft.StreamLayer, listen string, advertised net.Addr) raft.StreamLayer

type server struct {
	raft      *raft.Raft
	transport raft.Transport
	machine   *machine
	store     *store // Nil if the member is measured.
	// Each barrier returns nil if a read of the machine is linearizable.
	readBarrier, leaseReadBarrier func(timeout time.Duration) error
}

func newTransport(c commandLine) raft.Transport {
	isHanded := c.transport == "hawser" && os.Getenv("MEMBER_HANDED") != ""
	if c.transport == "hawser" && !isHanded {
		options := hawser.Options{Cluster: "situations", Listen: c.listenAddress(), More: c.hawserOptions()}
		return must(hashicorp.New(c.address, options))
	}
	config := &raft.NetworkTransportConfig{MaxPool: 3, Timeout: requestTimeout}
	// With the default depth, the stock pipeline can block for ever after a rejection. Only measurements keep it.
	if c.transport == "tuned" || (c.transport == "own" && logKind == "") {
		config.MaxRPCsInFlight = deepPipeline
	}
	// On a short path, larger batches gain more than a pipeline.
	if c.transport == "tuned" && os.Getenv("MEMBER_LONG_PATH") == "" {
		config.MaxRPCsInFlight = 1
	}
	advertised := must(net.ResolveTCPAddr("tcp", c.address))
	if tlsDirectory != "" {
		config.Stream = newTLSLayer(c.listenAddress(), advertised)
	}
	if c.transport == "zstd" {
		if withZstd == nil {
			log.Fatal("the transport zstd needs a member that is built with -tags zstd")
		}
		config.Stream = withZstd(config.Stream, c.listenAddress(), advertised)
	}
	if isHanded {
		return overLayer(c, config, advertised)
	}
	if config.Stream != nil {
		return raft.NewNetworkTransportWithConfig(config)
	}
	return must(raft.NewTCPTransportWithConfig(c.listenAddress(), advertised, config))
}

func (s *server) openStores(directory string, snapshots raft.SnapshotStore) (raft.LogStore, raft.StableStore) {
	switch logKind {
	case "memory":
		return raft.NewInmemStore(), raft.NewInmemStore()
	case "disk":
		if openDiskLog == nil {
			log.Fatal("a log on disk needs a member that is built with -tags bolt")
		}
		return openDiskLog(directory), raft.NewInmemStore()
	}
	s.store = openStore(filepath.Join(directory, "journal"), snapshots)
	return s.store, s.store
}

// campaign ends the wait for the first election, which Raft does when its timeout becomes shorter.
func (s *server) campaign() {
	usual := s.raft.ReloadableConfig()
	shorter := usual
	shorter.HeartbeatTimeout = usual.HeartbeatTimeout / 2 // The lease.
	check(s.raft.ReloadConfig(shorter))
	time.Sleep(10 * time.Millisecond)
	check(s.raft.ReloadConfig(usual))
}

func start(c commandLine) *server {
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(c.id)
	config.LogLevel = "INFO"
	config.TrailingLogs = 0
	config.SnapshotInterval = 24 * time.Hour
	if ms := os.Getenv("MEMBER_ELECTION_MS"); ms != "" {
		timeout := must(time.ParseDuration(ms + "ms"))
		// The proportions of the defaults.
		config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = timeout, timeout, timeout/2
	}
	s := &server{machine: &machine{}}
	snapshots := must(raft.NewFileSnapshotStore(c.directory, 1, os.Stderr))
	logs, stable := s.openStores(c.directory, snapshots)
	transport := newTransport(c)
	s.transport = transport
	if c.mode == "found" {
		var founders raft.Configuration
		for _, id := range slices.Sorted(maps.Keys(c.members)) {
			founder := raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(c.members[id])}
			founders.Servers = append(founders.Servers, founder)
		}
		check(raft.BootstrapCluster(config, logs, stable, snapshots, transport, founders))
	}
	if adapter, ok := transport.(*hashicorp.Transport); ok {
		s.raft = must(adapter.NewRaft(config, s.machine, logs, stable, snapshots))
		s.readBarrier, s.leaseReadBarrier = adapter.ReadBarrier, adapter.LeaseReadBarrier
	} else {
		if !isMeasured && c.mode == "restart" {
			// A restarted Raft votes at once, although its last process may have renewed a lease.
			time.Sleep(config.LeaderLeaseTimeout)
		}
		s.raft = must(raft.NewRaft(config, s.machine, logs, stable, snapshots, transport))
		s.readBarrier = func(timeout time.Duration) error { return s.raft.Barrier(timeout).Error() }
		s.leaseReadBarrier = s.readBarrier
	}
	if s.store != nil {
		s.store.raft.Store(s.raft)
	}
	if isMeasured && c.id == "1" {
		s.campaign()
	}
	return s
}

func (s *server) status() (bool, uint64, uint64) {
	return s.raft.State() == raft.Leader, s.raft.CurrentTerm(), uint64(len(s.machine.numbers()))
}

func (s *server) history() ([]uint64, error) { return s.machine.numbers(), nil }

func (s *server) write(_ uint64, entry []byte) error {
	return s.raft.ApplyLog(raft.Log{Data: entry, Extensions: extensionsOf(entry)}, requestTimeout).Error()
}

func (s *server) read() (uint64, error) {
	if err := s.leaseReadBarrier(requestTimeout); err != nil {
		return 0, err
	}
	numbers := s.machine.numbers()
	if len(numbers) == 0 {
		return 0, nil
	}
	return numbers[len(numbers)-1], nil
}

// length asks a majority or uses the lease, at random.
func (s *server) length() (uint64, error) {
	barrier := s.readBarrier
	if rand.IntN(2) == 0 {
		barrier = s.leaseReadBarrier
	}
	if err := barrier(requestTimeout); err != nil {
		return 0, err
	}
	return uint64(len(s.machine.numbers())), nil
}

func (s *server) verify() error { return s.raft.VerifyLeader().Error() }

func (s *server) add(id, address string) error {
	return s.raft.AddVoter(raft.ServerID(id), raft.ServerAddress(address), 0, requestTimeout).Error()
}

func (s *server) move(id, address string) error { return s.add(id, address) }

func (s *server) remove(id string) error {
	return s.raft.RemoveServer(raft.ServerID(id), 0, requestTimeout).Error()
}

func (s *server) snapshot(ballastMiB uint64) error {
	s.machine.ballastMiB.Store(ballastMiB)
	return s.raft.Snapshot().Error()
}

func (s *server) slowDisk(msPerEntry uint64) error {
	if s.store != nil {
		s.store.msPerEntry.Store(msPerEntry)
	}
	return nil
}

// handOver transfers the leadership, if the server has it.
func (s *server) handOver() {
	if err := s.raft.LeadershipTransfer().Error(); err != nil && err != raft.ErrNotLeader {
		log.Print("the leadership was not transferred: ", err)
	}
}

func main() {
	s := start(parseCommandLine())
	isPlannedStop := serve(s)
	check(s.slowDisk(0))
	if isPlannedStop {
		s.handOver()
	}
	check(s.raft.Shutdown().Error())
}

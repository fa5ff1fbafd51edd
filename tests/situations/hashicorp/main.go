// This is the member program for hashicorp/raft. See docs/situations.md.
package main

import (
	"log"
	"maps"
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
	// deepPipeline is how many appends the transport "tuned" has in flight. The default is 2.
	deepPipeline = 128
)

// openDiskLog is nil unless the program is built with bolt.go.
var openDiskLog func(directory string) raft.LogStore

type server struct {
	raft    *raft.Raft
	machine *machine
	store   *store // Nil if the member is measured.
}

func newTransport(c commandLine) raft.Transport {
	if c.transport == "hawser" {
		options := hawser.Options{Cluster: "situations", More: c.hawserOptions()}
		return must(hashicorp.New(c.address, options))
	}
	config := &raft.NetworkTransportConfig{MaxPool: 3, Timeout: requestTimeout}
	if c.transport == "tuned" {
		config.MaxRPCsInFlight = deepPipeline
	}
	return must(raft.NewTCPTransportWithConfig(c.address, nil, config))
}

func (s *server) openStores(directory string) (raft.LogStore, raft.StableStore) {
	switch logKind {
	case "memory":
		return raft.NewInmemStore(), raft.NewInmemStore()
	case "disk":
		if openDiskLog == nil {
			log.Fatal("a log on disk needs a member that is built with -tags bolt")
		}
		return openDiskLog(directory), raft.NewInmemStore()
	}
	s.store = openStore(filepath.Join(directory, "journal"))
	return s.store, s.store
}

// campaign ends the wait for the first election, which Raft does when its timeout becomes shorter.
func (s *server) campaign() {
	usual := s.raft.ReloadableConfig()
	shorter := usual
	shorter.HeartbeatTimeout = raft.DefaultConfig().LeaderLeaseTimeout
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
	s := &server{machine: &machine{}}
	logs, stable := s.openStores(c.directory)
	snapshots := must(raft.NewFileSnapshotStore(c.directory, 1, os.Stderr))
	transport := newTransport(c)
	if c.mode == "found" {
		var founders raft.Configuration
		for _, id := range slices.Sorted(maps.Keys(c.members)) {
			founder := raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(c.members[id])}
			founders.Servers = append(founders.Servers, founder)
		}
		check(raft.BootstrapCluster(config, logs, stable, snapshots, transport, founders))
	}
	s.raft = must(raft.NewRaft(config, s.machine, logs, stable, snapshots, transport))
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
	return s.raft.Apply(entry, requestTimeout).Error()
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

func main() {
	s := start(parseCommandLine())
	serve(s)
	check(s.slowDisk(0))
	check(s.raft.Shutdown().Error())
}

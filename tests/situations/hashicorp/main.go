// This is the member program for hashicorp/raft. See docs/situations.md.
package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
	"hawser/hashicorp"
)

const requestTimeout = 10 * time.Second

type server struct {
	raft    *raft.Raft
	machine *machine
	store   *store
}

func newTransport(c commandLine) raft.Transport {
	if c.transport == "own" {
		return must(raft.NewTCPTransport(c.address, nil, 3, requestTimeout, os.Stderr))
	}
	return must(hashicorp.New(c.address, hawser.Options{
		Cluster: "situations",
		More:    map[string]string{"allow_insecure_network": "true", "admin_address": adminAddress},
	}))
}

func start(c commandLine) *server {
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(c.id)
	config.LogLevel = "INFO"
	config.TrailingLogs = 0
	config.SnapshotInterval = 24 * time.Hour
	s := &server{machine: &machine{}, store: openStore(filepath.Join(c.directory, "journal"))}
	snapshots := must(raft.NewFileSnapshotStore(c.directory, 1, os.Stderr))
	transport := newTransport(c)
	if c.mode == "found" {
		var founders raft.Configuration
		for _, id := range slices.Sorted(maps.Keys(c.members)) {
			founder := raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(c.members[id])}
			founders.Servers = append(founders.Servers, founder)
		}
		check(raft.BootstrapCluster(config, s.store, s.store, snapshots, transport, founders))
	}
	s.raft = must(raft.NewRaft(config, s.machine, s.store, s.store, snapshots, transport))
	return s
}

func (s *server) status() (bool, uint64, uint64) {
	return s.raft.State() == raft.Leader, s.raft.CurrentTerm(), uint64(len(s.machine.numbers()))
}

func (s *server) history() ([]uint64, error) { return s.machine.numbers(), nil }

func (s *server) write(_ uint64, entry []byte) error {
	return s.raft.Apply(entry, requestTimeout).Error()
}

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
	s.store.msPerEntry.Store(msPerEntry)
	return nil
}

func main() {
	s := start(parseCommandLine())
	serve(s)
	check(s.slowDisk(0))
	check(s.raft.Shutdown().Error())
}

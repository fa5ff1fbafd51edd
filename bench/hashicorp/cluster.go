package main

import (
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
	"hawser/hashicorp"
)

const snapshotMiB, patience = 256, time.Minute

// machine is a state machine that drops the entries and has snapshots of a fixed size.
type machine struct{}

func (machine) Apply(*raft.Log) any                 { return nil }
func (machine) Snapshot() (raft.FSMSnapshot, error) { return machine{}, nil }
func (machine) Restore(io.ReadCloser) error         { return nil }
func (machine) Release()                            {}

func (machine) Persist(sink raft.SnapshotSink) error {
	mib := slices.Repeat([]byte{7}, 1<<20)
	for range snapshotMiB {
		must(sink.Write(mib))
	}
	return sink.Close()
}

// server is a Raft with the default timeouts, a log in memory, and snapshots in files.
type server struct {
	*raft.Raft
	address   raft.ServerAddress
	directory string
	installed chan struct{} // Has a value when another server has installed a snapshot.
}

// reporting is a transport that reports snapshots, because Raft does not show what other servers have.
type reporting struct {
	raft.Transport
	raft.WithPreVote
	installed chan struct{}
}

func (t reporting) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, args *raft.InstallSnapshotRequest, response *raft.InstallSnapshotResponse, data io.Reader) error {
	check(t.Transport.InstallSnapshot(id, to, args, response, data))
	if response.Success {
		t.installed <- struct{}{}
	}
	return nil
}

func start(kind string) *server {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	address := listener.Addr().String()
	check(listener.Close())
	s := &server{nil, raft.ServerAddress(address), must(os.MkdirTemp("", "hawser-bench")), make(chan struct{}, 1)}
	var transport raft.Transport
	if kind == "tcp" {
		transport = must(raft.NewTCPTransport(address, nil, 3, 10*time.Second, io.Discard))
	} else {
		transport = must(hashicorp.New(address, hawser.Options{Cluster: "bench", Logger: slog.New(slog.DiscardHandler),
			More: map[string]string{"snapshot_directory": s.directory}}))
	}
	config, store := raft.DefaultConfig(), raft.NewInmemStore()
	config.LocalID, config.LogLevel, config.TrailingLogs = raft.ServerID(address), "OFF", 0
	snapshots := must(raft.NewFileSnapshotStore(s.directory, 1, io.Discard))
	s.Raft = must(raft.NewRaft(config, machine{}, store, store, snapshots,
		reporting{transport, transport.(raft.WithPreVote), s.installed}))
	return s
}

func (s *server) remove() { check(os.RemoveAll(s.directory)) }

func (s *server) add(address string) {
	check(s.AddVoter(raft.ServerID(address), raft.ServerAddress(address), 0, patience).Error())
}

// write returns the entries per second and the median latency in microseconds, or an error if the leader was lost.
func (s *server) write(c contest) (float64, float64, error) {
	entry, times := slices.Repeat([]byte{7}, c.bytes), make([]float64, c.entries)
	failures := make([]error, c.clients)
	var clients sync.WaitGroup
	var started atomic.Int64
	begin := time.Now()
	for client := range c.clients {
		clients.Go(func() {
			for i := started.Add(1) - 1; int(i) < c.entries && failures[client] == nil; i = started.Add(1) - 1 {
				begin := time.Now()
				failures[client] = s.Apply(entry, patience).Error()
				times[i] = time.Since(begin).Seconds() * 1e6
			}
		})
	}
	clients.Wait()
	return float64(c.entries) / time.Since(begin).Seconds(), median(times), errors.Join(failures...)
}

// sendSnapshot returns the MiB per second, and the microseconds until a new server has a snapshot.
func (s *server) sendSnapshot(kind string) (float64, float64) {
	check(s.Apply(nil, patience).Error())
	check(s.Snapshot().Error())
	address, end := spawn("follow", kind)
	defer end()
	begin := time.Now()
	s.add(address)
	select {
	case <-s.installed:
	case <-time.After(patience):
		log.Fatal("the snapshot has not arrived")
	}
	seconds := time.Since(begin).Seconds()
	return snapshotMiB / seconds, seconds * 1e6
}

// lead runs a contest, and prints its two figures. Prints "lost" if the leader has stepped down.
func lead(kind string, c contest) {
	s := start(kind)
	defer s.remove()
	check(s.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(s.address), Address: s.address}}}).Error())
	// A short timeout ends the wait for the first election.
	usual := s.ReloadableConfig()
	short := usual
	short.HeartbeatTimeout, short.ElectionTimeout = 500*time.Millisecond, 500*time.Millisecond
	check(s.ReloadConfig(short))
	<-s.LeaderCh()
	check(s.ReloadConfig(usual))
	for range 2 {
		address, end := spawn("follow", kind)
		defer end()
		s.add(address)
	}
	if c.clients == 0 {
		fmt.Println(s.sendSnapshot(kind))
	} else if rate, latency, err := s.write(c); err == nil {
		fmt.Println(rate, latency)
	} else {
		fmt.Println("lost")
	}
}

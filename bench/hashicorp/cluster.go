package main

import (
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"math"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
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

// openDiskLog is nil unless the program is built with bolt.go.
var openDiskLog func(directory string) raft.LogStore

// server is a Raft with the default timeouts, and snapshots in files.
type server struct {
	*raft.Raft
	address   raft.ServerAddress
	directory string
	endRelay  func()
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

// newTransport returns a transport that listens at one address, and is reached at another one.
func newTransport(kind, listen, address string) raft.Transport {
	if kind == overHawser {
		return must(hashicorp.New(address, hawser.Options{
			Cluster: "bench",
			Listen:  listen,
			Logger:  slog.New(slog.DiscardHandler),
			More:    map[string]string{"advertised_addresses": address},
		}))
	}
	config := &raft.NetworkTransportConfig{
		MaxPool: 3, Timeout: 10 * time.Second, Logger: hclog.NewNullLogger()}
	if kind == deepTCP {
		config.MaxRPCsInFlight = 128
	}
	advertised := must(net.ResolveTCPAddr("tcp", address))
	return must(raft.NewTCPTransportWithConfig(listen, advertised, config))
}

func start(kind string, c contest) *server {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	listen := listener.Addr().String()
	address, endRelay := listen, func() {}
	if c.roundTrip > 0 {
		address, endRelay = spawn("relay", listen, (c.roundTrip / 2).String())
	}
	check(listener.Close())
	s := &server{
		address:   raft.ServerAddress(address),
		directory: must(os.MkdirTemp("", "hawser-bench")),
		endRelay:  endRelay,
		installed: make(chan struct{}, 1),
	}
	transport := newTransport(kind, listen, address)
	config := raft.DefaultConfig()
	config.LocalID, config.LogLevel, config.TrailingLogs = raft.ServerID(address), "OFF", 0
	var logs raft.LogStore = raft.NewInmemStore()
	if c.onDisk {
		logs = openDiskLog(s.directory)
	}
	snapshots := must(raft.NewFileSnapshotStore(s.directory, 1, io.Discard))
	s.Raft = must(raft.NewRaft(config, machine{}, logs, raft.NewInmemStore(), snapshots,
		reporting{transport, transport.(raft.WithPreVote), s.installed}))
	return s
}

func (s *server) remove() {
	s.endRelay()
	check(os.RemoveAll(s.directory))
}

func (s *server) add(address string) {
	check(s.AddVoter(raft.ServerID(address), raft.ServerAddress(address), 0, patience).Error())
}

// request writes an entry, or verifies the leadership if it is empty.
func (s *server) request(entry []byte) error {
	if len(entry) == 0 {
		return s.VerifyLeader().Error()
	}
	return s.Apply(entry, patience).Error()
}

// load returns the requests per second and the median latency in microseconds, or an error if the
// leader was lost.
func (s *server) load(c contest) (float64, float64, error) {
	entry, times := slices.Repeat([]byte{7}, c.bytes), make([]float64, c.requests)
	failures := make([]error, c.clients)
	var clients sync.WaitGroup
	var started atomic.Int64
	var lastBegin time.Time
	begin := time.Now()
	for client := range c.clients {
		clients.Go(func() {
			for failures[client] == nil {
				i, begin := int(started.Add(1)-1), time.Now()
				if i >= c.requests {
					return
				}
				if i == c.requests-1 {
					lastBegin = begin
				}
				failures[client] = s.request(entry)
				times[i] = time.Since(begin).Seconds() * 1e6
			}
		})
	}
	clients.Wait()
	rate := float64(c.requests) / time.Since(begin).Seconds()
	// When the clients stop, Raft sends only one append in each CommitTimeout, with any transport.
	if c.clients > raft.DefaultConfig().MaxAppendEntries {
		rate = float64(c.requests-c.clients) / lastBegin.Sub(begin).Seconds()
	}
	return rate, median(times), errors.Join(failures...)
}

// sendSnapshot returns the MiB per second, and the microseconds until a new server has a snapshot.
func (s *server) sendSnapshot(kind string, number int) (float64, float64) {
	check(s.Apply(nil, patience).Error())
	check(s.Snapshot().Error())
	address, end := spawn("follow", kind, strconv.Itoa(number))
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

// lead runs a contest, and prints its two figures. They are NaN if the leader has stepped down.
func lead(kind string, number int) {
	c := contests[number]
	s := start(kind, c)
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
		address, end := spawn("follow", kind, strconv.Itoa(number))
		defer end()
		s.add(address)
	}
	if c.clients == 0 {
		fmt.Println(s.sendSnapshot(kind, number))
	} else if rate, latency, err := s.load(c); err == nil {
		fmt.Println(rate, latency)
	} else {
		log.Printf("%s, %s: the leader was lost", c.name, kind)
		fmt.Println(math.NaN(), math.NaN())
	}
}

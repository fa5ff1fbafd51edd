// Three servers in one process replicate 100 entries. With --stay, they have admin servers and keep
// running.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
	"hawser/hashicorp"
)

var stay = flag.Bool("stay", false, "start admin servers, and keep running")

// counter is a state machine that counts entries.
type counter struct{ atomic.Int64 }

func (c *counter) Apply(*raft.Log) any                 { return c.Add(1) }
func (c *counter) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.New("no snapshots") }
func (c *counter) Restore(io.ReadCloser) error         { return errors.New("no snapshots") }

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func address(number int) string { return fmt.Sprintf("127.0.0.1:%d", 7400+number) }

func startServer(number int, machine raft.FSM) *raft.Raft {
	config, store, snapshots := raft.DefaultConfig(), raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	config.LocalID, config.LogLevel = raft.ServerID(address(number)), "OFF"
	options := hawser.Options{Cluster: "example"}
	if *stay {
		options = options.WithAdminAddress(address(100 + number)).WithAdminHTTPAddress(address(200 + number))
	}
	layer, err := hashicorp.ListenTCP(address(number), nil)
	check(err)
	transport, err := hashicorp.NewOver(&raft.NetworkTransportConfig{Stream: layer, MaxPool: 3}, options)
	check(err)
	server, err := transport.NewRaft(config, machine, store, store, snapshots)
	check(err)
	transport.Node().SetStatus("log in memory")
	return server
}

func main() {
	flag.Parse()
	var counters [3]counter
	var servers []*raft.Raft
	var members raft.Configuration
	for i := range counters {
		servers = append(servers, startServer(i+1, &counters[i]))
		members.Servers = append(members.Servers,
			raft.Server{ID: raft.ServerID(address(i + 1)), Address: raft.ServerAddress(address(i + 1))})
	}
	check(servers[0].BootstrapCluster(members).Error())
	<-servers[0].LeaderCh()
	for range 100 {
		check(servers[0].Apply([]byte("entry"), time.Second).Error())
	}
	for i := range counters {
		for counters[i].Load() < 100 { // The followers learn later than the leader what is committed.
			time.Sleep(time.Millisecond)
		}
		fmt.Printf("server %d has applied %d entries\n", i+1, counters[i].Load())
	}
	if *stay {
		fmt.Printf("status page: http://%s/\n", address(201))
		fmt.Printf("hawserctl --address=%s,%s,%s cluster\n", address(101), address(102), address(103))
		select {}
	}
}

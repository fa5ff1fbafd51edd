package hashicorp_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
	"hawser/hashicorp"
)

// counter is a state machine that counts entries.
type counter struct{ atomic.Int64 }

func (c *counter) Apply(*raft.Log) any                 { return c.Add(1) }
func (c *counter) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.New("no snapshots") }
func (c *counter) Restore(io.ReadCloser) error         { return errors.New("no snapshots") }

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// Three servers in one process replicate 100 entries.
func Example() {
	counters, servers, members := [3]counter{}, [3]*raft.Raft{}, raft.Configuration{}
	for i := range servers {
		address := fmt.Sprintf("127.0.0.1:%d", 7401+i)
		config, store, snapshots := raft.DefaultConfig(), raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		config.LocalID, config.LogLevel = raft.ServerID(address), "OFF"
		members.Servers = append(members.Servers, raft.Server{ID: config.LocalID, Address: raft.ServerAddress(address)})

		transport, err := hashicorp.New(address, hawser.Options{Cluster: "example"})
		check(err)
		servers[i], err = raft.NewRaft(config, &counters[i], store, store, snapshots, transport)
		check(err)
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
	// Output:
	// server 1 has applied 100 entries
	// server 2 has applied 100 entries
	// server 3 has applied 100 entries
}

// A server keeps its TCP transport, and has Hawser at another port of the same host.
func ExampleNewBeside() {
	tcp, err := raft.NewTCPTransport("127.0.0.1:8300", nil, 3, 10*time.Second, io.Discard)
	check(err)
	transport, err := hashicorp.NewBeside(tcp, func(address raft.ServerAddress) string {
		host, _, _ := net.SplitHostPort(string(address))
		return net.JoinHostPort(host, "8301")
	}, hawser.Options{Cluster: "example"})
	check(err)
	defer transport.Close()
}

// A server replaces its leader as soon as a majority has evidence that it has gone.
func ExampleTransport_Attach() {
	config := raft.DefaultConfig()
	config.LocalID = "first"
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()

	options := hawser.Options{Cluster: "example", More: map[string]string{"fast_election": "on"}}
	transport, err := hashicorp.New("127.0.0.1:8300", options)
	check(err)
	server, err := raft.NewRaft(config, &counter{}, store, store, snapshots, transport)
	check(err)
	check(transport.Attach(server, config))

	check(server.Shutdown().Error())
}

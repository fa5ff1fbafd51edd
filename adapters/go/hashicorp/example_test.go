package hashicorp_test

import (
	"errors"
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

// A server keeps its port. examples/three_servers is a complete program.
func ExampleNewOver() {
	config := raft.DefaultConfig()
	config.LocalID = "first"
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	layer, err := hashicorp.ListenTCP("127.0.0.1:8300", nil)
	check(err)

	network := &raft.NetworkTransportConfig{Stream: layer, MaxPool: 3, Timeout: 10 * time.Second}
	transport, err := hashicorp.NewOver(network, hawser.Options{Cluster: "example"})
	check(err)
	server, err := transport.NewRaft(config, &counter{}, store, store, snapshots)
	check(err)

	check(server.Shutdown().Error())
}

// A server has a port of Hawser's own.
func ExampleNew() {
	config := raft.DefaultConfig()
	config.LocalID = "first"
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()

	transport, err := hashicorp.New("127.0.0.1:8300", hawser.Options{Cluster: "example"})
	check(err)
	server, err := transport.NewRaft(config, &counter{}, store, store, snapshots)
	check(err)

	check(server.Shutdown().Error())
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
func ExampleTransport_NewRaft() {
	config := raft.DefaultConfig()
	config.LocalID = "first"
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()

	layer, err := hashicorp.ListenTCP("127.0.0.1:8300", nil)
	check(err)
	network := &raft.NetworkTransportConfig{Stream: layer, MaxPool: 3, Timeout: 10 * time.Second}

	options := hawser.Options{Cluster: "example"}.WithFastElection(hawser.FastElectionOn)
	transport, err := hashicorp.NewOver(network, options)
	check(err)
	server, err := transport.NewRaft(config, &counter{}, store, store, snapshots)
	check(err)

	check(server.Shutdown().Error())
}

// A leader reads its state machine after a majority has confirmed its leadership.
func ExampleTransport_ReadBarrier() {
	read := func(transport *hashicorp.Transport, machine *counter) (int64, error) {
		if err := transport.ReadBarrier(time.Second); err != nil {
			return 0, err // For example raft.ErrNotLeader.
		}
		return machine.Load(), nil
	}
	_ = read
}

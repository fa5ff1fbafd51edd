package raft_test

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
	"hawser/hashicorp"
)

// Each test runs in a network namespace of its own, where all ports are free.
var lastPort atomic.Int32

// The time after which the transport in memory ends a call. The tests depend on it.
const timeout = 500 * time.Millisecond

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func init() {
	raft.NewRealTransport = func() raft.Transport {
		address := fmt.Sprint("127.0.0.1:", 7000+lastPort.Add(1))
		if os.Getenv("TRANSPORT") == "tcp" {
			return must(raft.NewTCPTransport(address, nil, 3, timeout, io.Discard))
		}
		transport := must(hashicorp.New(address, hawser.Options{Cluster: "test", Logger: slog.New(slog.DiscardHandler)}))
		transport.Timeout = timeout
		return transport
	}
}

package hashicorp

import (
	"errors"

	"github.com/hashicorp/raft"

	"hawser"
)

// NewBeside creates a transport with which a running cluster moves to a port of Hawser's own, or back,
// one server after the other. NewOver needs no other port.
//
// The transport uses Hawser for the servers that are connected with it, and old for the others.
// Closing the transport closes old.
//
// resolve gets an address of Raft's configuration, and returns the address of that server's Hawser,
// whether the server has one yet or not. If it returns the same address, old is not used for the
// server. resolve is called for each request, on any goroutine.
//
// NewBeside refuses the option fast_election, because a leader can keep its lease over old.
//
// A live cluster migrates in three steps:
//
//  1. Restart each server in turn with NewBeside. Given the address of a Hawser, resolve must return
//     it unchanged.
//  2. Call AddNonvoter for each server, with its id and the address of its Hawser. That changes only
//     the address: a voter stays a voter.
//  3. Restart each server in turn with New at that address. Only then can you use fast_election and
//     lease reads.
func NewBeside(old raft.Transport, resolve func(raft.ServerAddress) string,
	options hawser.Options) (*Transport, error) {
	if hasFastElection(options.More) {
		return nil, errors.New("hawser: remove the option fast_election until the server uses New; " +
			"a leader can keep its lease over the old transport")
	}
	t, err := New(resolve(old.LocalAddr()), options)
	if err != nil {
		return nil, err
	}
	t.beside = &beside{old: old, resolve: resolve}
	go t.forwardOldRequests()
	return t, nil
}

// beside is the transport for the servers without Hawser.
type beside struct {
	old     raft.Transport
	resolve func(raft.ServerAddress) string
}

// hasSecondPort returns true if NewBeside has created the transport.
func (t *Transport) hasSecondPort() bool { return t.beside != nil && t.layer == nil }

// closeStreams closes the connections of the old transport. b can be nil.
func (b *beside) closeStreams() {
	if b == nil {
		return
	}
	if old, ok := b.old.(interface{ CloseStreams() }); ok {
		old.CloseStreams()
	}
}

func (b *beside) close() error {
	if old, ok := b.old.(raft.WithClose); ok {
		return old.Close()
	}
	return nil
}

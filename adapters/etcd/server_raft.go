package rafthttp

// Finds the Raft of an etcd server. The interface Raft is not enough for fast elections: it shows
// neither the voters nor the log, and Process ignores the message that starts a pre-vote.
//
// This file therefore reads unexported fields of EtcdServer, and calls their public methods. If they
// are missing, as in another program that uses rafthttp, the transport refuses to start with
// fast_election.

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"
	"unsafe"

	"go.etcd.io/etcd/raft"
)

// serverRaft is the Raft of an etcd server, with its settings. Any goroutine may use it.
type serverRaft struct {
	raft.Node
	storage       *raft.MemoryStorage
	server        Raft
	tick          time.Duration
	electionTicks int
}

// waitingRequests has the requests to an etcd server whose clients wait for the result.
type waitingRequests interface {
	IsRegistered(id uint64) bool
}

// raftOf returns the Raft of an *etcdserver.EtcdServer, or why it cannot have fast elections.
func raftOf(server Raft) (*serverRaft, error) {
	var (
		r       = serverRaft{server: server}
		preVote bool
		tickMs  uint
	)
	for _, err := range []error{
		readField(server, "r.Node", &r.Node),
		readField(server, "r.raftStorage", &r.storage),
		readField(server, "w", new(waitingRequests)),
		readField(server, "Cfg.ElectionTicks", &r.electionTicks),
		readField(server, "Cfg.TickMs", &tickMs),
		readField(server, "Cfg.PreVote", &preVote),
	} {
		if err != nil {
			return nil, fmt.Errorf("hawser: fast_election needs the server of etcd 3.4 to 3.7: %w", err)
		}
	}
	if r.Node == nil || r.storage == nil || tickMs == 0 {
		return nil, errors.New("hawser: fast_election needs a Raft that starts before its transport")
	}
	if !preVote {
		return nil, errors.New("hawser: fast_election needs pre-vote; start etcd with --pre-vote")
	}
	r.tick = time.Duration(tickMs) * time.Millisecond
	return &r, nil
}

// readField copies a field, which may be unexported. The names in `path` are separated by dots.
func readField[T any](object any, path string, out *T) error {
	wanted := reflect.TypeOf(out).Elem()
	missing := fmt.Errorf("%T has no field %s of type %v", object, path, wanted)
	value := reflect.ValueOf(object)
	for _, name := range strings.Split(path, ".") {
		if value = reflect.Indirect(value); value.Kind() != reflect.Struct {
			return missing
		}
		value = value.FieldByName(name)
	}
	if !value.CanAddr() || !value.Type().AssignableTo(wanted) {
		return missing
	}
	readable := reflect.NewAt(value.Type(), unsafe.Pointer(value.UnsafeAddr()))
	reflect.ValueOf(out).Elem().Set(readable.Elem())
	return nil
}

// isAwaited returns true if a client of this server waits for the request with an id. The server
// sets its field after the start of the transport, but before Raft sends anything.
func (r *serverRaft) isAwaited(id uint64) bool {
	var waiting waitingRequests
	return readField(r.server, "w", &waiting) == nil && waiting != nil && waiting.IsRegistered(id)
}

// hasEnded returns true if the Raft has stopped for good.
func (r *serverRaft) hasEnded() bool { return r.Status().ID == raft.None }

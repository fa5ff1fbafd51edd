package rafthttp

// Finds the Raft of an etcd server. The interface Raft is not enough for fast elections: it shows
// neither the voters nor the log, and Process ignores the message that starts a pre-vote.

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
	tick          time.Duration
	electionTicks int
}

// raftOf returns the Raft of an *etcdserver.EtcdServer, or why it cannot have fast elections.
func raftOf(server Raft) (*serverRaft, error) {
	var (
		r       serverRaft
		preVote bool
		tickMs  uint
	)
	for _, err := range []error{
		readField(server, "r.Node", &r.Node),
		readField(server, "r.raftStorage", &r.storage),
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
	if !value.CanAddr() || value.Type() != wanted {
		return missing
	}
	*out = *(*T)(unsafe.Pointer(value.UnsafeAddr()))
	return nil
}

// hasEnded returns true if the Raft has stopped for good.
func (r *serverRaft) hasEnded() bool { return r.Status().ID == raft.None }

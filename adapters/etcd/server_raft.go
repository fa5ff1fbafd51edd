package rafthttp

// Finds the Raft of an etcd server. The interface Raft is not enough for fast elections: it shows
// neither the voters nor the log nor the writes of clients, and Process ignores the message that
// starts a pre-vote.
//
// This file therefore reads unexported fields of EtcdServer, calls their public methods, and wraps
// the field with the Raft. If they are missing, as in another program that uses rafthttp, the
// transport refuses to start with fast_election.

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"
	"time"
	"unsafe"

	"go.etcd.io/etcd/raft"
)

// raftField is the field of EtcdServer that has its raft.Node.
const raftField = "r.Node"

// etcdServer has the methods of *etcdserver.EtcdServer that fast elections need.
type etcdServer interface {
	Raft
	// AppliedIndex and Term describe the last entry that the server has applied.
	AppliedIndex() uint64
	Term() uint64
	// FailLostRequest gives the client of a request, if it still waits, the error that it would get
	// after etcd's timeout. overlay.py adds this method.
	FailLostRequest(id uint64)
}

// serverRaft is the Raft of an etcd server, with its settings. Any goroutine may use it.
type serverRaft struct {
	raft.Node
	storage       *raft.MemoryStorage
	server        etcdServer
	tick          time.Duration
	electionTicks int
	transferBegan atomic.Pointer[time.Time] // Of the last transfer of the leadership, or nil.
}

// raftOf returns the Raft of an *etcdserver.EtcdServer, or why it cannot have fast elections.
func raftOf(server Raft) (*serverRaft, error) {
	var (
		r       serverRaft
		preVote bool
		tickMs  uint
	)
	for _, err := range []error{
		readField(server, raftField, &r.Node),
		readField(server, "r.raftStorage", &r.storage),
		readField(server, "Cfg.ElectionTicks", &r.electionTicks),
		readField(server, "Cfg.TickMs", &tickMs),
		readField(server, "Cfg.PreVote", &preVote),
	} {
		if err != nil {
			return nil, fmt.Errorf("hawser: fast_election needs the server of etcd 3.4 to 3.7: %w", err)
		}
	}
	if r.server, _ = server.(etcdServer); r.server == nil {
		return nil, errors.New("hawser: fast_election needs an overlay from this version's overlay.py")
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

// nodeOf returns the raft.Node of an etcd server, or nil for another program.
func nodeOf(server Raft) raft.Node {
	field, err := fieldOf[raft.Node](server, raftField)
	if err != nil {
		return nil
	}
	return *field
}

// fieldOf returns a field, which may be unexported. The names in `path` are separated by dots.
func fieldOf[T any](object any, path string) (*T, error) {
	wanted := reflect.TypeOf((*T)(nil)).Elem()
	missing := fmt.Errorf("%T has no field %s of type %v", object, path, wanted)
	value := reflect.ValueOf(object)
	for _, name := range strings.Split(path, ".") {
		if value = reflect.Indirect(value); value.Kind() != reflect.Struct {
			return nil, missing
		}
		value = value.FieldByName(name)
	}
	if !value.CanAddr() || value.Type() != wanted {
		return nil, missing
	}
	return (*T)(unsafe.Pointer(value.UnsafeAddr())), nil
}

// readField copies the result of fieldOf.
func readField[T any](object any, path string, out *T) error {
	field, err := fieldOf[T](object, path)
	if err == nil {
		*out = *field
	}
	return err
}

// divertedRaft is what the server has in place of its raft.Node.
type divertedRaft struct {
	*serverRaft
	propose func(context.Context, []byte) error
}

func (d divertedRaft) Propose(ctx context.Context, data []byte) error { return d.propose(ctx, data) }

// divertWrites makes the server call `propose` in place of Raft's Propose. The server must not run
// yet.
func (r *serverRaft) divertWrites(propose func(context.Context, []byte) error) error {
	field, err := fieldOf[raft.Node](r.server, raftField)
	if err == nil {
		*field = divertedRaft{r, propose}
	}
	return err
}

// TransferLeadership records when a transfer begins, and passes the call to Raft.
func (r *serverRaft) TransferLeadership(ctx context.Context, leader, successor uint64) {
	now := time.Now()
	r.transferBegan.Store(&now)
	r.Node.TransferLeadership(ctx, leader, successor)
}

// hasBegunTransferWithin returns true if the last transfer of the leadership is that recent.
func (r *serverRaft) hasBegunTransferWithin(age time.Duration) bool {
	began := r.transferBegan.Load()
	return began != nil && time.Since(*began) < age
}

// isTransferring returns true if Raft drops proposals, because it transfers its leadership.
func (r *serverRaft) isTransferring() bool {
	// Status is too slow for each write. Raft gives up a transfer after one election timeout.
	return r.hasBegunTransferWithin(4*time.Duration(r.electionTicks)*r.tick) &&
		r.Status().LeadTransferee != raft.None
}

// hasEnded returns true if the Raft has stopped for good.
func (r *serverRaft) hasEnded() bool { return r.Status().ID == raft.None }

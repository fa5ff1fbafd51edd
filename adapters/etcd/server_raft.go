package rafthttp

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/raft"

	"go.uber.org/zap"
)

// Server is what the adapter needs of *etcdserver.EtcdServer, to which overlay.py adds the last five
// methods. The interface Raft shows neither the voters nor the log nor the writes of clients, and its
// Process ignores the message that starts a pre-vote.
type Server interface {
	Raft
	// AppliedIndex and Term describe the last entry that the server has applied.
	AppliedIndex() uint64
	Term() uint64
	RaftSetup() RaftSetup
	// UseFastElection gives the server a replacement for its Raft, and protects the leases of its
	// clients. The server must not run yet.
	UseFastElection(raft.Node, *zap.Logger)
	// FailLostRequest gives the client of a request, if it still waits, the error that it would get
	// after etcd's timeout.
	FailLostRequest(id uint64)
	// AlarmText describes the active alarms of the cluster, and is empty if there are none.
	AlarmText() string
	// NextLeader returns a channel that is closed when the server learns of a new leader.
	NextLeader() <-chan struct{}
}

// RaftSetup is the Raft of a Server, with its settings.
type RaftSetup struct {
	raft.Node
	Storage                    *raft.MemoryStorage
	Heartbeat, ElectionTimeout time.Duration
	PreVote                    bool
}

// serverRaft is the Raft of a Server that has fast elections. Any goroutine may use it.
type serverRaft struct {
	RaftSetup
	server        Server
	transferBegan atomic.Pointer[time.Time] // Of the last transfer of the leadership, or nil.
}

// raftOf returns the Raft of a Server, or why a program cannot have fast elections.
func raftOf(program Raft) (*serverRaft, error) {
	server, ok := program.(Server)
	if !ok {
		return nil, fmt.Errorf("hawser: fast_election needs etcd's server, with an overlay from this "+
			"version's overlay.py, but the Raft is a %T", program)
	}
	r := &serverRaft{RaftSetup: server.RaftSetup(), server: server}
	if !r.PreVote {
		return nil, errors.New("hawser: fast_election needs pre-vote; start etcd with --pre-vote")
	}
	return r, nil
}

// divertedRaft is what the server has in place of its raft.Node.
type divertedRaft struct {
	*serverRaft
	*leadership
	writes *ownWrites
}

func (d divertedRaft) Propose(ctx context.Context, data []byte) error {
	return d.writes.propose(ctx, data)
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
	return r.hasBegunTransferWithin(4*r.ElectionTimeout) && r.Status().LeadTransferee != raft.None
}

// hasEnded returns true if the Raft has stopped for good.
func (r *serverRaft) hasEnded() bool { return r.Status().ID == raft.None }

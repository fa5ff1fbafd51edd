package hashicorp

// The Raft of a transport.

import (
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// attachTime is how long after raft.NewRaft a server with fast_election follows a leader,
	// although its transport lacks the Raft.
	attachTime = time.Second
	// attachReminderTime is the interval at which that lack is logged.
	attachReminderTime = time.Minute
)

var (
	errNotAttached = errors.New("hawser: fast_election is set, but the transport lacks its Raft; " +
		"use Transport.NewRaft instead of raft.NewRaft")
	errAttached = errors.New("hawser: the transport already has a Raft")
)

// NewRaft is raft.NewRaft for a Raft that uses this transport. The transport then knows the servers
// of the configuration at all times, and fast_election and the read barriers work. The vote of
// the server waits for one LeaderLeaseTimeout after New and after a heartbeat, unless the leader is
// lost or transfers its leadership.
//
// With fast_election, NewRaft returns an error if config disables the pre-vote, or if the option
// peer_suspect_ms is less than 1.2 times its LeaderLeaseTimeout. Raft's Shutdown closes the transport
// at once. A follower gives up a silent leader no earlier than peer_suspect_ms after its last
// response, which a slow disk delays. It takes no part while it receives a snapshot from a silent
// leader, so that the snapshot can continue. If the leader returns just as a majority has reported
// its loss, the campaign can fail and still end the leader's term. Raft's timers then decide.
//
// The tests check fast elections with hashicorp/raft 1.7.3 and 1.8.0.
func (t *Transport) NewRaft(config *raft.Config, fsm raft.FSM, logs raft.LogStore,
	stable raft.StableStore, snapshots raft.SnapshotStore) (*raft.Raft, error) {
	return t.NewRaftWith(config, fsm, logs, stable, snapshots, t)
}

// NewRaftWith is NewRaft for a program that wraps the transport. Raft uses the wrapper, which must make
// and receive all requests through this transport. With fast_election, it must have RequestPreVote.
func (t *Transport) NewRaftWith(config *raft.Config, fsm raft.FSM, logs raft.LogStore,
	stable raft.StableStore, snapshots raft.SnapshotStore, wrapper raft.Transport) (*raft.Raft, error) {
	if _, hasPreVote := wrapper.(raft.WithPreVote); t.elections != nil && !hasPreVote {
		return nil, errors.New("hawser: fast_election needs Raft's pre-vote; add RequestPreVote to the wrapper")
	}
	if t.raft.Load() != nil {
		return nil, errAttached
	}
	if err := t.checkConfig(config); err != nil {
		return nil, err
	}
	t.lease.start(config.LeaderLeaseTimeout)
	t.own.Store(&ownServer{id: config.LocalID, promise: config.LeaderLeaseTimeout, isWrapped: wrapper != t})
	r, err := raft.NewRaft(config, fsm, logs, stable, snapshots, wrapper)
	if err != nil {
		return nil, err
	}
	attached := &attachedRaft{Raft: r, id: config.LocalID, protocol: config.ProtocolVersion,
		leaseTimeout: config.LeaderLeaseTimeout}
	if !t.raft.CompareAndSwap(nil, attached) {
		r.Shutdown()
		return nil, errAttached
	}
	go t.watch(attached)
	go t.confirmations.requestHeartbeats(attached)
	return r, nil
}

// checkConfig returns an error if config is not safe with the option fast_election. ReloadConfig
// can change neither the pre-vote nor the lease.
func (t *Transport) checkConfig(config *raft.Config) error {
	if t.elections == nil {
		return nil
	}
	if config.PreVoteDisabled {
		return errors.New("hawser: fast_election needs Raft's pre-vote; remove PreVoteDisabled")
	}
	if _, err := t.node.CheckFastElection(config.LeaderLeaseTimeout); err != nil {
		return fmt.Errorf("%w (the lease is LeaderLeaseTimeout)", err)
	}
	return nil
}

// hasFastElection returns true if options set fast_election. hawser.New checks the value.
func hasFastElection(options map[string]string) bool {
	for name, value := range options {
		if strings.TrimSpace(name) == "fast_election" && strings.TrimSpace(value) != "off" {
			return true
		}
	}
	return false
}

// lacksAttach returns true if fast_election is set and the transport has no Raft. Such a server must
// not lead, because the others could replace it within its lease. A transport cannot make
// raft.NewRaft fail.
func (t *Transport) lacksAttach() bool { return t.elections != nil && t.raft.Load() == nil }

// demandAttach logs an error repeatedly, until the transport has a Raft or until Close. The server then
// follows no leader either, so that a rolling change of the option fails at its first server.
func (t *Transport) demandAttach() {
	for wait := attachTime; ; wait = attachReminderTime {
		select {
		case <-time.After(wait):
		case <-t.open.Done():
			return
		}
		if !t.lacksAttach() {
			return
		}
		t.elections.isAttachLate.Store(true)
		t.log(slog.LevelError, "the server neither leads nor follows",
			"error", errNotAttached, "component", "hawser")
	}
}

// watch follows the role and the configuration of the Raft, until its Shutdown or until Close.
func (t *Transport) watch(r *attachedRaft) {
	changes := make(chan raft.Observation, 1)
	observer := raft.NewObserver(changes, false, nil)
	r.RegisterObserver(observer)
	defer r.DeregisterObserver(observer)
	for r.State() != raft.Shutdown {
		t.elections.onRaftChange(r)
		t.members.wake()
		t.confirmations.wake()
		select {
		case <-changes:
		case <-t.open.Done():
			return
		}
	}
	t.confirmations.wake()
	// Raft closes its transport only after its last request. The other voters would wait for a
	// request to a server that is down.
	if t.elections != nil {
		_ = t.Close()
	}
}

// attachedRaft is the Raft of a transport. Of its own methods, only barrier waits for Raft's main loop.
type attachedRaft struct {
	*raft.Raft
	id           raft.ServerID
	protocol     raft.ProtocolVersion
	leaseTimeout time.Duration
	appliedTerm  atomic.Uint64 // The state machine has an entry of this term.
}

// header returns the header of a request that no server has sent.
func (r *attachedRaft) header() raft.RPCHeader { return raft.RPCHeader{ProtocolVersion: r.protocol} }

// lastEntry returns the end of the log, which can be in a snapshot.
func (r *attachedRaft) lastEntry() (term, index uint64) {
	stats := r.Stats()
	number := func(name string) uint64 {
		value, _ := strconv.ParseUint(stats[name], 10, 64) // With 0, this voter campaigns last.
		return value
	}
	if number("last_snapshot_index") > number("last_log_index") {
		return number("last_snapshot_term"), number("last_snapshot_index")
	}
	return number("last_log_term"), number("last_log_index")
}

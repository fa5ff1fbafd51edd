package hashicorp

// What the option fast_election needs from the Raft of a transport.

import (
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// attachTime is how long after raft.NewRaft a server follows a leader without Attach.
	attachTime = time.Second
	// attachReminderTime is the interval at which a missing call of Attach is logged.
	attachReminderTime = time.Minute
	// votersTime is the interval at which the configuration is read. Raft notifies only the
	// observers of a leader about its changes.
	votersTime = 100 * time.Millisecond
)

var errNotAttached = errors.New("hawser: fast_election is set, but Raft's lease and pre-vote are " +
	"not checked; call Transport.Attach after raft.NewRaft")

// Attach gives the transport its Raft, which the option fast_election needs. Call it once, directly
// after raft.NewRaft, with the same config. Until then, the requests of that Raft fail, and after a
// second also those of its leader; the server logs the reason every minute. Without the option,
// Attach does nothing.
//
// Attach returns an error if config disables the pre-vote, or if the option peer_suspect_ms is less
// than 1.2 times its LeaderLeaseTimeout. Shut the Raft down in that case. With the option and a
// successful Attach, Raft's Shutdown closes the transport at once.
//
// A follower gives up a silent leader no earlier than 1.2 leases after its last response, which a
// slow disk delays. It takes no part while it receives a snapshot from a silent leader, so that the
// snapshot can continue. If the leader returns just as a majority has reported its loss, the campaign
// can fail and still end the leader's term. Raft's timers then decide.
//
// The tests check fast elections with hashicorp/raft 1.7.3 and 1.8.0.
func (t *Transport) Attach(r *raft.Raft, config *raft.Config) error {
	switch {
	case t.elections == nil:
		return nil
	case r == nil || config == nil:
		return errors.New("hawser: Attach needs the result of raft.NewRaft and its config")
	case config.PreVoteDisabled:
		return errors.New("hawser: fast_election needs Raft's pre-vote; remove PreVoteDisabled")
	}
	// ReloadConfig can change neither the pre-vote nor the lease.
	if _, err := t.node.CheckFastElection(config.LeaderLeaseTimeout); err != nil {
		return fmt.Errorf("%w (the lease is LeaderLeaseTimeout)", err)
	}
	attached := &attachedRaft{
		Raft:     r,
		id:       config.LocalID,
		protocol: config.ProtocolVersion,
		lease:    config.LeaderLeaseTimeout,
	}
	if !t.raft.CompareAndSwap(nil, attached) {
		return errors.New("hawser: Attach was already called")
	}
	go t.watch(attached)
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

// lacksAttach returns true if fast_election is set and Attach has not succeeded. Such a server must
// not lead, because the others could replace it within its lease. A transport cannot make
// raft.NewRaft fail.
func (t *Transport) lacksAttach() bool { return t.elections != nil && t.raft.Load() == nil }

// demandAttach logs an error repeatedly, until Attach has succeeded or until Close. The server then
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
	ticker := time.NewTicker(votersTime)
	defer ticker.Stop()
	mesh := voterMesh{transport: t}
	for r.State() != raft.Shutdown {
		t.elections.setNodes(mesh.connect(r))
		select {
		case <-changes:
		case <-ticker.C:
		case <-t.open.Done():
			return
		}
	}
	// Raft closes its transport only after its last request. The other voters would wait for a
	// request to a server that is down.
	_ = t.Close()
}

// attachedRaft has the arguments of Attach. None of its own methods waits for Raft's main loop.
type attachedRaft struct {
	*raft.Raft
	id       raft.ServerID
	protocol raft.ProtocolVersion
	lease    time.Duration
}

// voters returns the voters of the latest configuration, or nil if this server is none of them.
func (r *attachedRaft) voters() []raft.Server {
	var voters []raft.Server
	isVoter := false
	for _, server := range r.GetConfiguration().Configuration().Servers {
		if server.Suffrage == raft.Voter {
			voters = append(voters, server)
			isVoter = isVoter || server.ID == r.id
		}
	}
	if !isVoter {
		return nil
	}
	return voters
}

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

package hashicorp

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

// longLease outlasts a test.
const longLease = 5 * time.Minute

// logText collects the lines of a logger.
type logText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logText) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *logText) await(t *testing.T, text string) {
	t.Helper()
	until(t, "the log has "+text, func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return strings.Contains(l.text.String(), text)
	})
}

// voter is a server with fast_election, whose own timers never start an election.
type voter struct {
	*raft.Raft
	transport *Transport
	config    *raft.Config
	store     *slowStore
	log       logText
}

func idOf(t *Transport) raft.ServerID { return raft.ServerID(t.address) }

// newVoter returns a voter without a Raft.
func newVoter(t *testing.T, lease time.Duration) *voter {
	return newVoterWith(t, lease, func(options hawser.Options) *Transport {
		transport, err := New("127.0.0.1:0", options)
		must(t, err)
		return transport
	})
}

func newVoterWith(t *testing.T, lease time.Duration, create func(hawser.Options) *Transport) *voter {
	v := &voter{config: raft.DefaultConfig(), store: &slowStore{InmemStore: raft.NewInmemStore()}}
	suspect := fmt.Sprint("peer_suspect_ms=", lease.Milliseconds()*6/5)
	options := testOptions(t, "fast_election=on", suspect)
	options.Logger = slog.New(slog.NewTextHandler(&v.log, nil))
	v.transport = create(options)
	v.transport.Timeout = longLease
	t.Cleanup(func() { v.transport.Close() })
	v.config.LocalID = idOf(v.transport)
	v.config.LogLevel = "OFF"
	v.config.LeaderLeaseTimeout = lease
	v.config.HeartbeatTimeout = time.Hour
	v.config.ElectionTimeout = time.Hour
	return v
}

// watchedTransport passes the requests on like a program that reads them.
type watchedTransport struct {
	*Transport
	requests chan raft.RPC
}

func (w watchedTransport) Consumer() <-chan raft.RPC { return w.requests }

// watched returns a transport that accepts only the types of requests that Raft sends.
func watched(t *testing.T, transport *Transport) raft.Transport {
	w := watchedTransport{transport, make(chan raft.RPC, consumerRequestsMax)}
	go func() {
		for {
			select {
			case rpc := <-transport.Consumer():
				if _, ok := rpc.Command.(raft.WithRPCHeader); !ok {
					t.Errorf("the consumer gets a %T", rpc.Command)
				}
				w.requests <- rpc
			case <-transport.open.Done():
				return
			}
		}
	}()
	return w
}

// bootstrap stores a configuration in term 1.
func (v *voter) bootstrap(t *testing.T, members ...*Transport) raft.SnapshotStore {
	var founders raft.Configuration
	for _, member := range members {
		server := raft.Server{ID: idOf(member), Address: member.LocalAddr()}
		founders.Servers = append(founders.Servers, server)
	}
	snapshots := raft.NewInmemSnapshotStore()
	must(t, raft.BootstrapCluster(v.config, v.store, v.store, snapshots, v.transport, founders))
	return snapshots
}

// startRaft starts a Raft in term 1, with raft.NewRaft.
func (v *voter) startRaft(t *testing.T, members ...*Transport) {
	snapshots := v.bootstrap(t, members...)
	var err error
	transport := watched(t, v.transport)
	v.Raft, err = raft.NewRaft(v.config, &raft.MockFSM{}, v.store, v.store, snapshots, transport)
	must(t, err)
	t.Cleanup(func() { must(t, v.Shutdown().Error()) })
}

// start is create for a wrapped transport, whose votes wait for no lease.
func (v *voter) start(t *testing.T, members ...*Transport) {
	var err error
	v.Raft, err = v.transport.NewRaftWith(
		v.config, &raft.MockFSM{}, v.store, v.store, v.bootstrap(t, members...), watched(t, v.transport))
	must(t, err)
	t.Cleanup(func() { must(t, v.Shutdown().Error()) })
	v.transport.lease.start(0)
	v.awaitRoutes(t, members...)
}

// create starts a Raft in term 1, with Transport.NewRaft.
func (v *voter) create(t *testing.T, members ...*Transport) {
	var err error
	v.Raft, err = v.transport.NewRaft(v.config, &raft.MockFSM{}, v.store, v.store, v.bootstrap(t, members...))
	must(t, err)
	t.Cleanup(func() { must(t, v.Shutdown().Error()) })
	v.awaitRoutes(t, members...)
}

func (v *voter) awaitRoutes(t *testing.T, members ...*Transport) {
	for _, member := range members {
		until(t, "the voters are connected", func() bool {
			return member == v.transport || v.transport.routes.hasRouteTo(member.nodeID)
		})
	}
}

func expectErrorWith(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("the error is %v, which lacks %q", err, text)
	}
}

func TestFastElectionIsRefusedBesideOldTransport(t *testing.T) {
	_, old := raft.NewInmemTransport("")
	resolve := func(raft.ServerAddress) string { return "127.0.0.1:0" }
	_, err := NewBeside(old, resolve, testOptions(t, "fast_election=on"))
	expectErrorWith(t, err, "old transport")
}

func TestFastElectionWithPlainNewRaftNeitherLeadsNorFollows(t *testing.T) {
	t.Parallel()
	const reason = "use Transport.NewRaft"
	v, other := newVoter(t, longLease), newVoter(t, longLease)
	v.startRaft(t, v.transport, other.transport)
	other.start(t, v.transport, other.transport)
	request := &raft.RequestVoteRequest{RPCHeader: headerFrom(v.transport), Term: 2}
	err := v.transport.RequestVote("", other.transport.LocalAddr(), request, &raft.RequestVoteResponse{})
	expectErrorWith(t, err, reason)
	expectErrorWith(t, other.appendFrom(v.transport), reason)
	v.log.await(t, reason)
	expectErrorWith(t, v.appendFrom(other.transport), reason)
}

// expectSuccessor checks that one of two followers wins term 3 after the fault that lose causes. On
// a machine that stalls, both can campaign. Only timers would end that, so lose is called again.
func expectSuccessor(t *testing.T, evidence string, lose func() (a, b *voter)) {
	for range 5 {
		a, b := lose()
		isSplit := false
		until(t, "the election has ended", func() bool {
			isSplit = a.State() == raft.Candidate && b.State() == raft.Candidate
			return isSplit || a.Leader() == b.transport.LocalAddr() ||
				b.Leader() == a.transport.LocalAddr()
		})
		if isSplit {
			continue
		}
		for _, v := range []*voter{a, b} {
			v.log.await(t, "evidence: "+evidence)
			if term := v.CurrentTerm(); term != 3 {
				t.Errorf("the term is %d", term)
			}
			if v.State() == raft.Leader {
				v.log.await(t, v.transport.address+" is the new leader")
			}
		}
		return
	}
	t.Fatal("the votes are always split")
}

func newVoters(t *testing.T, lease time.Duration) (leader, a, b *voter) {
	leader, a, b = newVoter(t, lease), newVoter(t, lease), newVoter(t, lease)
	for _, v := range []*voter{leader, a, b} {
		v.create(t, leader.transport, a.transport, b.transport)
	}
	return leader, a, b
}

func TestFastElectionFollowsShutdownOfLeader(t *testing.T) {
	t.Parallel()
	expectSuccessor(t, "stopped", func() (a, b *voter) {
		leader, a, b := newVoters(t, longLease)
		leader.lead(t, a, b)
		// The election must not wait for a request to a server that never responds.
		mute := newTransport(t)
		must(t, leader.AddNonvoter(idOf(mute), mute.LocalAddr(), 0, patience).Error())
		receive(t, mute.Consumer())
		until(t, "both have the entry", func() bool { return a.LastIndex() == b.LastIndex() })
		leader.Shutdown()
		return a, b
	})
}

func TestFastElectionWaitsForSilenceIfRaftOutlivesTransport(t *testing.T) {
	t.Parallel()
	expectSuccessor(t, "silent", func() (a, b *voter) {
		leader, a, b := newVoters(t, 500*time.Millisecond)
		must(t, a.appendFrom(leader.transport))
		must(t, b.appendFrom(leader.transport))
		must(t, leader.transport.Close())
		return a, b
	})
}

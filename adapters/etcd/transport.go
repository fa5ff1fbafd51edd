// Package rafthttp lets etcd send its Raft messages and snapshots over Hawser.
//
// overlay.py adds these files to etcd's own package of this name, whose Transport they replace. etcd
// needs no other change and no configuration. Hawser's link passes the peer port (upgrade.go), and
// etcd's own transport serves the members to which there is no link (fallback.go).
//
// A member that was removed from the cluster shuts down when it connects to a member that knows this.
//
// Heartbeats overtake appends and snapshots on the link, but then wait behind the received messages
// that Raft has not taken yet. If large entries keep all cores busy, the event loop also waits for a
// thread, and a round of heartbeats can take some tens of milliseconds, as with etcd's own package.
package rafthttp

import (
	"context"
	"net/http"
	"sync"
	"time"

	"go.etcd.io/etcd/etcdserver/api/snap"
	stats "go.etcd.io/etcd/etcdserver/api/v2stats"
	"go.etcd.io/etcd/pkg/transport"
	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft/raftpb"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"hawser"
)

// The number of received messages that wait for Raft.
const queueLength = 4096

// Transport implements Transporter. The exported fields must be set before Start.
type Transport struct {
	Logger             *zap.Logger
	DialTimeout        time.Duration
	DialRetryFrequency rate.Limit // How often the address of a peer is requested. Default: 10/s.
	TLSInfo            transport.TLSInfo

	ID          types.ID
	URLs        types.URLs
	ClusterID   types.ID
	Raft        Raft
	Snapshotter *snap.Snapshotter
	ServerStats *stats.ServerStats
	LeaderStats *stats.LeaderStats
	ErrorC      chan error // Receives an error if this member was removed from the cluster.

	http       *httpTransport // etcd's own.
	upgrader   *http.Transport
	node       *hawser.Node
	hasPort    bool     // True if the node listens at a port of its own.
	hasRDMA    bool     // True if the node may use RDMA without such a port.
	advertised []string // The option advertised_addresses.
	directory  string   // Of arriving snapshots. Empty unless the transport has made it.
	limits     memberLimits
	memory     sharedMemory
	messages   receiveQueue // With fast_election, only its memory is used, for the voter's inputs.
	proposals  receiveQueue
	outbox     outbox
	committed  commitBound
	identity   *identity // nil without TLS
	client     *http.Client
	warnings   *warnings
	ctx        context.Context // Ends with Stop.
	cancel     context.CancelFunc
	running    sync.WaitGroup

	reconfigured chan struct{} // Ends a wait of followConfiguration.

	// These are nil without fast_election.
	voter     *voter
	writes    *ownWrites
	forwarded *forwardedWrites

	mu            sync.RWMutex
	peers         map[types.ID]*peer
	removed       map[types.ID]bool
	installations map[uint64]*installation // The last one, by sender.
	paused        bool
}

// Start creates the Hawser node of this member and starts to receive.
func (t *Transport) Start() error {
	roundTripper, err := NewRoundTripper(t.TLSInfo, t.DialTimeout)
	if err != nil {
		return err
	}
	if t.upgrader, err = newUpgrader(t.TLSInfo, t.DialTimeout); err != nil {
		return err
	}
	if err = t.startHTTP(); err != nil {
		return err
	}
	t.warnings = newWarnings(t.Logger)
	t.client = &http.Client{Transport: roundTripper, Timeout: 5 * time.Second}
	t.messages.init(&t.memory)
	t.proposals.init(&t.memory)
	t.reconfigured = make(chan struct{}, 1)
	t.outbox.filled = make(chan struct{}, 1)
	t.ctx, t.cancel = context.WithCancel(context.Background())
	if t.DialRetryFrequency == 0 {
		t.DialRetryFrequency = rate.Every(100 * time.Millisecond)
	}
	if err = t.open(); err != nil {
		t.cancel()
		if t.node != nil {
			t.node.Close()
		}
		t.releaseNode()
		return err
	}
	t.running.Add(3)
	go t.sendOutbox()
	if t.voter == nil {
		go t.process(&t.messages, t.Raft.Process)
		go t.process(&t.proposals, t.Raft.Process)
	} else {
		t.running.Add(1)
		go t.voter.run()
		go t.process(&t.proposals, t.forwarded.step)
		go t.writes.run()
	}
	if server, ok := t.Raft.(Server); ok {
		t.running.Add(1)
		go t.followConfiguration(server.RaftSetup().Node)
	}
	return nil
}

// open creates the node, and the state that its handlers use.
func (t *Transport) open() (err error) {
	// The handlers of the node wait for the lock.
	t.mu.Lock()
	defer t.mu.Unlock()
	t.installations = make(map[uint64]*installation)
	if err = t.createNode(); err != nil {
		return err
	}
	t.memory.limit = t.node.MemoryBytesMax()
	if err = t.prepareFastElection(); err != nil {
		return err
	}
	t.peers, t.removed = make(map[types.ID]*peer), make(map[types.ID]bool)
	return nil
}

// prepareFastElection does nothing without the option fast_election.
func (t *Transport) prepareFastElection() error {
	// etcd serves no reads from a lease. etcdserver/leases.go takes care of keep-alives.
	if on, err := t.node.CheckFastElection(0); !on {
		return err
	}
	r, err := raftOf(t.Raft)
	if err != nil {
		return err
	}
	if t.writes, err = newOwnWrites(t, r); err != nil {
		return err
	}
	t.voter, t.forwarded = newVoter(t, r), &forwardedWrites{transport: t, raft: r}
	r.server.UseFastElection(divertedRaft{r, t.writes}, t.warnings.Logger)
	return nil
}

// Stop closes all connections. Messages that were not sent yet are lost.
func (t *Transport) Stop() {
	t.mu.Lock()
	if t.peers == nil {
		t.mu.Unlock()
		return
	}
	t.peers = nil
	t.cancel()
	t.mu.Unlock()
	t.flush()
	if t.voter != nil && t.voter.raft.hasEnded() {
		t.node.Resign()
	}
	// The wait lets a leader that stops pass on its role.
	t.node.Shutdown(100 * time.Millisecond)
	t.http.Stop()
	t.running.Wait()
	t.releaseNode()
	t.client.CloseIdleConnections()
}

// Send sends messages to the members in their To fields. The bytes that they refer to must not change
// afterwards, because another goroutine copies them.
func (t *Transport) Send(msgs []message) {
	var isFilled, isFull bool
	var overHTTP []message
	var afterwards []func()
	t.mu.RLock()
	for i := range msgs {
		m := toHawser(&msgs[i])
		p := t.peers[types.ID(m.To)]
		if t.isCut(p) {
			continue
		}
		if !t.usesHawser(p) {
			overHTTP = append(overHTTP, msgs[i])
			continue
		}
		if !p.probe.admit(&m) {
			continue
		}
		switch p.offer(&m) {
		case offerBypassed:
			isFilled, isFull = true, t.outbox.add(&m)
		case offerActivated:
			t.running.Add(1)
			q := p.queueFor(&m)
			afterwards = append(afterwards, func() { go t.drainLarge(p, q) })
		case offerRefused:
			afterwards = append(afterwards, func() { t.reportUnsent(uint64(p.id)) })
			continue
		case offerRepeated:
			continue
		}
		if m.Type == uint32(raftpb.MsgApp) && !p.remote {
			t.ServerStats.SendAppendReq(encodedBytes(&msgs[i]))
		}
		p.sent.Add(float64(m.Size()))
	}
	t.mu.RUnlock()
	if isFull {
		t.flush()
	} else if isFilled {
		wake(t.outbox.filled)
	}
	t.http.Send(overHTTP)
	for _, step := range afterwards {
		step()
	}
}

// reportUnsent counts a message to a member that was not sent, and notifies Raft.
func (t *Transport) reportUnsent(id uint64) {
	sentFailures.WithLabelValues(types.ID(id).String()).Inc()
	t.reportUnreachable(id)
}

// reportUnreachable tells Raft that messages to a member were lost.
func (t *Transport) reportUnreachable(id uint64) {
	if p, _ := t.sender(id); p != nil {
		p.probe.end()
	}
	t.Raft.ReportUnreachable(id)
}

// AddPeer connects to a member of the cluster.
func (t *Transport) AddPeer(id types.ID, urls []string) {
	t.add(id, urls, false)
	t.http.AddPeer(id, urls)
}

// AddRemote connects to a member that is not yet known to be one, so that it can catch up.
func (t *Transport) AddRemote(id types.ID, urls []string) {
	t.add(id, urls, true)
	t.http.AddRemote(id, urls)
}

func (t *Transport) add(id types.ID, urls []string, remote bool) {
	parsed, err := types.NewURLs(urls)
	if err != nil {
		panic(err) // etcd checks the URLs before.
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.peers == nil {
		return
	}
	p, ok := t.peers[id]
	if !ok {
		p = t.newPeer(id)
		t.peers[id] = p
	}
	p.remote = p.remote && remote
	wake(t.reconfigured)
	if len(p.routes) > 0 {
		return
	}
	t.node.SetPeer(uint64(id)) // lookUp repeats this with addresses, and logs an error.
	t.setURLs(p, parsed)
}

// UpdatePeer changes the URLs of a member.
func (t *Transport) UpdatePeer(id types.ID, urls []string) {
	t.http.UpdatePeer(id, urls)
	parsed, err := types.NewURLs(urls)
	if err != nil {
		panic(err) // etcd checks the URLs before.
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if p, ok := t.peers[id]; ok {
		t.setURLs(p, parsed)
	}
}

// RemovePeer closes the connection to a member. If the member was removed from the cluster for good,
// it is told so.
func (t *Transport) RemovePeer(id types.ID) {
	t.flush() // The last append lets the member commit its removal.
	t.http.RemovePeer(id)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.remove(id)
}

// RemoveAllPeers closes the connections to all members.
func (t *Transport) RemoveAllPeers() {
	t.flush()
	t.http.RemoveAllPeers()
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, p := range t.peers {
		if !p.remote {
			t.remove(id)
		}
	}
}

// remove requires the lock.
func (t *Transport) remove(id types.ID) {
	p, ok := t.peers[id]
	if !ok {
		return
	}
	t.setURLs(p, nil)
	if p.snapshot != nil {
		p.snapshot.cancel()
	}
	delete(t.peers, id)
	fallbacks.DeleteLabelValues(t.ID.String(), id.String())
	t.disconnect(id)
	wake(t.reconfigured)
}

// disconnect closes the connection to a member. If the member was removed from the cluster for good,
// it is notified, now and whenever it connects. Requires the lock.
func (t *Transport) disconnect(id types.ID) {
	if t.Raft.IsIDRemoved(uint64(id)) && !t.removed[id] {
		t.removed[id] = true
		var ids []uint64
		for removed := range t.removed {
			ids = append(ids, uint64(removed))
		}
		t.node.SetRemoved(ids)
		if t.identity != nil {
			t.identity.forget(id)
		}
	}
	t.node.RemovePeer(uint64(id))
}

// isCut returns true if a test has cut off a member, which can be nil. Requires the lock.
func (t *Transport) isCut(p *peer) bool { return t.paused || (p != nil && p.cut) }

// Pause drops all messages until Resume. Only for tests.
func (t *Transport) Pause() { t.setPaused(true) }

// Resume ends Pause.
func (t *Transport) Resume() { t.setPaused(false) }

func (t *Transport) setPaused(paused bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.paused = paused
}

// CutPeer drops all messages to and from a member until MendPeer. Only for tests.
func (t *Transport) CutPeer(id types.ID) { t.setCut(id, true) }

// MendPeer ends CutPeer.
func (t *Transport) MendPeer(id types.ID) { t.setCut(id, false) }

func (t *Transport) setCut(id types.ID, cut bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p, ok := t.peers[id]; ok {
		p.cut = cut
	}
}

// Package rafthttp lets etcd send its Raft messages and snapshots over Hawser.
//
// It takes the place of etcd's own package of this name, with the same exported names, when etcd is
// built with the files of overlay.py. etcd needs no other change and no configuration: members find
// each other's Hawser through a request to the peer URLs that etcd already has (see lookup.go).
//
// Hawser listens at the hosts at which etcd listens for peers, and a unix socket counts as 127.0.0.1.
// A program that opens the peer listeners itself, without etcd's package embed, gets the IP addresses
// in the member's peer URLs. If these have only names, it needs listen_address in HAWSER_OPTIONS.
//
// A member that was removed from the cluster shuts down when it connects to a member that knows this.
//
// Heartbeats overtake appends and snapshots on the link, but then wait behind the received messages
// that Raft has not taken yet. If large entries keep all cores busy, the event loop also waits for a
// thread, and a round of heartbeats can take some tens of milliseconds, as with etcd's own package.
package rafthttp

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"go.etcd.io/etcd/etcdserver/api/snap"
	stats "go.etcd.io/etcd/etcdserver/api/v2stats"
	"go.etcd.io/etcd/pkg/transport"
	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"hawser"
)

const (
	// RaftPrefix is the path of the requests that Handler serves.
	RaftPrefix = "/raft"

	// The number of received messages that wait for Raft.
	queueLength = 4096
)

// ErrClusterIDMismatch is the response to a request from a member of another cluster.
var ErrClusterIDMismatch = errors.New("cluster ID mismatch")

var errMemberRemoved = errors.New("the member has been permanently removed from the cluster")

// Raft is the Raft of this member, which receives messages and reports.
type Raft interface {
	Process(ctx context.Context, m message) error
	IsIDRemoved(id uint64) bool
	ReportUnreachable(id uint64)
	ReportSnapshot(id uint64, status raft.SnapshotStatus)
}

// Transporter sends messages and snapshots to the other members. Messages to unknown members are
// ignored. Send and SendSnapshot do not block.
type Transporter interface {
	Start() error
	Handler() http.Handler
	Send(m []message)
	SendSnapshot(m outgoingSnapshot)
	AddRemote(id types.ID, urls []string)
	AddPeer(id types.ID, urls []string)
	RemovePeer(id types.ID)
	RemoveAllPeers()
	UpdatePeer(id types.ID, urls []string)
	ActiveSince(id types.ID) time.Time
	ActivePeers() int
	Stop()
}

// Pausable is implemented by transports that tests can cut off.
type Pausable interface {
	Pause()
	Resume()
}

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

	node       *hawser.Node
	advertised []string // The option advertised_addresses.
	directory  string   // Of arriving snapshots. Empty unless the transport has made it.
	limits     memberLimits
	memory     sharedMemory
	messages   receiveQueue // With fast_election, only its memory is used, for the voter's inputs.
	proposals  receiveQueue
	committed  commitBound // Only the event loop uses it.
	identity   *identity   // nil without TLS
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
	t.warnings = newWarnings(t.Logger)
	t.client = &http.Client{Transport: roundTripper, Timeout: 5 * time.Second}
	t.messages.init(&t.memory)
	t.proposals.init(&t.memory)
	t.reconfigured = make(chan struct{}, 1)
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
	t.running.Add(4)
	if t.voter == nil {
		go t.process(&t.messages, t.Raft.Process)
		go t.process(&t.proposals, t.Raft.Process)
	} else {
		t.running.Add(1)
		go t.voter.run()
		go t.process(&t.proposals, t.forwarded.step)
		go t.writes.run()
	}
	go t.observeRoundTrips()
	go t.followConfiguration(nodeOf(t.Raft))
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
	// etcd serves no reads from a lease. quorumCheck takes care of keep-alives.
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
	return r.divertWrites(t.writes.propose)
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
	if t.voter != nil && t.voter.raft.hasEnded() {
		t.node.Resign()
	}
	// The wait lets a leader that stops pass on its role.
	t.node.Shutdown(100 * time.Millisecond)
	t.running.Wait()
	t.releaseNode()
	t.client.CloseIdleConnections()
}

// Send sends messages to the members in their To fields. It copies the entries, except those of a
// message above message_bytes_max and of the appends that wait behind it, which must not change.
func (t *Transport) Send(msgs []message) {
	accepted := make([]hawser.Envelope, 0, len(msgs))
	var afterwards []func()
	t.mu.RLock()
	for i := range msgs {
		m := toHawser(&msgs[i])
		p := t.peers[types.ID(m.To)]
		if p == nil || p.cut || t.paused || !p.probe.admit(&m) {
			continue
		}
		switch p.offer(&m) {
		case offerBypassed:
			accepted = append(accepted, hawser.Envelope{Node: m.To, Message: m})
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
	t.sendAccepted(accepted)
	for _, step := range afterwards {
		step()
	}
}

// sendAccepted passes messages to the node, and reports those that it refuses.
func (t *Transport) sendAccepted(accepted []hawser.Envelope) {
	for i, err := range t.node.SendBatch(accepted) {
		if m := &accepted[i].Message; err != nil {
			t.reportUnsent(m.To)
			if m.Type == uint32(raftpb.MsgSnap) {
				t.Raft.ReportSnapshot(m.To, raft.SnapshotFailure)
			}
		}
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
func (t *Transport) AddPeer(id types.ID, urls []string) { t.add(id, urls, false) }

// AddRemote connects to a member that is not yet known to be one, so that it can catch up.
func (t *Transport) AddRemote(id types.ID, urls []string) { t.add(id, urls, true) }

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
	t.mu.Lock()
	defer t.mu.Unlock()
	t.remove(id)
}

// RemoveAllPeers closes the connections to all members.
func (t *Transport) RemoveAllPeers() {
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
	delete(t.LeaderStats.Followers, id.String())
	activePeers.DeleteLabelValues(t.ID.String(), id.String())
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
	}
	t.node.RemovePeer(uint64(id))
}

// ActiveSince returns when the member was connected, or the zero time if it is not. With
// fast_election, a silent member does not count, so that a leader that stops chooses another successor.
func (t *Transport) ActiveSince(id types.ID) time.Time {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if p, ok := t.peers[id]; ok && !p.lost {
		return p.activeSince
	}
	return time.Time{}
}

// ActivePeers returns the number of connected members.
func (t *Transport) ActivePeers() int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	active := 0
	for _, p := range t.peers {
		if !p.remote && !p.activeSince.IsZero() {
			active++
		}
	}
	return active
}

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

// NewListener returns a listener for etcd's peer URLs, whose connections end when they are silent.
func NewListener(u url.URL, tlsinfo *transport.TLSInfo) (net.Listener, error) {
	addOpenedURL(u)
	return transport.NewTimeoutListener(u.Host, u.Scheme, tlsinfo, ConnReadTimeout, ConnWriteTimeout)
}

// NewRoundTripper returns a round tripper for requests to peer URLs.
func NewRoundTripper(tlsInfo transport.TLSInfo, dialTimeout time.Duration) (http.RoundTripper, error) {
	return transport.NewTimeoutTransport(tlsInfo, dialTimeout, 0, 0)
}

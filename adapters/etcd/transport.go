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
	"errors"
	"net/http"
	"time"

	"go.etcd.io/etcd/etcdserver/api/snap"
	stats "go.etcd.io/etcd/etcdserver/api/v2stats"
	"go.etcd.io/etcd/pkg/transport"
	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"hawser"
)

// Transport implements Transporter, and connects the parts that do the work. The exported fields must be
// set before Start.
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

	http     *httpTransport // etcd's own.
	node     *localNode
	peers    peerTable
	sender   *sender
	receiver *receiver
	voter    *voter // nil without fast_election
}

// Start creates the Hawser node of this member and starts to receive.
func (t *Transport) Start() error {
	t.node = newLocalNode(t.ID, t.ClusterID, t.Raft, t.Logger)
	t.receiver = &receiver{node: t.node, peers: &t.peers,
		messages: newReceiveQueue(t.node), proposals: newReceiveQueue(t.node)}
	t.http = &httpTransport{
		Logger: t.Logger, DialTimeout: t.DialTimeout, DialRetryFrequency: t.DialRetryFrequency,
		TLSInfo: t.TLSInfo, ID: t.ID, URLs: t.URLs, ClusterID: t.ClusterID,
		Raft: httpReceiver{t.Raft, t.receiver}, Snapshotter: t.Snapshotter, ServerStats: t.ServerStats,
		LeaderStats: t.LeaderStats, ErrorC: t.ErrorC,
	}
	t.sender = &sender{node: t.node, peers: &t.peers, http: t.http, stats: t.ServerStats,
		filled: make(chan struct{}, 1)}
	if err := t.open(); err != nil {
		t.node.release()
		return err
	}
	t.node.spawn(t.sender.run)
	t.node.spawn(t.receiver.messages.run)
	t.node.spawn(t.receiver.proposals.run)
	if t.voter != nil {
		t.node.spawn(t.voter.watch)
		t.node.spawn(t.voter.writes.run)
	}
	if server, ok := t.Raft.(Server); ok {
		t.node.spawn(func() { t.peers.followConfiguration(server, t.sender) })
	}
	return nil
}

// open creates the node, and the state that its handlers use.
func (t *Transport) open() error {
	client, err := newPortClient(t.node, t.TLSInfo, t.DialTimeout)
	if err != nil {
		return err
	}
	// etcd's transport does nothing before it has a peer, and gives DialRetryFrequency its default.
	if err = t.http.Start(); err != nil {
		return err
	}
	// The handlers of the node wait for the lock.
	t.peers.mu.Lock()
	defer t.peers.mu.Unlock()
	if err = t.node.open(t.TLSInfo, t.Snapshotter, client.dial, t.handler()); err != nil {
		return err
	}
	if err = t.prepareFastElection(); err != nil {
		return err
	}
	t.peers.open(t.node, client, t.http.DialRetryFrequency)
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
	writes, err := newOwnWrites(t.node, t.sender, r)
	if err != nil {
		return err
	}
	t.voter = &voter{node: t.node, raft: r, writes: writes, inputs: t.receiver.messages,
		log: logEnd{storage: r.Storage}}
	t.receiver.messages.step = t.voter.step
	t.receiver.proposals.step = (&forwardedWrites{node: t.node, out: t.sender, raft: r}).step
	t.receiver.onNotice = writes.onNotice
	t.sender.leadership = newLeadership(r)
	r.server.UseFastElection(divertedRaft{r, t.sender.leadership, writes}, t.node.warnings.Logger)
	return nil
}

// handler returns the functions that the node calls.
func (t *Transport) handler() hawser.Handler {
	installer := &installer{node: t.node, peers: &t.peers, snapshotter: t.Snapshotter,
		last: make(map[uint64]*installation)}
	return hawser.Handler{
		Envelope: func(e *hawser.Envelope) {
			if e.Group == 0 {
				t.receiver.onMessage(e.Node, &e.Message)
			}
		},
		SnapshotEnvelope: installer.onSnapshot,
		SnapshotEnded:    func(node, _ uint64, err error) { t.node.reportSnapshot(node, err) },
		Unreachable:      func(node, _ uint64) { t.node.raft.ReportUnreachable(node) },
		Connected:        t.onConnected,
		Closed:           t.onClosed,
		LeaderLost:       func(loss hawser.LeaderLoss) { t.voter.onLeaderLost(loss) },
		Campaign:         func(_, term uint64) { t.voter.onCampaign(term) },
		Unwatched:        func(node, _ uint64) { t.peers.setLost(node, false) },
		Evidence: func(node uint64, evidence hawser.Evidence, _ uint64) {
			t.peers.setLost(node, evidence != hawser.EvidenceHeard)
		},
		Endpoints: map[string]func(*hawser.Request){installedEndpoint: installer.onInstalledCall},
	}
}

func (t *Transport) onConnected(node uint64, isConnected bool, link string) {
	t.peers.setConnected(types.ID(node), isConnected)
	t.peers.change(types.ID(node), func(p *peer) { p.setUsesRDMA(isConnected && link == "rdma") })
	if isConnected && t.voter != nil {
		t.voter.writes.onConnected(node)
	}
}

// onClosed notifies etcd if a peer closes or refuses a link because this member was removed.
func (t *Transport) onClosed(node uint64, reason hawser.Reason) {
	// A peer that this member has removed is not a peer any more.
	if reason == hawser.ReasonPeerRemoved && t.peers.state(node).peer != nil {
		reportCriticalError(errMemberRemoved, t.ErrorC)
	}
}

// Stop closes all connections. Messages that were not sent yet are lost.
func (t *Transport) Stop() {
	if !t.peers.close() {
		return
	}
	t.sender.flush()
	if t.voter != nil && t.voter.raft.hasEnded() {
		t.node.Resign()
	}
	// The wait lets a leader that stops pass on its role.
	t.node.Shutdown(100 * time.Millisecond)
	t.http.Stop()
	t.node.release()
}

// Handler returns the handler for requests below RaftPrefix.
func (t *Transport) Handler() http.Handler {
	server := &portServer{node: t.node, peers: &t.peers}
	mux := http.NewServeMux()
	mux.HandleFunc(addressPath, server.serveAddress)
	mux.HandleFunc(upgradePath, server.serveUpgrade)
	mux.Handle("/", t.http.Handler())
	return mux
}

// Send sends messages to the members in their To fields. The bytes that they refer to must not change
// afterwards, because the node reads them later.
func (t *Transport) Send(msgs []message) { t.sender.send(msgs) }

// SendSnapshot sends a snapshot of any size. Other messages overtake it. It ends an earlier snapshot to the member.
func (t *Transport) SendSnapshot(m outgoingSnapshot) {
	job := &snapshotJob{node: t.node, peers: &t.peers, http: t.http, to: toHawser(&m.Message).To}
	job.linkDue = t.http.ActiveSince(types.ID(job.to)).Add(snapshotLinkPatience)
	switch to := job.startIfLinked(m); {
	case to.isCut:
		m.CloseWithError(errors.New("the member is not connected"))
		if to.peer != nil {
			t.Raft.ReportUnreachable(job.to)
			t.Raft.ReportSnapshot(job.to, raft.SnapshotFailure)
		}
	case !job.hasStarted():
		t.http.SendSnapshot(m)
	}
}

// AddPeer connects to a member of the cluster.
func (t *Transport) AddPeer(id types.ID, urls []string) {
	t.peers.add(id, types.MustNewURLs(urls), false)
	t.http.AddPeer(id, urls)
}

// AddRemote connects to a member that is not yet known to be one, so that it can catch up.
func (t *Transport) AddRemote(id types.ID, urls []string) {
	t.peers.add(id, types.MustNewURLs(urls), true)
	t.http.AddRemote(id, urls)
}

// UpdatePeer changes the URLs of a member.
func (t *Transport) UpdatePeer(id types.ID, urls []string) {
	t.http.UpdatePeer(id, urls)
	t.peers.change(id, func(p *peer) { p.setURLs(types.MustNewURLs(urls)) })
}

// RemovePeer closes the connection to a member. If the member was removed from the cluster for good,
// it is told so.
func (t *Transport) RemovePeer(id types.ID) {
	t.sender.flush() // The last append lets the member commit its removal.
	t.http.RemovePeer(id)
	t.peers.removeIf(func(p *peer) bool { return p.id == id })
}

// RemoveAllPeers closes the connections to all members.
func (t *Transport) RemoveAllPeers() {
	t.sender.flush()
	t.http.RemoveAllPeers()
	t.peers.removeIf(func(p *peer) bool { return !p.remote })
}

// ActiveSince returns when the member was connected, or the zero time if it is not. With
// fast_election, a silent member does not count, so that a leader that stops chooses another successor.
func (t *Transport) ActiveSince(id types.ID) time.Time {
	link, other := t.peers.state(uint64(id)), t.http.ActiveSince(id)
	switch {
	case link.usesHawser() && link.isLost:
		return time.Time{}
	case link.usesHawser() && (other.IsZero() || link.since.Before(other)):
		return link.since
	}
	return other
}

// ActivePeers returns the number of connected members.
func (t *Transport) ActivePeers() (count int) {
	for _, s := range t.peers.states() {
		if (s.usesHawser() && !s.isRemote) || !t.http.ActiveSince(s.peer.id).IsZero() {
			count++
		}
	}
	return count
}

// Pause drops all messages until Resume. Only for tests.
func (t *Transport) Pause() { t.peers.isPaused.Store(true) }

// Resume ends Pause.
func (t *Transport) Resume() { t.peers.isPaused.Store(false) }

// CutPeer drops all messages to and from a member until MendPeer. Only for tests.
func (t *Transport) CutPeer(id types.ID) { t.peers.change(id, func(p *peer) { p.cut = true }) }

// MendPeer ends CutPeer.
func (t *Transport) MendPeer(id types.ID) { t.peers.change(id, func(p *peer) { p.cut = false }) }

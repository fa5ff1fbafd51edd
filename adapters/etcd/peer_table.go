package rafthttp

import (
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/pkg/types"

	"golang.org/x/time/rate"
)

// peerTable has the other members, and keeps the peers of the node in step with them. Any goroutine can
// use it.
type peerTable struct {
	node         *localNode
	client       *portClient
	lookUpPause  time.Duration // The shortest one.
	reconfigured chan struct{} // Ends a wait of followConfiguration.
	isPaused     atomic.Bool

	mu      sync.RWMutex       // Also guards the peers and their routes.
	byID    map[types.ID]*peer // nil unless the transport runs.
	removed map[types.ID]bool
}

// peerState is what the table knows about a member at one moment.
type peerState struct {
	peer       *peer     // nil if the member is not known.
	since      time.Time // Since when the messages to the member take Hawser, or zero if they do not.
	isCut      bool      // True if a test has cut off the member.
	isBarred   bool
	isRemote   bool
	isOfficial bool
	// True if there is evidence against the member. That does not count without a link, because the member
	// may have returned with a build that lacks Hawser.
	isLost bool
}

func (s peerState) usesHawser() bool { return !s.since.IsZero() }

// isAccepted returns true if the messages that the member sends over Hawser are accepted.
func (s peerState) isAccepted() bool { return !s.isCut && !s.isBarred }

// open requires the lock.
func (t *peerTable) open(node *localNode, client *portClient, lookUps rate.Limit) {
	t.node, t.client, t.reconfigured = node, client, make(chan struct{}, 1)
	t.byID, t.removed = make(map[types.ID]*peer), make(map[types.ID]bool)
	if t.lookUpPause = time.Duration(float64(time.Second) / float64(lookUps)); t.lookUpPause < time.Millisecond {
		t.lookUpPause = time.Millisecond
	}
}

// close forgets all members and ends the context of the node. It returns false if the table was not open.
func (t *peerTable) close() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byID == nil {
		return false
	}
	t.byID = nil
	t.node.cancel()
	return true
}

// use calls a function with the state of a member, which does not change meanwhile. The function must
// not use the table.
func (t *peerTable) use(id uint64, use func(peerState)) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if p := t.byID[types.ID(id)]; p != nil {
		use(p.state())
	} else {
		use(peerState{isCut: t.isPaused.Load()})
	}
}

func (t *peerTable) state(id uint64) (state peerState) {
	t.use(id, func(s peerState) { state = s })
	return state
}

func (t *peerTable) states() (all []peerState) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, p := range t.byID {
		all = append(all, p.state())
	}
	return all
}

// change calls a function with the lock, if a member is known.
func (t *peerTable) change(id types.ID, change func(*peer)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.byID[id]; p != nil {
		change(p)
	}
}

// setLost records whether there is evidence against the present process of a member.
func (t *peerTable) setLost(id uint64, lost bool) {
	t.change(types.ID(id), func(p *peer) { p.lost = lost })
}

func (t *peerTable) add(id types.ID, urls types.URLs, remote bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byID == nil {
		return
	}
	if t.byID[id] == nil {
		t.byID[id] = newPeer(t, id)
	}
	p := t.byID[id]
	p.remote = p.remote && remote
	wake(t.reconfigured)
	if len(p.routes) == 0 {
		t.node.SetPeer(uint64(id)) // lookUp repeats this with addresses, and logs an error.
		p.setURLs(urls)
	}
}

func (t *peerTable) removeIf(isRemoved func(*peer) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, p := range t.byID {
		if !isRemoved(p) {
			continue
		}
		p.setURLs(nil)
		if job := p.snapshot.Load(); job != nil {
			job.cancel()
		}
		delete(t.byID, id)
		fallbacks.DeleteLabelValues(t.node.id.String(), id.String())
		t.disconnect(id)
		wake(t.reconfigured)
	}
}

// disconnect closes the connection to a member. If the member was removed from the cluster for good,
// it is notified, now and whenever it connects. Requires the lock.
func (t *peerTable) disconnect(id types.ID) {
	if t.node.raft.IsIDRemoved(uint64(id)) && !t.removed[id] {
		t.removed[id] = true
		var ids []uint64
		for removed := range t.removed {
			ids = append(ids, uint64(removed))
		}
		t.node.SetRemoved(ids)
		if t.node.identity != nil {
			t.node.identity.forget(id)
		}
	}
	t.node.RemovePeer(uint64(id))
}

// setConnected records whether the node has a link to a member.
func (t *peerTable) setConnected(id types.ID, isConnected bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byID[id] == nil {
		if t.byID == nil || !isConnected {
			return
		}
		if t.node.raft.IsIDRemoved(uint64(id)) {
			t.node.SetPeer(uint64(id)) // Only peers can be removed.
			t.disconnect(id)
			return
		}
		// A member of which this one has not heard yet can be the leader, and needs responses.
		t.byID[id] = newPeer(t, id)
	}
	p := t.byID[id]
	if p.setConnected(isConnected); !isConnected && len(p.routes) == 0 {
		delete(t.byID, id)
	}
}

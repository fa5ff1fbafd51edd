package hashicorp

// What resets a link usually resets the connections of the stock transport too. The leader must then
// replace those within its lease. The handshakes of links and tokens would compete for CPU time at both
// ends, so they wait until the heartbeats pass again.

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

const (
	// dialDelayMax limits the wait. It is Raft's default lease.
	dialDelayMax = 500 * time.Millisecond
	// repeatingTime is how long after the loss of a link the node repeats slow dials (stream/dialer.h).
	repeatingTime = 12 * time.Second
	// anyLeader stands for the sender of the heartbeats that this server receives.
	anyLeader raft.ServerID = ""
)

var errDialPending = errors.New("an earlier dial has not ended")

// dialOrder knows whether heartbeats are missing since the loss of a link. A transport has one, which
// acts only with NewOver. Any goroutine can use it.
type dialOrder struct {
	pending sync.Map // Its keys are the addresses that admit has let pass.

	mu       sync.Mutex
	delayMax time.Duration
	passed   map[raft.ServerID]time.Time // The last heartbeats over the stock transport.
	awaited  map[raft.ServerID]bool      // Those of them without one since the loss.
	delay    context.Context             // Ends when the dials can go on.
	endDelay context.CancelFunc
	began    time.Time // Of the last delay.
}

func (o *dialOrder) init() {
	o.delayMax = dialDelayMax
	o.passed = map[raft.ServerID]time.Time{}
	o.delay, o.endDelay = context.WithTimeout(context.Background(), 0)
}

// onLinkLost begins the delay, if heartbeats have recently taken the stock transport.
func (o *dialOrder) onLinkLost() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.awaited = map[raft.ServerID]bool{}
	for server, when := range o.passed {
		if time.Since(when) < o.delayMax {
			o.awaited[server] = true
		} else {
			delete(o.passed, server)
		}
	}
	if len(o.awaited) > 0 && o.delay.Err() != nil {
		o.began = time.Now()
		o.delay, o.endDelay = context.WithTimeout(context.Background(), o.delayMax)
	}
}

// onHeartbeat records that a heartbeat to a server, or from anyLeader, has passed the stock transport.
func (o *dialOrder) onHeartbeat(server raft.ServerID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.passed[server] = time.Now()
	if delete(o.awaited, server); len(o.awaited) == 0 {
		o.endDelay()
	}
}

// awaits returns true if the dials wait for a heartbeat to a server.
func (o *dialOrder) awaits(server raft.ServerID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.awaited[server] && o.delay.Err() == nil
}

func (o *dialOrder) currentDelay() context.Context {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.delay
}

// isLossRecent returns true while an address gets one dial at a time. If a dial is slow for lack of CPU
// time, its repetitions would take the time that an election needs.
func (o *dialOrder) isLossRecent() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return time.Since(o.began) < repeatingTime
}

// wait returns at the end of the delay or of ctx.
func (o *dialOrder) wait(ctx context.Context) error {
	select {
	case <-o.currentDelay().Done():
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// admit returns when the node may dial an address. The caller must call done after the dial, also if there
// is an error. The node repeats a slow dial every 50 ms, and ignores the failure of such a repetition.
func (o *dialOrder) admit(ctx context.Context, address string, isUrgent bool) (done func(), err error) {
	if !o.isLossRecent() {
		return func() {}, nil
	}
	if _, isRepeated := o.pending.LoadOrStore(address, nil); isRepeated {
		return func() {}, errDialPending
	}
	if !isUrgent {
		err = o.wait(ctx)
	}
	return func() { o.pending.Delete(address) }, err
}

// needsRefusal returns true if a refused dial to an address would start an election.
func (t *Transport) needsRefusal(address string) bool {
	e := t.elections
	if e == nil || !e.isDirect {
		return false
	}
	e.mu.Lock()
	leader := e.leader
	e.mu.Unlock()
	t.peers.mu.Lock()
	defer t.peers.mu.Unlock()
	return slices.Contains(t.peers.addresses[leader], hawser.AppAddress(address))
}

package rafthttp

// Finds the writes of own_writes.go that were lost. Repeats them if bound_writes.go proves that they
// can never be committed, and otherwise ends the wait of their clients.

import (
	"math"
	"time"
)

const (
	// How often the writes that have ended are forgotten, and the leader is asked about the others.
	sweepInterval = 100 * time.Millisecond
	// How often the writes of an earlier term look whether an entry of a later one is applied.
	appliedInterval = time.Millisecond
)

// run returns when the transport stops.
func (o *ownWrites) run() {
	ticker := time.NewTicker(sweepInterval)
	defer ticker.Stop()
	for {
		var again <-chan time.Time
		if o.hasEarlierTerm() {
			o.settleEarlierTerms()
			again = time.After(appliedInterval)
		}
		select {
		case <-again:
		case <-o.newTerm:
		case <-ticker.C:
			o.sweep()
		case <-o.node.ctx.Done():
			return
		}
	}
}

// take removes and returns the writes for which `isTaken` is true. It also removes those for which no
// client waits. Requires the lock.
func (o *ownWrites) take(isTaken func(*ownWrite) bool) (taken []ownWrite) {
	var kept []ownWrite
	for i := range o.open {
		switch w := &o.open[i]; {
		case w.ctx.Err() != nil:
		case isTaken(w):
			taken = append(taken, *w)
		default:
			kept = append(kept, *w)
		}
	}
	o.open = kept
	return taken
}

func (o *ownWrites) sweep() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.take(func(*ownWrite) bool { return false })
	// Without a probe, the leader would notice a loss only at the next write.
	if (o.leaderBinds && len(o.open) > 0) || (!o.leaderBinds && o.probes < firstProbesMax) {
		o.probe()
	}
}

// onNotice repeats the writes that the leader has missed or refused.
func (o *ownWrites) onNotice(n lossNotice) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if n.sender != o.sender {
		return
	}
	o.leaderBinds = o.leaderBinds || n.term == o.term
	if n.first >= n.end {
		return
	}
	for _, w := range o.take(func(w *ownWrite) bool {
		return w.term == n.term && w.number >= firstNumber && n.first <= w.number && w.number < n.end
	}) {
		o.repeat(w, writePause)
	}
}

// repeat proposes a write again after a pause, unless its client gives up.
func (o *ownWrites) repeat(w ownWrite, pause time.Duration) {
	// attempt fails only if the client has given up, or if this member stops or was removed.
	time.AfterFunc(pause, func() { o.attempt(w.writeRequest) })
}

func (o *ownWrites) hasEarlierTerm() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.open) > 0 && o.open[0].term < o.term
}

// settleEarlierTerms handles the writes whose term precedes that of an applied entry.
func (o *ownWrites) settleEarlierTerms() {
	server := o.raft.server
	// In this order, an entry of `term` at or before `applied` is committed.
	term := server.Term()
	applied := server.AppliedIndex()
	// The server applies entries while they are stored, so the storage can still have others.
	if stored, err := o.raft.Storage.Term(applied); err != nil || stored != term {
		return
	}
	var earlier []ownWrite
	o.mu.Lock()
	if len(o.open) > 0 && o.open[0].term < term {
		earlier = o.take(func(w *ownWrite) bool { return w.term < term })
	}
	o.mu.Unlock()
	after := applied
	for _, w := range earlier {
		if w.after < after {
			after = w.after
		}
	}
	logged, after := o.raft.requestsIn(after, applied)
	for _, w := range earlier {
		switch {
		case logged[w.id]: // The server responds.
		case w.isBound && w.after >= after:
			o.repeat(w, 0)
		default: // The old leader may pass the write on, or a snapshot may have it.
			server.FailLostRequest(w.id)
		}
	}
}

// requestsIn returns the ids of the requests in the entries after an index, up to the applied index
// `last`. If a snapshot has replaced some of these, it returns a later index and the ids after that.
func (r *serverRaft) requestsIn(after, last uint64) (map[uint64]bool, uint64) {
	if first, _ := r.Storage.FirstIndex(); first-1 > after { // A MemoryStorage never fails here.
		after = first - 1
	}
	if after >= last {
		return nil, after
	}
	entries, err := r.Storage.Entries(after+1, last+1, math.MaxUint64)
	if err != nil {
		return nil, math.MaxUint64
	}
	ids := make(map[uint64]bool)
	for i := range entries {
		ids[requestIDOf(entries[i].Data)] = true
	}
	return ids, after
}

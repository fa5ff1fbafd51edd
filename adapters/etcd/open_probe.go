package rafthttp

import (
	"sync"
	"time"

	"go.etcd.io/etcd/raft/raftpb"

	"hawser"
)

const (
	// Repetitions of smaller appends fill only links of a few Mbit/s.
	probeBytesMin = 64 << 10
	// A follower ignores some appends, so one without a response is repeated after this time.
	probePatience = 5 * time.Second
)

// openProbe is the last large append to a member, until a response or a loss ends it. Any goroutine
// can use it.
//
// A leader that looks for the end of a follower's valid log goes back by one entry for each
// response, and repeats its append at each heartbeat. If an append needs longer than that, the
// repetitions pile up, each step waits behind all of them, and the follower never catches up.
type openProbe struct {
	mu          sync.Mutex
	term, index uint64
	sent        time.Time // Zero if no append is open.
}

// admit returns false if a message only repeats the open append, and records it if it is another
// large one.
func (p *openProbe) admit(m *hawser.Message) bool {
	if m.Type != uint32(raftpb.MsgApp) || m.Size() < probeBytesMin {
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if m.Term == p.term && m.Index == p.index && time.Since(p.sent) < probePatience {
		return false
	}
	p.term, p.index, p.sent = m.Term, m.Index, time.Now()
	return true
}

// onDelivered lets probePatience begin again if a message is the open append. The transfer of a large
// one can take longer than that.
func (p *openProbe) onDelivered(m *hawser.Message) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if m.Term == p.term && m.Index == p.index && !p.sent.IsZero() {
		p.sent = time.Now()
	}
}

// onResponse ends the open append, unless the response belongs to an earlier one.
func (p *openProbe) onResponse(m *hawser.Message) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if m.Index == p.index || (m.Index > p.index && !m.Reject) {
		p.sent = time.Time{}
	}
}

func (p *openProbe) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sent = time.Time{}
}

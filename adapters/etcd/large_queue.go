package rafthttp

// Sends large messages one at a time, and keeps the appends behind a large one in their order.

import (
	"context"
	"sync"

	"go.etcd.io/etcd/raft/raftpb"

	"go.uber.org/zap"

	"hawser"
)

// largeQueue has the appends or the proposals that wait behind a large message to a member. They
// refer to the data of Raft's entries, which never changes. Each peer has one queue for each of the
// two types. Any goroutine can use it.
type largeQueue struct {
	mu      sync.Mutex
	waiting []chargedMessage
	// True from the first large message until the queue is empty. A goroutine runs drainLarge.
	isActive bool
	current  hawser.Message     // The message that is being sent.
	cancel   context.CancelFunc // Ends the transfer of current. Nil if there is no such message.
}

type chargedMessage struct {
	hawser.Message
	charge hawser.Charge
}

// offerResult is what a queue has done with a message.
type offerResult int

const (
	offerBypassed  offerResult = iota // The caller must send the message itself.
	offerQueued                       // The message waits.
	offerActivated                    // The message waits, and the caller must start drainLarge.
	offerRepeated                     // The message is dropped, because it repeats one in the queue.
	offerRefused                      // The message is lost.
)

// offer takes a message if it is large, or if it is an append that must not overtake a large one.
func (q *largeQueue) offer(node *localNode, m *hawser.Message) offerResult {
	isAppend, isLarge := m.Type == uint32(raftpb.MsgApp), !node.fits(m)
	q.mu.Lock()
	defer q.mu.Unlock()
	if !isLarge && !(isAppend && q.isActive) {
		return offerBypassed
	}
	if isAppend {
		q.dropTermsBefore(m.Term)
		if isLarge && q.has(m) {
			return offerRepeated
		}
	}
	charge, hasRoom := node.Charge(m.To, groupOfUnsent, m.Size())
	if !hasRoom || len(q.waiting) == queueLength {
		charge.Release()
		return offerRefused
	}
	q.waiting = append(q.waiting, chargedMessage{*m, charge})
	if q.isActive {
		return offerQueued
	}
	q.isActive = true
	return offerActivated
}

// dropTermsBefore drops the appends of an earlier leadership of this member. Requires the lock.
func (q *largeQueue) dropTermsBefore(term uint64) {
	if q.cancel != nil && q.current.Term < term {
		q.cancel()
	}
	if len(q.waiting) > 0 && q.waiting[0].Term < term {
		q.dropWaiting()
	}
}

// dropAll drops the waiting messages, and ends the transfer of the current one.
func (q *largeQueue) dropAll() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.cancel != nil {
		q.cancel()
	}
	q.dropWaiting()
}

// has returns true if an append with the first entry of m waits or is being sent. Requires the lock.
func (q *largeQueue) has(m *hawser.Message) bool {
	isSame := func(other *hawser.Message) bool {
		return other.Term == m.Term && other.Index == m.Index && len(other.Entries) > 0
	}
	for i := range q.waiting {
		if isSame(&q.waiting[i].Message) {
			return true
		}
	}
	return isSame(&q.current)
}

// dropWaiting requires the lock.
func (q *largeQueue) dropWaiting() {
	for i := range q.waiting {
		q.waiting[i].charge.Release()
	}
	q.waiting = nil
}

// advance ends the current message, and returns the next one with a context for sending it. After a
// failure, it drops all messages. If there is no next message, the queue becomes inactive.
func (q *largeQueue) advance(parent context.Context, hasFailed bool,
) (ctx context.Context, m hawser.Message, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.cancel != nil {
		q.cancel()
	}
	if hasFailed || len(q.waiting) == 0 {
		q.dropWaiting()
		q.current, q.cancel, q.isActive = hawser.Message{}, nil, false
		return nil, q.current, false
	}
	q.waiting[0].charge.Release()
	q.current, q.waiting[0] = q.waiting[0].Message, chargedMessage{}
	q.waiting = q.waiting[1:]
	ctx, q.cancel = context.WithCancel(parent)
	return ctx, q.current, true
}

// drainLarge sends the messages of a queue until it is inactive.
func (s *sender) drainLarge(p *peer, q *largeQueue) {
	s.flush() // The earlier appends must not be overtaken.
	for hasFailed := false; ; {
		ctx, m, ok := q.advance(s.node.ctx, hasFailed)
		if !ok {
			if hasFailed && s.node.ctx.Err() == nil {
				s.reportUnsent(uint64(p.id))
			}
			return
		}
		// The appends of a later term stay if they have ended this one.
		hasFailed = (s.sendQueued(ctx, p, &m) != nil && ctx.Err() == nil) || s.node.ctx.Err() != nil
	}
}

func (s *sender) sendQueued(ctx context.Context, p *peer, m *hawser.Message) error {
	if s.node.fits(m) {
		return s.node.SendEnvelope(&hawser.Envelope{Node: m.To, Message: *m})
	}
	err := s.node.sendLarge(ctx, m)
	if err == nil {
		p.probe.onDelivered(m)
	} else if ctx.Err() == nil {
		s.node.warnings.limited("cannot send a large message", p.id.String(),
			zap.Stringer("remote-peer-id", p.id), zap.Error(err))
	}
	return err
}

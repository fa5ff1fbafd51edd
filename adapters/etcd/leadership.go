package rafthttp

// Asks a majority whether this member still leads, without a wait for the state machine.
//
// etcd's own rounds of ReadIndex wait until the log is applied, and its server takes all their results.
// So the adapter makes the request in the name of a member that does not exist. Raft then passes its
// response to the transport.

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"time"

	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"

	"hawser"
)

const (
	// readerID is the sender of the requests. The ids of members are hashes.
	readerID = 0x486177736572
	// readMark and a number are the context of a request. Those of etcd have 8 bytes.
	readMark = "hawser"
)

var errNotLeading = errors.New("the member does not lead the term of its last applied entry")

// leadership makes the requests and gets their responses. A member with fast_election has one.
type leadership struct {
	raft      *serverRaft
	asked     uint64      // The number of the last request.
	confirmed chan uint64 // Has the number in the last response.
}

func newLeadership(r *serverRaft) *leadership {
	return &leadership{raft: r, confirmed: make(chan uint64, 1)}
}

// ConfirmLeadership returns nil if a majority has followed this member since the start of the call, and
// the server has applied all entries of earlier leaders. Calls must not overlap.
func (l *leadership) ConfirmLeadership(ctx context.Context) error {
	term, first := l.raft.server.Term(), l.asked+1
	for {
		if err := l.ask(ctx, term); err != nil {
			return err
		}
		select {
		case number := <-l.confirmed:
			if number >= first {
				return nil
			}
		case <-time.After(l.raft.Heartbeat): // Raft drops its requests silently when it steps down.
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (l *leadership) ask(ctx context.Context, term uint64) error {
	status := l.raft.Status()
	if status.RaftState != raft.StateLeader || termOf(status) != term {
		return errNotLeading
	}
	l.asked++
	// The term keeps a Raft that steps down meanwhile from forwarding the request to its successor.
	request, err := fromHawser(&hawser.Message{
		Type: uint32(raftpb.MsgReadIndex), From: readerID, To: status.ID, Term: term,
		Entries: []hawser.Entry{{Data: binary.BigEndian.AppendUint64([]byte(readMark), l.asked)}}})
	if err != nil {
		return err
	}
	return l.raft.Step(ctx, request)
}

// takeResponse returns true if a message from Raft responds to ask, and must not be sent. Only the
// goroutine that takes Raft's messages has such a message. l is nil without fast_election.
func (l *leadership) takeResponse(m *hawser.Message) bool {
	if l == nil || m.Type != uint32(raftpb.MsgReadIndexResp) || len(m.Entries) != 1 {
		return false
	}
	data := m.Entries[0].Data
	if len(data) != len(readMark)+8 || !bytes.HasPrefix(data, []byte(readMark)) {
		return false
	}
	select {
	case <-l.confirmed:
	default:
	}
	l.confirmed <- binary.BigEndian.Uint64(data[len(readMark):])
	return true
}

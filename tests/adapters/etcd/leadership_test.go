package rafthttp

import (
	"context"
	"testing"
	"time"

	"go.etcd.io/etcd/raft/raftpb"
)

// nextOfRaft sends the messages of Raft until one has a type, and returns that one.
func (m *member) nextOfRaft(t *testing.T, kind raftpb.MessageType) (found raftpb.Message) {
	t.Helper()
	waitUntil(t, "Raft sends a "+kind.String(), func() bool {
		select {
		case ready := <-m.voter.raft.Ready():
			check(t, m.voter.raft.Storage.Append(ready.Entries))
			if m.Send(ready.Messages); len(ready.ReadStates) > 0 {
				t.Error("the server gets the result of a read that it has not begun")
			}
			m.voter.raft.Advance()
			for _, sent := range ready.Messages {
				if sent.Type == kind {
					found = sent
				}
			}
		default:
		}
		return found.Type == kind
	})
	return found
}

func TestLeadershipIsConfirmedOnlyByLaterResponsesOfMajority(t *testing.T) {
	server := newSmallServer(t)
	m := startFollowerOn(t, server)
	ended := make(chan error, 1)
	begin := func() context.CancelFunc {
		ctx, cancel := context.WithTimeout(m.node.ctx, patience)
		go func() { ended <- m.sender.leadership.ConfirmLeadership(ctx) }()
		return cancel
	}
	expect := func(wanted error) {
		t.Helper()
		if err := <-ended; err != wanted {
			t.Fatalf("the result is %v instead of %v", err, wanted)
		}
	}
	respond := func(kind raftpb.MessageType, to raftpb.Message) {
		check(t, server.Process(m.node.ctx,
			raftpb.Message{Type: kind, From: to.To, To: 1, Term: to.Term, Index: 2, Context: to.Context}))
	}
	m.settled()
	server.term.Store(oldTerm)
	begin()
	expect(errNotLeading)
	m.winElection(t)
	respond(raftpb.MsgAppResp, m.nextOfRaft(t, raftpb.MsgApp))
	begin()
	expect(errNotLeading) // An earlier leader's revocation may not be applied yet.

	server.term.Store(oldTerm + 1)
	cancel := begin()
	outdated := m.nextOfRaft(t, raftpb.MsgHeartbeat)
	cancel()
	expect(context.Canceled)
	begin()
	current := m.nextOfRaft(t, raftpb.MsgHeartbeat)
	respond(raftpb.MsgHeartbeatResp, outdated)
	m.nextOfRaft(t, raftpb.MsgReadIndexResp)
	if time.Sleep(50 * time.Millisecond); len(ended) > 0 {
		t.Fatal("the response to an earlier heartbeat has counted")
	}
	respond(raftpb.MsgHeartbeatResp, current)
	m.nextOfRaft(t, raftpb.MsgReadIndexResp)
	expect(nil)
}

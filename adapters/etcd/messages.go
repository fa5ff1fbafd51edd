package rafthttp

// Converts the messages of etcd 3.4 to 3.6, whose fields are values.

import (
	"go.etcd.io/etcd/etcdserver/api/snap"
	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"

	"hawser"
)

type (
	message          = raftpb.Message
	outgoingSnapshot = snap.Message
)

func termOf(status raft.Status) uint64 { return status.Term }

func encodedBytes(m *message) int     { return m.Size() }
func isSnapshot(m *message) bool      { return m.Type == raftpb.MsgSnap && snapshotOf(m) != nil }
func snapshotIndex(m *message) uint64 { return snapshotOf(m).Metadata.Index }

func encode(m interface{ Marshal() ([]byte, error) }) []byte {
	encoded, err := m.Marshal()
	if err != nil {
		panic(err) // Marshalling fails only for messages that Raft does not make.
	}
	return encoded
}

func decode(encoded []byte) (m message, err error) {
	err = m.Unmarshal(encoded)
	return m, err
}

func toHawser(m *message) hawser.Message {
	out := hawser.Message{Type: uint32(m.Type), To: m.To, From: m.From, Term: m.Term, LogTerm: m.LogTerm, Index: m.Index,
		Commit: m.Commit, Reject: m.Reject, RejectHint: m.RejectHint, Context: m.Context,
		Entries: make([]hawser.Entry, len(m.Entries))}
	for i, e := range m.Entries {
		out.Entries[i] = hawser.Entry{Term: e.Term, Index: e.Index, Type: uint32(e.Type), Data: e.Data}
	}
	if m.Type == raftpb.MsgSnap {
		out.Metadata, out.Snapshot = encode(&snapshotOf(m).Metadata), snapshotOf(m).Data
	}
	return out
}

func fromHawser(m *hawser.Message) (out message, err error) {
	out = message{Type: raftpb.MessageType(m.Type), To: m.To, From: m.From, Term: m.Term, LogTerm: m.LogTerm,
		Index: m.Index, Commit: m.Commit, Reject: m.Reject, RejectHint: m.RejectHint, Context: m.Context}
	if len(m.Entries) > 0 {
		out.Entries = make([]raftpb.Entry, len(m.Entries))
	}
	for i, e := range m.Entries {
		out.Entries[i] = raftpb.Entry{Term: e.Term, Index: e.Index, Type: raftpb.EntryType(e.Type), Data: e.Data}
	}
	if out.Type == raftpb.MsgSnap {
		snapshot := raftpb.Snapshot{Data: m.Snapshot}
		err = snapshot.Metadata.Unmarshal(m.Metadata)
		setSnapshot(&out, snapshot)
	}
	return out, err
}

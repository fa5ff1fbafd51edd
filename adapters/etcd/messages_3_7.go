package rafthttp

// Converts the messages of etcd 3.7, whose fields are pointers.

import (
	"go.etcd.io/etcd/etcdserver/api/snap"
	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"

	"google.golang.org/protobuf/proto"

	"hawser"
)

type (
	message          = *raftpb.Message
	outgoingSnapshot = *snap.Message
)

func termOf(status raft.Status) uint64 { return status.GetTerm() }

func encodedBytes(m *message) int     { return proto.Size(*m) }
func snapshotIndex(m *message) uint64 { return (*m).GetSnapshot().GetMetadata().GetIndex() }

func isSnapshot(m *message) bool {
	return (*m).GetType() == raftpb.MsgSnap && (*m).GetSnapshot() != nil
}

func encode[M proto.Message](m *M) []byte {
	encoded, err := proto.Marshal(*m)
	if err != nil {
		panic(err) // Marshalling fails only for messages that Raft does not make.
	}
	return encoded
}

func decode(encoded []byte) (message, error) {
	m := &raftpb.Message{}
	return m, proto.Unmarshal(encoded, m)
}

func toHawser(pointer *message) hawser.Message {
	m := *pointer
	out := hawser.Message{Type: uint32(m.GetType()), To: m.GetTo(), From: m.GetFrom(), Term: m.GetTerm(),
		LogTerm: m.GetLogTerm(), Index: m.GetIndex(), Commit: m.GetCommit(), Reject: m.GetReject(),
		RejectHint: m.GetRejectHint(), Context: m.Context, Entries: make([]hawser.Entry, len(m.Entries))}
	for i, e := range m.Entries {
		out.Entries[i] = hawser.Entry{Term: e.GetTerm(), Index: e.GetIndex(), Type: uint32(e.GetType()), Data: e.Data}
	}
	if m.GetType() == raftpb.MsgSnap {
		metadata := m.GetSnapshot().GetMetadata()
		out.Metadata, out.Snapshot = encode(&metadata), m.GetSnapshot().GetData()
	}
	return out
}

// fromHawser returns a message that points into m.
func fromHawser(m *hawser.Message) (message, error) {
	out := &raftpb.Message{Type: raftpb.MessageType(m.Type).Enum(), To: &m.To, From: &m.From, Term: &m.Term,
		LogTerm: &m.LogTerm, Index: &m.Index, Commit: &m.Commit, Reject: &m.Reject, RejectHint: &m.RejectHint,
		Context: m.Context}
	for i := range m.Entries {
		e := &m.Entries[i]
		out.Entries = append(out.Entries,
			&raftpb.Entry{Term: &e.Term, Index: &e.Index, Type: raftpb.EntryType(e.Type).Enum(), Data: e.Data})
	}
	if out.GetType() != raftpb.MsgSnap {
		return out, nil
	}
	out.Snapshot = &raftpb.Snapshot{Data: m.Snapshot, Metadata: &raftpb.SnapshotMetadata{}}
	return out, proto.Unmarshal(m.Metadata, out.Snapshot.Metadata)
}

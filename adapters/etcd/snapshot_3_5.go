package rafthttp

import "go.etcd.io/etcd/raft/raftpb"

// In etcd 3.4 and 3.5, each message contains a snapshot.

func snapshotOf(m *raftpb.Message) *raftpb.Snapshot { return &m.Snapshot }

func setSnapshot(m *raftpb.Message, snapshot raftpb.Snapshot) { m.Snapshot = snapshot }

package rafthttp

import "go.etcd.io/etcd/raft/raftpb"

// In etcd 3.6, only a MsgSnap has a snapshot.

func snapshotOf(m *raftpb.Message) *raftpb.Snapshot { return m.Snapshot }

func setSnapshot(m *raftpb.Message, snapshot raftpb.Snapshot) { m.Snapshot = &snapshot }

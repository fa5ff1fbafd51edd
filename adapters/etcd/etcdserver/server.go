package etcdserver

// Implements rafthttp.Server, which needs unexported fields. overlay.py adds the files of this
// directory to etcd's package of this name.

import (
	"fmt"
	"sort"
	"strings"
	"time"

	"go.etcd.io/etcd/etcdserver/api/rafthttp"
	"go.etcd.io/etcd/raft"

	"go.uber.org/zap"
)

var _ rafthttp.Server = (*EtcdServer)(nil)

// RaftSetup implements rafthttp.Server.
func (s *EtcdServer) RaftSetup() rafthttp.RaftSetup {
	return rafthttp.RaftSetup{
		Node:            s.r.Node,
		Storage:         s.r.raftStorage,
		Heartbeat:       time.Duration(s.Cfg.TickMs) * time.Millisecond,
		ElectionTimeout: time.Duration(s.Cfg.TickMs) * time.Duration(s.Cfg.ElectionTicks) * time.Millisecond,
		PreVote:         s.Cfg.PreVote,
	}
}

// UseFastElection implements rafthttp.Server.
func (s *EtcdServer) UseFastElection(node raft.Node, logger *zap.Logger) {
	s.r.Node = node
	s.lessor = &leaderLessor{Lessor: s.lessor, server: s, logger: logger,
		raft: node.(confirmingRaft), turn: make(chan struct{}, 1), extension: s.RaftSetup().ElectionTimeout}
	s.peerRt = leaderRoundTripper{RoundTripper: s.peerRt, server: s}
}

// FailLostRequest implements rafthttp.Server.
func (s *EtcdServer) FailLostRequest(id uint64) { s.w.Trigger(id, lostResult()) }

// AlarmText implements rafthttp.Server. All members return the same text.
func (s *EtcdServer) AlarmText() string {
	var alarms []string
	for _, alarm := range s.Alarms() {
		alarms = append(alarms, fmt.Sprintf("%v at member %x", alarm.Alarm, alarm.MemberID))
	}
	if len(alarms) == 0 {
		return ""
	}
	sort.Strings(alarms)
	return "etcd refuses puts because of " + strings.Join(alarms, ", ")
}

// NextLeader implements rafthttp.Server.
func (s *EtcdServer) NextLeader() <-chan struct{} {
	select {
	case <-s.ReadyNotify():
		return nextLeader(s)
	default: // The other channel does not exist before the server runs.
		return s.ReadyNotify()
	}
}

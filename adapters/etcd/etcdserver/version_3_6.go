package etcdserver

// The names that etcd 3.6 or later has for what the other files use.

import (
	"go.etcd.io/etcd/etcdserver/apply"
	"go.etcd.io/etcd/etcdserver/errors"
)

var (
	nextLeader  = (*EtcdServer).LeaderChangedNotify
	runAttached = (*EtcdServer).GoAttach
)

func lostResult() any { return &apply.Result{Err: errors.ErrTimeoutDueToLeaderFail} }

package etcdserver

// The names that etcd 3.5 has for what the other files use.

var (
	nextLeader  = (*EtcdServer).LeaderChangedNotify
	runAttached = (*EtcdServer).GoAttach
)

func lostResult() any { return &applyResult{err: ErrTimeoutDueToLeaderFail} }

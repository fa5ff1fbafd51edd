package etcdserver

// The names that etcd 3.4 has for what the other files use.

var (
	nextLeader  = (*EtcdServer).leaderChangedNotify
	runAttached = (*EtcdServer).goAttach
)

func lostResult() any { return &applyResult{err: ErrTimeoutDueToLeaderFail} }

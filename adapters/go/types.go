package hawser

// The values of Message.Type that can be sent, with the names and the numbers of etcd's raftpb.
const (
	MsgProp           = 2
	MsgApp            = 3
	MsgAppResp        = 4
	MsgVote           = 5
	MsgVoteResp       = 6
	MsgSnap           = 7
	MsgHeartbeat      = 8
	MsgHeartbeatResp  = 9
	MsgTransferLeader = 13
	MsgTimeoutNow     = 14
	MsgReadIndex      = 15
	MsgReadIndexResp  = 16
	MsgPreVote        = 17
	MsgPreVoteResp    = 18
	MsgForgetLeader   = 23
)

// The values of Entry.Type.
const (
	EntryNormal       = 0
	EntryConfChange   = 1
	EntryConfChangeV2 = 2
)

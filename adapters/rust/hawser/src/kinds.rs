//! The names of the kinds of messages and entries.

use crate::{Entry, Message};

/// The values of [`Message::kind`] that can be sent. They have the numbers of etcd and raft-rs.
impl Message {
    /// etcd's `MsgProp`.
    pub const PROPOSE: u32 = 2;
    /// etcd's `MsgApp`.
    pub const APPEND: u32 = 3;
    /// etcd's `MsgAppResp`.
    pub const APPEND_RESPONSE: u32 = 4;
    /// etcd's `MsgVote`.
    pub const VOTE: u32 = 5;
    /// etcd's `MsgVoteResp`.
    pub const VOTE_RESPONSE: u32 = 6;
    /// etcd's `MsgSnap`.
    pub const SNAPSHOT: u32 = 7;
    /// etcd's `MsgHeartbeat`.
    pub const HEARTBEAT: u32 = 8;
    /// etcd's `MsgHeartbeatResp`.
    pub const HEARTBEAT_RESPONSE: u32 = 9;
    /// etcd's `MsgTransferLeader`.
    pub const TRANSFER_LEADER: u32 = 13;
    /// etcd's `MsgTimeoutNow`.
    pub const TIMEOUT_NOW: u32 = 14;
    /// etcd's `MsgReadIndex`.
    pub const READ_INDEX: u32 = 15;
    /// etcd's `MsgReadIndexResp`.
    pub const READ_INDEX_RESPONSE: u32 = 16;
    /// etcd's `MsgPreVote`.
    pub const PRE_VOTE: u32 = 17;
    /// etcd's `MsgPreVoteResp`.
    pub const PRE_VOTE_RESPONSE: u32 = 18;
    /// etcd's `MsgForgetLeader`.
    pub const FORGET_LEADER: u32 = 23;
}

/// The values of [`Entry::kind`].
impl Entry {
    /// etcd's `EntryNormal`.
    pub const NORMAL: u32 = 0;
    /// etcd's `EntryConfChange`.
    pub const CONF_CHANGE: u32 = 1;
    /// etcd's `EntryConfChangeV2`.
    pub const CONF_CHANGE_V2: u32 = 2;
}

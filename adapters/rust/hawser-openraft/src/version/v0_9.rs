//! The types of openraft 0.9, under the names that the crate uses for each version.

pub(crate) use openraft::error::{NetworkError, Unreachable};

use crate::encoding::convert;
use openraft::error::RaftError;
use openraft::raft::SnapshotResponse;
use openraft::{CommittedLeaderId, LogId, RaftLogId, RaftTypeConfig, SnapshotMeta, StoredMembership, Vote};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncSeek, AsyncWrite};

pub(crate) type NodeIdOf<C> = <C as RaftTypeConfig>::NodeId;
type NodeOf<C> = <C as RaftTypeConfig>::Node;
pub(crate) type LogIdOf<C> = LogId<NodeIdOf<C>>;
pub(crate) type VoteOf<C> = Vote<NodeIdOf<C>>;
pub(crate) type SnapshotMetaOf<C> = SnapshotMeta<NodeIdOf<C>, NodeOf<C>>;
pub(crate) type SnapshotResponseOf<C> = SnapshotResponse<NodeIdOf<C>>;
pub(crate) type StoredMembershipOf<C> = StoredMembership<NodeIdOf<C>, NodeOf<C>>;
pub(crate) type RPCError<C> = openraft::error::RPCError<NodeIdOf<C>, NodeOf<C>, RaftError<NodeIdOf<C>>>;
pub(crate) type Rpc<C, R> = Result<R, RPCError<C>>;

/// The last entry that a follower has after an append, or why it has refused the append, as in openraft 0.10.
pub(crate) type StreamAppendResult<C> = Result<Option<LogIdOf<C>>, StreamAppendError<C>>;

#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) enum StreamAppendError<C: RaftTypeConfig> {
    Conflict(LogIdOf<C>),
    HigherVote(VoteOf<C>),
}

/// What openraft 0.9 requires of a snapshot by default. Programs cannot name this trait.
pub trait AnySnapshot: AsyncRead + AsyncWrite + AsyncSeek + Unpin + Send + 'static {}
impl<D: AsyncRead + AsyncWrite + AsyncSeek + Unpin + Send + 'static> AnySnapshot for D {}

pub(crate) fn log_id_of<C: RaftTypeConfig>(entry: &C::Entry) -> LogIdOf<C> {
    entry.get_log_id().clone()
}

/// Returns the term of a vote in messages.
pub(crate) fn term_of<C: RaftTypeConfig>(vote: &VoteOf<C>) -> u64 {
    vote.leader_id().get_term()
}

/// Returns the node for which a vote is.
pub(crate) fn node_of<C: RaftTypeConfig>(vote: &VoteOf<C>) -> Option<u64> {
    convert(&vote.leader_id().voted_for()?)
}

/// Returns the vote of the leader `node`.
pub(crate) fn vote_of_leader<C: RaftTypeConfig>(term: u64, node: u64) -> Option<VoteOf<C>> {
    Some(Vote::new_committed(term, convert(&node)?))
}

/// Returns the id of an entry that the leader with this vote has proposed.
pub(crate) fn log_id_under<C: RaftTypeConfig>(vote: &VoteOf<C>, index: u64) -> Option<LogIdOf<C>> {
    Some(LogId::new(CommittedLeaderId::new(term_of::<C>(vote), vote.leader_id().voted_for()?), index))
}

/// Returns the voters and the learners.
pub(crate) fn nodes_of<C: RaftTypeConfig>(
    stored: &StoredMembershipOf<C>,
) -> impl Iterator<Item = (C::NodeId, &C::Node)> {
    stored.nodes().map(|(id, node)| (id.clone(), node))
}

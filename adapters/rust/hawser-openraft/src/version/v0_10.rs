//! The types of openraft 0.10, under the names that the crate uses for each version.

mod snapshot_data;

pub(crate) use openraft::errors::{NetworkError, RPCError, Unreachable};
pub(crate) use openraft::raft::{
    SnapshotResponse as SnapshotResponseOf, StreamAppendError, StreamAppendResult,
};
pub(crate) use openraft::type_config::alias::{LogIdOf, SnapshotMetaOf, StoredMembershipOf, VoteOf};
pub use snapshot_data::{AnySnapshot, SnapshotData};

use crate::encoding::convert;
use openraft::vote::{RaftLeaderId, RaftTerm, RaftVote};
use openraft::{entry::RaftEntry, LogId, RaftTypeConfig};

pub(crate) type Rpc<C, R> = Result<R, RPCError<C>>;

pub(crate) fn log_id_of<C: RaftTypeConfig>(entry: &C::Entry) -> LogIdOf<C> {
    entry.log_id()
}

/// Returns the term of a vote in messages.
pub(crate) fn term_of<C: RaftTypeConfig>(vote: &VoteOf<C>) -> u64 {
    vote.leader_id().term().as_u64().unwrap_or(0)
}

/// Returns the node for which a vote is.
pub(crate) fn node_of<C: RaftTypeConfig>(vote: &VoteOf<C>) -> Option<u64> {
    convert(vote.leader_id().node_id())
}

/// Returns the vote of the leader `node`.
pub(crate) fn vote_of_leader<C: RaftTypeConfig>(term: u64, node: u64) -> Option<VoteOf<C>> {
    Some(VoteOf::<C>::from_leader_id(C::LeaderId::new(convert(&term)?, convert(&node)?), true))
}

/// Returns the id of an entry that the leader with this vote has proposed.
pub(crate) fn log_id_under<C: RaftTypeConfig>(vote: &VoteOf<C>, index: u64) -> Option<LogIdOf<C>> {
    Some(LogId::new(vote.leader_id().to_committed(), index))
}

/// Returns the voters and the learners.
pub(crate) fn nodes_of<C: RaftTypeConfig>(
    stored: &StoredMembershipOf<C>,
) -> impl Iterator<Item = (C::NodeId, &C::Node)> {
    let ids = openraft::membership::RaftMembership::node_ids(stored.membership());
    ids.filter_map(|id| stored.get_node(&id).map(|node| (id, node)))
}

//! The error of starting a Raft.

use openraft::AnyError;
use std::fmt;

/// Explains why a Raft cannot be started.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ServeError {
    /// With `fast_election`, the lease, which is `election_timeout_max`, is too long for `peer_suspect_ms`.
    LeaseTooLong(hawser::Error),
    /// With `fast_election`, `enable_pre_vote` is `Some(false)`.
    NoPreVote,
    /// With `fast_election`, the version of openraft is 0.9.
    UnsupportedVersion,
    /// With `fast_election`, `enable_leader_restore` is `Some(true)`.
    LeaderRestore,
    /// The group with this number has a Raft already.
    GroupInUse(u64),
    /// openraft or its store has failed.
    Raft(AnyError),
}

impl fmt::Display for ServeError {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Self::LeaseTooLong(error) => write!(f, "{error} (openraft's lease is election_timeout_max)"),
            Self::NoPreVote => f.write_str(
                "fast_election needs pre-votes, so that a single voter cannot start a term; \
                 set openraft's enable_pre_vote to Some(true)",
            ),
            Self::UnsupportedVersion => f.write_str(
                "fast_election needs openraft 0.10, because a follower of 0.9 has no pre-votes and cannot vote \
                 during the lease of its leader; remove the option",
            ),
            Self::LeaderRestore => f.write_str(
                "with fast_election, a restarted leader that resumes its term can make the election fail; \
                 set openraft's enable_leader_restore to None or Some(false)",
            ),
            Self::GroupInUse(group) => {
                write!(f, "group {group} has a Raft already; shut it down, and call Network::stop_serving")
            }
            Self::Raft(error) => write!(f, "the Raft has not started: {error}"),
        }
    }
}
impl std::error::Error for ServeError {}

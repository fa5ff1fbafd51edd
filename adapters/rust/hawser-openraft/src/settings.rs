//! Completes and checks the settings of a Raft whose node has the option `fast_election`.

use hawser::Node;
use openraft::{AnyError, Config};
use std::fmt;
use std::time::Duration;

/// Explains why a Raft cannot be started or served.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ServeError {
    /// With `fast_election`, the lease, which is `election_timeout_max`, is too long for `peer_suspect_ms`.
    LeaseTooLong(hawser::Error),
    /// With `fast_election`, `enable_pre_vote` is not `Some(true)`.
    NoPreVote,
    /// With `fast_election`, the crate was built without the feature `alpha`.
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
                "fast_election needs openraft 0.10.0-alpha.37 and the feature alpha, because other \
                 versions have other rules for votes during a lease",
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

/// Returns how long a leader serves reads after it has sent an append that a majority confirms.
pub(crate) fn lease_of(config: &Config) -> Duration {
    Duration::from_millis(config.election_timeout_max)
}

/// Sets what fast elections need and the program has left open, and checks the result.
pub(crate) fn complete(node: &Node, config: &mut Config) -> Result<(), ServeError> {
    config.enable_pre_vote.get_or_insert(true);
    if *config.enable_leader_restore.get_or_insert(false) {
        return Err(ServeError::LeaderRestore);
    }
    check(node, config)
}

/// Checks the settings without which fast elections are not safe.
pub(crate) fn check(node: &Node, config: &Config) -> Result<(), ServeError> {
    if !cfg!(feature = "alpha") {
        return Err(ServeError::UnsupportedVersion);
    }
    if config.enable_pre_vote != Some(true) {
        return Err(ServeError::NoPreVote);
    }
    node.check_fast_election(lease_of(config)).map(drop).map_err(ServeError::LeaseTooLong)
}

//! Completes and checks the settings of a Raft whose node has the option `fast_election`.

use crate::ServeError;
use hawser::Node;
use openraft::Config;
use std::time::Duration;

/// Returns how long a leader serves reads after it has sent an append that a majority confirms.
pub(crate) fn lease_of(config: &Config) -> Duration {
    Duration::from_millis(config.election_timeout_max)
}

/// Sets what fast elections need and the program has left open, and checks the result.
pub(crate) fn complete(node: &Node, config: &mut Config) -> Result<(), ServeError> {
    if *config.enable_leader_restore.get_or_insert(false) {
        return Err(ServeError::LeaderRestore);
    }
    if !*config.enable_pre_vote.get_or_insert(true) {
        return Err(ServeError::NoPreVote);
    }
    node.check_fast_election(lease_of(config)).map(drop).map_err(ServeError::LeaseTooLong)
}

//! Keeps a restarted voter out of elections while the lease of its leader may run.
//!
//! By confirming an append, a follower promises not to vote for one lease. The alphas of openraft forget
//! that in a restart, and the releases forget it if they have stored a vote of their own.

use crate::version::node_of;
use openraft::raft::VoteRequest;
use openraft::vote::RaftVote;
use openraft::{type_config::alias::VoteOf, RaftTypeConfig};
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// The end of a promise that an earlier process of this node may have made.
#[derive(Default)]
pub(crate) struct Promise(Mutex<Option<Instant>>);

impl Promise {
    /// Returns the promise of the node `own_id`, whose log has the vote `stored`.
    pub(crate) fn new<C: RaftTypeConfig>(own_id: u64, stored: Option<VoteOf<C>>, lease: Duration) -> Self {
        // A candidate can have one too: without pre-votes, openraft stores its own vote during the promise.
        let follows_or_campaigns = |vote: VoteOf<C>| {
            let is_own = node_of::<C>(&vote) == Some(own_id);
            vote.is_committed() != is_own
        };
        Promise(Mutex::new(stored.is_some_and(follows_or_campaigns).then(|| Instant::now() + lease)))
    }

    /// Ends the promise, because its leader is lost.
    pub(crate) fn end(&self) {
        *self.0.lock().unwrap() = None;
    }

    /// Fails if this node must neither send nor grant `request`. A leader that hands over gives up its lease.
    pub(crate) fn check<C: RaftTypeConfig>(&self, request: &VoteRequest<C>) -> Result<(), &'static str> {
        #[cfg(feature = "alpha")]
        let is_handover = request.leadership_transfer;
        #[cfg(not(feature = "alpha"))]
        let is_handover = request.leadership_transfer_from.is_some();
        if is_handover || self.0.lock().unwrap().is_none_or(|end| Instant::now() >= end) {
            return Ok(());
        }
        Err("a restarted voter waits until the lease of its leader has ended")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use openraft::Vote;
    use openraft_memstore::TypeConfig;

    #[test]
    fn former_follower_and_candidate_wait() {
        let request = VoteRequest::<TypeConfig>::new(Vote::new(9, 3), None);
        for (stored, waits) in [
            (None, false),
            (Some(Vote::new_committed(1, 1)), true),
            (Some(Vote::new(2, 2)), true),
            (Some(Vote::new_committed(2, 2)), false),
            (Some(Vote::new(2, 3)), false),
        ] {
            let promise = Promise::new::<TypeConfig>(2, stored, Duration::from_secs(3600));
            assert_eq!(promise.check(&request).is_err(), waits, "{stored:?}");
        }
    }
}

//! Keeps a voter out of elections while the lease of its leader may run.
//!
//! By confirming an append or a snapshot, a follower promises not to vote for one lease. openraft forgets that when
//! the program triggers an election. It also forgets it in a restart, if it has stored a vote of its own.

use crate::version::{node_of, term_of};
use openraft::raft::VoteRequest;
use openraft::vote::RaftVote;
use openraft::{type_config::alias::VoteOf, RaftTypeConfig};
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// What a voter has promised.
pub(crate) struct Promise {
    lease: Duration,
    /// The end of a promise that an earlier process of this node may have made.
    inherited: Mutex<Option<Instant>>,
    latest: Mutex<Option<Renewal>>,
}

/// The promise for the last request of the latest leader.
#[derive(Clone, Copy)]
struct Renewal {
    leader: Option<u64>,
    term: u64,
    end: Instant,
}

impl Promise {
    /// Returns the promise of the node `own_id`, whose log has the vote `stored`.
    pub(crate) fn new<C: RaftTypeConfig>(own_id: u64, stored: Option<VoteOf<C>>, lease: Duration) -> Self {
        // A candidate can have one too: without pre-votes, openraft stores its own vote during the promise.
        let follows_or_campaigns = |vote: VoteOf<C>| {
            let is_own = node_of::<C>(&vote) == Some(own_id);
            vote.is_committed() != is_own
        };
        let inherited = stored.is_some_and(follows_or_campaigns).then(|| Instant::now() + lease);
        Promise { lease, inherited: Mutex::new(inherited), latest: Mutex::default() }
    }

    /// Renews the promise before Raft gets a request of `leader`, so that it ends no later than Raft's own.
    pub(crate) fn renew<C: RaftTypeConfig>(&self, leader: &VoteOf<C>) {
        let renewal = Renewal {
            leader: node_of::<C>(leader),
            term: term_of::<C>(leader),
            end: Instant::now() + self.lease,
        };
        let mut latest = self.latest.lock().unwrap();
        if latest.is_none_or(|known| known.term <= renewal.term) {
            *latest = Some(renewal);
        }
    }

    /// Ends the promise, because its leader is lost.
    pub(crate) fn end(&self) {
        *self.inherited.lock().unwrap() = None;
        *self.latest.lock().unwrap() = None;
    }

    /// Ends a promise to `leader`, which gives up its lease by handing over.
    pub(crate) fn release<C: RaftTypeConfig>(&self, leader: &VoteOf<C>) {
        let leader = (node_of::<C>(leader), term_of::<C>(leader));
        self.latest.lock().unwrap().take_if(|known| (known.leader, known.term) == leader);
    }

    /// Fails if the promise of an earlier process forbids to send or grant `request`.
    pub(crate) fn check_inherited<C: RaftTypeConfig>(
        &self,
        request: &VoteRequest<C>,
    ) -> Result<(), &'static str> {
        if is_handover(request) || self.inherited.lock().unwrap().is_none_or(|end| Instant::now() >= end) {
            return Ok(());
        }
        Err("a restarted voter waits until the lease of its leader has ended")
    }

    /// Fails if this node must neither send nor grant `request`.
    pub(crate) fn check<C: RaftTypeConfig>(&self, request: &VoteRequest<C>) -> Result<(), &'static str> {
        self.check_inherited(request)?;
        let Some(latest) = *self.latest.lock().unwrap() else { return Ok(()) };
        // The offer of an earlier leader leads to no later term. A term that is no number counts as 0.
        let is_successor =
            is_handover(request) && (term_of::<C>(&request.vote) > latest.term || latest.term == 0);
        // A leader that campaigns again has given up its lease.
        if is_successor || node_of::<C>(&request.vote) == latest.leader || Instant::now() >= latest.end {
            return Ok(());
        }
        Err("the leader can still have its lease")
    }
}

fn is_handover<C: RaftTypeConfig>(request: &VoteRequest<C>) -> bool {
    request.leadership_transfer_from.is_some()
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

//! The reports with which a Raft replaces its leader early (docs/elections.md).

use crate::{ffi, Error, ErrorKind, LeaderLoss, Node, Sender};
use std::time::{Duration, Instant};

/// The state of a voter that has handled all messages of its lost leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct VoterState {
    /// The term of the last entry in the log. A voter that cannot campaign leaves it and the index 0.
    pub last_log_term: u64,
    pub last_log_index: u64,
    /// When the voter has last responded to the leader. Only needed if the leader counts its lease from the
    /// arrival of responses.
    pub responded: Option<Instant>,
}

/// # Fast elections
impl Node {
    /// Returns true if the option `fast_election` is on. `lease` is that of the Raft's leader, or zero.
    ///
    /// # Errors
    ///
    /// Fails if the option is on, and `peer_suspect_ms` is too short for the lease.
    pub fn check_fast_election(&self, lease: Duration) -> Result<bool, Error> {
        let lease_ms = lease.as_nanos().div_ceil(1_000_000).try_into().unwrap_or(u64::MAX);
        let node = self.core.pointer();
        let mut reason = [0; 512];
        // SAFETY: the buffer has this size.
        match unsafe { ffi::hawser_check_fast_election(node, lease_ms, reason.as_mut_ptr(), reason.len()) } {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(Error::from_c(ErrorKind::Options, &reason)),
        }
    }

    /// Promises that this process leads no group, and never will again. Call it after all Rafts have ended,
    /// and before [`Node::shutdown`]: peers then get [`crate::Evidence::Stopped`].
    pub fn resign(&self) {
        // SAFETY: the node exists as long as its core.
        unsafe { ffi::hawser_resign(self.core.pointer()) }
    }
}

/// # Fast elections
impl Sender {
    /// Responds to [`crate::Handler::leader_lost`]. If the result is true, the Raft must forget its leader
    /// before it handles another message, so that it grants votes. When a majority has done so, the voters
    /// get [`crate::Handler::campaign`] one by one, the best log first. Returns false if the last response
    /// can still count for the leader's lease; `leader_lost` is then repeated when that time has passed.
    #[must_use]
    pub fn confirm_loss(&self, loss: &LeaderLoss, state: &VoterState) -> bool {
        let record = ffi::Record {
            kind: ffi::LEADER_LOST,
            result: loss.evidence as u16,
            node: loss.leader,
            group: loss.group,
            ..Default::default()
        };
        let event = ffi::EventHeader { record, messages: loss.term, ..Default::default() };
        let since_ms =
            state.responded.and_then(|at| at.elapsed().as_millis().try_into().ok()).unwrap_or(u64::MAX);
        let node = self.0.pointer();
        // SAFETY: the node exists as long as its core.
        unsafe {
            ffi::hawser_confirm_loss(node, &event, state.last_log_term, state.last_log_index, since_ms) != 0
        }
    }

    /// Reports that `leader`, which can be this node, leads a group in `term`. Call it whenever the Raft
    /// accepts a message of a new leader or term, becomes the leader, or hears a leader after
    /// [`crate::Handler::leader_lost`]. None means that there is no leader to watch.
    pub fn report_leader(&self, group: u64, leader: Option<u64>, term: u64) {
        // SAFETY: the node exists as long as its core.
        unsafe { ffi::hawser_report_leader(self.0.pointer(), group, leader.unwrap_or(0), term) }
    }
}

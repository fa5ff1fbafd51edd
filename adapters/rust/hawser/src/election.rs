//! The evidence and the reports with which a Raft replaces its leader early (docs/elections.md).

use crate::{ffi, Error, ErrorKind, Node, Sender};
use std::time::{Duration, Instant};

/// What a node has found out about a process of a peer. Every value except [`Evidence::Heard`] allows a
/// voter to forget a leader in that process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Evidence {
    /// The process has connected for the first time, or responds again.
    Heard,
    /// Nothing has arrived for `peer_suspect_ms`.
    Silent,
    /// All addresses of the peer refuse connections. Only with `fast_election=direct`.
    Refused,
    /// The process has stopped after [`Node::resign`].
    Stopped,
    /// The process has gone, and another one has connected in its place.
    Restarted,
}

impl Evidence {
    /// Returns None for evidence that only a later version of the library knows.
    pub(crate) fn from_number(number: u16) -> Option<Self> {
        match number {
            0 => Some(Self::Heard),
            1 => Some(Self::Silent),
            2 => Some(Self::Refused),
            3 => Some(Self::Stopped),
            4 => Some(Self::Restarted),
            _ => None,
        }
    }
}

/// A leader against whose process there is evidence. See [`crate::Handler::leader_lost`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderLoss {
    pub group: u64,
    pub leader: u64,
    pub term: u64,
    pub evidence: Evidence,
}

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

/// The argument of [`Sender::report_lost_leader`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LostLeader {
    pub group: u64,
    /// The node that the evidence was about.
    pub leader: u64,
    /// The process that the evidence was about.
    pub incarnation: u64,
    /// The term in which `leader` has led.
    pub term: u64,
    /// The term of the last entry in the log of this voter.
    pub last_log_term: u64,
    /// The index of the last entry in the log of this voter.
    pub last_log_index: u64,
    /// All voters of the group, including this node and a leader that votes.
    pub voters: Vec<u64>,
}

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
    /// and before [`Node::shutdown`]: peers then get [`Evidence::Stopped`].
    pub fn resign(&self) {
        // SAFETY: the node exists as long as its core.
        unsafe { ffi::hawser_resign(self.core.pointer()) }
    }
}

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

    /// Notifies the other voters, which must be connected peers, that this voter has forgotten its leader
    /// after [`crate::Handler::evidence`]. The report ends with [`Sender::report_leader`].
    #[deprecated(note = "use `set_members`, `report_leader` and `confirm_loss`")]
    pub fn report_lost_leader(&self, lost: &LostLeader) {
        let LostLeader { group, leader, incarnation, term, last_log_term, last_log_index, ref voters } =
            *lost;
        let lost = ffi::LostLeader { group, leader, incarnation, term, last_log_term, last_log_index };
        // SAFETY: the vector has this length.
        unsafe { ffi::hawser_report_lost_leader(self.0.pointer(), &lost, voters.as_ptr(), voters.len()) }
    }

    /// Reports that `leader`, which can be this node, leads a group in `term`. Call it whenever the Raft
    /// accepts a message of a new leader or term, becomes the leader, or hears a leader after
    /// [`crate::Handler::leader_lost`]. None means that there is no leader to watch.
    pub fn report_leader(&self, group: u64, leader: Option<u64>, term: u64) {
        // SAFETY: the node exists as long as its core.
        unsafe { ffi::hawser_report_leader(self.0.pointer(), group, leader.unwrap_or(0), term) }
    }
}

//! Lets a replica take part in fast elections. The network knows which groups have lost their leader.

use super::replica::Replica;
use crate::network::Network;
use hawser::{LeaderLoss, VoterState};
use raft::prelude::ConfState;
use raft::INVALID_ID;

/// What the network knows about a replica.
#[derive(Default)]
pub struct Reported {
    /// False if the members have changed.
    pub has_members: bool,
    /// The last leader, which stays here while the replica has none.
    pub leader: u64,
    /// The term of `leader`, or None if the leader must be reported again.
    term: Option<u64>,
}

impl Replica {
    /// Reports the members and the leader to the network, if they have changed.
    pub fn report(&mut self, network: &mut dyn Network) {
        let raft = &self.node.raft;
        if !std::mem::replace(&mut self.reported.has_members, true) {
            let none = ConfState::default();
            network.set_members(
                self.group,
                if self.has_member(raft.id) { &raft.store().conf_state } else { &none },
            );
            self.reported.term = None;
        }
        let reported = &mut self.reported;
        if raft.leader_id != INVALID_ID
            && (reported.leader, reported.term) != (raft.leader_id, Some(raft.term))
        {
            (reported.leader, reported.term) = (raft.leader_id, Some(raft.term));
            network.report_leader(self.group, raft.leader_id, raft.term);
        }
    }

    /// Forgets a lost leader, so that this voter grants votes.
    pub fn on_leader_lost(&mut self, loss: &LeaderLoss, network: &mut dyn Network) {
        let raft = &mut self.node.raft;
        if raft.term != loss.term {
            return;
        }
        let (last_log_term, last_log_index) = (raft.raft_log.last_term(), raft.raft_log.last_index());
        // No leader of this program reads from a lease, so the time of the last response does not matter.
        let state = VoterState { last_log_term, last_log_index, responded: None };
        if network.confirm_loss(loss, &state) && raft.leader_id == loss.leader {
            raft.become_follower(raft.term, INVALID_ID);
        }
        self.reported.term = None;
        self.wake();
    }

    /// Handles the news that a majority has lost the leader of `term`, and that it is the turn of this voter.
    pub fn on_campaign(&mut self, term: u64) {
        if self.node.raft.leader_id == INVALID_ID && self.node.raft.term == term {
            let _ = self.node.campaign();
        }
    }
}

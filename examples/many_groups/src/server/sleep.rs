//! Lets an idle group sleep: its replicas do not tick, so they send no heartbeats and miss none.
//!
//! The leader decides. When all members that are alive have its whole log, it sends a last heartbeat,
//! which makes the followers sleep too. A request to the leader, a message, a lost message or evidence
//! about a member wakes a replica. Raft's safety does not depend on ticks, so a mistake here can only
//! delay a group.

use super::replica::Replica;
use crate::network::Network;
use fxhash::FxHashSet;
use hawser::LostLeader;
use raft::prelude::{Message, MessageType};
use raft::INVALID_ID;

/// The context of the last heartbeat.
const SLEEP: &[u8] = b"z";
/// A leader tries to sleep at this tick after it was last woken.
const IDLE_TICKS: u32 = 2;

#[derive(Default)]
pub struct State {
    asleep: bool,
    idle_ticks: u32,
    /// True if the network has a report that this voter has lost its leader.
    lost_leader: bool,
}

impl Replica {
    pub fn is_asleep(&self) -> bool {
        self.sleep.asleep
    }

    pub fn wake(&mut self) {
        self.sleep.asleep = false;
        self.sleep.idle_ticks = 0;
    }

    /// Advances the timers of a replica that is awake. `alive` has the peers that this node hears.
    pub fn tick(&mut self, alive: &FxHashSet<u64>) {
        self.sleep.idle_ticks = self.sleep.idle_ticks.saturating_add(1);
        if self.sleep.idle_ticks < IDLE_TICKS || !self.may_sleep(alive) {
            self.node.tick();
            return;
        }
        let raft = &mut self.node.raft;
        let earlier = raft.msgs.len();
        raft.ping();
        for heartbeat in &mut raft.msgs[earlier..] {
            heartbeat.context = SLEEP.into();
        }
        // After waking up, the followers get a whole timeout to respond before the quorum is checked.
        raft.election_elapsed = 0;
        self.sleep.asleep = true;
    }

    fn may_sleep(&self, alive: &FxHashSet<u64>) -> bool {
        let raft = &self.node.raft;
        let last_index = raft.raft_log.last_index();
        if !self.leads() || raft.raft_log.applied != last_index || raft.lead_transferee.is_some() {
            return false;
        }
        let is_alive = |node: u64| node == raft.id || alive.contains(&node);
        let voters = &self.node.store().conf_state.voters;
        let has_majority = 2 * voters.iter().filter(|&&voter| is_alive(voter)).count() > voters.len();
        has_majority && raft.prs().iter().all(|(&node, each)| !is_alive(node) || each.matched == last_index)
    }

    pub fn on_message(&mut self, message: Message, network: &mut dyn Network) {
        let (kind, from, term) = (message.msg_type, message.from, message.term);
        let is_last_heartbeat = kind == MessageType::MsgHeartbeat && message.context == SLEEP;
        // raft-rs rejects responses of replicas that were removed.
        let _ = self.node.step(message);
        let raft = &self.node.raft;
        if is_last_heartbeat && raft.leader_id == from && raft.term == term {
            self.sleep.asleep = true;
        } else if kind != MessageType::MsgHeartbeatResponse || !self.leads() {
            self.wake();
        }
        if self.node.raft.leader_id != INVALID_ID {
            self.end_report(network);
        }
    }

    /// Handles the loss of a message, which may have been the last heartbeat.
    pub fn on_unreachable(&mut self, node: u64, alive: &FxHashSet<u64>) {
        self.node.report_unreachable(node);
        if self.leads() && alive.contains(&node) {
            self.wake();
        }
    }

    /// Handles evidence that a member has failed. A leader wakes up to check its quorum.
    pub fn on_gone(&mut self, node: u64, incarnation: u64, network: &mut dyn Network) {
        if self.leads() {
            self.wake();
        }
        if self.node.raft.leader_id != node {
            return;
        }
        self.wake();
        // A voter without a leader grants votes.
        let raft = &mut self.node.raft;
        raft.become_follower(raft.term, INVALID_ID);
        if raft.promotable() {
            self.sleep.lost_leader = true;
            network.report_lost_leader(&LostLeader {
                group: self.group,
                leader: node,
                incarnation,
                term: raft.term,
                last_log_term: raft.raft_log.last_term(),
                last_log_index: raft.raft_log.last_index(),
                voters: raft.store().conf_state.voters.clone(),
            });
        }
    }

    /// Handles evidence that a member is back. It may be behind, and may know no leader or an old one.
    pub fn on_heard(&mut self) {
        if self.leads() {
            self.wake();
            self.node.ping();
        }
    }

    /// Handles the news that a majority has lost the leader of `term`, and that this voter goes first.
    pub fn on_campaign(&mut self, term: u64) {
        if self.sleep.lost_leader && self.node.raft.term == term {
            let _ = self.node.campaign();
        }
    }

    /// Ends the report about a lost leader, if there is one.
    pub fn end_report(&mut self, network: &mut dyn Network) {
        if std::mem::take(&mut self.sleep.lost_leader) {
            let raft = &self.node.raft;
            let leader = Some(raft.leader_id).filter(|&leader| leader != INVALID_ID);
            network.report_leader(self.group, leader, raft.term);
        }
    }
}

//! Lets an idle group sleep: its replicas do not tick, so they send no heartbeats and miss none.
//!
//! The leader decides. When all members that are alive have its whole log, it sends a last heartbeat,
//! which makes the followers sleep too. A write, a message, a lost message or news about the leader's node
//! wakes a replica. A follower that is awake and gets no heartbeats wakes its leader. Raft's safety does not
//! depend on ticks, so a mistake here can only delay a group.

use super::peers::Peers;
use super::replica::{Replica, HEARTBEAT_TICKS};
use raft::prelude::{Message, MessageType};
use raft::INVALID_ID;
use std::mem::take;

/// The context of the last heartbeat.
const SLEEP: &[u8] = b"z";
/// A leader tries to sleep at this tick after it was last woken.
const IDLE_TICKS: u32 = 2;
/// A follower wakes its leader whenever it has had no heartbeat for this many further ticks.
const OVERDUE_TICKS: usize = HEARTBEAT_TICKS + 1;

#[derive(Default)]
pub struct State {
    asleep: bool,
    idle_ticks: u32,
    /// True from falling asleep as the leader until the next tick.
    is_rested: bool,
}

impl Replica {
    pub fn is_asleep(&self) -> bool {
        self.sleep.asleep
    }

    pub fn wake(&mut self) {
        self.sleep.asleep = false;
        self.sleep.idle_ticks = 0;
    }

    /// Advances the timers of a replica that is awake.
    pub fn tick(&mut self, peers: &Peers) {
        self.sleep.idle_ticks = self.sleep.idle_ticks.saturating_add(1);
        let (is_idle, is_rested) = (self.sleep.idle_ticks >= IDLE_TICKS, take(&mut self.sleep.is_rested));
        if !(is_idle || is_rested) || !self.may_sleep(peers) {
            self.node.tick();
            self.wake_overdue_leader();
        } else if is_idle {
            self.fall_asleep(peers);
        }
        // Otherwise the leader has just woken, and needs no heartbeat before its last one.
    }

    /// Sends the last heartbeat. A member that is gone gets one when it is heard again.
    fn fall_asleep(&mut self, peers: &Peers) {
        let raft = &mut self.node.raft;
        let earlier = raft.msgs.len();
        raft.ping();
        for heartbeat in &mut raft.msgs[earlier..] {
            heartbeat.context = SLEEP.into();
        }
        raft.msgs.retain(|message| message.context != SLEEP || !peers.is_gone(message.to));
        // After waking up, the followers get a whole timeout to respond before the quorum is checked.
        raft.election_elapsed = 0;
        (self.sleep.asleep, self.sleep.is_rested) = (true, true);
    }

    /// Repeats a response to the leader if its heartbeat is overdue, because the leader may sleep.
    fn wake_overdue_leader(&mut self) {
        // A replica that was removed gets no heartbeats, and would wake its former leader for ever.
        let is_member = self.has_member(self.node.raft.id);
        let raft = &mut self.node.raft;
        let follows = is_member && ![INVALID_ID, raft.id].contains(&raft.leader_id);
        if follows && raft.election_elapsed > 0 && raft.election_elapsed.is_multiple_of(OVERDUE_TICKS) {
            let (from, to, term, index) = (raft.id, raft.leader_id, raft.term, raft.raft_log.committed);
            let msg_type = MessageType::MsgAppendResponse;
            raft.msgs.push(Message { msg_type, from, to, term, index, ..Default::default() });
        }
    }

    fn may_sleep(&self, peers: &Peers) -> bool {
        let raft = &self.node.raft;
        let last_index = raft.raft_log.last_index();
        if !self.leads() || raft.raft_log.applied != last_index || raft.lead_transferee.is_some() {
            return false;
        }
        let is_absent = |node: u64| node != raft.id && !peers.is_heard(node);
        self.hears_majority(peers)
            && raft.prs().iter().all(|(&node, each)| is_absent(node) || each.matched == last_index)
    }

    fn hears_majority(&self, peers: &Peers) -> bool {
        let voters = &self.node.store().conf_state.voters;
        let heard = voters.iter().filter(|&&voter| voter == self.node.raft.id || peers.is_heard(voter));
        2 * heard.count() > voters.len()
    }

    pub fn on_message(&mut self, message: Message, peers: &Peers) {
        let (kind, from, term) = (message.msg_type, message.from, message.term);
        let is_last_heartbeat = kind == MessageType::MsgHeartbeat && message.context == SLEEP;
        // raft-rs rejects responses of replicas that were removed.
        let _ = self.node.step(message);
        let raft = &self.node.raft;
        if is_last_heartbeat && raft.leader_id == from && raft.term == term && peers.is_watched(from) {
            self.sleep.asleep = true;
        } else if kind != MessageType::MsgHeartbeatResponse || !self.leads() {
            self.wake();
        }
    }

    /// Handles the loss of a message, which may have been the last heartbeat.
    pub fn on_unreachable(&mut self, node: u64, peers: &Peers) {
        self.node.report_unreachable(node);
        if self.leads() && peers.is_heard(node) {
            self.wake();
        }
    }

    /// Handles the news that a peer is no longer heard. A leader without a majority wakes up to step down.
    pub fn on_gone(&mut self, peers: &Peers) {
        if !self.hears_majority(peers) {
            self.wake();
        }
    }

    /// Handles evidence that a node is back. It may be behind, and may know no leader or an old one.
    pub fn on_heard(&mut self, node: u64) {
        if self.leads() && self.has_member(node) {
            self.wake();
            self.node.ping();
        }
    }
}

//! Moves the leadership and changes the members of a group.
//!
//! Each function takes the next step. The client repeats its request until the response is `Done`.

use super::replica::Replica;
use crate::protocol::Response;
use raft::prelude::{ConfChange, ConfChangeType};
use raft::{ProgressState, StateRole, INVALID_ID};

impl Replica {
    /// Makes this replica the leader.
    pub fn lead(&mut self) -> Response {
        if self.leads() {
            return Response::Done(0);
        }
        let raft = &self.node.raft;
        if raft.leader_id != INVALID_ID {
            self.node.transfer_leader(raft.id);
        } else if raft.promotable() && raft.state != StateRole::Candidate {
            let _ = self.node.campaign();
        }
        self.retry()
    }

    pub fn add_learner(&mut self, node: u64) -> Response {
        if self.has_member(node) {
            return Response::Done(0);
        }
        self.propose_change(ConfChangeType::AddLearnerNode, node)
    }

    pub fn promote(&mut self, node: u64) -> Response {
        if self.node.store().conf_state.voters.contains(&node) {
            return Response::Done(0);
        }
        match self.node.raft.prs().get(node) {
            Some(learner) if learner.state == ProgressState::Replicate => {
                self.propose_change(ConfChangeType::AddNode, node)
            }
            _ => self.retry(),
        }
    }

    pub fn remove(&mut self, node: u64) -> Response {
        if !self.leads() {
            return self.retry();
        }
        if !self.has_member(node) {
            return Response::Done(0);
        }
        if node != self.node.raft.id {
            return self.propose_change(ConfChangeType::RemoveNode, node);
        }
        // The next leader removes this replica.
        if self.node.raft.lead_transferee.is_none() {
            let others = self.node.store().conf_state.voters.iter().filter(|&&voter| voter != node);
            let matched = |voter: &u64| self.node.raft.prs().get(*voter).map(|progress| progress.matched);
            let Some(successor) = others.copied().max_by_key(matched) else { return Response::Invalid };
            self.node.transfer_leader(successor);
            self.wake();
        }
        self.retry()
    }

    pub fn has_member(&self, node: u64) -> bool {
        self.node.raft.prs().get(node).is_some()
    }

    fn propose_change(&mut self, change_type: ConfChangeType, node_id: u64) -> Response {
        if self.leads() && !self.node.raft.has_pending_conf() {
            // raft-rs drops the proposal during a transfer of the leadership.
            let change = ConfChange { change_type, node_id, ..Default::default() };
            let _ = self.node.propose_conf_change(Vec::new(), change);
            self.wake();
        }
        self.retry()
    }
}

//! Hands over the leadership before a planned stop.

use crate::encoding::convert;
use hawser::Node;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::{storage::RaftStateMachine, Raft, RaftMetrics, RaftTypeConfig};
use std::time::Duration;

/// Transfers the leadership if `raft` has it, and waits for the next leader, at most for an election timeout.
pub(crate) async fn hand_over<C: RaftTypeConfig>(raft: &Raft<C, impl RaftStateMachine<C>>, node: &Node) {
    let metrics = raft.metrics().borrow_watched().clone();
    let Some(successor) = successor(&metrics, node) else {
        return;
    };
    if raft.trigger().transfer_leader(successor).await.is_err() {
        return;
    }
    let limit = Duration::from_millis(raft.config().election_timeout_max);
    let is_replaced = |now: &RaftMetrics<C>| now.current_leader.as_ref().is_some_and(|id| *id != now.id);
    // After a failure, the other voters elect a leader themselves.
    let _ = raft.wait(Some(limit)).metrics(is_replaced, "another leader").await;
}

/// Returns the connected voter with the longest log, and among equals the one that has responded last.
/// Returns None if this node does not lead.
fn successor<C: RaftTypeConfig>(metrics: &RaftMetrics<C>, node: &Node) -> Option<C::NodeId> {
    let stored = metrics.replication.as_ref()?;
    let responded = metrics.heartbeat.as_ref()?;
    let voters = metrics.membership_config.voter_ids();
    let connected = voters.filter(|id| convert(id).is_some_and(|peer| node.is_connected(peer)));
    connected.max_by_key(|id| (stored.get(id), responded.get(id).and_then(Option::as_deref)))
}

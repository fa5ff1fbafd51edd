//! Keeps a restarted leader of openraft's alpha from resuming its term.
//!
//! A leader sends entries before it has synced them. If it resumed its term after a power loss, it would give their
//! log ids to other entries. It would also resume a lease that it may have given up in a transfer.

use crate::logging::warn;
use crate::version::node_of;
use openraft::type_config::alias::VoteOf;
use openraft::{storage::RaftStateMachine, vote::RaftVote, Config, Raft, RaftTypeConfig};
use std::sync::{Once, Weak};

/// Turns the restore off. Returns true if the program has relied on it, because it has no election timer.
pub(super) fn turn_off(config: &mut Config) -> bool {
    let was_on = config.enable_leader_restore.replace(false).unwrap_or(true);
    was_on && !(config.enable_tick && config.enable_elect)
}

/// True if the node `id` has led or campaigned with `vote`. A campaign must survive a further restart.
pub(super) fn is_own<C: RaftTypeConfig>(vote: &VoteOf<C>, id: u64) -> bool {
    node_of::<C>(vote) == Some(id)
}

/// Lets the former leader `id` campaign until it leads, learns of another node's term, or ends.
pub(super) async fn campaign<C: RaftTypeConfig>(raft: Weak<Raft<C, impl RaftStateMachine<C>>>, id: u64) {
    while let Some(raft) = raft.upgrade() {
        let Ok(vote) = raft.with_raft_state(|state| state.vote_ref().clone()).await else { return };
        let is_candidate = !vote.is_committed() && is_own::<C>(&vote, id);
        // The pre-vote keeps the campaign from deposing a successor.
        if !is_candidate || raft.trigger().elect(true).await.is_err() {
            return;
        }
        let lease = super::settings::lease_of(raft.config());
        drop(raft);
        tokio::time::sleep(lease).await;
    }
}

/// Logs that the alpha is deprecated, and warns of a Raft that the program has created with the restore.
pub(super) fn log_warnings(group: u64, config: &Config) {
    // A warning of the compiler would break the builds that deny warnings.
    static DEPRECATION: Once = Once::new();
    DEPRECATION.call_once(|| warn("the feature alpha is deprecated; use openraft 0.10.2 or later"));
    if config.enable_leader_restore != Some(false) {
        warn(&format!(
            "the servers of group {group} can store different data after a power loss; \
             set openraft's enable_leader_restore to Some(false), or create the Raft with start_raft"
        ));
    }
}

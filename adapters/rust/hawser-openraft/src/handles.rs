//! Ends the Rafts of a node when the program has dropped all its Rafts and networks.
//!
//! A node needs each Raft to pass requests to it, and each Raft has a network of the node. openraft has no weak
//! handle that could break this cycle, so a task counts the handles. Where it cannot count those of a Raft, it
//! waits until the program has shut that Raft down.

use crate::router::Shared;
use std::sync::Weak;
use std::time::Duration;

/// The time between two counts.
const INTERVAL: Duration = Duration::from_millis(500);

/// Each network of a node has a clone of an `Arc` of this type.
pub(crate) struct NetworkHandle;

/// Forgets all Rafts of a node when only they have networks, and only the node has those that run.
/// Runs until the node ends.
pub(crate) async fn end_unused_rafts(shared: Weak<Shared>, networks: Weak<NetworkHandle>) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        let Some(shared) = shared.upgrade() else { return };
        let mut servers = shared.servers.lock().unwrap();
        // The networks are counted first: a Raft that ends in between must not count as the owner of another one.
        let networks = networks.strong_count();
        let is_unused = networks <= servers.len()
            && servers.values().all(|server| !server.raft().runs() || server.raft().is_last_handle())
            && networks <= servers.values().filter(|server| server.has_network()).count();
        let unused = is_unused.then(|| std::mem::take(&mut *servers));
        drop(servers);
        drop(unused); // After the lock is released.
    }
}

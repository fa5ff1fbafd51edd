//! Ends the Rafts of a node when the program has dropped all its Rafts and networks.
//!
//! A node needs each Raft to pass requests to it, and each Raft has a network of the node. openraft has no weak
//! handle that could break this cycle, so a task counts the handles.

use crate::router::Shared;
use openraft::{impls::TokioRuntime, storage::RaftStateMachine, Raft, RaftTypeConfig};
use std::any::TypeId;
use std::ptr;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// The time between two counts.
const INTERVAL: Duration = Duration::from_millis(500);

/// Each network of a node has a clone of an `Arc` of this type.
pub(crate) struct NetworkHandle;

/// Forgets all Rafts of a node when only they have networks, and only the node has them. Runs until the node ends.
pub(crate) async fn end_unused_rafts(shared: Weak<Shared>, networks: Weak<NetworkHandle>) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        let Some(shared) = shared.upgrade() else { return };
        let mut servers = shared.servers.lock().unwrap();
        // The networks are counted first: a Raft that ends in between must not count as the owner of another one.
        let networks = networks.strong_count();
        let is_unused = networks <= servers.len()
            && servers.values().all(|server| server.has_last_handle())
            && networks <= servers.values().filter(|server| server.has_network()).count();
        let unused = is_unused.then(|| std::mem::take(&mut *servers));
        drop(servers);
        drop(unused); // After the lock is released.
    }
}

/// Returns the number of clones of `raft`, or None if this version or runtime of openraft does not show it.
///
/// openraft has no function for that. In the versions of the feature `alpha` and with tokio, a `Raft` consists of
/// three `Arc`s, of which one is shared by exactly its clones, and contains its extensions.
pub(crate) fn clones_of<C: RaftTypeConfig, M: RaftStateMachine<C>>(raft: &Raft<C, M>) -> Option<usize> {
    type Fields = [*const (); 3];
    let is_known = cfg!(feature = "alpha")
        && TypeId::of::<C::AsyncRuntime>() == TypeId::of::<TokioRuntime>()
        && size_of::<Raft<C, M>>() == size_of::<Fields>();
    if !is_known {
        return None;
    }
    // SAFETY: the Raft has three fields of one pointer each, in any order, and none changes while it is borrowed.
    let fields = unsafe { &*ptr::from_ref(raft).cast::<Fields>() };
    // Allocations do not overlap, so the nearest pointer below the extensions leads to the one that has them.
    let extensions = ptr::from_ref(raft.extensions()).addr();
    let inner = fields.iter().filter(|field| field.addr() < extensions).max_by_key(|field| field.addr())?;
    // SAFETY: the field is an `Arc`. Its counts precede its value, whatever type that has, and only they are read.
    Some(Arc::strong_count(unsafe { &*ptr::from_ref(inner).cast::<Arc<()>>() }))
}

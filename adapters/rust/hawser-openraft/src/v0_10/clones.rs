//! Counts the clones of a Raft from its private layout, for programs that rely on that.
//!
//! Only the feature `alpha` has this module, because it admits no later release of openraft. Any release of 0.10
//! or 0.9 may change the layout.

use openraft::{impls::TokioRuntime, storage::RaftStateMachine, Raft, RaftTypeConfig};
use std::any::TypeId;
use std::ptr;
use std::sync::Arc;

/// Returns the number of clones of `raft`, or None if its runtime does not show it.
///
/// openraft has no function for that. In the versions of the feature `alpha` and with tokio, a `Raft` consists of
/// three `Arc`s, of which one is shared by exactly its clones, and contains its extensions.
pub(crate) fn clones_of<C: RaftTypeConfig, M: RaftStateMachine<C>>(raft: &Raft<C, M>) -> Option<usize> {
    type Fields = [*const (); 3];
    let is_known = TypeId::of::<C::AsyncRuntime>() == TypeId::of::<TokioRuntime>()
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

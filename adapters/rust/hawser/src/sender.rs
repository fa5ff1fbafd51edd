//! The handle of a node that does not keep it running.

use crate::node_core::Core;
use std::fmt;
use std::sync::Arc;

/// Sends the messages of a node. Unlike a [`crate::Node`], it does not keep the node running, so a handler can
/// have one.
#[derive(Clone)]
pub struct Sender(pub(crate) Arc<Core>);

impl fmt::Debug for Sender {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_struct("Sender").finish_non_exhaustive()
    }
}

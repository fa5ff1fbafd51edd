//! Sends messages, with or without a copy of their entries.

use crate::node::{Core, Node};
use crate::{ffi, Entry, Message, Refusal, SendError};
use std::fmt;
use std::sync::Arc;

/// Sends the messages of a node. Unlike a [`Node`], it does not keep the node running, so a handler can
/// have one.
#[derive(Clone)]
pub struct Sender(pub(crate) Arc<Core>);

impl fmt::Debug for Sender {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_struct("Sender").finish_non_exhaustive()
    }
}

impl Node {
    /// Returns a sender for this node.
    #[must_use]
    pub fn sender(&self) -> Sender {
        Sender(self.core.clone())
    }
}

impl Sender {
    /// Sends a message like [`Node::try_send`], but does not copy entries of 32 KiB or more. Reports a
    /// drained peer as [`SendError::Stopped`].
    pub fn send(&self, node: u64, group: u64, message: Message) -> Result<(), SendError> {
        let core = &self.0;
        if !message.entries.iter().any(Entry::is_large) {
            return Ok(core.send_copy(node, group, &message)?);
        }
        let tag = core.state.lock().unwrap().new_tag();
        let record = message.write(node, group, Some(tag))?;
        // Moving the entries does not move their data, whose addresses are in the record.
        core.state.lock().unwrap().held.insert(tag, message.entries);
        core.send::<ffi::Record>(record).inspect_err(|_| core.release(tag))?;
        Ok(())
    }
}

impl Core {
    pub(crate) fn send_copy(&self, node: u64, group: u64, message: &Message) -> Result<(), Refusal> {
        self.send::<ffi::Record>(message.write(node, group, None)?).map(drop)
    }

    /// Frees the entries of a held message.
    pub(crate) fn release(&self, tag: u64) {
        let entries = self.state.lock().unwrap().held.remove(&tag);
        drop(entries); // After the lock is released.
    }
}

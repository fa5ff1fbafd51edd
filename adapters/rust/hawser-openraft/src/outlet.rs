//! Sends the parts of appends to one follower, and returns their outcomes.

use crate::inbox::Inbox;
use crate::large_entry::LargeEntry;
use crate::limits::{QueueLimits, PART_BYTES};
use crate::message::{take_message, Outcome};
use crate::peer::Peer;
use hawser::Sender;
use openraft::{raft::AppendEntriesRequest as Append, RaftTypeConfig};
use std::io;
use std::sync::Arc;
use std::task::{ready, Context, Poll};

/// The most messages that wait for a response. They are sent at least a millisecond apart unless they are
/// large, so this limits only links whose round trip is longer than a quarter of a second.
const MESSAGES_MAX: usize = 256;

/// The connection of one stream of appends.
pub(crate) struct Outlet {
    sender: Sender,
    /// The last part, if it is one entry that travels as content. Content keeps no order with messages, so
    /// it moves only while no other part is open.
    large: Option<LargeEntry>,
    peer: Arc<Peer>,
    group: u64,
    queue: QueueLimits,
    inbox: Inbox,
}

impl Outlet {
    /// Returns the outlet of a group.
    pub(crate) fn new(peer: Arc<Peer>, group: u64, queue: QueueLimits, inbox: Inbox) -> Self {
        Outlet { sender: peer.node.sender(), large: None, peer, group, queue, inbox }
    }

    /// Returns true if another part can be sent while these wait for a response. Even if all of them are
    /// still in the node's queue, a part of the usual size then fits.
    pub(crate) fn has_room(&self, parts: usize, bytes: usize) -> bool {
        let usual_bytes = || self.peer.call_bytes_max().min(2 * PART_BYTES);
        parts == 0
            || (self.large.is_none()
                && parts < MESSAGES_MAX.min(self.queue.messages)
                && bytes < self.queue.bytes.saturating_sub(usual_bytes()))
    }

    /// Sends the first entries of `append`, about `bytes_max` at most, removes them from it, and returns
    /// their size.
    pub(crate) fn send<C: RaftTypeConfig>(
        &mut self,
        append: &mut Append<C>,
        bytes_max: usize,
    ) -> io::Result<usize> {
        let fits = |entries| self.sender.payload_bytes_max(self.peer.id, entries);
        let Some(message) = take_message(self.inbox.stream, append, bytes_max.min(PART_BYTES), fits)? else {
            self.large = Some(LargeEntry::take(append, self.peer.clone(), self.group));
            // The entry is not encoded yet. It counts as one part of the usual size.
            return Ok(PART_BYTES);
        };
        let bytes = message.entries.iter().map(|entry| entry.data.len()).sum();
        self.sender.send(self.peer.id, self.group, message).map_err(io::Error::other)?;
        Ok(bytes)
    }

    /// Returns true if the content of a large entry has moved since the last call.
    pub(crate) fn has_moved(&mut self) -> bool {
        self.large.as_mut().is_some_and(LargeEntry::has_moved)
    }

    /// Drops the last part if it is a large entry that waits for the other `open` parts. Returns true if so.
    pub(crate) fn drop_waiting_entry(&mut self, open: usize) -> bool {
        self.large.take_if(|_| open > 1).is_some()
    }

    /// Returns the next outcome of the `open` parts. A confirmation covers the earlier parts.
    pub(crate) fn poll(&mut self, context: &mut Context, open: usize) -> Poll<Outcome> {
        if let Some(large) = self.large.as_mut().filter(|_| open == 1) {
            // Content continues after a lost link, so the inbox has to wait.
            let outcome = ready!(large.poll(context));
            self.large = None;
            return Poll::Ready(outcome);
        }
        self.inbox.poll(context)
    }
}

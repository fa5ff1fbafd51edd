//! Sends the parts of appends to one follower, and returns their outcomes.

use crate::inbox::Inbox;
use crate::limits::{QueueLimits, LARGE_BYTES, PART_BYTES, PATIENCE};
use crate::message::{take_message, Outcome};
use crate::part::split_first;
use crate::peer::Peer;
use futures::FutureExt;
use hawser::{Message, Sender};
use openraft::{raft::AppendEntriesRequest as Append, RaftTypeConfig};
use std::io;
use std::sync::Arc;
use std::task::{ready, Context, Poll};
use std::time::Duration;
use tokio::task::{spawn_blocking, JoinHandle};

/// The most messages that wait for a response. They are sent at least a millisecond apart unless they are
/// large, so this limits only links whose round trip is longer than a quarter of a second.
const MESSAGES_MAX: usize = 256;
/// A large entry gets one more second for each this many bytes, which a link of 1 Mbit/s needs.
const BYTES_PER_S_MIN: u64 = 125_000;

/// An entry above [`LARGE_BYTES`], which is a part of its own.
enum Large {
    /// Another thread makes its message. It is sent when the earlier parts are confirmed, so that a refusal does
    /// not cost their responses.
    Encoding(JoinHandle<io::Result<Option<Message>>>),
    /// The node has accepted this many bytes.
    Sent(u64),
}

/// The connection of one stream of appends.
pub(crate) struct Outlet {
    sender: Sender,
    /// The last part, if it is a large entry.
    large: Option<Large>,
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
        let (stream, part_bytes) = (self.inbox.stream, bytes_max.min(PART_BYTES));
        let fits = |entries| self.sender.payload_bytes_max(self.peer.id, entries);
        if let Some(message) = take_message(stream, append, part_bytes, LARGE_BYTES, fits)? {
            self.large = None;
            return self.send_message(message);
        }
        let mut part = split_first(append);
        let encode = move || take_message(stream, &mut part, part_bytes, usize::MAX, |_| None);
        self.large = Some(Large::Encoding(spawn_blocking(encode)));
        // The size of the entry is not known yet. It counts as one part of the usual size.
        Ok(PART_BYTES)
    }

    /// Returns the size of the entries of `message`.
    fn send_message(&self, message: Message) -> io::Result<usize> {
        let bytes = message.entries.iter().map(|entry| entry.data.len()).sum();
        self.sender.send(self.peer.id, self.group, message).map_err(io::Error::other)?;
        Ok(bytes)
    }

    /// Returns the time that the follower has for its next response.
    pub(crate) fn patience(&self) -> Duration {
        match self.large {
            Some(Large::Sent(bytes)) => PATIENCE + Duration::from_secs(bytes / BYTES_PER_S_MIN),
            _ => PATIENCE,
        }
    }

    /// Drops the last part if it is a large entry that has not been sent. Returns true if so.
    pub(crate) fn drop_waiting_entry(&mut self) -> bool {
        self.large.take_if(|large| matches!(large, Large::Encoding(_))).is_some()
    }

    /// Returns the next outcome of the `open` parts. A confirmation covers the earlier parts.
    pub(crate) fn poll(&mut self, context: &mut Context, open: usize) -> Poll<Outcome> {
        let outcome = self.inbox.poll(context);
        if outcome.is_pending() && open == 1 {
            if let Err(error) = ready!(self.poll_large(context)) {
                return Poll::Ready(Outcome::Failed(error.to_string()));
            }
        }
        outcome
    }

    /// Sends the large entry, if there is one, when it is encoded.
    fn poll_large(&mut self, context: &mut Context) -> Poll<io::Result<()>> {
        if let Some(Large::Encoding(task)) = &mut self.large {
            let encoded = ready!(task.poll_unpin(context));
            self.large = None;
            let message = encoded??.ok_or_else(|| io::Error::other("the entry has 4 GiB or more"))?;
            self.large = Some(Large::Sent(self.send_message(message)? as u64));
        }
        Poll::Ready(Ok(()))
    }
}

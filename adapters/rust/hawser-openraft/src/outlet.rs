//! Sends the parts of appends to one follower, and returns their outcomes.

use crate::compat_calls::{Calls, CALLS_MAX};
use crate::entry_check::EntryCheck;
use crate::inbox::{Accepts, Inbox};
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

enum Way {
    Messages(Sender),
    Calls(Calls),
}

/// The connection of one stream of appends.
pub(crate) struct Outlet {
    way: Way,
    /// The last part, if it is one entry that travels as content. Content keeps no order with messages, so
    /// it moves only while no other part is open.
    large: Option<LargeEntry>,
    peer: Arc<Peer>,
    group: u64,
    queue: QueueLimits,
    check: EntryCheck,
    inbox: Inbox,
}

impl Outlet {
    /// Returns the outlet of a group.
    pub(crate) fn new(
        peer: Arc<Peer>,
        group: u64,
        queue: QueueLimits,
        check: EntryCheck,
        inbox: Inbox,
        accepts: Accepts,
    ) -> Self {
        let way = match accepts {
            Accepts::Messages => Way::Messages(peer.node.sender()),
            Accepts::Calls => Way::Calls(Calls::default()),
        };
        Outlet { way, large: None, peer, group, queue, check, inbox }
    }

    /// Returns true if another part can be sent while these wait for a response. Even if all of them are
    /// still in the node's queue, a part of the usual size then fits.
    pub(crate) fn has_room(&self, parts: usize, bytes: usize) -> bool {
        let parts_max = match self.way {
            Way::Messages(_) => MESSAGES_MAX,
            Way::Calls(..) => CALLS_MAX,
        };
        let usual_bytes = || self.peer.call_bytes_max().min(2 * PART_BYTES);
        parts == 0
            || (self.large.is_none()
                && parts < parts_max.min(self.queue.messages)
                && bytes < self.queue.bytes.saturating_sub(usual_bytes()))
    }

    /// Sends the first entries of `append`, about `bytes_max` at most, removes them from it, and returns
    /// their size.
    pub(crate) fn send<C: RaftTypeConfig>(
        &mut self,
        append: &mut Append<C>,
        bytes_max: usize,
    ) -> io::Result<usize> {
        let part_bytes = bytes_max.min(PART_BYTES);
        match &mut self.way {
            Way::Messages(sender) => {
                let fits = |entries| sender.payload_bytes_max(self.peer.id, entries);
                let Some(message) = take_message(self.inbox.stream, append, part_bytes, fits, self.check)?
                else {
                    self.large = Some(LargeEntry::take(append, self.peer.clone(), self.group, self.check));
                    // The entry is not encoded yet. It counts as one part of the usual size.
                    return Ok(PART_BYTES);
                };
                let bytes = message.entries.iter().map(|entry| entry.data.len()).sum();
                sender.send(self.peer.id, self.group, message).map_err(io::Error::other)?;
                Ok(bytes)
            }
            Way::Calls(calls) => calls.send(&self.peer, self.group, append, part_bytes, self.check),
        }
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
    pub(crate) fn poll<C: RaftTypeConfig>(&mut self, context: &mut Context, open: usize) -> Poll<Outcome> {
        if let Some(large) = self.large.as_mut().filter(|_| open == 1) {
            // Content continues after a lost link, so the inbox has to wait.
            let outcome = ready!(large.poll(context));
            self.large = None;
            return Poll::Ready(outcome);
        }
        if let Way::Calls(calls) = &mut self.way {
            if let Poll::Ready(outcome) = calls.poll_oldest::<C>(context) {
                return Poll::Ready(outcome);
            }
        }
        // A loss ends calls, too. The next stream finds out whether the node has come back with a version
        // that accepts messages.
        self.inbox.poll(context)
    }
}

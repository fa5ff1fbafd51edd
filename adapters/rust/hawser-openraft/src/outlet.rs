//! Sends the parts of appends to one follower, as messages or as calls, and returns their outcomes.

use crate::client::{Client, PATIENCE};
use crate::encoding::{decode, take_part, PART_BYTES};
use crate::endpoint::Endpoint;
use crate::entry_check::EntryCheck;
use crate::inbox::{Accepts, Inbox};
use crate::limits::Limits;
use crate::message::{index_of, take_message, Outcome};
use futures::FutureExt;
use hawser::{Call, Lane, Node, Sender, Status};
use openraft::raft::{AppendEntriesRequest as Append, StreamAppendResult};
use openraft::RaftTypeConfig;
use std::collections::VecDeque;
use std::io;
use std::task::{ready, Context, Poll};

/// The most messages that wait for a response. They are sent at least a millisecond apart unless they are
/// large, so this limits only links whose round trip is longer than a quarter of a second.
const MESSAGES_MAX: usize = 256;
/// The most calls that wait for a response. They count for `calls_max`.
const CALLS_MAX: usize = 16;
/// The most bytes of entries that wait for a response.
const OPEN_BYTES_MAX: usize = 16 * PART_BYTES;

enum Way {
    Messages(Sender),
    /// The calls without a response.
    Calls(Node, VecDeque<Call>),
}

/// The connection of one stream of appends.
pub(crate) struct Outlet {
    way: Way,
    target: u64,
    group: u64,
    limits: Limits,
    check: EntryCheck,
    inbox: Inbox,
}

impl Outlet {
    pub(crate) fn new<C, D>(client: &Client<C, D>, inbox: Inbox, accepts: Accepts) -> Self {
        let (way, limits) = match accepts {
            Accepts::Messages(limits) => (Way::Messages(client.node.sender()), limits),
            Accepts::Calls => (Way::Calls(client.node.clone(), VecDeque::new()), client.shared.limits),
        };
        Outlet { way, target: client.target, group: client.group, limits, check: client.check, inbox }
    }

    /// Returns true if the follower has reported which sizes it accepts.
    pub(crate) fn knows_limits(&self) -> bool {
        matches!(self.way, Way::Messages(_))
    }

    /// Returns true if another part can be sent while these wait for a response. Even if all of them are
    /// still in the node's queue, a part of the usual size then fits.
    pub(crate) fn has_room(&self, parts: usize, bytes: usize) -> bool {
        let parts_max = match self.way {
            Way::Messages(_) => MESSAGES_MAX,
            Way::Calls(..) => CALLS_MAX,
        };
        let usual_bytes = self.limits.bytes.min(2 * PART_BYTES);
        parts == 0
            || (parts < parts_max.min(self.limits.queued_messages)
                && bytes < OPEN_BYTES_MAX.min(self.limits.queued_bytes.saturating_sub(usual_bytes)))
    }

    /// Sends the first entries of `append`, removes them from it, and returns their size.
    pub(crate) fn send<C: RaftTypeConfig>(&mut self, append: &mut Append<C>) -> io::Result<usize> {
        match &mut self.way {
            Way::Messages(sender) => {
                let message = take_message(self.inbox.stream, append, self.limits, self.check)?;
                let bytes = message.entries.iter().map(|entry| entry.data.len()).sum();
                sender.send(self.target, self.group, message).map_err(io::Error::other)?;
                Ok(bytes)
            }
            Way::Calls(node, calls) => {
                let mut part = take_part(append, self.limits, self.check)?;
                let name = Endpoint::Append.address(self.group, &mut part);
                calls.push_back(node.call(self.target, name, &part, Lane::Normal, PATIENCE));
                Ok(part.len())
            }
        }
    }

    /// Returns the next outcome. A confirmation covers the earlier parts.
    pub(crate) fn poll<C: RaftTypeConfig>(&mut self, context: &mut Context) -> Poll<Outcome> {
        if let Way::Calls(_, calls) = &mut self.way {
            if let Poll::Ready(outcome) = poll_oldest::<C>(calls, context) {
                return Poll::Ready(outcome);
            }
        }
        // A loss ends calls, too. The next stream finds out whether the node has come back with a version
        // that accepts messages.
        self.inbox.poll(context)
    }
}

fn poll_oldest<C: RaftTypeConfig>(calls: &mut VecDeque<Call>, context: &mut Context) -> Poll<Outcome> {
    let Some(oldest) = calls.front_mut() else {
        return Poll::Pending;
    };
    let response = ready!(oldest.poll_unpin(context));
    calls.pop_front();
    Poll::Ready(match response {
        Ok(result) => match decode::<StreamAppendResult<C>>(&result) {
            Ok(Ok(last)) => Outcome::Stored(index_of::<C>(&last)),
            _ => Outcome::Refused(result),
        },
        Err(error) if error.status == Status::Unavailable => Outcome::Lost,
        Err(error) => Outcome::Failed(error.to_string()),
    })
}

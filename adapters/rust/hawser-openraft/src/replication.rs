//! The entries that are on their way to one follower of openraft 0.9.
//!
//! openraft 0.9 gives up an append after `heartbeat_interval`, and then makes it again. On a slow link, no attempt
//! would end in time, and the copies would pile up. So a part of an append outlives the attempt that has sent it.

use crate::memory::cost_of;
use crate::message::{index_of, Outcome};
use crate::outlet::Outlet;
use crate::peer::Peer;
use crate::window::Share;
use openraft::{raft::AppendEntriesRequest as Append, RaftTypeConfig};
use std::io;
use std::sync::Arc;
use std::task::{ready, Context, Poll};
use std::time::Instant;

/// A message without a response.
struct Part {
    /// The index of the last entry, as in messages.
    last: u64,
    sent: Instant,
    _share: Share,
}

/// A stream of appends with at most one open part.
pub(crate) struct Replication {
    peer: Arc<Peer>,
    /// None before the first part, and after an outcome that ends the stream.
    pub(crate) outlet: Option<Outlet>,
    open: Option<Part>,
    /// The outcome of the last part, until openraft has got a result for it.
    pub(crate) outcome: Option<Outcome>,
}

impl Replication {
    pub(crate) fn new(peer: Arc<Peer>) -> Self {
        Replication { peer, outlet: None, open: None, outcome: None }
    }

    /// Returns true if the open part has waited too long for its response, or None if no part is open.
    pub(crate) fn is_overdue(&self) -> Option<bool> {
        Some(self.open.as_ref()?.sent.elapsed() >= self.outlet.as_ref()?.patience())
    }

    /// Ends the stream. The responses to it are ignored.
    pub(crate) fn end(&mut self) {
        (self.outlet, self.open, self.outcome) = (None, None, None);
    }

    /// Sends the first entries of `append` through `outlet`, and removes them from `append`.
    pub(crate) fn send<C: RaftTypeConfig>(
        &mut self,
        mut outlet: Outlet,
        append: &mut Append<C>,
    ) -> io::Result<()> {
        let (mut share, before) = (Share::new(self.peer.window.clone()), append.entries.len());
        let bytes = outlet.send(append, share.bytes_max())?;
        let (last, entries) = (index_of::<C>(&append.prev_log_id), before - append.entries.len());
        share.add(cost_of(bytes, entries));
        self.open = Some(Part { last, sent: Instant::now(), _share: share });
        (self.outlet, self.outcome) = (Some(outlet), None);
        Ok(())
    }

    /// Waits until the open part has an outcome, or the stream has ended.
    pub(crate) fn poll(&mut self, context: &mut Context) -> Poll<()> {
        while let Some(outlet) = &mut self.outlet {
            let outcome = ready!(outlet.poll(context, usize::from(self.open.is_some())));
            match (&outcome, &self.open) {
                (Outcome::Stored(index), Some(part)) if *index == part.last => {}
                (Outcome::Stored(_), _) => continue,
                _ => self.outlet = None,
            }
            if self.open.take().is_some() {
                self.outcome = Some(outcome);
            }
            break;
        }
        Poll::Ready(())
    }
}

//! Sends appends as calls to the followers of earlier releases, which accept no MsgApp.

use crate::endpoint::Endpoint;
use crate::entry_check::EntryCheck;
use crate::limits::PATIENCE;
use crate::message::Outcome;
use crate::part::take_part;
use crate::peer::Peer;
use futures::FutureExt;
use hawser::{Call, Lane};
use openraft::{raft::AppendEntriesRequest as Append, RaftTypeConfig};
use std::collections::VecDeque;
use std::io;
use std::task::{ready, Context, Poll};

/// The most calls that wait for a response. They count for `calls_max`.
pub(crate) const CALLS_MAX: usize = 16;

/// The calls of one stream of appends that have no response.
#[derive(Default)]
pub(crate) struct Calls(VecDeque<Call>);

impl Calls {
    /// Sends the first entries of `append`, removes them from it, and returns their size.
    pub(crate) fn send<C: RaftTypeConfig>(
        &mut self,
        peer: &Peer,
        group: u64,
        append: &mut Append<C>,
        bytes_max: usize,
        check: EntryCheck,
    ) -> io::Result<usize> {
        let mut part = take_part(append, bytes_max.min(peer.call_bytes_max()), check)?;
        let name = Endpoint::Append.address(group, &mut part);
        self.0.push_back(peer.node.call(peer.id, name, &part, Lane::Normal, PATIENCE));
        Ok(part.len())
    }

    /// Returns the outcome of the oldest call.
    pub(crate) fn poll_oldest<C: RaftTypeConfig>(&mut self, context: &mut Context) -> Poll<Outcome> {
        let Some(oldest) = self.0.front_mut() else {
            return Poll::Pending;
        };
        let response = ready!(oldest.poll_unpin(context));
        self.0.pop_front();
        Poll::Ready(Outcome::of_call::<C>(response))
    }
}

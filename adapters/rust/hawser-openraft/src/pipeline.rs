//! Sends a stream of appends, inside the task of openraft that polls the results.

use crate::client::{Rpc, PATIENCE};
use crate::encoding::decode;
use crate::message::{index_of, Outcome};
use crate::outlet::Outlet;
use crate::pace::Pace;
use crate::source::Source;
use futures::future::{BoxFuture, FutureExt};
use futures::stream::{poll_fn, Stream};
use hawser::SendError;
use openraft::errors::{NetworkError, RPCError, Unreachable};
use openraft::raft::{AppendEntriesRequest as Append, StreamAppendResult};
use openraft::type_config::{alias::LogIdOf, TypeConfigExt};
use openraft::{AnyError, RaftTypeConfig};
use std::collections::VecDeque;
use std::io;
use std::task::{ready, Context, Poll};
use std::time::Instant;

type Response<C> = Rpc<C, StreamAppendResult<C>>;

/// A message or a call without a response.
struct Part<C: RaftTypeConfig> {
    /// The end of the follower's log if it accepts the part.
    last: Option<LogIdOf<C>>,
    bytes: usize,
    sent: Instant,
    /// True if openraft would take the confirmation for that of a later append: see [`crate::source`].
    is_repeated: bool,
}

/// One stream of appends at the leader. A result can cover several appends, and an append can have several
/// results, because openraft reads a result as the last entry that the follower has.
pub(crate) struct Pipeline<C: RaftTypeConfig> {
    outlet: Outlet,
    pace: Pace<C, Source<C>>,
    /// The rest of an append that needs several parts, or an append that must wait for the open parts.
    unsent: Option<Append<C>>,
    /// Each part ends behind the one before it, so an index identifies the part that a response confirms.
    open: VecDeque<Part<C>>,
    open_bytes: usize,
    /// The last confirmed part, if it is repeated. It can be reported when any later part is confirmed.
    withheld: Option<Part<C>>,
    /// Why the next part was not sent. The stream ends after the results of the open parts, so that each
    /// attempt makes progress even if the follower lacks more than the queue holds.
    refusal: Option<io::Error>,
    /// Ends once in each period of half the patience.
    period: BoxFuture<'static, ()>,
    /// The periods that have ended while a part was open and the follower has not responded.
    silent_periods: u32,
}

impl<C: RaftTypeConfig> Pipeline<C> {
    pub(crate) fn new(source: Source<C>, outlet: Outlet) -> Self {
        let mut pace = Pace::new(source);
        // A merged append could exceed a limit of the follower that no append of openraft exceeds.
        pace.merges_entries = outlet.knows_limits();
        Pipeline {
            outlet,
            pace,
            unsent: None,
            open: VecDeque::new(),
            open_bytes: 0,
            withheld: None,
            refusal: None,
            period: C::sleep(PATIENCE / 2).boxed(),
            silent_periods: 0,
        }
    }

    /// Returns the results, which end after the first one that is not a success.
    pub(crate) fn results(mut self) -> impl Stream<Item = Response<C>> {
        let mut failed = false;
        poll_fn(move |context| {
            if failed {
                return Poll::Ready(None);
            }
            let response = ready!(self.poll(context));
            failed = !matches!(response, Some(Ok(Ok(_))));
            Poll::Ready(response)
        })
    }

    fn poll(&mut self, context: &mut Context) -> Poll<Option<Response<C>>> {
        loop {
            while let Poll::Ready(outcome) = self.outlet.poll::<C>(context) {
                if let Some(response) = self.handle(outcome) {
                    return Poll::Ready(Some(response));
                }
            }
            if self.has_waited_too_long(context) {
                return Poll::Ready(Some(Err(unreachable("the follower has not responded for 10 minutes"))));
            }
            if let Some(error) = self.refusal.take_if(|_| self.open.is_empty()) {
                // After an error, openraft also cancels the stream that it has planned in the meantime, and
                // ignores its results. If each stream ends with an error, the follower never advances.
                let is_full =
                    error.get_ref().and_then(|inner| inner.downcast_ref()) == Some(&SendError::QueueFull);
                // Any other part is refused again, so openraft should wait.
                return Poll::Ready((!is_full).then(|| Err(unreachable(error))));
            }
            let next = self.poll_sendable(context);
            if let (true, Some(last)) = (self.pace.input().take_repeated(), self.open.back_mut()) {
                last.is_repeated = true;
            }
            let Some(append) = ready!(next) else {
                return if self.open.is_empty() { Poll::Ready(None) } else { Poll::Pending };
            };
            let is_empty = append.entries.is_empty();
            match self.send_part(append) {
                // An idle leader also sends appends without entries. If such a stream ended without an error,
                // openraft would repeat its last command, whose entries it may have purged.
                Err(error) if is_empty => return Poll::Ready(Some(Err(unreachable(error)))),
                result => self.refusal = result.err(),
            }
        }
    }

    /// Returns the next append when it can be sent, or None at the end.
    fn poll_sendable(&mut self, context: &mut Context) -> Poll<Option<Append<C>>> {
        if self.outlet.has_room(self.open.len(), self.open_bytes) && self.refusal.is_none() {
            if self.unsent.is_none() {
                self.unsent = ready!(self.pace.poll(context, self.open.len()));
            }
            if self.unsent.as_ref().is_none_or(|next| !next.entries.is_empty() || self.open.is_empty()) {
                return Poll::Ready(self.unsent.take());
            }
        }
        // The input can be in the middle of a read, with a lock of the log that the leader needs.
        let _ = self.pace.collect(context);
        Poll::Pending
    }

    /// Sends the first entries of an append, and keeps the others as `unsent`.
    fn send_part(&mut self, mut append: Append<C>) -> io::Result<()> {
        let bytes = self.outlet.send(&mut append)?;
        let last = append.prev_log_id.clone();
        self.pace.sent(bytes);
        self.pace.input().sent(index_of::<C>(&last));
        self.open.push_back(Part { last, bytes, sent: Instant::now(), is_repeated: false });
        self.open_bytes += bytes;
        self.unsent = (!append.entries.is_empty()).then_some(append);
        Ok(())
    }

    /// Returns the result for openraft, or None if the outcome has no news that it can have yet.
    fn handle(&mut self, outcome: Outcome) -> Option<Response<C>> {
        Some(match outcome {
            Outcome::Stored(index) => Ok(Ok(self.confirm(index)?.last)),
            Outcome::Refused(result) => decode(&result).map_err(unreachable),
            Outcome::Failed(text) => Err(unreachable(text)),
            Outcome::Lost => Err(NetworkError::new(&AnyError::error("messages were lost")).into()),
        })
    }

    /// Removes the parts up to the one that ends at `index`, and returns the last one that can be reported.
    fn confirm(&mut self, index: u64) -> Option<Part<C>> {
        let position = self.open.iter().position(|part| index_of::<C>(&part.last) == index)?;
        self.silent_periods = 0;
        let mut parts = self.open.drain(..=position).inspect(|part| self.open_bytes -= part.bytes);
        let last = parts.next_back()?;
        let earlier = parts.last().or(self.withheld.take());
        self.pace.input().confirmed(index, last.sent.elapsed());
        if !last.is_repeated {
            return Some(last);
        }
        // A follower that always responds after the commit must still be seen to make progress.
        let earlier = earlier.filter(|earlier| earlier.last != last.last);
        self.withheld = Some(last);
        earlier
    }

    /// Returns true if a part has had no response for the patience, or for half as long again.
    fn has_waited_too_long(&mut self, context: &mut Context) -> bool {
        while self.period.poll_unpin(context).is_ready() {
            self.period = C::sleep(PATIENCE / 2).boxed();
            self.silent_periods += u32::from(!self.open.is_empty());
        }
        self.silent_periods > 2
    }
}

/// Returns an error after which openraft waits before it tries again.
fn unreachable<C: RaftTypeConfig>(reason: impl ToString) -> RPCError<C> {
    Unreachable::new(&AnyError::error(reason)).into()
}

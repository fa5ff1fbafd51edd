//! Sends a stream of appends as messages, inside the task of openraft that polls the results.

use crate::client::{Rpc, PARTS_BYTES_MAX, PATIENCE};
use crate::encoding::decode;
use crate::inbox::Inbox;
use crate::message::{index_of, take_message, Outcome};
use crate::pace::Pace;
use futures::future::{BoxFuture, FutureExt};
use futures::stream::{poll_fn, BoxStream, Stream};
use openraft::errors::{NetworkError, RPCError, Unreachable};
use openraft::raft::{AppendEntriesRequest as Append, StreamAppendResult};
use openraft::type_config::{alias::LogIdOf, TypeConfigExt};
use openraft::{AnyError, RaftTypeConfig};
use std::collections::VecDeque;
use std::task::{ready, Context, Poll};

/// The most messages that wait for a response. They are sent at least a millisecond apart unless they are
/// large, so this limits only links whose round trip is longer than a quarter of a second.
const PARTS_MAX: usize = 256;

type Response<C> = Rpc<C, StreamAppendResult<C>>;

/// A message without a response.
struct Part<C: RaftTypeConfig> {
    /// The end of the follower's log if it accepts the message.
    last: Option<LogIdOf<C>>,
    bytes: usize,
}

/// One stream of appends at the leader. A result can cover several appends, and an append can have several
/// results, because openraft reads a result as the last entry that the follower has.
pub(crate) struct Pipeline<C: RaftTypeConfig> {
    sender: hawser::Sender,
    target: u64,
    group: u64,
    inbox: Inbox,
    pace: Pace<C>,
    /// The rest of an append that needs several messages.
    unsent: Option<Append<C>>,
    open: VecDeque<Part<C>>,
    open_bytes: usize,
    /// Ends once in each period of half the patience.
    period: BoxFuture<'static, ()>,
    /// The periods that have ended while a message was open and the follower has not responded.
    silent_periods: u32,
}

impl<C: RaftTypeConfig> Pipeline<C> {
    pub(crate) fn new(
        sender: hawser::Sender,
        (target, group): (u64, u64),
        inbox: Inbox,
        input: BoxStream<'static, Append<C>>,
    ) -> Self {
        Pipeline {
            sender,
            target,
            group,
            inbox,
            pace: Pace::new(input),
            unsent: None,
            open: VecDeque::new(),
            open_bytes: 0,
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
        while let Poll::Ready(outcome) = self.inbox.poll(context) {
            if let Some(response) = self.handle(outcome) {
                return Poll::Ready(Some(response));
            }
        }
        if self.has_waited_too_long(context) {
            return Poll::Ready(Some(Err(unreachable("the follower has not responded for 10 minutes"))));
        }
        while self.open.len() < PARTS_MAX && self.open_bytes < PARTS_BYTES_MAX {
            let next = match self.unsent.take() {
                Some(rest) => Some(rest),
                None => ready!(self.pace.poll(context, self.open.len())),
            };
            match next.map(|append| self.send_part(append)) {
                Some(Ok(())) => {}
                Some(Err(error)) => return Poll::Ready(Some(Err(error))),
                None if self.open.is_empty() => return Poll::Ready(None),
                None => break,
            }
        }
        // The input can be in the middle of a read, with a lock of the log that the leader needs.
        let _ = self.pace.collect(context);
        Poll::Pending
    }

    /// Sends the first entries of an append, and keeps the others as `unsent`.
    fn send_part(&mut self, mut append: Append<C>) -> Rpc<C, ()> {
        // A message that cannot be encoded or is refused fails again, so openraft should wait.
        let message = take_message(self.inbox.stream, &mut append).map_err(unreachable)?;
        let bytes = message.entries.iter().map(|entry| entry.data.len()).sum();
        self.sender.send(self.target, self.group, message).map_err(unreachable)?;
        self.pace.sent(bytes);
        self.open.push_back(Part { last: append.prev_log_id.clone(), bytes });
        self.open_bytes += bytes;
        self.unsent = (!append.entries.is_empty()).then_some(append);
        Ok(())
    }

    /// Returns the result for openraft, or None if the outcome has no news.
    fn handle(&mut self, outcome: Outcome) -> Option<Response<C>> {
        Some(match outcome {
            Outcome::Stored(index) => Ok(Ok(self.confirm(index)?.last)),
            Outcome::Refused(result) => decode(&result).map_err(unreachable),
            Outcome::Failed(text) => Err(unreachable(text)),
            Outcome::Lost => Err(NetworkError::new(&AnyError::error("messages were lost")).into()),
        })
    }

    /// Removes the parts up to the one that ends at `index`, and returns that one.
    fn confirm(&mut self, index: u64) -> Option<Part<C>> {
        let count = 1 + self.open.iter().position(|part| index_of::<C>(&part.last) == index)?;
        // Parts without entries end at the same index. Responses to them can be merged, too.
        let same = self.open.range(count..).take_while(|part| part.last == self.open[count - 1].last).count();
        self.silent_periods = 0;
        self.open.drain(..count + same).inspect(|part| self.open_bytes -= part.bytes).last()
    }

    /// Returns true if a message has had no response for the patience, or for half as long again.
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

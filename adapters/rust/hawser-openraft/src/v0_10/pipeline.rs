//! Sends a stream of appends, inside the task of openraft that polls the results.

use super::source::Source;
use crate::client::Client;
use crate::encoding::decode;
use crate::memory::{cost_of, NO_MEMORY};
use crate::message::{index_of, Outcome};
use crate::outlet::Outlet;
use crate::pace::Pace;
use crate::router::Shared;
use crate::stalls::{Stalls, STALLED};
use crate::version::Rpc;
use crate::window::Share;
use futures::future::{BoxFuture, FutureExt};
use futures::stream::{poll_fn, Stream};
use hawser::SendError;
use openraft::errors::{NetworkError, RPCError, Unreachable};
use openraft::raft::{AppendEntriesRequest as Append, StreamAppendResult};
use openraft::type_config::{alias::LogIdOf, TypeConfigExt};
use openraft::{AnyError, RaftTypeConfig};
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::task::{ready, Context, Poll};
use std::time::{Duration, Instant};

/// The steps in which the silence of a follower is measured.
const PERIOD: Duration = Duration::from_secs(1);

type Response<C> = Rpc<C, StreamAppendResult<C>>;

/// A message without a response.
struct Part<C: RaftTypeConfig> {
    /// The end of the follower's log if it accepts the part.
    last: Option<LogIdOf<C>>,
    /// The index of the entry before the part.
    previous: u64,
    bytes: usize,
    /// The bytes for which the part counts in the window.
    cost: usize,
    sent: Instant,
    /// True if openraft could take the confirmation for that of a later append: see [`super::source`].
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
    share: Share,
    /// The last confirmed part, if it is repeated. It can be reported when any later part is confirmed.
    withheld: Option<Part<C>>,
    /// Why the next part was not sent. The stream ends after the results of the open parts, so that each
    /// attempt makes progress even if the follower lacks more than the queue holds.
    refusal: Option<io::Error>,
    /// True if openraft has got a confirmation.
    has_confirmed: bool,
    /// Ends after a [`PERIOD`]. It is started only while a part is open.
    period: Option<BoxFuture<'static, ()>>,
    /// The periods that have ended since the follower has last made progress.
    silence: Duration,
    /// True if the stream ends so that the leader can purge its log.
    is_stalled: bool,
    stalls: Arc<Stalls>,
    shared: Arc<Shared>,
    group: u64,
}

impl<C: RaftTypeConfig> Pipeline<C> {
    pub(crate) fn new<D>(client: &Client<C, D>, source: Source<C>, outlet: Outlet) -> Self {
        Pipeline {
            outlet,
            pace: Pace::new(source),
            unsent: None,
            open: VecDeque::new(),
            open_bytes: 0,
            share: Share::new(client.peer.window.clone()),
            withheld: None,
            refusal: None,
            has_confirmed: false,
            period: None,
            silence: Duration::ZERO,
            is_stalled: false,
            stalls: client.stalls.clone(),
            shared: client.shared.clone(),
            group: client.group,
        }
    }

    /// Returns the results, which end after the first one that is not a success.
    pub(crate) fn results(self) -> impl Stream<Item = Response<C>> {
        let mut running = Some(self);
        poll_fn(move |context| {
            let Some(pipeline) = &mut running else {
                return Poll::Ready(None);
            };
            let mut response = ready!(pipeline.poll(context));
            // After the first result of a probe, openraft plans the next stream. An error would not stop that one,
            // but let openraft purge the entries that it is going to read. So the next stream reports the error.
            let has_planned = pipeline.has_confirmed && pipeline.pace.input().may_be_probe();
            response.take_if(|response| has_planned && response.is_err());
            let ended = running.take_if(|_| !matches!(response, Some(Ok(Ok(_)))));
            if let Some(stalled) = ended.filter(|ended| ended.is_stalled) {
                stalled.leave_backlog();
            }
            Poll::Ready(response)
        })
    }

    /// Keeps waiting for the responses to the open parts, without openraft.
    fn leave_backlog(self) {
        let Pipeline { mut outlet, open, share, stalls, silence, .. } = self;
        let mut ends = Vec::from_iter(open.iter().map(|part| index_of::<C>(&part.last)));
        // The snapshot that follows would wait behind the entry.
        if outlet.drop_waiting_entry() {
            ends.pop();
        }
        stalls.begin(silence, outlet.patience(), async move {
            while !ends.is_empty() {
                match std::future::poll_fn(|context| outlet.poll(context, ends.len())).await {
                    Outcome::Stored(index) => ends.retain(|end| *end > index),
                    _ => break,
                }
            }
            drop(share);
        });
    }

    fn poll(&mut self, context: &mut Context) -> Poll<Option<Response<C>>> {
        loop {
            while let Poll::Ready(outcome) = self.outlet.poll(context, self.open.len()) {
                // Like a full queue, a full follower ends a stream that has made progress without an error.
                if outcome == Outcome::Full && self.has_confirmed {
                    return Poll::Ready(None);
                }
                if let Some(response) = self.handle(outcome) {
                    self.has_confirmed |= matches!(response, Ok(Ok(_)));
                    return Poll::Ready(Some(response));
                }
            }
            if let Poll::Ready(reason) = self.poll_silence(context) {
                return Poll::Ready(Some(Err(unreachable(reason))));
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
        let has_room = self.outlet.has_room(self.open.len(), self.open_bytes) && self.share.has_room();
        if has_room && self.refusal.is_none() {
            if self.unsent.is_none() {
                self.unsent = ready!(self.pace.poll(context, self.open.len()));
            }
            if self.unsent.as_ref().is_none_or(|next| !next.entries.is_empty() || self.open.is_empty()) {
                return Poll::Ready(self.unsent.take());
            }
        }
        // The input can be in the middle of a read, with a lock of the log that the leader needs. Without room,
        // no other read begins, because its entries would only take memory.
        if has_room || self.pace.input().is_reading() {
            let _ = self.pace.collect(context);
        }
        Poll::Pending
    }

    /// Sends the first entries of an append, and keeps the others as `unsent`.
    fn send_part(&mut self, mut append: Append<C>) -> io::Result<()> {
        let (previous, entries) = (index_of::<C>(&append.prev_log_id), append.entries.len());
        let bytes = self.outlet.send(&mut append, self.share.bytes_max())?;
        let cost = cost_of(bytes, entries - append.entries.len());
        let last = append.prev_log_id.clone();
        self.pace.sent(bytes);
        self.pace.input().sent(index_of::<C>(&last));
        self.open.push_back(Part { last, previous, bytes, cost, sent: Instant::now(), is_repeated: false });
        self.open_bytes += bytes;
        self.share.add(cost);
        self.unsent = (!append.entries.is_empty()).then_some(append);
        Ok(())
    }

    /// Returns the result for openraft, or None if the outcome has no news that it can have yet.
    fn handle(&mut self, outcome: Outcome) -> Option<Response<C>> {
        Some(match outcome {
            Outcome::Stored(index) => Ok(Ok(self.confirm(index)?.last)),
            Outcome::Refused(result) => decode(&result).map_err(unreachable),
            Outcome::Failed(text) => Err(unreachable(text)),
            Outcome::Full => Err(unreachable(NO_MEMORY)),
            Outcome::Lost => Err(NetworkError::new(&AnyError::error("messages were lost")).into()),
        })
    }

    /// Removes the parts up to the one that ends at `index`, and returns the last one that can be reported.
    fn confirm(&mut self, index: u64) -> Option<Part<C>> {
        let position = self.open.iter().position(|part| index_of::<C>(&part.last) == index)?;
        let silence = std::mem::take(&mut self.silence);
        if index > self.open[0].previous {
            self.stalls.confirmed(silence);
        }
        for part in self.open.range(..=position) {
            self.open_bytes -= part.bytes;
            self.share.remove(part.cost);
        }
        let mut parts = self.open.drain(..=position);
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

    /// Returns the reason if the stream must end because the follower is silent.
    fn poll_silence(&mut self, context: &mut Context) -> Poll<&'static str> {
        while let Some(oldest) = self.open.front() {
            ready!(self.period.get_or_insert_with(|| C::sleep(PERIOD).boxed()).poll_unpin(context));
            self.period = None;
            // openraft 0.10.2 keeps the client, and so the node, and its reader of the log until the stream ends.
            if self.pace.input().has_raft_ended(context) {
                return Poll::Ready("the Raft has ended");
            }
            self.silence += PERIOD;
            if self.silence > self.outlet.patience() {
                return Poll::Ready("the follower has not responded for 10 minutes or more");
            }
            // openraft purges only entries that are in a snapshot.
            let snapshot_end =
                || self.shared.server(self.group).map_or(0, |server| server.raft().snapshot_end());
            if self.silence > self.stalls.silence_max() && snapshot_end() > oldest.previous {
                self.is_stalled = true;
                return Poll::Ready(STALLED);
            }
        }
        Poll::Pending
    }
}

/// Returns an error after which openraft waits before it tries again.
fn unreachable<C: RaftTypeConfig>(reason: impl ToString) -> RPCError<C> {
    Unreachable::new(&AnyError::error(reason)).into()
}

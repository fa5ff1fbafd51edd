//! Takes appends from openraft, and avoids those without entries while a slow follower stores entries.
//!
//! The result "the follower has entry N" fits every append that ends at N, and openraft chooses one of them as the
//! time at which the follower still followed. Reads and leases rely on that time. If an append without entries was
//! taken after the one that ends at N was sent, N is therefore reported only after another round trip.

use crate::message::index_of;
use crate::replica::LogEnds;
use futures::stream::{unfold, BoxStream, Stream, StreamExt};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::entry::RaftEntry;
use openraft::{raft::AppendEntriesRequest as Append, storage::RaftStateMachine, Raft, RaftTypeConfig};
use std::pin::Pin;
use std::task::{ready, Context, Poll};
use std::time::Duration;

/// With a shorter response time, another round trip costs less than being woken by each change of the metrics.
const SLOW_RESPONSE: Duration = Duration::from_millis(4);

pub(crate) fn log_ends<C: RaftTypeConfig>(raft: &Raft<C, impl RaftStateMachine<C>>) -> LogEnds {
    let ends = unfold((raft.data_metrics(), false), |(mut metrics, has_begun)| async move {
        if has_begun {
            metrics.changed().await.ok()?;
        }
        let end = index_of::<C>(&metrics.borrow_and_update().last_log);
        Some((end, (metrics, true)))
    });
    ends.boxed()
}

/// The appends of one stream. All indexes are those of messages.
pub(crate) struct Source<C: RaftTypeConfig> {
    appends: BoxStream<'static, Append<C>>,
    /// None if the Raft is not known. Appends are then taken whenever openraft has one.
    log_ends: Option<LogEnds>,
    log_end: u64,
    /// True if `log_ends` has ended, which it does with its Raft.
    has_raft_ended: bool,
    /// False if the last response has come within [`SLOW_RESPONSE`].
    is_slow: bool,
    /// The last entry that was taken, or 0 if the follower was not slow then.
    taken: u64,
    /// The last entry that the follower has confirmed.
    confirmed: u64,
    /// The end of the last part that was sent.
    sent: Option<u64>,
    /// True if an append without entries was taken at `sent`.
    repeated: bool,
    /// True if openraft was asked for an append, and has not returned it yet.
    is_reading: bool,
    /// True if one append was taken, and it had entries. None before the first one.
    is_single: Option<bool>,
}

impl<C: RaftTypeConfig> Source<C> {
    pub(crate) fn new(appends: BoxStream<'static, Append<C>>, log_ends: Option<LogEnds>) -> Self {
        Source {
            appends,
            log_ends,
            log_end: 0,
            has_raft_ended: false,
            is_slow: true,
            taken: 0,
            confirmed: 0,
            sent: None,
            repeated: false,
            is_reading: false,
            is_single: None,
        }
    }

    /// Records that a part which ends at `index` is sent.
    pub(crate) fn sent(&mut self, index: u64) {
        self.sent = Some(index);
    }

    /// Records that the part which ends at `index` is confirmed.
    pub(crate) fn confirmed(&mut self, index: u64, response_time: Duration) {
        self.is_slow = response_time >= SLOW_RESPONSE;
        self.confirmed = index;
    }

    /// Returns true once if an append without entries was made after the last part, and ends where it ends.
    pub(crate) fn take_repeated(&mut self) -> bool {
        std::mem::take(&mut self.repeated)
    }

    /// Returns true if openraft may be in the middle of a read of its log.
    pub(crate) fn is_reading(&self) -> bool {
        self.is_reading
    }

    /// Returns true if the stream can be a probe, which is one append with entries.
    pub(crate) fn may_be_probe(&self) -> bool {
        self.is_single == Some(true)
    }

    /// Returns true if the Raft is known to have ended.
    pub(crate) fn has_raft_ended(&mut self, context: &mut Context) -> bool {
        while self.log_ends.is_some() && self.poll_log_end(context).is_ready() {}
        self.has_raft_ended
    }

    /// Waits for the next item of `log_ends`, or for its end.
    fn poll_log_end(&mut self, context: &mut Context) -> Poll<()> {
        if let Some(log_ends) = &mut self.log_ends {
            match ready!(log_ends.poll_next_unpin(context)) {
                Some(end) => self.log_end = end,
                None => (self.log_ends, self.has_raft_ended) = (None, true),
            }
        }
        Poll::Ready(())
    }

    /// Waits until all entries are confirmed, or the log has further ones. This stays true until the next
    /// append is taken, so a read of the log that has begun is always finished.
    fn poll_needed(&mut self, context: &mut Context) -> Poll<()> {
        while self.log_ends.is_some() && self.confirmed < self.taken && self.log_end <= self.taken {
            ready!(self.poll_log_end(context));
        }
        Poll::Ready(())
    }
}

impl<C: RaftTypeConfig> Stream for Source<C> {
    type Item = Append<C>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context) -> Poll<Option<Append<C>>> {
        ready!(self.poll_needed(context));
        self.is_reading = true;
        let append = ready!(self.appends.poll_next_unpin(context));
        self.is_reading = false;
        if let Some(append) = &append {
            let previous = index_of::<C>(&append.prev_log_id);
            // With `allow_log_reversion`, openraft can purge entries that this stream has not read yet. A log may
            // then return the later ones, and a follower would store them behind the gap.
            if append.entries.first().is_some_and(|first| first.index() != previous) {
                return Poll::Ready(None);
            }
            self.is_single = Some(self.is_single.is_none() && !append.entries.is_empty());
            if append.entries.is_empty() {
                self.repeated |= self.sent == Some(previous);
            } else {
                self.taken = if self.is_slow { previous + append.entries.len() as u64 } else { 0 };
            }
        }
        Poll::Ready(append)
    }
}

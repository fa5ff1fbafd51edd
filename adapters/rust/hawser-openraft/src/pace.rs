//! Decides when appends are taken from openraft, and merges them.
//!
//! openraft makes an append of whatever is in its log when its stream is polled, and one without entries
//! for each commit. Each append costs two writes and wakes two processes, so a network that polls at once
//! spends its time on many small appends. No entry waits longer than the next tick of the runtime's clock.
//!
//! The benchmark uses this file for tonic as well, so it must not depend on the rest of the crate.

use futures::future::{BoxFuture, FutureExt};
use futures::stream::{Fuse, Stream, StreamExt};
use openraft::type_config::TypeConfigExt;
use openraft::{entry::RaftEntry, raft::AppendEntriesRequest as Append, RaftTypeConfig};
use std::mem::take;
use std::pin::pin;
use std::task::{Context, Poll};
use std::time::Duration;

/// While this many small appends have no response, the next one waits for a response or the next tick.
const OPEN_MAX: usize = 2;
/// After an append of this size, the next one does not wait.
const LARGE_BYTES: usize = 32 << 10;
/// An append with this many entries does not wait for more.
const MERGED_ENTRIES_MAX: usize = 256;
/// How often an append lets other tasks run, which can add entries to it.
const YIELDS_MAX: usize = 16;
/// An append with this many entries shows that there are several clients. A single client gains nothing
/// from yields.
const BUSY_ENTRIES: usize = 3;
/// For how many appends after such a one several clients are assumed.
const BUSY_APPENDS: usize = 8;

/// The appends of one stream, merged and paced.
pub(crate) struct Pace<C: RaftTypeConfig, S> {
    input: Fuse<S>,
    /// The append that is being collected.
    held: Option<Append<C>>,
    /// An append that does not continue `held`, and is therefore sent after it.
    separate: Option<Append<C>>,
    /// True if `held` has grown since the last yield.
    grown: bool,
    yields: usize,
    last_was_large: bool,
    /// For how many more appends several clients are assumed.
    busy: usize,
    /// Ends at the next tick. It is not cancelled after a wait, because a new timer for each append costs
    /// more than it saves.
    tick: Option<BoxFuture<'static, ()>>,
    waits_for_tick: bool,
}

impl<C: RaftTypeConfig, S: Stream<Item = Append<C>> + Unpin> Pace<C, S> {
    pub(crate) fn new(input: S) -> Self {
        Pace {
            input: input.fuse(),
            held: None,
            separate: None,
            grown: false,
            yields: 0,
            last_was_large: false,
            busy: 0,
            tick: None,
            waits_for_tick: false,
        }
    }

    pub(crate) fn input(&mut self) -> &mut S {
        self.input.get_mut()
    }

    /// Records the size of an append that was sent.
    pub(crate) fn sent(&mut self, bytes: usize) {
        self.last_was_large = bytes >= LARGE_BYTES;
    }

    /// Returns the next append to send, or None at the end. `open` appends have no response yet.
    pub(crate) fn poll(&mut self, context: &mut Context, open: usize) -> Poll<Option<Append<C>>> {
        let ticked = self.tick.take_if(|tick| tick.poll_unpin(context).is_ready()).is_some();
        let has_waited = take(&mut self.waits_for_tick) && ticked;
        let can_wait = !has_waited && !self.input.is_done();
        if can_wait && open >= OPEN_MAX && !self.last_was_large && self.yields == 0 {
            return self.wait_for_tick(context);
        }
        if self.collect(context).is_pending() {
            match &self.held {
                None => return Poll::Pending,
                Some(held) if held.entries.is_empty() && open > 0 => return Poll::Pending,
                Some(_) if has_waited => {}
                // A commit travels with the next entries if they come soon.
                Some(held) if held.entries.is_empty() => return self.wait_for_tick(context),
                Some(_) if self.grown && self.yields < YIELDS_MAX => return self.yield_once(context),
                Some(_) => {}
            }
        }
        self.yields = 0;
        self.busy = if self.entries() >= BUSY_ENTRIES { BUSY_APPENDS } else { self.busy.saturating_sub(1) };
        Poll::Ready(std::mem::replace(&mut self.held, self.separate.take()))
    }

    fn entries(&self) -> usize {
        self.held.as_ref().map_or(0, |held| held.entries.len())
    }

    /// Adds the appends that are ready to `held`. Returns Pending if it has room for more.
    pub(crate) fn collect(&mut self, context: &mut Context) -> Poll<()> {
        let merges = !self.last_was_large && self.busy > 0;
        let enough = if merges { MERGED_ENTRIES_MAX } else { 1 };
        while self.entries() < enough && self.separate.is_none() {
            let Some(mut next) = std::task::ready!(self.input.poll_next_unpin(context)) else {
                break;
            };
            self.grown = true;
            match &mut self.held {
                None => self.held = Some(next),
                Some(held) if continues(held, &next) => {
                    held.entries.append(&mut next.entries);
                    held.leader_commit = next.leader_commit;
                }
                Some(_) => self.separate = Some(next),
            }
        }
        Poll::Ready(())
    }

    /// Wakes the task when its thread has nothing else to do.
    fn yield_once<T>(&mut self, context: &mut Context) -> Poll<T> {
        self.grown = false;
        self.yields += 1;
        let _ = pin!(tokio::task::yield_now()).poll_unpin(context);
        Poll::Pending
    }

    /// Wakes the task at the next tick of the clock. That of tokio has one in each millisecond.
    fn wait_for_tick<T>(&mut self, context: &mut Context) -> Poll<T> {
        self.waits_for_tick = true;
        if self.tick.is_none() {
            let mut tick = C::sleep(Duration::from_micros(1)).boxed();
            if tick.poll_unpin(context).is_ready() {
                tick = std::future::ready(()).boxed();
                context.waker().wake_by_ref();
            }
            self.tick = Some(tick);
        }
        Poll::Pending
    }
}

/// Returns true if the two appends together have the same effect as one with the entries of both.
fn continues<C: RaftTypeConfig>(first: &Append<C>, second: &Append<C>) -> bool {
    let end = first.entries.last().map(RaftEntry::log_id).or_else(|| first.prev_log_id.clone());
    first.vote == second.vote && end == second.prev_log_id && first.leader_commit <= second.leader_commit
}

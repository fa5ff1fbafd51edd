//! Brings responses and losses from the event loop to the streams of appends that they concern.

use crate::message::Outcome;
use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, Waker};

/// The inboxes of all streams of appends that a node sends.
#[derive(Clone)]
pub(crate) struct Inboxes(Arc<Mutex<State>>);

struct State {
    last_stream: u64,
    streams: HashMap<u64, Unread>,
    /// The streams to each node that no loss has ended. A node reports a loss for each group, so one report
    /// must not visit the streams that an earlier one has ended.
    intact: HashMap<u64, HashSet<u64>>,
    /// The nodes that have responded to a greeting since their last loss.
    greeted: HashSet<u64>,
}

/// What a stream has not read yet.
#[derive(Default)]
struct Unread {
    node: u64,
    /// The last confirmed index, which includes the earlier ones.
    stored: Option<u64>,
    /// The first other outcome, which ends the stream.
    end: Option<Outcome>,
    waker: Option<Waker>,
}

impl Unread {
    fn add(&mut self, outcome: Outcome) -> Option<Waker> {
        match outcome {
            _ if self.end.is_some() => {}
            Outcome::Stored(index) => self.stored = Some(index),
            end => self.end = Some(end),
        }
        self.waker.take()
    }
}

impl Inboxes {
    pub(crate) fn new() -> Self {
        // A leader can restart and keep its term. Responses to its earlier process must find no stream.
        let last_stream = RandomState::new().hash_one(()) >> 2;
        let state =
            State { last_stream, streams: HashMap::new(), intact: HashMap::new(), greeted: HashSet::new() };
        Inboxes(Arc::new(Mutex::new(state)))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    /// Returns the inbox of a new stream to a node.
    pub(crate) fn open(&self, node: u64) -> Inbox {
        let mut state = self.lock();
        state.last_stream += 1;
        let stream = state.last_stream;
        state.streams.insert(stream, Unread { node, ..Default::default() });
        state.intact.entry(node).or_default().insert(stream);
        Inbox { all: self.clone(), node, stream }
    }

    /// Passes a response of a node to a stream, unless the stream has ended.
    pub(crate) fn deliver(&self, node: u64, stream: u64, outcome: Outcome) {
        let mut state = self.lock();
        let unread = state.streams.get_mut(&stream).filter(|unread| unread.node == node);
        let waker = unread.and_then(|unread| unread.add(outcome));
        drop(state);
        waker.into_iter().for_each(Waker::wake);
    }

    /// Ends the streams to a node.
    pub(crate) fn lose(&self, node: u64) {
        let mut state = self.lock();
        state.greeted.remove(&node);
        let Some(lost) = state.intact.remove(&node) else { return };
        let end = |stream| state.streams.get_mut(&stream)?.add(Outcome::Lost);
        let wakers = Vec::from_iter(lost.into_iter().filter_map(end));
        drop(state);
        wakers.into_iter().for_each(Waker::wake);
    }

    /// Ends the streams to all nodes.
    pub(crate) fn lose_all(&self) {
        let nodes = Vec::from_iter(self.lock().intact.keys().copied());
        nodes.into_iter().for_each(|node| self.lose(node));
    }
}

/// The inbox of one stream. Responses that arrive after it is dropped are ignored.
pub(crate) struct Inbox {
    all: Inboxes,
    node: u64,
    pub(crate) stream: u64,
}

impl Inbox {
    pub(crate) fn is_greeted(&self) -> bool {
        self.all.lock().greeted.contains(&self.node)
    }

    /// Remembers that the node has responded, unless the connection was lost since the inbox was opened.
    pub(crate) fn set_greeted(&self) {
        let mut state = self.all.lock();
        if state.streams[&self.stream].end.is_none() {
            state.greeted.insert(self.node);
        }
    }

    pub(crate) fn poll(&self, context: &mut Context) -> Poll<Outcome> {
        let mut state = self.all.lock();
        let unread = state.streams.get_mut(&self.stream).expect("the inbox is open");
        if let Some(outcome) = unread.stored.take().map(Outcome::Stored).or_else(|| unread.end.take()) {
            return Poll::Ready(outcome);
        }
        unread.waker = Some(context.waker().clone());
        Poll::Pending
    }
}

impl Drop for Inbox {
    fn drop(&mut self) {
        let mut state = self.all.lock();
        let unread = state.streams.remove(&self.stream);
        if let Some(intact) = state.intact.get_mut(&self.node) {
            intact.remove(&self.stream);
        }
        drop(state);
        drop(unread); // After the lock is released, because a waker can own a task.
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::{Duration, Instant};

    #[test]
    fn reports_for_many_groups_end_each_stream_once() {
        const GROUPS: usize = 50_000;
        let inboxes = Inboxes::new();
        let streams = [2, 3].map(|node| Vec::from_iter((0..GROUPS).map(|_| inboxes.open(node))));
        let deadline = Instant::now() + Duration::from_secs(20);
        for _ in 0..GROUPS {
            inboxes.lose(2);
            assert!(Instant::now() < deadline);
        }
        let context = &mut Context::from_waker(Waker::noop());
        assert!(streams[0].iter().all(|inbox| inbox.poll(context) == Poll::Ready(Outcome::Lost)));
        assert!(streams[1].iter().all(|inbox| inbox.poll(context).is_pending()));
    }
}

//! Sends the messages of many groups to many nodes with one call.

use crate::node_core::{Core, Held};
use crate::record::Writer;
use crate::{ffi, EntryWriter, Message, MessageView, Node, Refusal, Sender};
use std::collections::VecDeque;
use std::fmt;
use std::ops::Range;

/// The most memory that each buffer of an empty batch keeps for the next messages.
const KEPT_BYTES_MAX: usize = 1 << 20;

/// Copies of messages for any groups and nodes, which [`Sender::send_batch`] sends together.
///
/// A batch can be used repeatedly, and allocates no memory for each message. After it was sent, it frees
/// what its buffers have beyond 1 MiB.
///
/// ```no_run
/// # fn example(sender: hawser::Sender, report_unreachable: fn(u64, u64)) {
/// use hawser::{Batch, Message};
///
/// let heartbeat = Message { kind: Message::HEARTBEAT, to: 2, from: 1, term: 3, ..Default::default() };
/// let mut batch = Batch::new();
/// for group in 1..=10_000 {
///     batch.push(2, group, &heartbeat);
/// }
/// for refused in sender.send_batch(&mut batch).filter(|outcome| outcome.result.is_err()) {
///     report_unreachable(refused.node, refused.group);
/// }
/// # }
/// ```
#[derive(Default)]
pub struct Batch {
    records: Writer,
    /// The size of the complete records. A push that has failed or panicked can have left more.
    complete_bytes: usize,
    scratch: Writer,
    /// The messages without a record, and their positions in the batch.
    unwritten: VecDeque<(usize, Outcome)>,
    /// The bytes of `records` that are a held message, and the owner of its entries.
    held: Vec<(Range<usize>, Held)>,
    len: usize,
}

impl Batch {
    /// Returns an empty batch.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the number of messages.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Returns true if there is no message.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Adds a copy of a message of a group to a node.
    pub fn push(&mut self, node: u64, group: u64, message: &Message) {
        if let Err(refusal) = message.data_bytes() {
            return self.push_refused(node, group, refusal);
        }
        self.push_view(node, group, &message.view(), |entries| {
            for entry in &message.entries {
                entries.push(entry.view());
            }
        });
    }

    /// Adds a copy of a message of a group to a node, with the entries that the function adds.
    ///
    /// ```
    /// use hawser::{Batch, EntryView, Message, MessageView};
    ///
    /// let append = MessageView { kind: Message::APPEND, term: 3, index: 9, ..Default::default() };
    /// // Field 6 with two bytes: the context of an entry in raft-rs.
    /// let entry = EntryView { term: 3, index: 10, unknown_fields: b"\x32\x02id", ..Default::default() };
    /// Batch::new().push_view(2, 7, &append, |entries| entries.push(entry));
    /// ```
    pub fn push_view(
        &mut self,
        node: u64,
        group: u64,
        message: &MessageView,
        entries: impl FnOnce(&mut EntryWriter),
    ) {
        self.records.truncate(self.complete_bytes);
        if let Err(refusal) = message.write(node, group, entries, &mut self.records, &mut self.scratch) {
            return self.push_refused(node, group, refusal);
        }
        self.complete_bytes = self.records.len();
        self.len += 1;
    }

    /// Adds a message like [`Batch::push_view`], whose entries can be at an address.
    ///
    /// # Safety
    ///
    /// The data at these addresses must stay unchanged as long as `owner` exists.
    #[cfg(feature = "raft-rs")]
    pub(crate) unsafe fn push_held(
        &mut self,
        node: u64,
        group: u64,
        message: &MessageView,
        entries: impl FnOnce(&mut EntryWriter),
        owner: Held,
    ) {
        let begin = self.complete_bytes;
        self.records.truncate(begin);
        let written = message.write(node, group, entries, &mut self.records, &mut self.scratch);
        if let Err(refusal) = written.and_then(|()| self.records.make_held(begin)) {
            return self.push_refused(node, group, refusal);
        }
        self.complete_bytes = self.records.len();
        self.held.push((begin..self.complete_bytes, owner));
        self.len += 1;
    }

    fn push_refused(&mut self, node: u64, group: u64, refusal: Refusal) {
        self.unwritten.push_back((self.len, Outcome { node, group, result: Err(refusal) }));
        self.len += 1;
    }

    fn send(&mut self, core: &Core) -> Outcomes<'_> {
        let mut tags = Vec::new();
        for (record, owner) in &self.held {
            let mut state = core.state.lock().unwrap();
            let tag = state.new_tag();
            state.held.insert(tag, owner.clone());
            self.records.replace(record.end - size_of::<u64>(), tag);
            tags.push((record.start, tag));
        }
        if self.complete_bytes > 0 {
            // SAFETY: the records have at least this size. Each of them gets its own result.
            unsafe {
                ffi::hawser_send(core.pointer(), self.records.as_mut_ptr().cast(), self.complete_bytes)
            };
        }
        for (begin, tag) in tags {
            if Refusal::check(self.records.record_at(begin).result).is_err() {
                core.release(tag);
            }
        }
        Outcomes { batch: self, position: 0, read_bytes: 0 }
    }

    fn clear(&mut self) {
        self.records.clear(KEPT_BYTES_MAX);
        self.scratch.clear(KEPT_BYTES_MAX);
        self.unwritten = VecDeque::new();
        self.held.clear();
        self.complete_bytes = 0;
        self.len = 0;
    }
}

impl fmt::Debug for Batch {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_struct("Batch").field("len", &self.len).finish_non_exhaustive()
    }
}

/// Reports whether a message of a [`Batch`] was accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Outcome {
    pub node: u64,
    pub group: u64,
    pub result: Result<(), Refusal>,
}

/// The outcome of each message of a [`Batch`], in the order in which they were added. Dropping it empties
/// the batch.
#[derive(Debug)]
#[must_use = "messages may have been refused"]
pub struct Outcomes<'a> {
    batch: &'a mut Batch,
    position: usize,
    read_bytes: usize,
}

impl Iterator for Outcomes<'_> {
    type Item = Outcome;

    fn next(&mut self) -> Option<Outcome> {
        if self.position == self.batch.len {
            return None;
        }
        let is_unwritten = self.batch.unwritten.front().is_some_and(|(at, _)| *at == self.position);
        self.position += 1;
        if is_unwritten {
            return self.batch.unwritten.pop_front().map(|(_, outcome)| outcome);
        }
        let record = self.batch.records.record_at(self.read_bytes);
        self.read_bytes += record.bytes as usize;
        Some(Outcome { node: record.node, group: record.group, result: Refusal::check(record.result) })
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let left = self.batch.len - self.position;
        (left, Some(left))
    }
}

impl ExactSizeIterator for Outcomes<'_> {}

impl Drop for Outcomes<'_> {
    fn drop(&mut self) {
        self.batch.clear();
    }
}

impl Sender {
    /// Sends all messages of a batch, which costs less than sending them one by one. Never blocks, and
    /// can be called on any thread. [`crate::Handler::unreachable`] reports messages that were lost
    /// afterwards.
    pub fn send_batch<'a>(&self, batch: &'a mut Batch) -> Outcomes<'a> {
        batch.send(&self.0)
    }
}

impl Node {
    /// Sends all messages of a batch, like [`Sender::send_batch`].
    pub fn send_batch<'a>(&self, batch: &'a mut Batch) -> Outcomes<'a> {
        batch.send(&self.core)
    }
}

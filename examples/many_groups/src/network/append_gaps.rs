//! Lets a follower catch up although the queue to its node is too small for the appends in flight.
//!
//! After `report_unreachable`, raft-rs would repeat all appends that are still in the queue, and these copies
//! would fill it again. So it gets no report of an append that a full queue has refused. It goes back when the
//! follower rejects an append behind the gap, and the earlier ones have left the queue by then. Such an append
//! needs no entries. One follows each response to a heartbeat, even if there are no new writes.

use super::large_appends::Replica;
use fxhash::FxHashMap;
use raft::prelude::{Message, MessageType};

/// Where an append begins.
#[derive(Clone, Copy)]
pub struct Start {
    term: u64,
    /// The index of the entry before the append.
    index: u64,
}

impl Start {
    /// Returns None if the message is no append.
    pub fn of(message: &Message) -> Option<Start> {
        let is_append = message.msg_type == MessageType::MsgAppend;
        is_append.then_some(Start { term: message.term, index: message.index })
    }

    fn is_behind(self, gap: Start) -> bool {
        self.term == gap.term && self.index > gap.index
    }
}

/// The first refused append to each replica, until the leader goes back to it.
#[derive(Default)]
pub struct AppendGaps(FxHashMap<Replica, Start>);

impl AppendGaps {
    /// Records that a full queue has refused an append.
    pub fn on_refused(&mut self, to: Replica, append: Start) {
        let gap = self.0.entry(to).or_insert(append);
        if !append.is_behind(*gap) {
            *gap = append;
        }
    }

    /// Removes the entries of an append behind the gap. Any other append closes the gap.
    pub fn trim(&mut self, group: u64, append: &mut Message) {
        let to = (append.to, group);
        match (Start::of(append), self.0.get(&to)) {
            (Some(start), Some(gap)) if start.is_behind(*gap) => append.clear_entries(),
            (Some(_), Some(_)) => self.close(to),
            _ => {}
        }
    }

    /// Closes the gap if a MsgAppendResponse confirms entries behind it. The follower may have them from
    /// elsewhere, such as a snapshot, and then the leader never goes back.
    ///
    /// A rejection leaves the gap open, because the leader still sends appends behind it until it has handled
    /// the responses before that one.
    pub fn on_response(&mut self, from: Replica, response: &Message) {
        if !response.reject && self.0.get(&from).is_some_and(|gap| response.index > gap.index) {
            self.close(from);
        }
    }

    /// Forgets the gap of a replica, if it has one.
    pub fn close(&mut self, to: Replica) {
        self.0.remove(&to);
    }
}

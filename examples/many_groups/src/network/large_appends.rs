//! Decides how a large append travels, and whether it is sent at all.
//!
//! raft-rs repeats a probe for each response to a heartbeat. If an append needs longer than that, its copies pile
//! up in the queue, and each later step waits behind all of them. So the last large append to each replica is
//! open until a response or a loss ends it, and its repetitions are dropped.
//!
//! An append above this node's `message_bytes_max` travels as a streamed body. If only the receiver's limit is
//! too low, the first such append is lost, and its repetition travels as a streamed body.

use fxhash::FxHashMap;
use raft::prelude::{Message, MessageType};
use std::time::{Duration, Instant};
use tokio::task::AbortHandle;

/// An append of this size is large. Smaller ones fit every `message_bytes_max`, and their repetitions fill only
/// links of a few Mbit/s.
pub const LARGE_BYTES: usize = 60 << 10;
/// A follower ignores some appends, so one without a response is repeated after this time, and then after
/// twice the time before.
const PATIENCE: Duration = Duration::from_secs(5);
const PATIENCE_MAX: Duration = Duration::from_secs(60);

/// A node and a group.
pub type Replica = (u64, u64);

#[derive(Debug, PartialEq)]
pub enum Way {
    Message,
    Content,
    Dropped,
}

/// Cancels a call with content when it is dropped.
struct Transfer(AbortHandle);

impl Drop for Transfer {
    fn drop(&mut self) {
        self.0.abort();
    }
}

struct Open {
    term: u64,
    /// The index of the entry before the append.
    index: u64,
    bytes: usize,
    /// When the message was sent, or when the transfer has ended.
    sent: Instant,
    patience: Duration,
    transfer: Option<Transfer>,
}

pub struct LargeAppends {
    open: FxHashMap<Replica, Open>,
    /// The option `message_bytes_max` of this node.
    bytes_max: usize,
    /// The smallest size for which a node has had too low a limit since it has connected.
    refused_bytes: FxHashMap<u64, usize>,
}

/// Returns at least the size that Hawser compares with `message_bytes_max`, or 0 if the message is no append.
pub fn append_bytes(message: &Message) -> usize {
    if message.msg_type != MessageType::MsgAppend {
        return 0;
    }
    512 + message.entries.iter().map(|entry| 64 + entry.data.len() + entry.context.len()).sum::<usize>()
}

impl LargeAppends {
    pub fn new(bytes_max: usize) -> Self {
        LargeAppends { open: FxHashMap::default(), bytes_max, refused_bytes: FxHashMap::default() }
    }

    /// Returns the way of a large append of this size, and opens it unless it is dropped.
    pub fn admit(&mut self, group: u64, append: &Message, bytes: usize, now: Instant) -> Way {
        let (to, mut patience) = ((append.to, group), PATIENCE);
        if let Some(open) = self.open.get(&to).filter(|open| open.term == append.term) {
            let repeats = open.index == append.index;
            // A later append would overtake the content, and be rejected.
            if open.transfer.is_some() || (repeats && now < open.sent + open.patience) {
                return Way::Dropped;
            }
            if repeats {
                patience = PATIENCE_MAX.min(2 * open.patience);
            }
        }
        let open =
            Open { term: append.term, index: append.index, bytes, sent: now, patience, transfer: None };
        self.open.insert(to, open);
        if bytes > self.bytes_max || self.refused_bytes.get(&append.to).is_some_and(|least| bytes >= *least) {
            return Way::Content;
        }
        Way::Message
    }

    /// Records the task that sends the open append as content. The task is aborted when the append ends.
    pub fn on_transfer_started(&mut self, to: Replica, task: AbortHandle) {
        if let Some(open) = self.open.get_mut(&to) {
            open.transfer = Some(Transfer(task));
        }
    }

    /// Records the end of the transfer of a task. After a failure, the append can be repeated at once.
    pub fn on_transfer_ended(&mut self, to: Replica, task: tokio::task::Id, has_arrived: bool) {
        let Some(open) = self.open.get_mut(&to) else {
            return;
        };
        if open.transfer.take_if(|transfer| transfer.0.id() == task).is_some() {
            open.sent = Instant::now();
            if !has_arrived {
                self.open.remove(&to);
            }
        }
    }

    /// Ends the open append to a replica, unless the MsgAppendResponse belongs to another one.
    pub fn on_response(&mut self, from: Replica, response: &Message) {
        let Some(open) = self.open.get(&from) else {
            return;
        };
        let is_own = if response.reject { response.index == open.index } else { response.index > open.index };
        if response.term > open.term || (response.term == open.term && is_own) {
            self.open.remove(&from);
        }
    }

    /// Ends the open append to a replica whose messages were lost. A transfer survives a lost link.
    pub fn on_loss(&mut self, to: Replica) {
        if self.open.get(&to).is_some_and(|open| open.transfer.is_none()) {
            self.open.remove(&to);
        }
    }

    /// Records that a message to a replica has exceeded the limit of its node. If that was an earlier append
    /// than the open one, its repetition is lost too, and corrects the size.
    pub fn on_over_limit(&mut self, to: Replica) {
        let bytes = self.open.get(&to).map_or(usize::MAX, |open| open.bytes);
        let least = self.refused_bytes.entry(to.0).or_insert(bytes);
        *least = bytes.min(*least);
    }

    /// Forgets the limit of a node, which can return with other options.
    pub fn on_disconnected(&mut self, node: u64) {
        self.refused_bytes.remove(&node);
    }
}

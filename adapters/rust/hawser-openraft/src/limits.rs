//! The sizes of the parts of appends and of the node's queue, and the time for a response.

use hawser::Options;
use std::time::Duration;

/// The time for the response to entries or a snapshot. Hawser notices much earlier if a node is silent.
pub(crate) const PATIENCE: Duration = Duration::from_secs(600);

/// Larger appends are split, so that the follower stores one part while the next one is sent.
pub(crate) const PART_BYTES: usize = 1 << 20;
/// More bytes than this are encoded and decoded on another thread, so that heartbeats go on. No later part of a
/// stream is sent until they are confirmed, so none overtakes them.
pub(crate) const LARGE_BYTES: usize = 32 * PART_BYTES;
/// The most entries in one message. This is far below the default of `message_entries_max`.
pub(crate) const PART_ENTRIES_MAX: usize = 4096;

/// Returns None if the option is not set.
fn number_of(options: &Options, name: &str) -> Option<usize> {
    options.get(name)?.parse().ok()
}

/// The options `append_queue_messages_max` and `append_queue_bytes_max` of this node, if they are set.
#[derive(Clone, Copy)]
pub(crate) struct QueueLimits {
    pub(crate) messages: usize,
    pub(crate) bytes: usize,
}

impl QueueLimits {
    pub(crate) fn of(options: &Options) -> Self {
        let number = |name| number_of(options, name).unwrap_or(usize::MAX);
        QueueLimits { messages: number("append_queue_messages_max"), bytes: number("append_queue_bytes_max") }
    }
}

//! The sizes of the messages that two nodes accept, and the time for a response.

use crate::encoding::{decode, encode};
use hawser::Options;
use std::time::Duration;

/// The time for the response to entries or a snapshot. Hawser notices much earlier if a node is silent.
pub(crate) const PATIENCE: Duration = Duration::from_secs(600);

/// Larger appends are split, so that the follower stores one part while the next one is sent.
pub(crate) const PART_BYTES: usize = 1 << 20;
/// The most entries in one message. This is far below the default of `message_entries_max`.
const PART_ENTRIES_MAX: usize = 4096;
/// The default of `message_bytes_max`.
const DEFAULT_BYTES: usize = 256 << 20;
/// Upper bounds for what Hawser adds to the bytes of a message or a call, and to those of an entry, before
/// it compares them with `message_bytes_max`.
pub(crate) const MESSAGE_OVERHEAD: usize = 512;
pub(crate) const ENTRY_OVERHEAD: usize = 48;
/// Exactly what Hawser adds to the bytes of a message with one entry.
pub(crate) const SINGLE_ENTRY_OVERHEAD: usize = 224 + 42;

/// The options `message_entries_max` and `message_bytes_max`, as far as they limit the parts of appends.
#[derive(Clone, Copy)]
pub(crate) struct Limits {
    pub(crate) entries: usize,
    pub(crate) bytes: usize,
    /// A part gets no further entry when it has this size.
    pub(crate) part_bytes: usize,
    /// The options `append_queue_messages_max` and `append_queue_bytes_max` of this node.
    pub(crate) queued_messages: usize,
    pub(crate) queued_bytes: usize,
}

impl Limits {
    pub(crate) const NONE: Limits = Limits {
        entries: PART_ENTRIES_MAX,
        bytes: usize::MAX,
        part_bytes: PART_BYTES,
        queued_messages: usize::MAX,
        queued_bytes: usize::MAX,
    };

    pub(crate) fn of(options: &Options) -> Self {
        let number = |name| options.get(name).and_then(|value| value.parse().ok()).unwrap_or(usize::MAX);
        Limits {
            queued_messages: number("append_queue_messages_max"),
            queued_bytes: number("append_queue_bytes_max"),
            ..Limits::NONE.min(number("message_entries_max"), number("message_bytes_max"))
        }
    }

    /// Adds the options of a node, which are `usize::MAX` if they are not set.
    fn min(self, entries: usize, bytes: usize) -> Self {
        let bytes = if bytes == usize::MAX { DEFAULT_BYTES } else { bytes };
        Limits { entries: self.entries.min(entries).max(1), bytes: self.bytes.min(bytes), ..self }
    }

    /// Returns the response to [`crate::endpoint::HELLO`].
    pub(crate) fn encode(self) -> Vec<u8> {
        encode(&(self.entries, self.bytes)).unwrap_or_default()
    }

    /// Returns the limits that hold for both nodes. A response without limits adds none.
    pub(crate) fn with_those_of_peer(self, response: &[u8]) -> Self {
        decode(response).map_or(self, |(entries, bytes)| self.min(entries, bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn option_that_is_not_set_has_its_default() {
        let options = Options::new(1, "test");
        assert_eq!(Limits::of(&options).bytes, DEFAULT_BYTES);
        let raised = Limits::of(&options.set("message_bytes_max", "500000000"));
        assert_eq!(raised.with_those_of_peer(&Limits::NONE.encode()).bytes, DEFAULT_BYTES);
    }
}

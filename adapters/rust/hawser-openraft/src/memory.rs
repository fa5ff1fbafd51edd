//! Charges the received appends that wait for a Raft to the memory of the node.

use hawser::Sender;

/// The reason for which an append is refused at the limit.
pub(crate) const NO_MEMORY: &str = "the appends that wait for the follower's logs are at memory_bytes_max";

/// Estimates of what a follower needs for an append and for an entry, in addition to the encoded entries.
const APPEND_BYTES: usize = 5 << 10;
pub(crate) const ENTRY_BYTES: usize = 128;

/// Returns the memory that an append needs while it waits for the follower's log.
pub(crate) fn cost_of(encoded_bytes: usize, entries: usize) -> usize {
    APPEND_BYTES + entries * ENTRY_BYTES + encoded_bytes
}

/// The memory of one append. Dropping it frees that.
#[derive(Default)]
pub(crate) struct Charge {
    pub(crate) bytes: usize,
    _at_node: Option<hawser::Charge>,
}

impl Charge {
    /// Returns None if the group has used up its share. An append of 0 bytes always passes.
    pub(crate) fn new(sender: &Sender, leader: u64, group: u64, bytes: usize) -> Option<Self> {
        let _at_node = if bytes == 0 { None } else { Some(sender.charge(leader, group, bytes)?) };
        Some(Charge { bytes, _at_node })
    }
}

//! Limits the received appends that wait for the Rafts of a node, for all leaders and groups together.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::Arc;

/// The reason for which an append is refused at the limit.
pub(crate) const NO_MEMORY: &str = "the appends that wait for the follower's logs are at memory_bytes_max";

/// Estimates of what a follower needs for an append and for an entry, in addition to the encoded entries.
const APPEND_BYTES: usize = 5 << 10;
const ENTRY_BYTES: usize = 128;

/// Returns the memory that an append needs while it waits for the follower's log.
pub(crate) fn cost_of(encoded_bytes: usize, entries: usize) -> usize {
    APPEND_BYTES + entries * ENTRY_BYTES + encoded_bytes
}

pub(crate) struct Memory {
    bytes_max: usize,
    used: AtomicUsize,
    /// True while an append waits that does not fit. `used` does not include it.
    is_exceeded: AtomicBool,
}

impl Memory {
    /// Takes half of the node's limit, because its queues need memory too.
    pub(crate) fn new(memory_bytes_max: u64) -> Self {
        let bytes_max = usize::try_from(memory_bytes_max / 2).unwrap_or(usize::MAX);
        Memory { bytes_max, used: AtomicUsize::new(0), is_exceeded: AtomicBool::new(false) }
    }
}

/// The memory of one append. Dropping it frees that.
pub(crate) struct Charge {
    memory: Arc<Memory>,
    bytes: usize,
    exceeds: bool,
}

impl Charge {
    pub(crate) fn new(memory: Arc<Memory>) -> Self {
        Charge { memory, bytes: 0, exceeds: false }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds bytes to an append whose group has `waiting` bytes of other appends. Returns false if the group
    /// would have more than is left free. One append of the node may do that if it is the only one of its group.
    pub(crate) fn grow(&mut self, bytes: usize, waiting: usize) -> bool {
        self.bytes += bytes;
        if self.exceeds {
            return true;
        }
        let used = self.memory.used.fetch_add(bytes, Ordering::Relaxed) + bytes;
        if waiting + self.bytes <= self.memory.bytes_max.saturating_sub(used) {
            return true;
        }
        self.exceeds = waiting == 0 && !self.memory.is_exceeded.swap(true, Ordering::Relaxed);
        let uncounted = if self.exceeds { self.bytes } else { bytes };
        self.memory.used.fetch_sub(uncounted, Ordering::Relaxed);
        if !self.exceeds {
            self.bytes -= bytes;
        }
        self.exceeds
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        if self.exceeds {
            self.memory.is_exceeded.store(false, Ordering::Relaxed);
        } else {
            self.memory.used.fetch_sub(self.bytes, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn group_leaves_room_for_others_and_one_append_may_exceed_limit() {
        let memory = Arc::new(Memory::new(2000));
        let charge = |bytes, waiting| {
            let mut charge = Charge::new(memory.clone());
            charge.grow(bytes, waiting).then_some(charge)
        };
        let stalled = charge(400, 0).unwrap();
        assert!(charge(200, 400).is_none());
        let huge = charge(5000, 0).unwrap();
        assert!(charge(5000, 0).is_none());
        assert!(charge(200, 0).is_some());
        drop((stalled, huge));
        assert!(charge(5000, 0).is_some());
        assert_eq!(memory.used.load(Ordering::Relaxed), 0);
    }
}

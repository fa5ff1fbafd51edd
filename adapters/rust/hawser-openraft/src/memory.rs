//! Limits the received appends that wait for the Rafts of a node, for all leaders and groups together.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// The reason for which an append is refused at the limit.
pub(crate) const NO_MEMORY: &str = "the appends that wait for the follower's logs are at memory_bytes_max";

/// Estimates of what a follower needs for an append and for an entry, in addition to the encoded entries.
const APPEND_BYTES: usize = 5 << 10;
const ENTRY_BYTES: usize = 128;

/// An append beyond the limit counts as stalled after this time, and lets one of another group pass.
const STALL: Duration = Duration::from_secs(2);
/// The most appends beyond the limit.
const EXCESS_MAX: usize = 4;

/// Returns the memory that an append needs while it waits for the follower's log.
pub(crate) fn cost_of(encoded_bytes: usize, entries: usize) -> usize {
    APPEND_BYTES + entries * ENTRY_BYTES + encoded_bytes
}

pub(crate) struct Memory {
    bytes_max: usize,
    used: AtomicUsize,
    /// When each append has passed that does not fit. `used` does not include them.
    excess: Mutex<[Option<Instant>; EXCESS_MAX]>,
}

impl Memory {
    /// Takes half of the node's limit, because its queues need memory too.
    pub(crate) fn new(memory_bytes_max: u64) -> Self {
        let bytes_max = usize::try_from(memory_bytes_max / 2).unwrap_or(usize::MAX);
        Memory { bytes_max, used: AtomicUsize::new(0), excess: Mutex::default() }
    }

    /// Returns the place in `excess` for an append that does not fit, unless it must be refused.
    fn add_excess(&self, now: Instant) -> Option<usize> {
        let mut excess = self.excess.lock().unwrap();
        let all_stall = excess.iter().flatten().all(|since| now >= *since + STALL);
        let place = excess.iter().position(Option::is_none).filter(|_| all_stall)?;
        excess[place] = Some(now);
        Some(place)
    }
}

/// The memory of one append. Dropping it frees that.
pub(crate) struct Charge {
    memory: Arc<Memory>,
    bytes: usize,
    /// The place in `Memory::excess`.
    excess: Option<usize>,
}

impl Charge {
    pub(crate) fn new(memory: Arc<Memory>) -> Self {
        Charge { memory, bytes: 0, excess: None }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds bytes to an append whose group has `waiting` bytes of other appends. Returns false if the group
    /// would have more than is left free. An append may exceed that if it is the only one of its group, and
    /// all others that do have stalled.
    pub(crate) fn grow(&mut self, bytes: usize, waiting: usize) -> bool {
        self.bytes += bytes;
        if self.excess.is_some() {
            return true;
        }
        let used = self.memory.used.fetch_add(bytes, Ordering::Relaxed) + bytes;
        if waiting + self.bytes <= self.memory.bytes_max.saturating_sub(used) {
            return true;
        }
        self.excess = if waiting == 0 { self.memory.add_excess(Instant::now()) } else { None };
        let exceeds = self.excess.is_some();
        let uncounted = if exceeds { self.bytes } else { bytes };
        self.memory.used.fetch_sub(uncounted, Ordering::Relaxed);
        if !exceeds {
            self.bytes -= bytes;
        }
        exceeds
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        if let Some(place) = self.excess {
            self.memory.excess.lock().unwrap()[place] = None;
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

    #[test]
    fn stalled_appends_beyond_limit_let_a_few_others_pass() {
        let (memory, mut now) = (Memory::new(2000), Instant::now());
        for _ in 0..EXCESS_MAX {
            assert!(memory.add_excess(now).is_some());
            assert!(memory.add_excess(now + STALL / 2).is_none());
            now += STALL;
        }
        assert!(memory.add_excess(now).is_none());
    }
}

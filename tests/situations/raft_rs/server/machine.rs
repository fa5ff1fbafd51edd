//! A state machine that records the numbers of its entries, in the place of the example's counter.

use crate::entries::{entry_of, number_of, read_snapshot, write_snapshot};
use crate::state::{BALLAST_MIB, ENTRY_BYTES, HISTORY, MS_PER_ENTRY};
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

#[derive(Default)]
pub struct Machine;

impl Machine {
    pub const ENTRIES_KEPT: usize = 256;

    /// Returns the entry with this number.
    pub fn command(number: u64) -> Vec<u8> {
        let bytes = ENTRY_BYTES.lock().unwrap().remove(&number);
        entry_of(number, bytes.expect("a write has set the size"))
    }

    /// Waits like a slow disk does, which also stops the only thread of the example's Rafts.
    pub fn apply(&mut self, command: &[u8]) {
        let start = Instant::now();
        while start.elapsed() < Duration::from_millis(MS_PER_ENTRY.load(Relaxed)) {
            std::thread::sleep(Duration::from_millis(1));
        }
        HISTORY.lock().unwrap().push(number_of(command));
    }

    pub fn value(&self) -> u64 {
        HISTORY.lock().unwrap().len() as u64
    }

    pub fn snapshot(&self) -> Vec<u8> {
        let mut snapshot = Vec::new();
        write_snapshot(&mut snapshot, &HISTORY.lock().unwrap(), BALLAST_MIB.swap(0, Relaxed))
            .expect("a vector accepts all bytes");
        snapshot
    }

    /// Ends the process if the snapshot is damaged. The first snapshot of a group is empty.
    pub fn restore(&mut self, snapshot: &[u8]) {
        *HISTORY.lock().unwrap() = match snapshot {
            [] => Vec::new(),
            _ => read_snapshot(snapshot, true).expect("the snapshot is whole"),
        };
    }
}

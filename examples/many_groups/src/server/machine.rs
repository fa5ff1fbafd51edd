//! The state machine of one replica: a counter.

/// The size of a write in the log: the value, and padding that stands for an application's data.
const WRITE_BYTES: usize = 64;

#[derive(Default)]
pub struct Machine {
    counter: u64,
}

fn value_in(data: &[u8]) -> Option<u64> {
    data.first_chunk().copied().map(u64::from_le_bytes)
}

impl Machine {
    /// How many entries stay in memory. A follower that needs an earlier one gets a snapshot.
    pub const ENTRIES_KEPT: usize = 8;

    /// Returns the data of the entry for a write.
    pub fn command(value: u64) -> Vec<u8> {
        let mut data = vec![0; WRITE_BYTES];
        data[..8].copy_from_slice(&value.to_le_bytes());
        data
    }

    /// Applies a committed write. A repeated write has no effect.
    pub fn apply(&mut self, command: &[u8]) {
        if value_in(command) == Some(self.counter + 1) {
            self.counter += 1;
        }
    }

    pub fn value(&self) -> u64 {
        self.counter
    }

    pub fn snapshot(&self) -> Vec<u8> {
        self.counter.to_le_bytes().to_vec()
    }

    /// Replaces the state. The first snapshot of a group is empty.
    pub fn restore(&mut self, snapshot: &[u8]) {
        self.counter = value_in(snapshot).unwrap_or(0);
    }
}

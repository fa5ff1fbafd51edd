//! The log and the counter of one replica, in memory.

use raft::prelude::*;
use raft::{Error, GetEntriesContext, StorageError};
use std::collections::VecDeque;

/// How many entries stay in memory. A follower that needs an earlier one gets a snapshot.
const ENTRIES_KEPT: usize = 8;
/// The size of a write in the log: the value, and padding that stands for an application's data.
const WRITE_BYTES: usize = 64;

#[derive(Default)]
pub struct Store {
    pub hard_state: HardState,
    /// The members after the entry `applied`.
    pub conf_state: ConfState,
    pub counter: u64,
    applied: u64,
    /// The index and the term of the entry before `entries`.
    base_index: u64,
    base_term: u64,
    entries: VecDeque<Entry>,
}

/// Returns the state with which the voters of a new group begin. It is not at index 0, so that a replica
/// that joins later gets the members from a snapshot.
pub fn first_snapshot(voters: Vec<u64>) -> Snapshot {
    let mut snapshot = Snapshot::new();
    let metadata = snapshot.mut_metadata();
    metadata.index = 1;
    metadata.term = 1;
    metadata.mut_conf_state().voters = voters;
    snapshot
}

/// Returns the data of the entry for a write.
pub fn write_data(value: u64) -> Vec<u8> {
    let mut data = vec![0; WRITE_BYTES];
    data[..8].copy_from_slice(&value.to_le_bytes());
    data
}

fn value_in(data: &[u8]) -> Option<u64> {
    data.first_chunk().copied().map(u64::from_le_bytes)
}

impl Store {
    /// Replaces the log and the counter.
    pub fn restore(&mut self, snapshot: &Snapshot) {
        let metadata = snapshot.get_metadata();
        self.hard_state.term = self.hard_state.term.max(metadata.term);
        self.hard_state.commit = metadata.index;
        self.conf_state = metadata.get_conf_state().clone();
        self.counter = value_in(&snapshot.data).unwrap_or(0);
        self.applied = metadata.index;
        self.base_index = metadata.index;
        self.base_term = metadata.term;
        self.entries.clear();
    }

    /// Appends an entry in the place of those with the same or a higher index.
    pub fn append(&mut self, entry: Entry) {
        self.entries.truncate(self.position(entry.index));
        while self.entries.len() >= ENTRIES_KEPT && self.base_index < self.applied {
            let dropped = self.entries.pop_front().expect("the log is not empty");
            self.base_index = dropped.index;
            self.base_term = dropped.term;
        }
        self.entries.push_back(entry);
    }

    /// Applies a committed entry to the counter. A repeated write has no effect.
    pub fn apply(&mut self, entry: &Entry) {
        if entry.entry_type == EntryType::EntryNormal && value_in(&entry.data) == Some(self.counter + 1) {
            self.counter += 1;
        }
        self.applied = entry.index;
    }

    fn position(&self, index: u64) -> usize {
        (index - self.base_index - 1) as usize
    }
}

impl Storage for Store {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(self.hard_state.clone(), self.conf_state.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if low <= self.base_index {
            return Err(Error::Store(StorageError::Compacted));
        }
        let mut entries = self.entries.range(self.position(low)..self.position(high)).cloned().collect();
        raft::util::limit_size(&mut entries, max_size.into());
        Ok(entries)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        if index < self.base_index {
            return Err(Error::Store(StorageError::Compacted));
        }
        if index == self.base_index {
            return Ok(self.base_term);
        }
        let entry = self.entries.get(self.position(index));
        entry.map(|entry| entry.term).ok_or(Error::Store(StorageError::Unavailable))
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.base_index + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.base_index + self.entries.len() as u64)
    }

    fn snapshot(&self, _request_index: u64, _to: u64) -> raft::Result<Snapshot> {
        let mut snapshot = Snapshot::new();
        snapshot.data = self.counter.to_le_bytes().to_vec().into();
        let metadata = snapshot.mut_metadata();
        metadata.index = self.applied;
        metadata.term = self.term(self.applied)?;
        metadata.set_conf_state(self.conf_state.clone());
        Ok(snapshot)
    }
}

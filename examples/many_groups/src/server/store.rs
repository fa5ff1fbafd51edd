//! The log and the state machine of one replica, in memory.

use super::machine::Machine;
use raft::prelude::*;
use raft::{Error, GetEntriesContext, StorageError};
use std::collections::VecDeque;

#[derive(Default)]
pub struct Store {
    pub hard_state: HardState,
    /// The members after the entry `applied`.
    pub conf_state: ConfState,
    pub machine: Machine,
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

impl Store {
    /// Replaces the log and the state of the machine.
    pub fn restore(&mut self, snapshot: &Snapshot) {
        let metadata = snapshot.get_metadata();
        self.hard_state.term = self.hard_state.term.max(metadata.term);
        self.hard_state.commit = metadata.index;
        self.conf_state = metadata.get_conf_state().clone();
        self.machine.restore(&snapshot.data);
        self.applied = metadata.index;
        self.base_index = metadata.index;
        self.base_term = metadata.term;
        self.entries.clear();
    }

    /// Appends an entry in the place of those with the same or a higher index.
    pub fn append(&mut self, entry: Entry) {
        self.entries.truncate(self.position(entry.index));
        while self.entries.len() >= Machine::ENTRIES_KEPT && self.base_index < self.applied {
            let dropped = self.entries.pop_front().expect("the log is not empty");
            self.base_index = dropped.index;
            self.base_term = dropped.term;
        }
        self.entries.push_back(entry);
    }

    /// Applies a committed entry. The entry with which a leader begins its term has no data.
    pub fn apply(&mut self, entry: &Entry) {
        if entry.entry_type == EntryType::EntryNormal && !entry.data.is_empty() {
            self.machine.apply(&entry.data);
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
        snapshot.data = self.machine.snapshot().into();
        let metadata = snapshot.mut_metadata();
        metadata.index = self.applied;
        metadata.term = self.term(self.applied)?;
        metadata.set_conf_state(self.conf_state.clone());
        Ok(snapshot)
    }
}

//! The write-ahead log that all groups of a node share. It is never compacted.
//!
//! The file consists of batches: a length, a checksum, and records. A record has a kind, a group and a
//! message of raft-rs.

use super::store::Store;
use super::Tombstone;
use crate::Result;
use fxhash::FxHashMap;
use protobuf::{CodedInputStream, CodedOutputStream};
use raft::prelude::{Entry, HardState, Snapshot};
use std::fs::File;
use std::io::{Read, Write};
use std::path::Path;

const SNAPSHOT: u32 = 0;
const ENTRY: u32 = 1;
const HARD_STATE: u32 = 2;
const LEFT: u32 = 3;
const DELETED: u32 = 4;

const HEADER_BYTES: usize = 8;

/// What a node has stored before its start.
#[derive(Default)]
pub struct Recovered {
    pub stores: FxHashMap<u64, Store>,
    pub tombstones: FxHashMap<u64, Tombstone>,
}

/// A log. The default has no file, and forgets everything.
#[derive(Default)]
pub struct Wal {
    file: Option<File>,
    records: Vec<u8>,
    must_sync: bool,
}

impl Wal {
    /// Opens or creates a log, and cuts off a batch that a crash has left incomplete.
    pub fn open(path: &Path) -> Result<(Self, Recovered)> {
        let mut file = File::options().read(true).append(true).create(true).open(path)?;
        let absolute = path.canonicalize()?;
        File::open(absolute.parent().unwrap_or(&absolute))?.sync_all()?;
        let mut content = Vec::new();
        file.read_to_end(&mut content)?;
        let mut recovered = Recovered::default();
        let mut valid = 0;
        while let Some(records) = first_batch(&content[valid..]) {
            recovered.replay(records)?;
            valid += HEADER_BYTES + records.len();
        }
        file.set_len(valid as u64)?;
        // The last batch may have been written and not synced.
        file.sync_all()?;
        Ok((Wal { file: Some(file), ..Default::default() }, recovered))
    }

    pub fn add_snapshot(&mut self, group: u64, snapshot: &Snapshot) {
        self.must_sync = true;
        self.add(SNAPSHOT, group, snapshot);
    }

    pub fn add_entry(&mut self, group: u64, entry: &Entry) {
        self.must_sync = true;
        self.add(ENTRY, group, entry);
    }

    /// Adds a hard state. A new commit index alone needs no sync.
    pub fn add_hard_state(&mut self, group: u64, state: &HardState, must_sync: bool) {
        self.must_sync |= must_sync;
        self.add(HARD_STATE, group, state);
    }

    pub fn add_tombstone(&mut self, group: u64, tombstone: Tombstone) {
        self.must_sync = true;
        let kind = match tombstone {
            Tombstone::Left => LEFT,
            Tombstone::Deleted => DELETED,
        };
        self.add(kind, group, &HardState::new());
    }

    fn add(&mut self, kind: u32, group: u64, message: &impl protobuf::Message) {
        if self.file.is_none() {
            return;
        }
        let mut output = CodedOutputStream::vec(&mut self.records);
        let mut write = || {
            output.write_raw_varint32(kind)?;
            output.write_raw_varint64(group)?;
            output.write_message_no_tag(message)?;
            output.flush()
        };
        write().expect("a vector accepts all bytes");
    }

    /// Writes the added records as one batch, and waits for the disk if one of them needs that.
    pub fn sync(&mut self) -> Result<()> {
        let Some(file) = self.file.as_mut().filter(|_| !self.records.is_empty()) else {
            return Ok(());
        };
        let length = u32::try_from(self.records.len())?.to_le_bytes();
        let checksum = crc32fast::hash(&self.records).to_le_bytes();
        file.write_all(&[&length[..], &checksum, &self.records].concat())?;
        self.records.clear();
        if std::mem::take(&mut self.must_sync) {
            file.sync_data()?;
        }
        Ok(())
    }
}

/// Returns the records of the first batch, if that is complete.
fn first_batch(content: &[u8]) -> Option<&[u8]> {
    let (length, rest) = content.split_first_chunk()?;
    let (checksum, rest) = rest.split_first_chunk()?;
    let records = rest.get(..u32::from_le_bytes(*length) as usize)?;
    (crc32fast::hash(records) == u32::from_le_bytes(*checksum)).then_some(records)
}

impl Recovered {
    fn replay(&mut self, records: &[u8]) -> Result<()> {
        let mut input = CodedInputStream::from_bytes(records);
        while !input.eof()? {
            let kind = input.read_raw_varint32()?;
            let group = input.read_raw_varint64()?;
            let store = self.stores.entry(group).or_default();
            match kind {
                SNAPSHOT => store.restore(&input.read_message()?),
                ENTRY => store.append(input.read_message()?),
                HARD_STATE => store.hard_state = input.read_message()?,
                LEFT | DELETED => {
                    input.read_message::<HardState>()?;
                    self.stores.remove(&group);
                    let tombstone = if kind == LEFT { Tombstone::Left } else { Tombstone::Deleted };
                    self.tombstones.insert(group, tombstone);
                }
                _ => return Err(format!("the log has a record of the unknown kind {kind}").into()),
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::store::first_snapshot;
    use raft::Storage;

    fn entry(term: u64, index: u64) -> Entry {
        Entry { term, index, ..Default::default() }
    }

    #[test]
    fn incomplete_batch_is_cut_off_and_log_continues() -> Result<()> {
        let path = std::env::temp_dir().join(format!("many-groups-{}.wal", std::process::id()));
        File::create(&path)?;
        let (mut wal, _) = Wal::open(&path)?;
        wal.add_snapshot(7, &first_snapshot(vec![1, 2, 3]));
        wal.add_entry(7, &entry(2, 2));
        wal.add_entry(7, &entry(2, 3));
        wal.add_tombstone(8, Tombstone::Deleted);
        wal.sync()?;
        wal.add_entry(7, &entry(2, 4));
        wal.sync()?;
        File::options().write(true).open(&path)?.set_len(path.metadata()?.len() - 1)?;

        let (mut wal, recovered) = Wal::open(&path)?;
        assert_eq!(recovered.stores[&7].last_index()?, 3);
        wal.add_entry(7, &entry(3, 2));
        wal.sync()?;

        let (_, recovered) = Wal::open(&path)?;
        std::fs::remove_file(&path)?;
        assert_eq!(recovered.stores[&7].last_index()?, 2);
        assert_eq!(recovered.stores[&7].term(2)?, 3);
        assert!(matches!(recovered.tombstones[&8], Tombstone::Deleted));
        assert!(!recovered.stores.contains_key(&8));
        Ok(())
    }
}

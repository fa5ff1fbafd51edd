//! A log in memory with a journal that survives the process, and a state machine that records the
//! numbers of its entries.

#[cfg_attr(feature = "v0_9", path = "store_0_9.rs")]
#[cfg_attr(not(feature = "v0_9"), path = "store_0_10.rs")]
mod version;

pub use version::{Entry, Raft, Types};

use crate::entries::{number_of, read_snapshot, write_snapshot};
use crate::settings::number_in;
use openraft::{EntryPayload, LogState, StoredMembership};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::fs;
use std::io::{copy, Error, Result, Write};
use std::ops::RangeBounds;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};
use tokio::fs::File;
use tokio::task::spawn_blocking;
use version::{report_flush, Flushed, LogId, SnapshotMeta, Vote};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Command(pub bytes::Bytes);

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

/// How the log is stored.
#[derive(Clone, Copy, PartialEq)]
pub enum Log {
    /// The journal is not synced, because no situation ends the kernel.
    Unsynced,
    Memory,
    Disk,
    /// The journal is synced, also for votes, and the member can be restarted.
    Durable,
}

impl Log {
    pub fn from_environment() -> Self {
        match std::env::var("MEMBER_LOG").as_deref() {
            Ok("memory") => Log::Memory,
            Ok("disk") => Log::Disk,
            Ok("durable") => Log::Durable,
            _ => Log::Unsynced,
        }
    }

    /// True if the member is measured. It does not check bytes then, and is never restarted.
    pub fn is_measured(self) -> bool {
        matches!(self, Log::Memory | Log::Disk)
    }
}

/// A record of the journal.
#[derive(Serialize, Deserialize)]
enum Change {
    Vote(Vote),
    Append(Vec<Entry>),
    TruncateFrom(u64),
    Purge(LogId),
    Snapshot(SnapshotMeta),
}

/// An append whose end was not reported yet.
struct Flush {
    first: u64,
    entries: usize,
    flushed: Flushed,
}

#[derive(Default)]
pub struct State {
    pub history: Vec<u64>,
    pub ballast_mib: u64,
    pub delay_per_entry: Duration,
    pub syncs: u64,
    applied: SnapshotMeta,
    vote: Option<Vote>,
    entries: BTreeMap<u64, Entry>,
    purged: Option<LogId>,
    snapshot: Option<SnapshotMeta>,
    flushes: VecDeque<Flush>,
}

impl State {
    /// Returns how many entries are applied and stored. openraft does not wait for its log to apply them.
    pub fn applied_and_stored(&self) -> u64 {
        let next = self.applied.last_log_id.map_or(0, |last| last.index + 1);
        let unstored = self.flushes.front().map_or(0, |flush| next.saturating_sub(flush.first));
        (self.history.len() as u64).saturating_sub(unstored)
    }

    fn apply(&mut self, change: Change) {
        match change {
            Change::Vote(vote) => self.vote = Some(vote),
            Change::Append(all) => self.entries.extend(all.into_iter().map(|one| (one.log_id.index, one))),
            Change::TruncateFrom(index) => drop(self.entries.split_off(&index)),
            Change::Purge(last) => {
                self.entries = self.entries.split_off(&(last.index + 1));
                self.purged = Some(last);
            }
            Change::Snapshot(meta) => self.snapshot = Some(meta),
        }
    }
}

#[derive(Clone)]
pub struct Store {
    pub log: Log,
    directory: PathBuf,
    journal: Arc<fs::File>,
    state: Arc<Mutex<State>>,
}

impl Store {
    pub fn open(directory: &Path, log: Log) -> Result<Self> {
        let path = directory.join("journal");
        let journal = fs::OpenOptions::new().create(true).append(true).open(&path)?;
        let store =
            Store { log, directory: directory.into(), journal: journal.into(), state: Arc::default() };
        let records = fs::read(path)?;
        let (mut rest, mut whole_bytes) = (&records[..], 0);
        // The process can have been killed while it wrote the last record.
        while let Ok(change) = rmp_serde::from_read(&mut rest) {
            store.state().apply(change);
            whole_bytes = records.len() - rest.len();
        }
        store.journal.set_len(whole_bytes as u64)?;
        let snapshot = store.state().snapshot.clone();
        if let Some(meta) = snapshot {
            store.restore(&meta, &fs::File::open(store.path_of(&meta))?)?;
        }
        Ok(store)
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no thread has panicked")
    }

    fn record(&self, change: Change) -> Result<()> {
        let mut state = self.state();
        if self.log != Log::Memory {
            (&*self.journal).write_all(&rmp_serde::to_vec(&change).map_err(Error::other)?)?;
        }
        state.apply(change);
        Ok(())
    }

    /// Reports the ends of appends, as slowly as the driver has requested, until none is left.
    async fn flush_in_order(self) {
        loop {
            let entries = self.state().flushes[0].entries;
            for _ in 0..entries {
                let start = Instant::now();
                while start.elapsed() < self.state().delay_per_entry {
                    tokio::time::sleep(Duration::from_millis(1)).await;
                }
            }
            let mut state = self.state();
            report_flush(state.flushes.pop_front().expect("only this task removes it").flushed);
            if state.flushes.is_empty() {
                return;
            }
        }
    }

    /// Syncs the journal once for all appends that wait, and reports their ends, until none is left.
    fn sync_in_groups(self) {
        let delay = Duration::from_millis(number_in("MEMBER_SYNC_MS").unwrap_or(0));
        let mut waiting = self.state().flushes.len();
        while waiting > 0 {
            self.journal.sync_data().expect("the disk works");
            std::thread::sleep(delay);
            let mut state = self.state();
            state.syncs += 1;
            state.flushes.drain(..waiting).for_each(|flush| report_flush(flush.flushed));
            waiting = state.flushes.len();
        }
    }

    fn path_of(&self, meta: &SnapshotMeta) -> PathBuf {
        self.directory.join(format!("snapshot-{}", meta.last_log_id.map_or(0, |last| last.index)))
    }

    fn save_snapshot(
        &self,
        meta: &SnapshotMeta,
        write: impl FnOnce(&mut fs::File) -> Result<()>,
    ) -> Result<()> {
        let unfinished = self.path_of(meta).with_extension("new");
        let mut file = fs::File::create(&unfinished)?;
        write(&mut file)?;
        if self.log != Log::Unsynced {
            file.sync_all()?; // Otherwise the disk would be busy with it during the measurement.
        }
        fs::rename(unfinished, self.path_of(meta))?;
        self.record(Change::Snapshot(meta.clone()))
    }

    fn restore(&self, meta: &SnapshotMeta, snapshot: &fs::File) -> Result<()> {
        let history = read_snapshot(snapshot, !self.log.is_measured())?;
        let mut state = self.state();
        state.history = history;
        state.applied = meta.clone();
        Ok(())
    }

    fn install(&self, meta: &SnapshotMeta, mut received: fs::File) -> Result<()> {
        if self.log.is_measured() {
            received.sync_all()?;
            return self.restore(meta, &received);
        }
        self.save_snapshot(meta, |file| copy(&mut received, file).map(drop))?;
        self.restore(meta, &fs::File::open(self.path_of(meta))?)
    }
}

/// The functions of openraft's traits, as far as its versions have them in common.
impl Store {
    fn entries(&self, range: impl RangeBounds<u64>) -> Vec<Entry> {
        self.state().entries.range(range).map(|(_, entry)| entry.clone()).collect()
    }

    fn log_state(&self) -> LogState<Types> {
        let state = self.state();
        let last = state.entries.last_key_value().map(|(_, entry)| entry.log_id);
        LogState { last_purged_log_id: state.purged, last_log_id: last.or(state.purged) }
    }

    async fn store_vote(&self, vote: Vote) -> Result<()> {
        // openraft requires that writes end in their order.
        while !self.state().flushes.is_empty() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        self.record(Change::Vote(vote))?;
        if self.log == Log::Durable {
            let journal = self.journal.clone();
            spawn_blocking(move || journal.sync_data()).await??;
        }
        Ok(())
    }

    fn store_entries(&self, entries: Vec<Entry>, flushed: Flushed) -> Result<()> {
        let first = entries.first().map_or(u64::MAX, |entry| entry.log_id.index);
        let flush = Flush { first, entries: entries.len(), flushed };
        self.record(Change::Append(entries))?;
        if self.log == Log::Memory {
            report_flush(flush.flushed);
            return Ok(());
        }
        let mut state = self.state();
        state.flushes.push_back(flush);
        if state.flushes.len() == 1 {
            let store = self.clone();
            match self.log {
                Log::Disk | Log::Durable => spawn_blocking(|| store.sync_in_groups()),
                _ => tokio::spawn(store.flush_in_order()),
            };
        }
        Ok(())
    }

    fn apply_entry(&self, entry: Entry) {
        crate::fields::record(&entry);
        let mut state = self.state();
        state.applied.last_log_id = Some(entry.log_id);
        match entry.payload {
            EntryPayload::Normal(_) if self.log.is_measured() => state.history.push(0),
            EntryPayload::Normal(command) => state.history.push(number_of(&command.0)),
            EntryPayload::Membership(members) => {
                state.applied.last_membership = StoredMembership::new(Some(entry.log_id), members);
            }
            EntryPayload::Blank => {}
        }
    }

    async fn make_snapshot(&self) -> Result<(SnapshotMeta, File)> {
        let (meta, history, ballast_mib) = {
            let state = self.state();
            (state.applied.clone(), state.history.clone(), state.ballast_mib)
        };
        let (store, saved) = (self.clone(), meta.clone());
        spawn_blocking(move || {
            store.save_snapshot(&saved, |file| write_snapshot(file, &history, ballast_mib))
        })
        .await??;
        let file = File::open(self.path_of(&meta)).await?;
        Ok((meta, file))
    }

    async fn install_file(&self, meta: &SnapshotMeta, file: File) -> Result<()> {
        let (store, meta, file) = (self.clone(), meta.clone(), file.into_std().await);
        spawn_blocking(move || store.install(&meta, file)).await?
    }

    async fn open_snapshot(&self) -> Result<Option<(SnapshotMeta, File)>> {
        let Some(meta) = self.state().snapshot.clone() else { return Ok(None) };
        let file = File::open(self.path_of(&meta)).await?;
        Ok(Some((meta, file)))
    }
}

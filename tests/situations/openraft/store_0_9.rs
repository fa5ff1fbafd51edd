//! The traits of openraft 0.9 for the store.

#![allow(clippy::result_large_err)] // openraft has chosen this error.

use super::{Change, Command, Store};
use openraft::storage::*;
use openraft::{BasicNode, ErrorSubject, ErrorVerb, StorageError, StoredMembership};
use std::fmt::Debug;
use std::io;
use std::ops::RangeBounds;
use tokio::fs::File;
use tokio::io::AsyncSeekExt;

openraft::declare_raft_types!(pub Types: D = Command, R = (), SnapshotData = File);

pub type Raft = openraft::Raft<Types>;
pub type Entry = openraft::Entry<Types>;
pub type Flushed = LogFlushed<Types>;
pub type LogId = openraft::LogId<u64>;
pub type SnapshotMeta = openraft::SnapshotMeta<u64, BasicNode>;
pub type Vote = openraft::Vote<u64>;
type Result<T> = std::result::Result<T, StorageError<u64>>;

pub fn report_flush(flushed: Flushed) {
    flushed.log_io_completed(Ok(()));
}

fn failure(error: io::Error) -> StorageError<u64> {
    StorageError::from_io_error(ErrorSubject::Store, ErrorVerb::Write, error)
}

fn snapshot_of((meta, file): (SnapshotMeta, File)) -> Snapshot<Types> {
    Snapshot { meta, snapshot: file.into() }
}

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R>(&mut self, range: R) -> Result<Vec<Entry>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        Ok(self.entries(range))
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>> {
        Ok(self.log_state())
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<()> {
        self.store_vote(*vote).await.map_err(failure)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>> {
        Ok(self.state().vote)
    }

    async fn append<I>(&mut self, entries: I, flushed: Flushed) -> Result<()>
    where
        I: IntoIterator<Item = Entry, IntoIter: Send> + Send,
    {
        self.store_entries(Vec::from_iter(entries), flushed).map_err(failure)
    }

    async fn truncate(&mut self, first: LogId) -> Result<()> {
        self.record(Change::TruncateFrom(first.index)).map_err(failure)
    }

    async fn purge(&mut self, last: LogId) -> Result<()> {
        self.record(Change::Purge(last)).map_err(failure)
    }
}

impl RaftSnapshotBuilder<Types> for Store {
    async fn build_snapshot(&mut self) -> Result<Snapshot<Types>> {
        self.make_snapshot().await.map(snapshot_of).map_err(failure)
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership<u64, BasicNode>)> {
        let applied = self.state().applied.clone();
        Ok((applied.last_log_id, applied.last_membership))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<()>>
    where
        I: IntoIterator<Item = Entry, IntoIter: Send> + Send,
    {
        Ok(entries.into_iter().map(|entry| self.apply_entry(entry)).collect())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<File>> {
        Ok(Box::new(tempfile::tempfile_in(&self.directory).map_err(failure)?.into()))
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, mut file: Box<File>) -> Result<()> {
        file.rewind().await.map_err(failure)?;
        self.install_file(meta, *file).await.map_err(failure)
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<Types>>> {
        Ok(self.open_snapshot().await.map_err(failure)?.map(snapshot_of))
    }
}

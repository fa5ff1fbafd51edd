//! The traits of openraft 0.10 for the store.

use super::{Change, Command, Store};
use futures::{Stream, TryStreamExt};
use openraft::storage::*;
use openraft::type_config::alias::*;
use std::fmt::Debug;
use std::io::Result;
use std::ops::RangeBounds;
use tokio::fs::File;

openraft::declare_raft_types!(pub Types: D = Command, R = ());

pub type Raft = openraft::Raft<Types, Store>;
pub type Entry = EntryOf<Types>;
pub type Flushed = IOFlushed<Types>;
pub type LogId = LogIdOf<Types>;
pub type SnapshotMeta = SnapshotMetaOf<Types>;
pub type Vote = VoteOf<Types>;

pub fn report_flush(flushed: Flushed) {
    flushed.io_completed(Ok(()));
}

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R>(&mut self, range: R) -> Result<Vec<Entry>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        Ok(self.entries(range))
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>> {
        Ok(self.state().vote)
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
        self.store_vote(*vote).await
    }

    async fn append<I>(&mut self, entries: I, flushed: Flushed) -> Result<()>
    where
        I: IntoIterator<Item = Entry, IntoIter: Send> + Send,
    {
        self.store_entries(Vec::from_iter(entries), flushed)
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Result<()> {
        self.record(Change::TruncateFrom(last.map_or(0, |last| last.index + 1)))
    }

    async fn purge(&mut self, last: LogId) -> Result<()> {
        self.record(Change::Purge(last))
    }
}

impl RaftSnapshotBuilder<Types> for Store {
    type SnapshotData = File;

    async fn build_snapshot(&mut self) -> Result<SnapshotOf<Types, File>> {
        self.make_snapshot().await.map(|(meta, snapshot)| Snapshot { meta, snapshot })
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotData = File;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembershipOf<Types>)> {
        let applied = self.state().applied.clone();
        Ok((applied.last_log_id, applied.last_membership))
    }

    async fn apply<S>(&mut self, mut entries: S) -> Result<()>
    where
        S: Stream<Item = Result<EntryResponder<Types>>> + Unpin + Send,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            self.apply_entry(entry);
            if let Some(responder) = responder {
                responder.send(());
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, file: File) -> Result<()> {
        self.install_file(meta, file).await
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<SnapshotOf<Types, File>>> {
        Ok(self.open_snapshot().await?.map(|(meta, snapshot)| Snapshot { meta, snapshot }))
    }
}

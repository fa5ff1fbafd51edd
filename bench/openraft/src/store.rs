//! A log in memory, and a state machine that drops the entries and has snapshots of a fixed size.

use futures::{Stream, TryStreamExt};
use openraft::storage::*;
use openraft::type_config::alias::*;
use openraft::{entry::RaftEntry, EntryPayload, StoredMembership};
use std::collections::BTreeMap;
use std::fmt::{self, Debug};
use std::io::{Result, Seek, Write};
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex};
use tokio::fs::File;

#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Command(pub bytes::Bytes);

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

openraft::declare_raft_types!(pub Types: D = Command, R = ());

pub const SNAPSHOT_MIB: usize = 256;

#[derive(Default)]
struct State {
    vote: Option<VoteOf<Types>>,
    entries: BTreeMap<u64, EntryOf<Types>>,
    purged: Option<LogIdOf<Types>>,
    applied: SnapshotMetaOf<Types>,
    snapshot: Option<(SnapshotMetaOf<Types>, std::fs::File)>,
}

#[derive(Clone, Default)]
pub struct Store(Arc<Mutex<State>>);

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R>(&mut self, range: R) -> Result<Vec<EntryOf<Types>>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        Ok(self.0.lock().unwrap().entries.range(range).map(|(_, entry)| entry.clone()).collect())
    }

    async fn read_vote(&mut self) -> Result<Option<VoteOf<Types>>> {
        Ok(self.0.lock().unwrap().vote)
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>> {
        let state = self.0.lock().unwrap();
        let last = state.entries.last_key_value().map(|(_, entry)| entry.log_id);
        Ok(LogState { last_purged_log_id: state.purged, last_log_id: last.or(state.purged) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> Result<()> {
        self.0.lock().unwrap().vote = Some(*vote);
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<Types>) -> Result<()>
    where
        I: IntoIterator<Item = EntryOf<Types>, IntoIter: Send> + Send,
    {
        self.0.lock().unwrap().entries.extend(entries.into_iter().map(|entry| (entry.index(), entry)));
        flushed.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<Types>>) -> Result<()> {
        self.0.lock().unwrap().entries.split_off(&last.map_or(0, |last| last.index + 1));
        Ok(())
    }

    async fn purge(&mut self, last: LogIdOf<Types>) -> Result<()> {
        let mut state = self.0.lock().unwrap();
        state.entries = state.entries.split_off(&(last.index + 1));
        state.purged = Some(last);
        Ok(())
    }
}

impl RaftSnapshotBuilder<Types> for Store {
    type SnapshotData = File;

    async fn build_snapshot(&mut self) -> Result<SnapshotOf<Types, File>> {
        let meta = self.0.lock().unwrap().applied.clone();
        let write = || {
            let (mut file, mib) = (tempfile::tempfile()?, vec![7; 1 << 20]);
            (0..SNAPSHOT_MIB).try_for_each(|_| file.write_all(&mib))?;
            file.sync_all().map(|()| file)
        };
        let file = tokio::task::spawn_blocking(write).await??;
        self.0.lock().unwrap().snapshot = Some((meta, file));
        Ok(self.get_current_snapshot().await?.expect("there is a snapshot"))
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotData = File;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        let applied = self.0.lock().unwrap().applied.clone();
        Ok((applied.last_log_id, applied.last_membership))
    }

    async fn apply<S>(&mut self, mut entries: S) -> Result<()>
    where
        S: Stream<Item = Result<EntryResponder<Types>>> + Unpin + Send,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let applied = &mut self.0.lock().unwrap().applied;
            applied.last_log_id = Some(entry.log_id);
            if let EntryPayload::Membership(members) = entry.payload {
                applied.last_membership = StoredMembership::new(Some(entry.log_id), members);
            }
            if let Some(responder) = responder {
                responder.send(());
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMetaOf<Types>, file: File) -> Result<()> {
        file.sync_all().await?;
        let file = file.into_std().await;
        assert_eq!(file.metadata()?.len(), (SNAPSHOT_MIB << 20) as u64);
        let mut state = self.0.lock().unwrap();
        (state.applied, state.snapshot) = (meta.clone(), Some((meta.clone(), file)));
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<SnapshotOf<Types, File>>> {
        let Some((meta, file)) = &mut self.0.lock().unwrap().snapshot else { return Ok(None) };
        // The files share their position, but only one snapshot is sent at a time.
        file.rewind()?;
        Ok(Some(Snapshot { meta: meta.clone(), snapshot: file.try_clone()?.into() }))
    }
}

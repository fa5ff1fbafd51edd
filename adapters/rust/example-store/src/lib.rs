//! A log and a state machine in memory, for the example and the tests of `hawser-openraft`.
//!
//! The crate `openraft-memstore` has no version for the releases of openraft 0.10. This crate has the names that
//! those programs use from it, so that they compile with both. Its interface can change at any time.

use futures::{Stream, TryStreamExt};
use openraft::storage::*;
use openraft::type_config::alias::*;
use openraft::{EntryPayload, StoredMembership};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap};
use std::fmt::{self, Debug};
use std::io::{Cursor, Result};
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex};

openraft::declare_raft_types!(pub TypeConfig: D = ClientRequest, R = (), Node = ());

type Data = Cursor<Vec<u8>>;

/// Sets the status of a client.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ClientRequest {
    pub client: String,
    pub serial: u64,
    /// For binary data, use `bytes::Bytes`: serde writes a `Vec<u8>` as an array of numbers.
    pub status: String,
}

impl fmt::Display for ClientRequest {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "request {} of {}", self.serial, self.client)
    }
}

pub trait IntoMemClientRequest {
    fn make_request(client: impl ToString, serial: u64) -> Self;
}

impl IntoMemClientRequest for ClientRequest {
    fn make_request(client: impl ToString, serial: u64) -> Self {
        ClientRequest { client: client.to_string(), serial, status: format!("request-{serial}") }
    }
}

/// Returns an empty log and its state machine.
pub fn new_mem_store() -> (MemLog, Arc<MemStateMachine>) {
    Default::default()
}

#[derive(Default)]
struct Log {
    vote: Option<VoteOf<TypeConfig>>,
    entries: BTreeMap<u64, EntryOf<TypeConfig>>,
    purged: Option<LogIdOf<TypeConfig>>,
}

/// A log. Clones are the same log.
#[derive(Clone, Default)]
pub struct MemLog(Arc<Mutex<Log>>);

impl RaftLogReader<TypeConfig> for MemLog {
    async fn try_get_log_entries<R>(&mut self, range: R) -> Result<Vec<EntryOf<TypeConfig>>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        Ok(self.0.lock().unwrap().entries.range(range).map(|(_, entry)| entry.clone()).collect())
    }

    async fn read_vote(&mut self) -> Result<Option<VoteOf<TypeConfig>>> {
        Ok(self.0.lock().unwrap().vote)
    }
}

impl RaftLogStorage<TypeConfig> for MemLog {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>> {
        let log = self.0.lock().unwrap();
        let last = log.entries.last_key_value().map(|(_, entry)| entry.log_id);
        Ok(LogState { last_purged_log_id: log.purged, last_log_id: last.or(log.purged) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<TypeConfig>) -> Result<()> {
        self.0.lock().unwrap().vote = Some(*vote);
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<TypeConfig>) -> Result<()>
    where
        I: IntoIterator<Item = EntryOf<TypeConfig>, IntoIter: Send> + Send,
    {
        self.0.lock().unwrap().entries.extend(entries.into_iter().map(|entry| (entry.log_id.index, entry)));
        flushed.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<TypeConfig>>) -> Result<()> {
        self.0.lock().unwrap().entries.split_off(&last.map_or(0, |last| last.index + 1));
        Ok(())
    }

    async fn purge(&mut self, last: LogIdOf<TypeConfig>) -> Result<()> {
        let mut log = self.0.lock().unwrap();
        log.entries = log.entries.split_off(&(last.index + 1));
        log.purged = Some(last);
        Ok(())
    }
}

/// What a state machine has applied. A snapshot has it as JSON.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct MemStoreStateMachine {
    pub last_applied_log: Option<LogIdOf<TypeConfig>>,
    pub last_membership: StoredMembershipOf<TypeConfig>,
    pub client_status: HashMap<String, String>,
}

/// A state machine that keeps the status of each client.
#[derive(Default)]
pub struct MemStateMachine {
    state: Mutex<MemStoreStateMachine>,
    snapshot: Mutex<Option<(SnapshotMetaOf<TypeConfig>, Data)>>,
}

impl MemStateMachine {
    pub async fn get_state_machine(&self) -> MemStoreStateMachine {
        self.state.lock().unwrap().clone()
    }
}

impl RaftSnapshotBuilder<TypeConfig> for Arc<MemStateMachine> {
    type SnapshotData = Data;

    async fn build_snapshot(&mut self) -> Result<SnapshotOf<TypeConfig, Data>> {
        let state = self.state.lock().unwrap();
        let snapshot = Cursor::new(serde_json::to_vec(&*state)?);
        let (last_log_id, last_membership) = (state.last_applied_log, state.last_membership.clone());
        let meta = SnapshotMeta { last_log_id, last_membership };
        *self.snapshot.lock().unwrap() = Some((meta.clone(), snapshot.clone()));
        Ok(Snapshot { meta, snapshot })
    }
}

impl RaftStateMachine<TypeConfig> for Arc<MemStateMachine> {
    type SnapshotData = Data;
    type SnapshotBuilder = Self;

    async fn applied_state(
        &mut self,
    ) -> Result<(Option<LogIdOf<TypeConfig>>, StoredMembershipOf<TypeConfig>)> {
        let state = self.state.lock().unwrap();
        Ok((state.last_applied_log, state.last_membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> Result<()>
    where
        S: Stream<Item = Result<EntryResponder<TypeConfig>>> + Unpin + Send,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let mut state = self.state.lock().unwrap();
            state.last_applied_log = Some(entry.log_id);
            match entry.payload {
                EntryPayload::Normal(request) => {
                    drop(state.client_status.insert(request.client, request.status))
                }
                EntryPayload::Membership(members) => {
                    state.last_membership = StoredMembership::new(Some(entry.log_id), members);
                }
                EntryPayload::Blank => {}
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

    async fn install_snapshot(&mut self, meta: &SnapshotMetaOf<TypeConfig>, snapshot: Data) -> Result<()> {
        let mut state = self.state.lock().unwrap();
        *state = serde_json::from_slice(snapshot.get_ref())?;
        *self.snapshot.lock().unwrap() = Some((meta.clone(), snapshot));
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<SnapshotOf<TypeConfig, Data>>> {
        Ok(self.snapshot.lock().unwrap().clone().map(|(meta, snapshot)| Snapshot { meta, snapshot }))
    }
}

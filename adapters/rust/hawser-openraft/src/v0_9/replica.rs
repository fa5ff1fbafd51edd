//! Passes requests to a Raft of openraft 0.9.

use super::receiver::Receiver;
use crate::encoding::{decode, encode};
use crate::endpoint::Endpoint;
use crate::follower::Appended;
use crate::members::{AddressOf, Members};
use crate::replica::{Control, Handled, Replica};
use crate::task::Task;
use crate::version::{log_id_of, AnySnapshot, SnapshotMetaOf, SnapshotResponseOf, StreamAppendError, VoteOf};
use futures::future::BoxFuture;
use hawser::{Node, Request};
use openraft::raft::{AppendEntriesRequest as Append, AppendEntriesResponse};
use openraft::{Raft, RaftTypeConfig};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

pub(super) struct RaftReplica<C: RaftTypeConfig> {
    raft: Raft<C>,
    snapshots: Arc<Receiver>,
}

impl<C: RaftTypeConfig> RaftReplica<C> {
    pub(super) fn new(raft: Raft<C>) -> Self {
        RaftReplica { raft, snapshots: Arc::default() }
    }

    /// Follows the membership until Raft ends.
    pub(super) fn watch(&self, members: Arc<Members>, address_of: AddressOf<C>) -> Task {
        let mut changes = self.raft.server_metrics();
        Task::spawn(async move {
            let mut known = Arc::default();
            loop {
                let metrics = changes.borrow_and_update().clone();
                let old = std::mem::replace(&mut known, metrics.membership_config);
                if old != known {
                    members.change::<C>(&metrics.id, &old, &known, address_of);
                }
                if changes.changed().await.is_err() {
                    return members.close();
                }
            }
        })
    }
}

impl<C: RaftTypeConfig> Control for RaftReplica<C> {
    fn has_ended(&self) -> bool {
        self.raft.metrics().borrow().running_state.is_err()
    }

    fn shutdown<'a>(&'a self, _node: &'a Node, _patience: Duration) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async { self.raft.shutdown().await.map_err(|error| error.to_string()) })
    }

    fn channel_read(&self) -> BoxFuture<'static, ()> {
        let raft = self.raft.clone();
        Box::pin(async move { raft.with_raft_state(|_| ()).await.unwrap_or(()) })
    }

    /// Each linearizable read sends a heartbeat of its own, so any number can be open.
    fn heartbeat_limit(&self) -> Option<Duration> {
        Some(Duration::from_millis(self.raft.config().election_timeout_max))
    }
}

impl<C: RaftTypeConfig<SnapshotData: AnySnapshot>> Replica for RaftReplica<C> {
    type Types = C;

    fn append(&self, request: Append<C>) -> BoxFuture<'static, Appended<C>> {
        let raft = self.raft.clone();
        let previous = request.prev_log_id.clone();
        let last = request.entries.last().map(log_id_of::<C>).or_else(|| previous.clone());
        Box::pin(async move {
            Ok(match raft.append_entries(request).await.map_err(|error| error.to_string())? {
                AppendEntriesResponse::Success => Ok(last),
                AppendEntriesResponse::PartialSuccess(stored) => Ok(stored),
                AppendEntriesResponse::HigherVote(vote) => Err(StreamAppendError::HigherVote(vote)),
                AppendEntriesResponse::Conflict => {
                    Err(StreamAppendError::Conflict(previous.ok_or("a conflict before the first entry")?))
                }
            })
        })
    }

    async fn elect(&self, endpoint: Endpoint, request: &[u8]) -> Handled<Vec<u8>> {
        if endpoint != Endpoint::Vote {
            return Err("openraft 0.9 has neither pre-votes nor transfers of the leadership".into());
        }
        Ok(encode(&self.raft.vote(decode(request)?).await?)?)
    }

    async fn install(
        &self,
        vote: VoteOf<C>,
        meta: SnapshotMetaOf<C>,
        request: &mut Request,
        _directory: &Path,
    ) -> Handled<SnapshotResponseOf<C>> {
        let (snapshots, raft, content) = (self.snapshots.clone(), self.raft.clone(), request.take_content()?);
        // The end of the request must not interrupt a write, which could then land in the next snapshot.
        tokio::spawn(async move { snapshots.install(&raft, vote, meta, content).await }).await?
    }
}

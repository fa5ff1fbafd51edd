//! Passes requests to a Raft of openraft 0.10.

use super::handover::hand_over;
use super::source::log_ends;
use super::voter::{precedes, Voter};
use crate::encoding::{decode, encode};
use crate::endpoint::Endpoint;
use crate::follower::Appended;
use crate::members::{AddressOf, Members};
use crate::message::index_of;
use crate::promise::Promise;
use crate::replica::{Control, Handled, LogEnds, Replica};
use crate::task::{spawn_in_order, Task};
use crate::version::{AnySnapshot, SnapshotMetaOf, VoteOf};
use futures::future::{BoxFuture, FutureExt};
use hawser::{LeaderLoss, Node, Request, Sender};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::{AppendEntriesRequest as Append, SnapshotResponse, TransferLeaderRequest, VoteRequest};
use openraft::{storage::RaftStateMachine, Raft, RaftTypeConfig, Snapshot};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

pub(super) struct RaftReplica<C: RaftTypeConfig, M: RaftStateMachine<C>> {
    raft: Arc<Raft<C, M>>,
    promise: Arc<Promise>,
    /// None without fast elections.
    voter: Option<Arc<Voter<C, M>>>,
}

impl<C: RaftTypeConfig, M: RaftStateMachine<C>> RaftReplica<C, M> {
    pub(super) fn new(raft: Raft<C, M>, promise: Promise) -> Self {
        RaftReplica { raft: Arc::new(raft), promise: Arc::new(promise), voter: None }
    }

    /// Lets the Raft take part in fast elections.
    pub(super) fn add_voter(&mut self, group: u64, sender: Sender) {
        self.voter = Some(Arc::new(Voter::new(self.raft.clone(), group, sender, self.promise.clone())));
    }

    /// Follows the membership, and notifies the voter when Raft leads, until Raft ends.
    pub(super) fn watch(&self, members: Arc<Members>, address_of: AddressOf<C>) -> Task {
        let (mut changes, voter) = (self.raft.server_metrics(), self.voter.clone());
        Task::spawn(async move {
            let mut known = Arc::default();
            loop {
                let metrics = changes.borrow_and_update().clone();
                let old = std::mem::replace(&mut known, metrics.membership_config);
                let is_removed = old != known && members.change::<C>(&metrics.id, &old, &known, address_of);
                match &voter {
                    // A node that has no members of a group has forgotten its leader, too.
                    Some(voter) if is_removed => voter.report_again().await,
                    Some(voter) if metrics.state.is_leader() => voter.hear(metrics.vote).await,
                    _ => {}
                }
                if changes.changed().await.is_err() {
                    return members.close();
                }
            }
        })
    }
}

impl<C: RaftTypeConfig, M: RaftStateMachine<C>> Control for RaftReplica<C, M> {
    fn has_ended(&self) -> bool {
        self.raft.metrics().borrow_watched().running_state.is_err()
    }

    fn shutdown<'a>(&'a self, node: &'a Node, patience: Duration) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let _ = tokio::time::timeout(patience, hand_over(&self.raft, node)).await;
            self.raft.shutdown().await.map_err(|error| error.to_string())
        })
    }

    fn channel_read(&self) -> BoxFuture<'static, ()> {
        let raft = self.raft.clone();
        Box::pin(async move { raft.with_raft_state(|_| ()).await.unwrap_or(()) })
    }

    fn elects_fast(&self) -> bool {
        self.voter.is_some()
    }

    fn leader_lost(&self, loss: LeaderLoss) {
        if let Some(voter) = self.voter.clone() {
            spawn_in_order(async move { voter.lose(loss).await });
        }
    }

    fn campaign(&self, term: u64) {
        if let Some(voter) = self.voter.clone() {
            spawn_in_order(async move { voter.campaign(term).await });
        }
    }

    fn log_ends(&self) -> LogEnds {
        log_ends(&self.raft)
    }

    fn snapshot_end(&self) -> u64 {
        index_of::<C>(&self.raft.data_metrics().borrow_watched().snapshot)
    }

    fn promise(&self) -> &Promise {
        &self.promise
    }
}

impl<C: RaftTypeConfig, M: RaftStateMachine<C, SnapshotData: AnySnapshot>> Replica for RaftReplica<C, M> {
    type Types = C;

    fn append(&self, request: Append<C>) -> BoxFuture<'static, Appended<C>> {
        let (raft, promise) = (self.raft.clone(), self.promise.clone());
        match self.voter.clone() {
            Some(voter) => {
                async move { voter.follow(request.vote.clone(), append(raft, promise, request)).await }
                    .boxed()
            }
            None => append(raft, promise, request).boxed(),
        }
    }

    async fn elect(&self, endpoint: Endpoint, request: &[u8]) -> Handled<Vec<u8>> {
        if endpoint == Endpoint::Transfer {
            let offer: TransferLeaderRequest<C> = decode(request)?;
            self.promise.release::<C>(offer.from_leader());
            return Ok(encode(&self.raft.handle_transfer_leader(offer).await?)?);
        }
        let request: VoteRequest<C> = decode(request)?;
        self.promise.check_inherited(&request)?;
        let response = match (endpoint, &self.voter) {
            (Endpoint::PreVote, _) => self.raft.pre_vote(request.clone()).await?,
            (_, Some(voter)) => voter.vote(request.clone()).await?,
            (_, None) => self.raft.vote(request.clone()).await?,
        };
        // A refusal is left to Raft, because the candidate learns its vote and its log from that.
        if response.vote_granted {
            self.promise.check(&request)?;
        }
        Ok(encode(&response)?)
    }

    async fn install(
        &self,
        vote: VoteOf<C>,
        meta: SnapshotMetaOf<C>,
        request: &mut Request,
        directory: &Path,
    ) -> Handled<SnapshotResponse<C>> {
        if let Some(voter) = &self.voter {
            voter.hear(vote.clone()).await;
        }
        let snapshot = M::SnapshotData::receive(request, directory).await?;
        renew(&self.raft, &self.promise, &vote);
        Ok(self.raft.install_full_snapshot(vote, Snapshot { meta, snapshot }).await?)
    }
}

/// Renews the promise, unless Raft will refuse `leader`.
fn renew<C: RaftTypeConfig>(raft: &Raft<C, impl RaftStateMachine<C>>, promise: &Promise, leader: &VoteOf<C>) {
    if !precedes(leader, &raft.server_metrics().borrow_watched().vote) {
        promise.renew::<C>(leader);
    }
}

/// Passes one append to Raft.
async fn append<C: RaftTypeConfig>(
    raft: Arc<Raft<C, impl RaftStateMachine<C>>>,
    promise: Arc<Promise>,
    append: Append<C>,
) -> Appended<C> {
    renew(&raft, &promise, &append.vote);
    let response = raft.append_entries(append).await.map_err(|error| error.to_string())?;
    Ok(response.map_err(Into::into))
}

//! The network of one client, as openraft 0.9 uses it.
//!
//! openraft takes a result as proof that the follower still followed when the attempt began. So a result always
//! comes from a request of the same attempt: entries that were stored late are confirmed by a heartbeat.

use crate::client::{Client, Later};
use crate::encoding::{decode, encode};
use crate::endpoint::Endpoint;
use crate::memory::NO_MEMORY;
use crate::message::Outcome;
use crate::replication::Replication;
use crate::version::{log_id_of, AnySnapshot, LogIdOf, NodeIdOf, RPCError, Rpc, SnapshotResponseOf};
use crate::version::{StreamAppendError, StreamAppendResult, VoteOf};
use futures::future::{join, poll_fn, Future, FutureExt};
use openraft::error::{self, Fatal, InstallSnapshotError, RaftError, ReplicationClosed, StreamingError};
use openraft::error::{NetworkError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetwork};
use openraft::raft::AppendEntriesResponse::PartialSuccess;
use openraft::raft::{AppendEntriesRequest as Append, AppendEntriesResponse};
use openraft::raft::{InstallSnapshotRequest, InstallSnapshotResponse, VoteRequest, VoteResponse};
use openraft::{AnyError, RaftTypeConfig, Snapshot};
use std::time::Duration;
use tokio::io::AsyncSeekExt;
use tokio::time::{timeout_at, Instant};

/// The pause after a failure. openraft sends no heartbeat during it, so its default of 500 ms would let a follower
/// campaign.
const BACKOFF: Duration = Duration::from_millis(50);

type Response<C> = Rpc<C, AppendEntriesResponse<NodeIdOf<C>>>;

impl<C: RaftTypeConfig, D> Client<C, D> {
    fn replication(&mut self) -> &mut Replication {
        self.replication.get_mut().unwrap()
    }

    /// Sends a heartbeat with the vote and the commit of `append`, which asks whether the follower has `last`.
    fn probe(
        &self,
        append: &Append<C>,
        last: &Option<LogIdOf<C>>,
        option: &RPCOption,
    ) -> Later<C, StreamAppendResult<C>> {
        self.call(
            Endpoint::Heartbeat,
            encode(&(append.vote.clone(), last.clone(), append.leader_commit.clone())),
            option.hard_ttl(),
        )
    }

    /// Sends the first entries of `append`, removes them from it, and waits for the result.
    async fn send_part(&mut self, append: &mut Append<C>, option: &RPCOption) -> Response<C> {
        let outlet = match self.replication().outlet.take() {
            Some(outlet) => outlet,
            None => self.open_outlet(option).await?,
        };
        let replication = self.replication();
        replication.send(outlet, append).map_err(unreachable::<C>)?;
        poll_fn(|context| replication.poll(context)).await;
        match replication.outcome.take() {
            Some(Outcome::Stored(_)) => response_of::<C>(Ok(append.prev_log_id.clone())),
            Some(Outcome::Refused(result)) => response_of::<C>(decode(&result).map_err(unreachable::<C>)?),
            Some(Outcome::Failed(text)) => Err(unreachable::<C>(text)),
            Some(Outcome::Full) => Err(unreachable::<C>(NO_MEMORY)),
            Some(Outcome::Lost) | None => Err(repeat::<C>("messages were lost")),
        }
    }

    /// Sends as many parts of `append` as fit into the attempt, because openraft reads the rest from its log again.
    async fn send_parts(&mut self, mut append: Append<C>, option: &RPCOption) -> Response<C> {
        let mut part_began = Instant::now();
        let end = part_began + option.soft_ttl();
        let mut response = self.send_part(&mut append, option).await?;
        while matches!(response, PartialSuccess(_))
            && !append.entries.is_empty()
            && Instant::now() + part_began.elapsed() < end
        {
            part_began = Instant::now();
            match timeout_at(end, self.send_part(&mut append, option)).await {
                Ok(Ok(stored @ PartialSuccess(_))) => response = stored,
                // The next attempt finds the cause. openraft would take a conflict for one before its entries.
                _ => break,
            }
        }
        Ok(response)
    }

    /// Waits for the part of an earlier attempt, and keeps the follower from campaigning meanwhile.
    async fn wait_for_part(&mut self, append: Append<C>, option: &RPCOption) -> Response<C> {
        let heartbeat = self.probe(&append, &append.prev_log_id, option);
        let replication = self.replication();
        let outcome = tokio::time::timeout(option.soft_ttl(), poll_fn(|context| replication.poll(context)));
        response_of::<C>(join(heartbeat, outcome).await.0?)
    }

    /// Asks the follower again for what it has responded to an earlier attempt: whether it has `last`.
    async fn confirm(
        &mut self,
        append: Append<C>,
        last: Option<LogIdOf<C>>,
        option: &RPCOption,
    ) -> Response<C> {
        let result = self.probe(&append, &last, option).await?;
        self.replication().outcome = None;
        match result {
            // openraft would take this for a conflict before its entries.
            Err(StreamAppendError::Conflict(_)) if last != append.prev_log_id => {
                Err(repeat::<C>("the follower lacks entries that it has confirmed"))
            }
            result => response_of::<C>(result),
        }
    }

    /// Makes one attempt to replicate the entries of `append`.
    async fn replicate(&mut self, append: Append<C>, option: &RPCOption) -> Response<C> {
        let replication = self.replication();
        poll_fn(|context| replication.poll(context)).now_or_never();
        match replication.is_overdue() {
            Some(false) => return self.wait_for_part(append, option).await,
            Some(true) => replication.end(),
            None => {}
        }
        let to_confirm = match &replication.outcome {
            Some(Outcome::Stored(index)) => {
                append.entries.iter().map(log_id_of::<C>).find(|id| id.index + 1 == *index).map(Some)
            }
            Some(Outcome::Refused(_)) => Some(append.prev_log_id.clone()),
            _ => None,
        };
        match to_confirm {
            Some(last) => self.confirm(append, last, option).await,
            None => self.send_parts(append, option).await,
        }
    }
}

/// Returns the response to an append with entries.
fn response_of<C: RaftTypeConfig>(result: StreamAppendResult<C>) -> Response<C> {
    match result {
        // openraft asserts that a result names an entry.
        Ok(None) => Err(repeat::<C>("the follower has not confirmed its first entries yet")),
        Ok(last) => Ok(PartialSuccess(last)),
        Err(StreamAppendError::Conflict(_)) => Ok(AppendEntriesResponse::Conflict),
        Err(StreamAppendError::HigherVote(vote)) => Ok(AppendEntriesResponse::HigherVote(vote)),
    }
}

/// Returns an error after which openraft waits before it tries again.
fn unreachable<C: RaftTypeConfig>(reason: impl ToString) -> RPCError<C> {
    Unreachable::new(&AnyError::error(reason)).into()
}

/// Returns an error after which openraft tries again at once.
fn repeat<C: RaftTypeConfig>(reason: &str) -> RPCError<C> {
    NetworkError::new(&AnyError::error(reason)).into()
}

impl<C: RaftTypeConfig<SnapshotData = D>, D: AnySnapshot> RaftNetwork<C> for Client<C, D> {
    async fn append_entries(&mut self, rpc: Append<C>, option: RPCOption) -> Response<C> {
        if !rpc.entries.is_empty() {
            return self.replicate(rpc, &option).await;
        }
        match self.probe(&rpc, &rpc.prev_log_id, &option).await? {
            Ok(_) => Ok(AppendEntriesResponse::Success),
            refused => response_of::<C>(refused),
        }
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<C::NodeId>,
        option: RPCOption,
    ) -> Rpc<C, VoteResponse<C::NodeId>> {
        self.call(Endpoint::Vote, encode(&rpc), option.hard_ttl()).await
    }

    /// Fails. Only openraft's own `full_snapshot` calls this function.
    async fn install_snapshot(
        &mut self,
        _rpc: InstallSnapshotRequest<C>,
        _option: RPCOption,
    ) -> Result<
        InstallSnapshotResponse<C::NodeId>,
        error::RPCError<C::NodeId, C::Node, RaftError<C::NodeId, InstallSnapshotError>>,
    > {
        Err(Unreachable::new(&AnyError::error("this network sends whole snapshots; call full_snapshot"))
            .into())
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<C>,
        mut snapshot: Snapshot<C>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponseOf<C>, StreamingError<C, Fatal<C::NodeId>>> {
        snapshot.snapshot.rewind().await.map_err(|error| Unreachable::new(&error))?;
        let response = tokio::select! {
            response = self.send_snapshot(vote, snapshot.meta, *snapshot.snapshot) => response,
            closed = cancel => return Err(closed.into()),
        };
        response.map_err(|error| match error {
            error::RPCError::Network(error) => error.into(),
            error => Unreachable::new(&error).into(),
        })
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(BACKOFF))
    }
}

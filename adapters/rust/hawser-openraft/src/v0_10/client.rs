//! The network of one client, as openraft 0.10 uses it.

use super::pipeline::Pipeline;
use super::source::Source;
use crate::client::{Client, Later};
use crate::encoding::encode;
use crate::endpoint::Endpoint;
use crate::limits::PART_BYTES;
use crate::part::take_part;
use crate::stalls::{SILENCE, STALLED};
use crate::version::{AnySnapshot, Rpc};
use futures::future::{ready, BoxFuture, Future};
use futures::stream::{empty, once, BoxStream, Stream, StreamExt, TryStreamExt};
use openraft::errors::{NetworkError, ReplicationClosed, StreamingError, Unreachable};
use openraft::{network::*, raft::*, type_config::alias::*};
use openraft::{type_config::TypeConfigExt, AnyError};
use std::io;

type Append<C> = AppendEntriesRequest<C>;
type Results<'s, C> = BoxStream<'s, Rpc<C, StreamAppendResult<C>>>;

impl<C: RaftTypeConfig, D: AnySnapshot> Client<C, D> {
    /// Encodes a request for a vote. A candidate votes for itself, so its promise can forbid the request.
    fn encode_vote(&self, request: &VoteRequest<C>) -> io::Result<Vec<u8>> {
        if let Ok(server) = self.shared.server(self.group) {
            server.raft().promise().check(request).map_err(io::Error::other)?;
        }
        encode(request)
    }

    /// Sends the first entries of an append at once.
    fn call_append(&self, mut append: Append<C>, option: &RPCOption) -> Later<C, StreamAppendResult<C>> {
        let limit = match self.appends {
            Endpoint::Append => self.limit_of_append(option),
            _ => option.soft_ttl(),
        };
        self.call(self.appends, take_part(&mut append, self.peer.call_bytes_max().min(PART_BYTES)), limit)
    }

    /// Sends a stream of appends.
    async fn replicate(
        &self,
        mut input: BoxStream<'static, Append<C>>,
        option: RPCOption,
    ) -> Rpc<C, Results<'_, C>> {
        if let Some(backlog) = self.peer.backlogs.end_of(self.group) {
            // Each error lets openraft purge its log.
            C::timeout(SILENCE, backlog).await.map_err(|_| Unreachable::new(&AnyError::error(STALLED)))?;
        }
        // openraft backs off inside its stream. After an error before the first append, it would not wait.
        let Some(first) = input.next().await else {
            return Ok(empty().boxed());
        };
        let input = once(ready(first)).chain(input);
        let outlet = self.open_outlet(&option).await?;
        let log_ends = self.shared.server(self.group).ok().map(|server| server.raft().log_ends());
        Ok(Pipeline::new(self, Source::new(input.boxed(), log_ends), outlet).results().boxed())
    }

    /// Sends a snapshot, unless the follower has not responded to earlier entries.
    async fn send_after_backlog(
        &self,
        vote: VoteOf<C>,
        snapshot: SnapshotOf<C, D>,
    ) -> Rpc<C, SnapshotResponse<C>> {
        if let Some(backlog) = self.peer.backlogs.end_of(self.group) {
            // The snapshot would only wait for the follower's disk. After the error, openraft opens its newest one.
            drop(snapshot);
            backlog.await;
            return Err(
                NetworkError::new(&AnyError::error("the snapshot has waited for earlier entries")).into()
            );
        }
        self.send_snapshot(vote, snapshot.meta, snapshot.snapshot.into_reader()).await
    }
}

impl<C: RaftTypeConfig, D: AnySnapshot> RaftNetworkV2<C> for Client<C, D> {
    type SnapshotData = D;

    async fn append_entries(&mut self, rpc: Append<C>, option: RPCOption) -> Rpc<C, AppendResult<C>> {
        Ok(self.call_append(rpc, &option).await?.map_err(Into::into))
    }

    fn stream_append<'s, S: Stream<Item = Append<C>> + Send + Unpin + 'static>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Rpc<C, BoxStream<'s, Rpc<C, AppendResult<C>>>>> {
        let results = match self.appends {
            Endpoint::Heartbeat => input.then(move |heartbeat| self.call_append(heartbeat, &option)).boxed(),
            _ => once(self.replicate(input.boxed(), option)).try_flatten().boxed(),
        };
        Box::pin(ready(Ok(results.map_ok(|result: StreamAppendResult<C>| Ok(result?)).boxed())))
    }

    async fn vote(&mut self, rpc: VoteRequest<C>, option: RPCOption) -> Rpc<C, VoteResponse<C>> {
        self.call(Endpoint::Vote, self.encode_vote(&rpc), option.soft_ttl()).await
    }

    async fn pre_vote(&mut self, rpc: VoteRequest<C>, option: RPCOption) -> Rpc<C, VoteResponse<C>> {
        self.call(Endpoint::PreVote, self.encode_vote(&rpc), option.soft_ttl()).await
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<C>,
        option: RPCOption,
    ) -> Rpc<C, TransferLeaderResponse<C>> {
        self.call(Endpoint::Transfer, encode(&rpc), option.soft_ttl()).await
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<C>,
        snapshot: SnapshotOf<C, D>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<C>, StreamingError<C>> {
        tokio::select! {
            response = self.send_after_backlog(vote, snapshot) => Ok(response?),
            closed = cancel => Err(closed.into()),
        }
    }
}

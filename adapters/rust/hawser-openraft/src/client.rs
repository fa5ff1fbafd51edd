//! Sends the requests of one Raft to another one.

use crate::addresses::AddressUse;
use crate::backlog::{Stalls, SILENCE, STALLED};
use crate::encoding::{self, encode, take_part};
use crate::endpoint::{Endpoint, HELLO};
use crate::entry_check::EntryCheck;
use crate::inbox::Accepts;
use crate::outlet::Outlet;
use crate::peer::Peer;
use crate::pipeline::Pipeline;
use crate::precedence::Pausing;
use crate::router::Shared;
use crate::source::Source;
use crate::SnapshotData;
use futures::future::{ready, BoxFuture, Future};
use futures::stream::{empty, once, BoxStream, Stream, StreamExt, TryStreamExt};
use hawser::{CallError, Lane, Status};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
#[cfg(feature = "alpha")]
use openraft::raft::{AppendEntriesResponse as Single, StreamAppendResult as Streamed};
#[cfg(not(feature = "alpha"))]
use openraft::raft::{AppendResult as Single, AppendResult as Streamed};
use openraft::{network::*, raft::*, type_config::alias::*};
use openraft::{type_config::TypeConfigExt, AnyError};
use serde::de::DeserializeOwned;
use std::sync::atomic::AtomicU64;
use std::{io, marker::PhantomData, sync::Arc, time::Duration};

/// The time for the response to entries or a snapshot. Hawser notices much earlier if a node is silent.
pub(crate) const PATIENCE: Duration = Duration::from_secs(600);

/// Sends requests to one node.
pub struct Client<C, D> {
    pub(crate) peer: Arc<Peer>,
    pub(crate) _address: Option<AddressUse>,
    pub(crate) stalls: Arc<Stalls>,
    pub(crate) shared: Arc<Shared>,
    pub(crate) group: u64,
    /// `Append`, or `Heartbeat` in the clients that openraft uses only for heartbeats.
    pub(crate) appends: Endpoint,
    pub(crate) check: EntryCheck,
    pub(crate) types: PhantomData<fn(C, D)>,
}

pub(crate) type Rpc<C, R> = Result<R, RPCError<C>>;
type Append<C> = AppendEntriesRequest<C>;
type Results<'s, C> = BoxStream<'s, Rpc<C, StreamAppendResult<C>>>;
type Later<C, R> = BoxFuture<'static, Rpc<C, R>>;
type Encoded = io::Result<Vec<u8>>;

fn rpc_error<C: RaftTypeConfig>(error: CallError) -> RPCError<C> {
    match error.status {
        Status::Unavailable => NetworkError::new(&error).into(),
        _ => Unreachable::new(&error).into(), // openraft waits before it tries again.
    }
}

fn decode<C: RaftTypeConfig, R: DeserializeOwned>(response: Result<Vec<u8>, CallError>) -> Rpc<C, R> {
    Ok(encoding::decode(&response.map_err(rpc_error)?).map_err(|error| NetworkError::new(&error))?)
}

impl<C: RaftTypeConfig, D> Client<C, D> {
    /// Returns the time for an append. The limit of openraft is that of a heartbeat, which is too short for
    /// a follower that writes to its disk.
    fn limit_of_append(&self, option: &RPCOption) -> Duration {
        if self.peer.node.is_connected(self.peer.id) {
            PATIENCE
        } else {
            option.soft_ttl()
        }
    }

    /// Sends a request at once.
    fn call<R: DeserializeOwned>(
        &self,
        endpoint: Endpoint,
        data: Encoded,
        option: &RPCOption,
    ) -> Later<C, R> {
        let (lane, limit) = match endpoint {
            Endpoint::Append => (Lane::Normal, self.limit_of_append(option)),
            _ => (Lane::Urgent, option.soft_ttl()),
        };
        let call = data.map(|mut data| {
            let name = endpoint.address(self.group, &mut data);
            self.peer.node.call(self.peer.id, name, &data, lane, limit)
        });
        // A value that cannot be encoded fails again, so openraft should wait before it tries again.
        Box::pin(async { decode(call.map_err(|error| Unreachable::new(&error))?.await) })
    }

    /// Encodes a request for a vote. A candidate votes for itself, so its promise can forbid the request.
    fn encode_vote(&self, request: &VoteRequest<C>) -> Encoded {
        if let Ok(server) = self.shared.server(self.group) {
            server.promise().check(request).map_err(io::Error::other)?;
        }
        encode(request)
    }

    /// Sends the first entries of an append at once.
    fn call_append(&self, mut append: Append<C>, option: &RPCOption) -> Later<C, StreamAppendResult<C>> {
        self.call(self.appends, take_part(&mut append, self.shared.limits, self.check), option)
    }

    /// Waits for the connection, and returns how the node accepts appends.
    async fn say_hello(&self, option: &RPCOption) -> Rpc<C, Accepts> {
        match self.peer.node.call(self.peer.id, HELLO, &[], Lane::Urgent, self.limit_of_append(option)).await
        {
            Ok(response) => Ok(Accepts::Messages(self.shared.limits.with_those_of_peer(&response))),
            Err(error) if error.status == Status::UnknownEndpoint => Ok(Accepts::Calls),
            Err(error) => Err(rpc_error(error)),
        }
    }

    /// Sends appends as messages if the node accepts that, and as calls otherwise.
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
        let inbox = self.shared.inboxes.open(self.peer.id);
        let accepts = match inbox.accepts() {
            Some(known) => known,
            None => self.say_hello(&option).await.inspect(|accepts| inbox.set_accepts(*accepts))?,
        };
        let log_ends = self.shared.server(self.group).ok().map(|server| server.log_ends());
        let source = Source::new(input.boxed(), log_ends);
        Ok(Pipeline::new(self, source, Outlet::new(self, inbox, accepts)).results().boxed())
    }

    /// Sends a snapshot when it has its turn.
    async fn send_snapshot(&self, vote: VoteOf<C>, snapshot: SnapshotOf<C, D>) -> Rpc<C, SnapshotResponse<C>>
    where
        D: SnapshotData,
    {
        if let Some(backlog) = self.peer.backlogs.end_of(self.group) {
            // The snapshot would only wait for the follower's disk. After the error, openraft opens its newest one.
            drop(snapshot);
            backlog.await;
            return Err(
                NetworkError::new(&AnyError::error("the snapshot has waited for earlier entries")).into()
            );
        }
        self.check.snapshot(&snapshot.meta).map_err(|error| Unreachable::new(&error))?;
        let mut meta = encode(&(vote, &snapshot.meta)).map_err(|error| Unreachable::new(&error))?;
        let name = Endpoint::Install.address(self.group, &mut meta);
        let turn = self.peer.snapshots.turn().await;
        let content = Pausing::new(snapshot.snapshot, &self.peer.precedence);
        decode(turn.call(&self.peer, name, &meta, content, &AtomicU64::new(0)).await)
    }
}

impl<C: RaftTypeConfig, D: SnapshotData> RaftNetworkV2<C> for Client<C, D> {
    type SnapshotData = D;

    async fn append_entries(&mut self, rpc: Append<C>, option: RPCOption) -> Rpc<C, Single<C>> {
        let result = self.call_append(rpc, &option).await?;
        #[cfg(feature = "alpha")]
        return Ok(result.map_or_else(|error| Err(error).into(), Single::PartialSuccess));
        #[cfg(not(feature = "alpha"))]
        Ok(result.map_err(Into::into))
    }

    fn stream_append<'s, S: Stream<Item = Append<C>> + Send + Unpin + 'static>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Rpc<C, BoxStream<'s, Rpc<C, Streamed<C>>>>> {
        let results = match self.appends {
            Endpoint::Heartbeat => input.then(move |heartbeat| self.call_append(heartbeat, &option)).boxed(),
            _ => once(self.replicate(input.boxed(), option)).try_flatten().boxed(),
        };
        Box::pin(ready(Ok(results.map_ok(|result: StreamAppendResult<C>| Ok(result?)).boxed())))
    }

    async fn vote(&mut self, rpc: VoteRequest<C>, option: RPCOption) -> Rpc<C, VoteResponse<C>> {
        self.call(Endpoint::Vote, self.encode_vote(&rpc), &option).await
    }

    async fn pre_vote(&mut self, rpc: VoteRequest<C>, option: RPCOption) -> Rpc<C, VoteResponse<C>> {
        self.call(Endpoint::PreVote, self.encode_vote(&rpc), &option).await
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<C>,
        option: RPCOption,
    ) -> Rpc<C, TransferLeaderResponse<C>> {
        self.call(Endpoint::Transfer, encode(&rpc), &option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<C>,
        snapshot: SnapshotOf<C, D>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<C>, StreamingError<C>> {
        tokio::select! {
            response = self.send_snapshot(vote, snapshot) => Ok(response?),
            closed = cancel => Err(closed.into()),
        }
    }
}

//! Sends the requests of one Raft to another one.

use crate::encoding::{self, encode, take_part};
use crate::SnapshotData;
use futures::future::{ready, BoxFuture, Future};
use futures::stream::{iter, BoxStream, Stream, StreamExt, TryStreamExt};
use hawser::{CallError, Lane, Status};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
#[cfg(feature = "alpha")]
use openraft::raft::{AppendEntriesResponse as Single, StreamAppendResult as Streamed};
#[cfg(not(feature = "alpha"))]
use openraft::raft::{AppendResult as Single, AppendResult as Streamed};
use openraft::{network::*, raft::*, type_config::alias::*};
use serde::de::DeserializeOwned;
use std::{io, marker::PhantomData, time::Duration};

const PARTS_IN_FLIGHT: usize = 16;
/// The time for the response to entries or a snapshot. Hawser notices much earlier if a node is silent.
const PATIENCE: Duration = Duration::from_secs(600);

/// Sends requests to one node.
pub struct Client<C, D> {
    pub(crate) node: hawser::Node,
    pub(crate) target: u64,
    pub(crate) appends: &'static str, // The endpoint for them.
    pub(crate) types: PhantomData<fn(C, D)>,
}

type Append<C> = AppendEntriesRequest<C>;
type Rpc<C, R> = Result<R, RPCError<C>>;
type Later<C, R> = BoxFuture<'static, Rpc<C, R>>;
type Encoded = io::Result<Vec<u8>>;

fn decode<C: RaftTypeConfig, R: DeserializeOwned>(response: Result<Vec<u8>, CallError>) -> Rpc<C, R> {
    match response {
        Ok(data) => Ok(encoding::decode(&data).map_err(|error| NetworkError::new(&error))?),
        Err(error) if error.status == Status::Unavailable => Err(NetworkError::new(&error).into()),
        Err(error) => Err(Unreachable::new(&error).into()), // openraft waits before it tries again.
    }
}

impl<C: RaftTypeConfig, D> Client<C, D> {
    /// Sends a request at once. `option` limits all requests except appends to a node that is connected.
    fn call<R: DeserializeOwned>(&self, endpoint: &str, data: Encoded, option: &RPCOption) -> Later<C, R> {
        let (lane, limit) = match endpoint {
            "append" if self.node.is_connected(self.target) => (Lane::Normal, PATIENCE),
            "append" => (Lane::Normal, option.soft_ttl()),
            _ => (Lane::Urgent, option.soft_ttl()),
        };
        let call = data.map(|data| self.node.call(self.target, endpoint, &data, lane, limit));
        // A value that cannot be encoded fails again, so openraft should wait before it tries again.
        Box::pin(async { decode(call.map_err(|error| Unreachable::new(&error))?.await) })
    }
}

impl<C: RaftTypeConfig, D: SnapshotData> RaftNetworkV2<C> for Client<C, D> {
    type SnapshotData = D;

    async fn append_entries(&mut self, mut rpc: Append<C>, option: RPCOption) -> Rpc<C, Single<C>> {
        let result: StreamAppendResult<C> = self.call(self.appends, take_part(&mut rpc), &option).await?;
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
        let parts = input.map(Some).flat_map(|mut rest| {
            iter(std::iter::from_fn(move || {
                let part = take_part(rest.as_mut()?);
                rest.take_if(|rest| rest.entries.is_empty() || part.is_err());
                Some(part)
            }))
        });
        let results = parts.map(move |part| self.call(self.appends, part, &option)).buffered(PARTS_IN_FLIGHT);
        Box::pin(ready(Ok(results.map_ok(|result: StreamAppendResult<C>| Ok(result?)).boxed())))
    }

    async fn vote(&mut self, rpc: VoteRequest<C>, option: RPCOption) -> Rpc<C, VoteResponse<C>> {
        self.call("vote", encode(&rpc), &option).await
    }

    async fn pre_vote(&mut self, rpc: VoteRequest<C>, option: RPCOption) -> Rpc<C, VoteResponse<C>> {
        self.call("prevote", encode(&rpc), &option).await
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<C>,
        option: RPCOption,
    ) -> Rpc<C, TransferLeaderResponse<C>> {
        self.call("transfer", encode(&rpc), &option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<C>,
        mut snapshot: SnapshotOf<C, D>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<C>, StreamingError<C>> {
        let meta = encode(&(vote, &snapshot.meta)).map_err(|error| Unreachable::new(&error))?;
        let call = self.node.call_with_data(self.target, "install", &meta, &mut snapshot.snapshot, PATIENCE);
        tokio::select! {
            response = call => Ok(decode(response)?),
            closed = cancel => Err(closed.into()),
        }
    }
}

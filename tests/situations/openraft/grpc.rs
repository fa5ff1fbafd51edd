//! The network of openraft over tonic. Each client has a connection of its own, appends are a stream in both
//! directions, and a snapshot is a stream of parts that the receiver writes to a file.

use crate::store::{Store, Types};
use futures::future::{ready, BoxFuture, Future};
use futures::stream::{iter, once, unfold, BoxStream, Stream, StreamExt, TryStreamExt};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::{network::*, raft::*, type_config::alias::*, BasicNode, Snapshot};
use proto::{raft_client::RaftClient, raft_server, Data};
use serde::{de::DeserializeOwned, Serialize};
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncSeekExt, AsyncWriteExt};
use tonic::transport::{server::TcpIncoming, Channel, Endpoint};
use tonic::{Request, Response, Status, Streaming};

mod proto {
    tonic::include_proto!("raft");
}

pub type Rpc<R> = Result<R, RPCError<Types>>;

fn encode(value: &impl Serialize) -> Data {
    Data { data: rmp_serde::to_vec_named(value).expect("the value can be encoded").into() }
}

fn decode<T: DeserializeOwned>(message: Data) -> T {
    rmp_serde::from_slice(&message.data).expect("the other server has encoded the value")
}

fn unreachable(status: Status) -> RPCError<Types> {
    Unreachable::new(&status).into()
}

fn stopped(error: impl ToString) -> Status {
    Status::unavailable(error.to_string())
}

pub struct Network;
pub struct Client(RaftClient<Channel>);

impl RaftNetworkFactory<Types> for Network {
    type Network = Client;

    async fn new_client(&mut self, _target: u64, node: &BasicNode) -> Client {
        let endpoint = Endpoint::from_shared(format!("http://{}", node.addr)).expect("the address is valid");
        Client(RaftClient::new(endpoint.connect_lazy()))
    }
}

impl RaftNetworkV2<Types> for Client {
    type SnapshotData = File;

    async fn append_entries(
        &mut self,
        _: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Rpc<AppendResult<Types>> {
        Err(unreachable(Status::unimplemented("openraft only calls stream_append")))
    }

    fn stream_append<'s, S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static>(
        &'s mut self,
        input: S,
        _option: RPCOption,
    ) -> BoxFuture<'s, Rpc<BoxStream<'s, Rpc<AppendResult<Types>>>>> {
        Box::pin(async {
            let results = self.0.append(input.map(|append| encode(&append))).await.map_err(unreachable)?;
            let results = results.into_inner().map_err(unreachable);
            Ok(results.map_ok(|result| Ok(decode::<StreamAppendResult<Types>>(result)?)).boxed())
        })
    }

    async fn vote(&mut self, vote: VoteRequest<Types>, _option: RPCOption) -> Rpc<VoteResponse<Types>> {
        Ok(decode(self.0.vote(encode(&vote)).await.map_err(unreachable)?.into_inner()))
    }

    async fn pre_vote(&mut self, vote: VoteRequest<Types>, _option: RPCOption) -> Rpc<VoteResponse<Types>> {
        Ok(decode(self.0.pre_vote(encode(&vote)).await.map_err(unreachable)?.into_inner()))
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        _option: RPCOption,
    ) -> Rpc<TransferLeaderResponse<Types>> {
        Ok(decode(self.0.transfer(encode(&request)).await.map_err(unreachable)?.into_inner()))
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<Types>,
        snapshot: SnapshotOf<Types, File>,
        _cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let parts = unfold(snapshot.snapshot, |mut file| async {
            let mut part = Vec::with_capacity(1 << 20);
            let bytes = file.read_buf(&mut part).await.expect("the snapshot can be read");
            (bytes > 0).then(|| (Data { data: part.into() }, file))
        });
        let response = self.0.install(once(ready(encode(&(vote, &snapshot.meta)))).chain(parts)).await;
        Ok(decode(response.map_err(unreachable)?.into_inner()))
    }
}

struct Server(Raft<Types, Store>);

#[tonic::async_trait]
impl raft_server::Raft for Server {
    type AppendStream = BoxStream<'static, Result<Data, Status>>;

    async fn append(
        &self,
        request: Request<Streaming<Data>>,
    ) -> Result<Response<Self::AppendStream>, Status> {
        let appends = request.into_inner().flat_map(|append| iter(append.map(decode)));
        let results = self.0.stream_append(appends).map_err(stopped);
        let serializable = |result: AppendResult<Types>| -> StreamAppendResult<Types> { Ok(result?) };
        Ok(Response::new(results.map_ok(move |result| encode(&serializable(result))).boxed()))
    }

    async fn vote(&self, request: Request<Data>) -> Result<Response<Data>, Status> {
        Ok(Response::new(encode(&self.0.vote(decode(request.into_inner())).await.map_err(stopped)?)))
    }

    async fn pre_vote(&self, request: Request<Data>) -> Result<Response<Data>, Status> {
        let response = self.0.pre_vote(decode(request.into_inner())).await;
        Ok(Response::new(encode(&response.map_err(stopped)?)))
    }

    async fn transfer(&self, request: Request<Data>) -> Result<Response<Data>, Status> {
        let response = self.0.handle_transfer_leader(decode(request.into_inner())).await;
        Ok(Response::new(encode(&response.map_err(stopped)?)))
    }

    async fn install(&self, request: Request<Streaming<Data>>) -> Result<Response<Data>, Status> {
        let mut parts = request.into_inner();
        let (vote, meta) = decode(parts.message().await?.ok_or_else(|| stopped("no metadata"))?);
        let mut snapshot = File::from(tempfile::tempfile()?);
        while let Some(part) = parts.message().await? {
            snapshot.write_all(&part.data).await?;
        }
        snapshot.flush().await?;
        snapshot.rewind().await?;
        let response = self.0.install_full_snapshot(vote, Snapshot { meta, snapshot }).await;
        Ok(Response::new(encode(&response.map_err(stopped)?)))
    }
}

/// Starts the server for a Raft, and returns its address.
pub fn serve(raft: Raft<Types, Store>, address: &str) -> std::io::Result<String> {
    let incoming =
        TcpIncoming::bind(address.parse().map_err(std::io::Error::other)?)?.with_nodelay(Some(true));
    let address = incoming.local_addr()?.to_string();
    let service = raft_server::RaftServer::new(Server(raft)).max_decoding_message_size(usize::MAX);
    tokio::spawn(tonic::transport::Server::builder().serve_with_incoming(service, incoming));
    Ok(address)
}

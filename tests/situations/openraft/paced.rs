//! The network over tonic, whose appends can be paced and merged like those of Hawser's adapter.

#[allow(dead_code)] // Only the adapter looks into its input.
#[path = "../../../adapters/rust/hawser-openraft/src/pace.rs"]
mod pace;

use crate::grpc::{self, Rpc};
use crate::store::Types;
use futures::future::{BoxFuture, Future};
use futures::stream::{poll_fn, BoxStream, Stream, StreamExt};
use futures::task::AtomicWaker;
use openraft::errors::{ReplicationClosed, StreamingError};
use openraft::{network::*, raft::*, type_config::alias::*, BasicNode, EntryPayload};
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::Arc;
use std::task::{ready, Poll};
use tokio::fs::File;

/// One type serves both variants, because each type of network compiles openraft again.
pub struct Network {
    pub is_paced: bool,
}

pub struct Client {
    grpc: grpc::Client,
    is_paced: bool,
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Client;

    async fn new_client(&mut self, target: u64, node: &BasicNode) -> Client {
        Client { grpc: grpc::Network.new_client(target, node).await, is_paced: self.is_paced }
    }
}

/// The appends without a response, and the task that sends appends.
#[derive(Default)]
struct Open {
    count: AtomicUsize,
    sender: AtomicWaker,
}

fn paced(
    input: BoxStream<'static, AppendEntriesRequest<Types>>,
    open: Arc<Open>,
) -> impl Stream<Item = AppendEntriesRequest<Types>> {
    let mut pace = pace::Pace::new(input);
    poll_fn(move |context| {
        open.sender.register(context.waker());
        let append = ready!(pace.poll(context, open.count.load(SeqCst)));
        if let Some(append) = &append {
            let sizes = append.entries.iter().map(|entry| match &entry.payload {
                EntryPayload::Normal(command) => command.0.len(),
                _ => 0,
            });
            pace.sent(sizes.sum());
            open.count.fetch_add(1, SeqCst);
        }
        Poll::Ready(append)
    })
}

impl RaftNetworkV2<Types> for Client {
    type SnapshotData = File;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Rpc<AppendResult<Types>> {
        RaftNetworkV2::append_entries(&mut self.grpc, rpc, option).await
    }

    fn stream_append<'s, S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Rpc<BoxStream<'s, Rpc<AppendResult<Types>>>>> {
        if !self.is_paced {
            return RaftNetworkV2::stream_append(&mut self.grpc, input, option);
        }
        let open = Arc::new(Open::default());
        let results =
            RaftNetworkV2::stream_append(&mut self.grpc, paced(input.boxed(), open.clone()), option);
        let count = move |_: &_| {
            open.count.fetch_sub(1, SeqCst);
            open.sender.wake();
        };
        Box::pin(async { Ok(results.await?.inspect(count).boxed()) })
    }

    async fn vote(&mut self, vote: VoteRequest<Types>, option: RPCOption) -> Rpc<VoteResponse<Types>> {
        RaftNetworkV2::vote(&mut self.grpc, vote, option).await
    }

    async fn pre_vote(&mut self, vote: VoteRequest<Types>, option: RPCOption) -> Rpc<VoteResponse<Types>> {
        RaftNetworkV2::pre_vote(&mut self.grpc, vote, option).await
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Rpc<TransferLeaderResponse<Types>> {
        RaftNetworkV2::transfer_leader(&mut self.grpc, request, option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<Types>,
        snapshot: SnapshotOf<Types, File>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        RaftNetworkV2::full_snapshot(&mut self.grpc, vote, snapshot, cancel, option).await
    }
}

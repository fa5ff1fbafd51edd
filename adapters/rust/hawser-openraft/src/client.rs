//! Sends the requests of one Raft to another one. Each version of openraft adds its trait.

use crate::encoding::{self, encode};
use crate::endpoint::{Endpoint, HELLO};
use crate::limits::PATIENCE;
use crate::outlet::Outlet;
use crate::peer::{AddressUse, Peer};
use crate::router::Shared;
use crate::snapshot_reader::from_start;
use crate::version::{NetworkError, RPCError, Rpc, SnapshotMetaOf, SnapshotResponseOf, Unreachable, VoteOf};
use futures::future::BoxFuture;
use hawser::{CallError, Lane, Status};
use openraft::{network::RPCOption, RaftTypeConfig};
use serde::de::DeserializeOwned;
use std::{io, marker::PhantomData, sync::Arc, time::Duration};
use tokio::io::AsyncRead;

/// Sends requests to one node.
pub struct Client<C, D> {
    pub(crate) peer: Arc<Peer>,
    pub(crate) _address: Option<AddressUse>,
    pub(crate) shared: Arc<Shared>,
    pub(crate) group: u64,
    #[cfg(not(feature = "v0_9"))]
    pub(crate) stalls: Arc<crate::stalls::Stalls>,
    /// `Append`, or `Heartbeat` in the clients that openraft uses only for heartbeats.
    #[cfg(not(feature = "v0_9"))]
    pub(crate) appends: Endpoint,
    /// The mutex only makes the client `Sync`.
    #[cfg(feature = "v0_9")]
    pub(crate) replication: std::sync::Mutex<crate::replication::Replication>,
    pub(crate) types: PhantomData<fn(C, D)>,
}

pub(crate) type Later<C, R> = BoxFuture<'static, Rpc<C, R>>;

fn rpc_error<C: RaftTypeConfig>(error: CallError) -> RPCError<C> {
    match error.status {
        Status::Unavailable => NetworkError::new(&error).into(),
        _ => Unreachable::new(&error).into(), // openraft waits before it tries again.
    }
}

fn decode<C: RaftTypeConfig, R: DeserializeOwned>(response: Result<Vec<u8>, CallError>) -> Rpc<C, R> {
    Ok(encoding::decode(&response.map_err(rpc_error::<C>)?).map_err(|error| NetworkError::new(&error))?)
}

impl<C: RaftTypeConfig, D> Client<C, D> {
    /// Returns the time for an append. The limit of openraft is that of a heartbeat, which is too short for
    /// a follower that writes to its disk.
    pub(crate) fn limit_of_append(&self, option: &RPCOption) -> Duration {
        if self.peer.node.is_connected(self.peer.id) {
            PATIENCE
        } else {
            option.soft_ttl()
        }
    }

    /// Sends a request at once.
    pub(crate) fn call<R: DeserializeOwned>(
        &self,
        endpoint: Endpoint,
        data: io::Result<Vec<u8>>,
        limit: Duration,
    ) -> Later<C, R> {
        let lane = if endpoint == Endpoint::Append { Lane::Normal } else { Lane::Urgent };
        let call = data.map(|mut data| {
            let name = endpoint.address(self.group, &mut data);
            self.peer.node.call(self.peer.id, name, &data, lane, limit)
        });
        // A value that cannot be encoded fails again, so openraft should wait before it tries again.
        Box::pin(async { decode::<C, R>(call.map_err(|error| Unreachable::new(&error))?.await) })
    }

    /// Opens a stream of appends. Unlike a message, a call waits for the connection and for its admission, so
    /// the first stream of a connection begins with one.
    pub(crate) async fn open_outlet(&self, option: &RPCOption) -> Rpc<C, Outlet> {
        let inbox = self.shared.inboxes.open(self.peer.id);
        if !inbox.is_greeted() {
            let hello =
                self.peer.node.call(self.peer.id, HELLO, &[], Lane::Urgent, self.limit_of_append(option));
            hello.await.map_err(rpc_error::<C>)?;
            inbox.set_greeted();
        }
        Ok(Outlet::new(self.peer.clone(), self.group, self.shared.queue, inbox))
    }

    /// Sends a snapshot when it has its turn.
    pub(crate) async fn send_snapshot(
        &self,
        vote: VoteOf<C>,
        meta: SnapshotMetaOf<C>,
        data: impl AsyncRead + Unpin + Send + 'static,
    ) -> Rpc<C, SnapshotResponseOf<C>> {
        let mut request = encode(&(vote, meta)).map_err(|error| Unreachable::new(&error))?;
        let name = Endpoint::Install.address(self.group, &mut request);
        let turn = self.peer.snapshots.turn().await;
        let data = from_start(data).await.map_err(|error| Unreachable::new(&error))?;
        decode::<C, _>(turn.call(&self.peer.node, self.peer.id, name, &request, data).await)
    }
}

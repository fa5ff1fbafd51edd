//! What the network needs from a Raft. Each version of openraft implements these traits.

use crate::endpoint::Endpoint;
use crate::follower::Appended;
#[cfg(not(feature = "v0_9"))]
use crate::promise::Promise;
use crate::version::{SnapshotMetaOf, SnapshotResponseOf, VoteOf};
use futures::future::{BoxFuture, Future};
use hawser::{LeaderLoss, Node, Request};
use openraft::{raft::AppendEntriesRequest as Append, RaftTypeConfig};
use std::path::Path;
use std::time::Duration;

pub(crate) type Handled<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// The index of the last entry in the log of a Raft, as in messages: at once, and after each change.
#[cfg(not(feature = "v0_9"))]
pub(crate) type LogEnds = futures::stream::BoxStream<'static, u64>;

/// The functions of a Raft that do not depend on its types, which can differ between the groups of a node.
pub(crate) trait Control: Send + Sync {
    /// Returns true if the Raft has reported its end.
    fn has_ended(&self) -> bool;
    /// Hands over the leadership, at most for `patience`, and shuts Raft down.
    fn shutdown<'a>(&'a self, node: &'a Node, patience: Duration) -> BoxFuture<'a, Result<(), String>>;
    /// Returns a future that ends when Raft has read what is in its channel.
    fn channel_read(&self) -> BoxFuture<'static, ()>;
    /// Returns the time after which a leader has given up a heartbeat, or None if it sends one at a time.
    fn heartbeat_limit(&self) -> Option<Duration> {
        None
    }

    /// Returns true if the Raft takes part in fast elections.
    fn elects_fast(&self) -> bool {
        false
    }
    fn leader_lost(&self, _loss: LeaderLoss) {}
    fn campaign(&self, _term: u64) {}

    #[cfg(not(feature = "v0_9"))]
    fn log_ends(&self) -> LogEnds;
    /// Returns the index of the last entry in Raft's snapshot, as in messages.
    #[cfg(not(feature = "v0_9"))]
    fn snapshot_end(&self) -> u64;
    #[cfg(not(feature = "v0_9"))]
    fn promise(&self) -> &Promise;
}

/// A Raft that receives the requests of other nodes.
pub(crate) trait Replica: Control + 'static {
    type Types: RaftTypeConfig;

    /// Returns a future whose first poll passes an append or a heartbeat to Raft.
    fn append(&self, request: Append<Self::Types>) -> BoxFuture<'static, Appended<Self::Types>>;

    /// Returns the encoded response to a request for a vote, a pre-vote or a transfer of the leadership.
    fn elect(&self, endpoint: Endpoint, request: &[u8]) -> impl Future<Output = Handled<Vec<u8>>> + Send;

    /// Receives the content of `request` as a snapshot, and returns Raft's response after the installation.
    fn install(
        &self,
        vote: VoteOf<Self::Types>,
        meta: SnapshotMetaOf<Self::Types>,
        request: &mut Request,
        directory: &Path,
    ) -> impl Future<Output = Handled<SnapshotResponseOf<Self::Types>>> + Send;
}

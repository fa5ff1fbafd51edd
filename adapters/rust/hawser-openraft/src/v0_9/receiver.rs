//! Receives the snapshots of a Raft as openraft's own `Chunked::receive_snapshot` does.
//!
//! State machines rely on that: many return the same file from each `begin_receiving_snapshot`, and rename it in
//! `install_snapshot`. So one snapshot arrives at a time, and a later one ends the transfer of an earlier one.

use crate::replica::Handled;
use crate::version::{AnySnapshot, SnapshotMetaOf, SnapshotResponseOf, VoteOf};
use hawser::Content;
use openraft::{raft::SnapshotResponse, Raft, RaftTypeConfig, Snapshot};
use std::io;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::oneshot;

/// The most bytes that are written at a time.
const COPY_BYTES: usize = 1 << 20;

#[derive(Default)]
pub(super) struct Receiver {
    /// Ends the transfer of the latest snapshot when it is dropped.
    latest: std::sync::Mutex<Option<oneshot::Sender<()>>>,
    /// Held from the beginning of a snapshot until it is installed or given up.
    turn: tokio::sync::Mutex<()>,
}

impl Receiver {
    /// Receives a snapshot, and returns Raft's response after the installation.
    pub(super) async fn install<C: RaftTypeConfig<SnapshotData: AnySnapshot>>(
        &self,
        raft: &Raft<C>,
        vote: VoteOf<C>,
        meta: SnapshotMetaOf<C>,
        content: Content,
    ) -> Handled<SnapshotResponseOf<C>> {
        // A former leader must not end the transfer of its successor.
        let own_vote = raft.server_metrics().borrow().vote.clone();
        if own_vote > vote {
            return Ok(SnapshotResponse::new(own_vote));
        }
        let (ends, mut replaced) = oneshot::channel();
        *self.latest.lock().unwrap() = Some(ends);
        let _turn = tokio::select! {
            turn = self.turn.lock() => turn,
            _ = &mut replaced => return Err(REPLACED.into()),
        };
        let mut snapshot = raft.begin_receiving_snapshot().await?;
        let copied = copy(content, &mut *snapshot, replaced).await;
        // Also after a failure, the last write must end before the next snapshot begins.
        copied.and(snapshot.shutdown().await)?;
        Ok(raft.install_full_snapshot(vote, Snapshot { meta, snapshot }).await?)
    }
}

const REPLACED: &str = "a later snapshot has replaced this one";

/// Writes all of `content` to `snapshot`, unless `replaced` ends first.
async fn copy(
    mut content: Content,
    snapshot: &mut impl AnySnapshot,
    mut replaced: oneshot::Receiver<()>,
) -> io::Result<()> {
    let mut buffer = vec![0; COPY_BYTES];
    loop {
        let bytes = tokio::select! {
            bytes = content.read(&mut buffer) => bytes?,
            _ = &mut replaced => return Err(io::Error::other(REPLACED)),
        };
        if bytes == 0 {
            return snapshot.flush().await;
        }
        snapshot.write_all(&buffer[..bytes]).await?;
    }
}

//! Sends and receives an entry that fits into no message, as the content of a call.
//!
//! The content is an append with that one entry, encoded like the request of a call of `append`.

use crate::endpoint::LARGE_ENTRY;
use crate::limits::PART_BYTES;
use crate::memory::{Charge, NO_MEMORY};
use crate::message::Outcome;
use crate::part::take_part;
use crate::peer::Peer;
use crate::version::log_id_of;
use futures::future::{BoxFuture, FutureExt};
use hawser::Content;
use openraft::{raft::AppendEntriesRequest as Append, RaftTypeConfig};
use std::io::{self, Cursor};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::io::AsyncReadExt;
use tokio::task::spawn_blocking;

/// The transfer of one entry, which begins with its first poll.
pub(crate) struct LargeEntry {
    outcome: BoxFuture<'static, Outcome>,
    reads: Arc<AtomicU64>,
    seen_reads: u64,
}

impl LargeEntry {
    /// Removes the first entry from `append`.
    pub(crate) fn take<C: RaftTypeConfig>(append: &mut Append<C>, peer: Arc<Peer>, group: u64) -> Self {
        let entry = append.entries.remove(0);
        let part = Append::<C> {
            vote: append.vote.clone(),
            prev_log_id: append.prev_log_id.replace(log_id_of::<C>(&entry)),
            leader_commit: append.leader_commit.clone(),
            entries: vec![entry],
        };
        let reads = Arc::new(AtomicU64::new(0));
        let counted = reads.clone();
        let outcome = async move {
            let outcome = send(part, &peer, group, &counted).await;
            outcome.unwrap_or_else(|error| Outcome::Failed(error.to_string()))
        };
        LargeEntry { outcome: outcome.boxed(), reads, seen_reads: 0 }
    }

    pub(crate) fn poll(&mut self, context: &mut Context) -> Poll<Outcome> {
        self.outcome.poll_unpin(context)
    }

    /// Returns true if content has moved since the last call.
    pub(crate) fn has_moved(&mut self) -> bool {
        let reads = self.reads.load(Ordering::Relaxed);
        std::mem::replace(&mut self.seen_reads, reads) != reads
    }
}

async fn send<C: RaftTypeConfig>(
    mut part: Append<C>,
    peer: &Peer,
    group: u64,
    reads: &AtomicU64,
) -> io::Result<Outcome> {
    let group = group.to_le_bytes();
    let turn = peer.large_entries.turn().await;
    let content = spawn_blocking(move || take_part(&mut part, usize::MAX)).await??;
    Ok(Outcome::of_call::<C>(
        turn.call(&peer.node, peer.id, LARGE_ENTRY, &group, Cursor::new(content), reads).await,
    ))
}

/// Returns the complete content and its memory. Passes the size so far to `charge` after each read.
pub(crate) async fn receive(
    mut content: Content,
    charge: impl Fn(usize) -> Option<Charge>,
) -> io::Result<(Vec<u8>, Charge)> {
    let (mut part, mut held) = (Vec::new(), Charge::default());
    loop {
        part.try_reserve(PART_BYTES)?;
        if content.read_buf(&mut part).await? == 0 {
            return Ok((part, held));
        }
        drop(held); // The node allows a group only one charge above its share.
        held = charge(part.len()).ok_or_else(|| io::Error::other(NO_MEMORY))?;
    }
}

//! Sends and receives an entry that fits into no message, as the content of a call.
//!
//! The content is an append with that one entry, encoded like the request of a call of `append`.

use crate::client::PATIENCE;
use crate::encoding::{take_part, PART_BYTES};
use crate::endpoint::{LARGE_ASK, LARGE_ENTRY};
use crate::entry_check::EntryCheck;
use crate::limits::Limits;
use crate::memory::NO_MEMORY;
use crate::message::Outcome;
use crate::peer::Peer;
use crate::version::log_id_of;
use crate::warn;
use futures::future::{BoxFuture, FutureExt};
use hawser::{Content, Lane, Status};
use openraft::{raft::AppendEntriesRequest as Append, RaftTypeConfig};
use std::io::{self, Cursor};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};
use tokio::io::AsyncReadExt;
use tokio::task::spawn_blocking;

/// The pause before a follower that accepts no large entries is asked again. Each attempt reads the entry.
const REFUSAL_PAUSE: Duration = Duration::from_secs(2);
/// The shortest time between two warnings about such a follower.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// The transfer of one entry, which begins with its first poll.
pub(crate) struct LargeEntry {
    outcome: BoxFuture<'static, Outcome>,
    reads: Arc<AtomicU64>,
    seen_reads: u64,
}

impl LargeEntry {
    /// Removes the first entry from `append`.
    pub(crate) fn take<C: RaftTypeConfig>(
        append: &mut Append<C>,
        peer: Arc<Peer>,
        group: u64,
        check: EntryCheck,
    ) -> Self {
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
            let outcome = send(part, &peer, group, check, &counted).await;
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
    check: EntryCheck,
    reads: &AtomicU64,
) -> io::Result<Outcome> {
    let group = group.to_le_bytes();
    // A node without the endpoint would store all content in a file before it refuses the call.
    match peer.node.call(peer.id, LARGE_ASK, &group, Lane::Urgent, PATIENCE).await {
        Err(error) if error.status == Status::UnknownEndpoint => {
            let text = warn_of_old_follower(peer, log_id_of::<C>(&part.entries[0]).index);
            drop(part);
            tokio::time::sleep(REFUSAL_PAUSE).await;
            return Ok(Outcome::Failed(text));
        }
        response => response.map_err(io::Error::other)?,
    };
    let turn = peer.large_entries.turn().await;
    let content = spawn_blocking(move || take_part(&mut part, Limits::NONE, check)).await??;
    Ok(Outcome::of_call::<C>(turn.call(peer, LARGE_ENTRY, &group, Cursor::new(content), reads).await))
}

/// Returns why an entry cannot be sent, and logs it unless that was done recently.
fn warn_of_old_follower(peer: &Peer, index: u64) -> String {
    let text = format!(
        "entry {index} exceeds message_bytes_max, and node {} is too old to accept it as content; upgrade that \
         node, or raise the option at both nodes",
        peer.id
    );
    let mut warned = peer.warned.lock().unwrap();
    if warned.is_none_or(|time| time.elapsed() >= WARNING_INTERVAL) {
        *warned = Some(Instant::now());
        warn(&text);
    }
    text
}

/// Returns the complete content. Passes the size of each read to `charge`, and fails if that returns false.
pub(crate) async fn receive(
    mut content: Content,
    mut charge: impl FnMut(usize) -> bool,
) -> io::Result<Vec<u8>> {
    let mut part = Vec::new();
    loop {
        part.try_reserve(PART_BYTES)?;
        match content.read_buf(&mut part).await? {
            0 => return Ok(part),
            bytes if charge(bytes) => {}
            _ => return Err(io::Error::other(NO_MEMORY)),
        }
    }
}

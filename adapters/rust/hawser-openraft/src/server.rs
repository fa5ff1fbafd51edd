//! Passes the requests of other nodes to one Raft.

use crate::encoding::{decode, encode};
use crate::endpoint::Endpoint;
use crate::follower::{Appended, Follower, Reply};
use crate::limits::LARGE_BYTES;
use crate::members::Members;
use crate::memory::{cost_of, Charge, NO_MEMORY};
use crate::message::{index_of, read_entries, read_header, Origin, Outcome};
use crate::part::decode_part;
use crate::replica::{Control, Handled, Replica};
use crate::task::{spawn_in_order, Task};
use crate::version::{term_of, SnapshotMetaOf, VoteOf};
use futures::future::{ready, BoxFuture, FutureExt};
use hawser::{EntryData, EntryViews, MessageView, Request, Status};
use openraft::raft::AppendEntriesRequest as Append;
use std::collections::HashMap;
use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;

/// How many heartbeats of one node wait for Raft, and likewise votes and snapshots. A node sends the next one
/// when it has given up the last one, so a further one ends the oldest. Otherwise, a stalled log would use
/// up `calls_max`.
const WAITING_MAX: usize = 2;

/// Ends a request that waits for Raft when it is dropped.
type Waiting = oneshot::Sender<()>;

/// What ends a request for which Raft has no response.
enum Deadline {
    Replaced(oneshot::Receiver<()>),
    After(Duration),
}

/// A [`Server`] without its types, which can differ between the groups of a node.
pub(crate) trait Serve: Send + Sync {
    fn call(self: Arc<Self>, endpoint: Endpoint, request: Request);
    /// Returns an error if the append does not get a response.
    fn message(
        self: Arc<Self>,
        origin: Origin,
        message: &MessageView,
        entries: EntryViews,
    ) -> Result<(), String>;
    fn raft(&self) -> &dyn Control;
    /// Removes the members of the group from the node.
    fn leave(&self);
}

/// Keeps the members of a group at the node.
pub(crate) struct Membership {
    pub(crate) members: Arc<Members>,
    /// The task that passes on each change.
    pub(crate) _watcher: Task,
}

impl Drop for Membership {
    fn drop(&mut self) {
        self.members.close();
    }
}

pub(crate) struct Server<R: Replica> {
    raft: R,
    group: u64,
    sender: hawser::Sender,
    snapshot_directory: PathBuf,
    follower: Follower<R::Types>,
    /// True from the replacement of a heartbeat until Raft has read what was in its channel then.
    is_blocked: Arc<AtomicBool>,
    /// The requests that wait for Raft, by node and endpoint.
    waiting: Mutex<HashMap<(u64, Endpoint), Vec<Waiting>>>,
    membership: Membership,
}

impl<R: Replica> Serve for Server<R> {
    fn call(self: Arc<Self>, endpoint: Endpoint, mut request: Request) {
        if endpoint == Endpoint::Append {
            if let Err(text) = self.follower.check_room() {
                return request.fail(Status::ServerError, &text);
            }
            let (from, data) = (request.from, std::mem::take(&mut request.data));
            let append = || Ok(self.raft.append(decode_part(&data)?));
            return self.start_append(from, append, cost_of(data.len(), 0), Reply::Call(request));
        }
        // A replaced heartbeat stays in Raft's channel, so they would pile up there.
        if endpoint == Endpoint::Heartbeat && self.is_blocked.load(Ordering::Relaxed) {
            return request.fail(Status::ServerError, "the follower's Raft has not read earlier heartbeats");
        }
        let deadline = match self.raft.heartbeat_limit().filter(|_| endpoint == Endpoint::Heartbeat) {
            Some(limit) => Deadline::After(limit),
            None => Deadline::Replaced(self.add_waiting(request.from, endpoint)),
        };
        // The loss of a leader must not overtake its last heartbeat.
        let is_ordered = self.raft.elects_fast() && endpoint == Endpoint::Heartbeat;
        let respond = async move {
            let response = tokio::select! {
                biased;
                response = self.handle(endpoint, &mut request) => response,
                reason = self.wait_for(deadline) => Err(reason.into()),
            };
            match response {
                Ok(response) => request.respond(&response),
                Err(error) => request.fail(Status::ServerError, &error.to_string()),
            }
        };
        if is_ordered {
            spawn_in_order(respond);
        } else {
            tokio::spawn(respond);
        }
    }

    fn message(
        self: Arc<Self>,
        origin: Origin,
        message: &MessageView,
        entries: EntryViews,
    ) -> Result<(), String> {
        self.follower.check_room()?;
        let bytes = entries.clone().map(|entry| entry.data.len()).sum();
        // openraft cannot repeat an append without entries after a refusal that is no error.
        let cost = if entries.len() == 0 { 0 } else { cost_of(bytes, entries.len()) };
        let append = || {
            let (header, data) = (read_header(message)?, entries.clone().map(|entry| entry.data));
            if bytes > LARGE_BYTES {
                let kept = data.map(|data| entries.keep(data)).collect();
                return Ok(self.clone().append_large(header, kept).boxed());
            }
            Ok(self.raft.append(read_entries(header, data)?))
        };
        self.start_append(origin.node, append, cost, Reply::Message(origin));
        Ok(())
    }

    fn raft(&self) -> &dyn Control {
        &self.raft
    }

    fn leave(&self) {
        self.membership.members.close();
    }
}

impl<R: Replica> Server<R> {
    pub(crate) fn new(
        raft: R,
        group: u64,
        sender: hawser::Sender,
        snapshot_directory: PathBuf,
        membership: Membership,
    ) -> Self {
        let follower = Follower::new(sender.clone());
        let (waiting, is_blocked) = Default::default();
        Server { raft, group, sender, snapshot_directory, follower, is_blocked, waiting, membership }
    }

    /// Registers a request, and returns a future that ends when later requests have replaced it.
    fn add_waiting(&self, node: u64, endpoint: Endpoint) -> oneshot::Receiver<()> {
        let (ends, replaced) = oneshot::channel();
        let mut all = self.waiting.lock().unwrap();
        all.retain(|_, waiting| {
            waiting.retain(|request| !request.is_closed());
            !waiting.is_empty()
        });
        let waiting = all.entry((node, endpoint)).or_default();
        if waiting.len() == WAITING_MAX {
            waiting.remove(0);
            if endpoint == Endpoint::Heartbeat {
                // Its leader has given up the other one too, and each has a task of some KiB.
                waiting.clear();
                self.watch_channel();
            }
        }
        waiting.push(ends);
        replaced
    }

    /// Waits until a request must end, and returns the reason.
    async fn wait_for(&self, deadline: Deadline) -> &'static str {
        match deadline {
            Deadline::Replaced(replaced) => {
                let _ = replaced.await;
                "later requests have replaced this one"
            }
            Deadline::After(limit) => {
                tokio::time::sleep(limit).await;
                self.watch_channel();
                "the follower's Raft has not responded"
            }
        }
    }

    /// Sets `is_blocked` until Raft has read what is in its channel. A Raft that only waits for a sync reads it
    /// at once, and so keeps hearing its leader.
    fn watch_channel(&self) {
        if self.is_blocked.swap(true, Ordering::Relaxed) {
            return;
        }
        let (read, is_blocked) = (self.raft.channel_read(), self.is_blocked.clone());
        tokio::spawn(async move {
            read.await;
            is_blocked.store(false, Ordering::Relaxed);
        });
    }

    /// Calls `append`, which decodes an append for Raft, if there is memory for it. A refusal follows the responses
    /// to the earlier appends, so that the leader sees their progress.
    fn start_append(
        &self,
        leader: u64,
        append: impl FnOnce() -> io::Result<BoxFuture<'static, Appended<R::Types>>>,
        cost: usize,
        reply: Reply,
    ) {
        let charge = Charge::new(&self.sender, leader, self.group, cost);
        let appended = match charge.is_some().then(append) {
            Some(Ok(appended)) => appended,
            Some(Err(error)) => ready(Err(error.to_string())).boxed(),
            None => ready(Err(NO_MEMORY.into())).boxed(),
        };
        self.follower.start(appended, charge.unwrap_or_default(), reply);
    }

    /// Decodes entries outside of the event loop, and then passes their append to Raft.
    async fn append_large(
        self: Arc<Self>,
        header: Append<R::Types>,
        data: Vec<EntryData>,
    ) -> Appended<R::Types> {
        let decoded = spawn_blocking(|| read_entries(header, data.into_iter())).await;
        let append = decoded.unwrap_or_else(|error| Err(error.into())).map_err(|error| error.to_string())?;
        self.raft.append(append).await
    }

    async fn handle(&self, endpoint: Endpoint, request: &mut Request) -> Handled<Vec<u8>> {
        let data = &request.data;
        Ok(match endpoint {
            Endpoint::Append | Endpoint::Heartbeat => encode(&self.raft.append(decode_part(data)?).await?)?,
            Endpoint::Vote | Endpoint::PreVote | Endpoint::Transfer => {
                self.raft.elect(endpoint, data).await?
            }
            // Without a box, the task of each heartbeat would have the size of this future.
            Endpoint::Install => Box::pin(self.install(request)).await?,
        })
    }

    /// Receives a snapshot, and returns Raft's response after the installation.
    async fn install(&self, request: &mut Request) -> Handled<Vec<u8>> {
        let (vote, meta): (VoteOf<R::Types>, SnapshotMetaOf<R::Types>) = decode(&request.data)?;
        let stored = Outcome::Stored(index_of::<R::Types>(&meta.last_log_id));
        let response = self.raft.install(vote.clone(), meta, request, &self.snapshot_directory).await?;
        if response.vote == vote {
            // No stream reads this response. Without it, the leader's status would show this node as
            // behind until the next append.
            let origin =
                Origin { node: request.from, group: self.group, stream: 0, term: term_of::<R::Types>(&vote) };
            let _ = origin.respond(&self.sender, &stored);
        }
        Ok(encode(&response)?)
    }
}

//! Passes the requests of other nodes to one Raft.

use crate::encoding::{decode, decode_part, encode};
use crate::endpoint::Endpoint;
use crate::follower::{append, Appended, Follower, Reply};
use crate::handles::clones_of;
use crate::handover::hand_over;
use crate::large_entry;
use crate::members::Members;
use crate::memory::{cost_of, Charge, Memory, NO_MEMORY};
use crate::message::{index_of, read_append, term_of, Origin, Outcome};
use crate::name_check::NameCheck;
use crate::promise::Promise;
use crate::source::{log_ends, LogEnds};
use crate::task::Task;
use crate::voter::{spawn_in_order, Voter};
use crate::{warn, SnapshotData};
use futures::future::{ready, BoxFuture, FutureExt};
use hawser::{EntryViews, LeaderLoss, MessageView, Node, Request, Status};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::{AppendEntriesRequest as Append, VoteRequest};
use openraft::type_config::alias::{SnapshotMetaOf, VoteOf};
use openraft::{storage::RaftStateMachine, Raft, RaftTypeConfig, Snapshot};
use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{error::Error, io};
use tokio::sync::oneshot;

/// How many heartbeats of one node wait for Raft, and likewise votes and snapshots. A node sends the next one
/// when it has given up the last one, so a further one ends the oldest. Otherwise, a stalled log would use
/// up `calls_max`.
const WAITING_MAX: usize = 2;

type Response = Result<Vec<u8>, Box<dyn Error + Send + Sync>>;
/// Ends a request that waits for Raft when it is dropped.
type Waiting = oneshot::Sender<()>;

/// A [`Server`] without its types, which can differ between the groups of a node.
pub(crate) trait Serve: Send + Sync {
    fn call(self: Arc<Self>, endpoint: Endpoint, request: Request);
    /// Returns an error if the append does not get a response.
    fn message(&self, origin: Origin, message: &MessageView, entries: EntryViews) -> Result<(), String>;
    /// Handles a call whose content is an append.
    fn large_entry(self: Arc<Self>, request: Request);
    fn log_ends(&self) -> LogEnds;
    /// Returns the index of the last entry in Raft's snapshot, as in messages.
    fn snapshot_end(&self) -> u64;
    fn promise(&self) -> &Promise;
    fn leader_lost(&self, loss: LeaderLoss);
    fn campaign(&self, term: u64);
    /// Removes the members of the group from the node.
    fn leave(&self);
    /// Hands over the leadership, at most for `patience`, and shuts Raft down.
    fn shutdown<'a>(&'a self, node: &'a Node, patience: Duration) -> BoxFuture<'a, ()>;
    fn has_ended(&self) -> bool;
    /// Returns true if the program is known to have no clone of the Raft.
    fn has_last_handle(&self) -> bool;
    /// Returns true if the Raft runs, and was made with a network of this node.
    fn has_network(&self) -> bool;
}

/// What a Raft needs to be a member of its group.
pub(crate) struct Membership<C: RaftTypeConfig, M: RaftStateMachine<C>> {
    pub(crate) members: Arc<Members>,
    /// The task of [`Members::watch`].
    pub(crate) _watcher: Task,
    pub(crate) promise: Arc<Promise>,
    /// None without fast elections.
    pub(crate) voter: Option<Arc<Voter<C, M>>>,
}

impl<C: RaftTypeConfig, M: RaftStateMachine<C>> Drop for Membership<C, M> {
    fn drop(&mut self) {
        self.members.close();
    }
}

pub(crate) struct Server<C: RaftTypeConfig, M: RaftStateMachine<C>> {
    /// The only clone that the network has.
    raft: Arc<Raft<C, M>>,
    /// False if the Raft was made with a network of another kind or node.
    pub(crate) had_network: bool,
    group: u64,
    sender: hawser::Sender,
    snapshot_directory: PathBuf,
    follower: Follower<C>,
    memory: Arc<Memory>,
    /// True from the replacement of a heartbeat until Raft has read what was in its channel then.
    is_blocked: Arc<AtomicBool>,
    names: NameCheck,
    /// The requests that wait for Raft, by node and endpoint.
    waiting: Mutex<HashMap<(u64, Endpoint), Vec<Waiting>>>,
    membership: Membership<C, M>,
}

impl<C: RaftTypeConfig, M: RaftStateMachine<C, SnapshotData: SnapshotData>> Serve for Server<C, M> {
    fn call(self: Arc<Self>, endpoint: Endpoint, mut request: Request) {
        if endpoint == Endpoint::Append {
            let waiting = match self.follower.check_room() {
                Ok(waiting) => waiting,
                Err(text) => return request.fail(Status::ServerError, &text),
            };
            let (from, data) = (request.from, std::mem::take(&mut request.data));
            let read = || self.read_part(from, &data);
            return self.start_append(read, cost_of(data.len(), 0), waiting, Reply::Call(request));
        }
        // A replaced heartbeat stays in Raft's channel, so they would pile up there.
        if endpoint == Endpoint::Heartbeat && self.is_blocked.load(Ordering::Relaxed) {
            return request.fail(Status::ServerError, "the follower's Raft has not read earlier heartbeats");
        }
        let replaced = self.add_waiting(request.from, endpoint);
        // The loss of a leader must not overtake its last heartbeat.
        let is_ordered = self.membership.voter.is_some() && endpoint == Endpoint::Heartbeat;
        let respond = async move {
            let response = tokio::select! {
                biased;
                response = self.handle(endpoint, &mut request) => response,
                _ = replaced => Err("later requests have replaced this one".into()),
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

    fn message(&self, origin: Origin, message: &MessageView, entries: EntryViews) -> Result<(), String> {
        let waiting = self.follower.check_room()?;
        let bytes = entries.clone().map(|entry| entry.data.len()).sum();
        // openraft cannot repeat an append without entries after a refusal that is no error.
        let cost = if entries.len() == 0 { 0 } else { cost_of(bytes, entries.len()) };
        self.start_append(|| read_append(message, entries), cost, waiting, Reply::Message(origin));
        Ok(())
    }

    fn large_entry(self: Arc<Self>, mut request: Request) {
        tokio::spawn(async move {
            match self.receive_large_entry(&mut request).await {
                Ok((append, charge)) => {
                    self.follower.start(self.append(append), charge, Reply::Call(request))
                }
                Err(error) => request.fail(Status::ServerError, &error.to_string()),
            }
        });
    }

    fn log_ends(&self) -> LogEnds {
        log_ends(&self.raft)
    }

    fn snapshot_end(&self) -> u64 {
        index_of::<C>(&self.raft.data_metrics().borrow_watched().snapshot)
    }

    fn promise(&self) -> &Promise {
        &self.membership.promise
    }

    fn leave(&self) {
        self.membership.members.close();
    }

    fn leader_lost(&self, loss: LeaderLoss) {
        if let Some(voter) = self.membership.voter.clone() {
            spawn_in_order(async move { voter.lose(loss).await });
        }
    }

    fn campaign(&self, term: u64) {
        if let Some(voter) = self.membership.voter.clone() {
            spawn_in_order(async move { voter.campaign(term).await });
        }
    }

    fn shutdown<'a>(&'a self, node: &'a Node, patience: Duration) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let _ = tokio::time::timeout(patience, hand_over(&self.raft, node)).await;
            if let Err(error) = self.raft.shutdown().await {
                warn(&format!("the Raft of group {} has not shut down: {error}", self.group));
            }
        })
    }

    fn has_ended(&self) -> bool {
        self.raft.metrics().borrow_watched().running_state.is_err()
    }

    fn has_last_handle(&self) -> bool {
        clones_of(&self.raft) == Some(1)
    }

    fn has_network(&self) -> bool {
        // After a panic, the metrics are closed without an error.
        let mut metrics = self.raft.metrics();
        let runs = metrics.borrow_and_update().running_state.is_ok();
        self.had_network && runs && !matches!(metrics.changed().now_or_never(), Some(Err(_)))
    }
}

impl<C: RaftTypeConfig, M: RaftStateMachine<C, SnapshotData: SnapshotData>> Server<C, M> {
    pub(crate) fn new(
        raft: Arc<Raft<C, M>>,
        group: u64,
        sender: hawser::Sender,
        memory: Arc<Memory>,
        snapshot_directory: PathBuf,
        names: NameCheck,
        membership: Membership<C, M>,
    ) -> Self {
        let follower = Follower::new(sender.clone());
        let (waiting, is_blocked) = Default::default();
        Server {
            raft,
            had_network: false,
            group,
            sender,
            snapshot_directory,
            follower,
            memory,
            is_blocked,
            names,
            waiting,
            membership,
        }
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

    /// Sets `is_blocked` until Raft has read what is in its channel. A Raft that only waits for a sync reads it
    /// at once, and so keeps hearing its leader.
    fn watch_channel(&self) {
        self.is_blocked.store(true, Ordering::Relaxed);
        let (raft, is_blocked) = (self.raft.clone(), self.is_blocked.clone());
        tokio::spawn(async move {
            let _ = raft.with_raft_state(|_| ()).await;
            is_blocked.store(false, Ordering::Relaxed);
        });
    }

    /// Returns a future that passes an append or a heartbeat to Raft.
    fn append(&self, request: Append<C>) -> BoxFuture<'static, Appended<C>> {
        let raft = self.raft.clone();
        match self.membership.voter.clone() {
            Some(voter) => {
                async move { voter.follow(request.vote.clone(), append(raft, request)).await }.boxed()
            }
            None => append(raft, request).boxed(),
        }
    }

    /// Passes the append that `read` returns to Raft if there is memory for it. A refusal follows the responses
    /// to the earlier appends, which have `waiting` bytes, so that the leader sees their progress.
    fn start_append(
        &self,
        read: impl FnOnce() -> io::Result<Append<C>>,
        cost: usize,
        waiting: usize,
        reply: Reply,
    ) {
        let mut charge = Charge::new(self.memory.clone());
        let fits = cost == 0 || charge.grow(cost, waiting);
        let appended = match fits.then(read) {
            Some(Ok(decoded)) => self.append(decoded),
            Some(Err(error)) => ready(Err(error.to_string())).boxed(),
            None => ready(Err(NO_MEMORY.into())).boxed(),
        };
        self.follower.start(appended, charge, reply);
    }

    /// Returns the append in the content of a call, and its memory.
    async fn receive_large_entry(self: &Arc<Self>, request: &mut Request) -> io::Result<(Append<C>, Charge)> {
        let mut charge = Charge::new(self.memory.clone());
        let grow = |bytes| self.follower.check_room().is_ok_and(|waiting| charge.grow(bytes, waiting));
        let part = large_entry::receive(request.take_content()?, grow).await?;
        let (server, leader) = (self.clone(), request.from);
        Ok((tokio::task::spawn_blocking(move || server.read_part(leader, &part)).await??, charge))
    }

    /// Returns the append in a call of `leader`.
    fn read_part(&self, leader: u64, part: &[u8]) -> io::Result<Append<C>> {
        let append: Append<C> = decode_part(part)?;
        if !append.entries.is_empty() {
            self.names.check(leader, part, &append.vote)?;
        }
        Ok(append)
    }

    /// Returns the request for a vote or a pre-vote, or an error if the promise of this voter forbids it.
    fn read_vote(&self, data: &[u8]) -> io::Result<VoteRequest<C>> {
        let request = decode(data)?;
        self.membership.promise.check(&request).map_err(io::Error::other)?;
        Ok(request)
    }

    async fn handle(&self, endpoint: Endpoint, request: &mut Request) -> Response {
        let (raft, data) = (&self.raft, &request.data);
        Ok(match endpoint {
            Endpoint::Append | Endpoint::Heartbeat => {
                encode(&self.append(self.read_part(request.from, data)?).await?)?
            }
            Endpoint::Vote => match &self.membership.voter {
                Some(voter) => encode(&voter.vote(self.read_vote(data)?).await?)?,
                None => encode(&raft.vote(self.read_vote(data)?).await?)?,
            },
            Endpoint::PreVote => encode(&raft.pre_vote(self.read_vote(data)?).await?)?,
            Endpoint::Transfer => encode(&raft.handle_transfer_leader(decode(data)?).await?)?,
            // Without a box, the task of each heartbeat would have the size of this future.
            Endpoint::Install => Box::pin(self.install(request)).await?,
        })
    }

    /// Receives a snapshot, and returns Raft's response after the installation.
    async fn install(&self, request: &mut Request) -> Response {
        let (vote, meta): (VoteOf<C>, SnapshotMetaOf<C>) = decode(&request.data)?;
        self.names.check(request.from, &request.data, &vote)?;
        if let Some(voter) = &self.membership.voter {
            voter.hear(vote.clone()).await;
        }
        let snapshot = match request.file.take() {
            Some(file) => tokio::task::spawn_blocking(|| SnapshotData::from_file(file)).await??,
            None => M::SnapshotData::from_stream(request.take_content()?, &self.snapshot_directory).await?,
        };
        let stored = Outcome::Stored(index_of::<C>(&meta.last_log_id));
        let response = self.raft.install_full_snapshot(vote.clone(), Snapshot { meta, snapshot }).await?;
        if response.vote == vote {
            // No stream reads this response. Without it, the leader's status would show this node as
            // behind until the next append.
            let origin =
                Origin { node: request.from, group: self.group, stream: 0, term: term_of::<C>(&vote) };
            let _ = origin.respond(&self.sender, &stored);
        }
        Ok(encode(&response)?)
    }
}

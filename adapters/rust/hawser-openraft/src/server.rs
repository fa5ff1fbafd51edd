//! Passes the requests of other nodes to one Raft.

use crate::elections::Task;
use crate::encoding::{decode, decode_part, encode};
use crate::endpoint::Endpoint;
use crate::follower::{append, Appended, Follower, Reply};
use crate::handover::hand_over;
use crate::message::{index_of, read_append, term_of, Origin, Outcome};
use crate::name_check::NameCheck;
use crate::source::{log_ends, LogEnds};
use crate::voter::{spawn_in_order, Voter};
use crate::{warn, SnapshotData};
use futures::future::{ready, BoxFuture, FutureExt};
use hawser::{EntryViews, Evidence, MessageView, Node, Request, Status};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::AppendEntriesRequest as Append;
use openraft::type_config::alias::{SnapshotMetaOf, VoteOf};
use openraft::{storage::RaftStateMachine, Raft, RaftTypeConfig, Snapshot};
use std::collections::HashMap;
use std::path::PathBuf;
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
    fn log_ends(&self) -> LogEnds;
    fn evidence(&self, node: u64, evidence: Evidence, incarnation: u64);
    fn campaign(&self, term: u64);
    /// Hands over the leadership, at most for `patience`, and shuts Raft down.
    fn shutdown<'a>(&'a self, node: &'a Node, patience: Duration) -> BoxFuture<'a, ()>;
    fn has_ended(&self) -> bool;
}

pub(crate) struct Server<C: RaftTypeConfig, M: RaftStateMachine<C>> {
    raft: Raft<C, M>,
    group: u64,
    sender: hawser::Sender,
    snapshot_directory: PathBuf,
    follower: Follower<C>,
    names: NameCheck,
    /// The requests that wait for Raft, by node and endpoint.
    waiting: Mutex<HashMap<(u64, Endpoint), Vec<Waiting>>>,
    /// None without the option `fast_election`.
    voter: Option<Arc<Voter<C, M>>>,
    /// Watches Raft for the voter.
    _watcher: Option<Task>,
}

impl<C: RaftTypeConfig, M: RaftStateMachine<C, SnapshotData: SnapshotData>> Serve for Server<C, M> {
    fn call(self: Arc<Self>, endpoint: Endpoint, mut request: Request) {
        if endpoint == Endpoint::Append {
            if let Err(text) = self.follower.check_room() {
                return request.fail(Status::ServerError, &text);
            }
            let data = std::mem::take(&mut request.data);
            let decoded = self.read_part(request.from, &data);
            return self.start_append(decoded, data.len(), Reply::Call(request));
        }
        let replaced = self.add_waiting(request.from, endpoint);
        // Evidence about a leader must not overtake its last heartbeat.
        let is_ordered = self.voter.is_some() && endpoint == Endpoint::Heartbeat;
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
        self.follower.check_room()?;
        let bytes = entries.clone().map(|entry| entry.data.len()).sum();
        self.start_append(read_append(message, entries), bytes, Reply::Message(origin));
        Ok(())
    }

    fn log_ends(&self) -> LogEnds {
        log_ends(&self.raft)
    }

    fn evidence(&self, node: u64, evidence: Evidence, incarnation: u64) {
        if let Some(voter) = self.voter.clone() {
            spawn_in_order(async move { voter.weigh(node, evidence, incarnation).await });
        }
    }

    fn campaign(&self, term: u64) {
        if let Some(voter) = self.voter.clone() {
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
}

impl<C: RaftTypeConfig, M: RaftStateMachine<C, SnapshotData: SnapshotData>> Server<C, M> {
    pub(crate) fn new(
        raft: Raft<C, M>,
        group: u64,
        sender: hawser::Sender,
        snapshot_directory: PathBuf,
        names: NameCheck,
        voter: Option<(Arc<Voter<C, M>>, Task)>,
    ) -> Self {
        let (voter, _watcher) = voter.unzip();
        let follower = Follower::new(sender.clone());
        let waiting = Mutex::default();
        Server { raft, group, sender, snapshot_directory, follower, names, waiting, voter, _watcher }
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
        }
        waiting.push(ends);
        replaced
    }

    /// Returns a future that passes an append or a heartbeat to Raft.
    fn append(&self, request: Append<C>) -> BoxFuture<'static, Appended<C>> {
        let raft = self.raft.clone();
        match self.voter.clone() {
            Some(voter) => {
                async move { voter.follow(request.vote.clone(), append(raft, request)).await }.boxed()
            }
            None => append(raft, request).boxed(),
        }
    }

    fn start_append(&self, decoded: io::Result<Append<C>>, bytes: usize, reply: Reply) {
        let appended = match decoded {
            Ok(decoded) => self.append(decoded),
            Err(error) => ready(Err(error.to_string())).boxed(),
        };
        self.follower.start(appended, bytes, reply);
    }

    /// Returns the append in a call of `leader`.
    fn read_part(&self, leader: u64, part: &[u8]) -> io::Result<Append<C>> {
        let append: Append<C> = decode_part(part)?;
        if !append.entries.is_empty() {
            self.names.check(leader, part, &append.vote)?;
        }
        Ok(append)
    }

    async fn handle(&self, endpoint: Endpoint, request: &mut Request) -> Response {
        let (raft, data) = (&self.raft, &request.data);
        Ok(match endpoint {
            Endpoint::Append | Endpoint::Heartbeat => {
                encode(&self.append(self.read_part(request.from, data)?).await?)?
            }
            Endpoint::Vote => match &self.voter {
                Some(voter) => encode(&voter.vote(decode(data)?).await?)?,
                None => encode(&raft.vote(decode(data)?).await?)?,
            },
            Endpoint::PreVote => encode(&raft.pre_vote(decode(data)?).await?)?,
            Endpoint::Transfer => encode(&raft.handle_transfer_leader(decode(data)?).await?)?,
            Endpoint::Install => self.install(request).await?,
        })
    }

    /// Receives a snapshot, and returns Raft's response after the installation.
    async fn install(&self, request: &mut Request) -> Response {
        let (vote, meta): (VoteOf<C>, SnapshotMetaOf<C>) = decode(&request.data)?;
        self.names.check(request.from, &request.data, &vote)?;
        if let Some(voter) = &self.voter {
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

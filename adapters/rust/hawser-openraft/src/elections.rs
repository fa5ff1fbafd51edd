//! Prepares the Rafts of a node for fast elections: checks their settings, and connects their voters.

use crate::addresses::AddressUse;
use crate::endpoint::HELLO;
use crate::peer::Peers;
use crate::voter::{lease_of, Voter};
use crate::Address;
use hawser::{Lane, Node};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::type_config::alias::StoredMembershipOf;
use openraft::{storage::RaftStateMachine, Config, Raft, RaftTypeConfig};
use std::collections::{HashMap, HashSet};
use std::fmt;
use std::future::Future;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;
use tokio::task::JoinHandle;

/// The pause between the calls that keep a peer from becoming idle, and their timeout.
const USE_INTERVAL: Duration = Duration::from_secs(2);

/// Explains why a Raft cannot be used with the option `fast_election`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ServeError {
    /// The lease, which is `election_timeout_max`, is too long for `peer_suspect_ms`.
    LeaseTooLong(hawser::Error),
    /// `enable_pre_vote` is not `Some(true)`.
    NoPreVote,
    /// The crate was built without the feature `alpha`.
    UnsupportedVersion,
}

impl fmt::Display for ServeError {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Self::LeaseTooLong(error) => write!(f, "{error} (openraft's lease is election_timeout_max)"),
            Self::NoPreVote => f.write_str(
                "fast_election needs pre-votes, so that a single voter cannot start a term; \
                 set openraft's enable_pre_vote to Some(true)",
            ),
            Self::UnsupportedVersion => f.write_str(
                "fast_election needs openraft 0.10.0-alpha.37 and the feature alpha, because other \
                 versions have other rules for votes during a lease",
            ),
        }
    }
}
impl std::error::Error for ServeError {}

/// Checks the settings of a Raft whose node has the option `fast_election`.
pub(crate) fn check(node: &Node, config: &Config) -> Result<(), ServeError> {
    if !cfg!(feature = "alpha") {
        return Err(ServeError::UnsupportedVersion);
    }
    if config.enable_pre_vote != Some(true) {
        return Err(ServeError::NoPreVote);
    }
    node.check_fast_election(lease_of(config)).map(drop).map_err(ServeError::LeaseTooLong)
}

/// Ends a task when it is dropped.
pub(crate) struct Task(JoinHandle<()>);

impl Task {
    pub(crate) fn spawn(future: impl Future<Output = ()> + Send + 'static) -> Self {
        Task(tokio::spawn(future))
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// What the networks of a node with the option `fast_election` share.
#[derive(Default)]
pub(crate) struct Elections {
    /// The groups whose Raft has made a client, and is not known to have ended.
    pub(crate) may_lead: Mutex<HashSet<u64>>,
    /// The task that keeps each peer connected. The groups in which the peer votes own it.
    connections: Mutex<HashMap<u64, Weak<Task>>>,
}

impl Elections {
    /// Keeps the voters of `raft` connected, and notifies `voter` when `raft` leads, until `raft` ends.
    pub(crate) fn watch<C: RaftTypeConfig<NodeId = u64, Node: Address>, M: RaftStateMachine<C>>(
        self: Arc<Self>,
        peers: Arc<Peers>,
        raft: &Raft<C, M>,
        voter: Arc<Voter<C, M>>,
    ) -> Task {
        let mut changes = raft.server_metrics();
        Task(tokio::spawn(async move {
            let mut members = Arc::default();
            let mut _connections = Vec::new();
            loop {
                let metrics = changes.borrow_and_update().clone();
                if metrics.membership_config != members {
                    members = metrics.membership_config;
                    _connections = self.connect_voters::<C>(&peers, metrics.id, &members);
                }
                if metrics.state.is_leader() {
                    voter.hear(metrics.vote).await;
                }
                if changes.changed().await.is_err() {
                    return;
                }
            }
        }))
    }

    /// Returns the tasks that keep this node connected with the other voters, if it votes itself, and
    /// the addresses of those voters.
    fn connect_voters<C: RaftTypeConfig<NodeId = u64, Node: Address>>(
        &self,
        peers: &Peers,
        own_id: u64,
        members: &StoredMembershipOf<C>,
    ) -> Vec<(Arc<Task>, Option<AddressUse>)> {
        let mut voters: HashSet<u64> = members.voter_ids().collect();
        if !voters.remove(&own_id) {
            return Vec::new();
        }
        let mut tasks = Vec::new();
        for (&peer, member) in members.nodes().filter(|(id, _)| voters.contains(id)) {
            let peer = peers.get(peer);
            let address = AddressUse::new(&peer, member);
            tasks.push((self.connect(&peer.node, peer.id), address));
        }
        tasks
    }

    fn connect(&self, node: &Node, peer: u64) -> Arc<Task> {
        let mut connections = self.connections.lock().unwrap();
        if let Some(task) = connections.get(&peer).and_then(Weak::upgrade) {
            return task;
        }
        connections.retain(|_, task| task.strong_count() > 0);
        let task = Arc::new(Task(tokio::spawn(keep_in_use(node.clone(), peer))));
        connections.insert(peer, Arc::downgrade(&task));
        task
    }
}

/// Keeps a peer from becoming idle. `set_peer` would do that too, but only `remove_peer` undoes it, which
/// would close a connection that the program, a learner or a leaving leader still uses.
async fn keep_in_use(node: Node, peer: u64) {
    loop {
        let _ = node.call(peer, HELLO, &[], Lane::Urgent, USE_INTERVAL).await;
        tokio::time::sleep(USE_INTERVAL).await;
    }
}

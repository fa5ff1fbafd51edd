//! A node with fast elections, whose Rafts have no timers. A node without a Raft can play a leader.

use crate::cluster::MemRaft;
use hawser::{Evidence, Handler, Options};
use hawser_openraft::ServeError;
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::{AppendEntriesRequest, VoteRequest};
use openraft::storage::RaftLogStorage;
use openraft::testing::log_id;
use openraft::{Config, Entry, EntryPayload, Membership, RaftNetworkFactory, Vote};
use openraft_memstore::{new_mem_store, TypeConfig};
use std::collections::BTreeSet;
use std::io::Cursor;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

pub const PATIENCE: Duration = Duration::from_secs(30);
/// A lease that outlasts each test.
pub const LONG_MS: u64 = 500_000;
pub const VOTERS: &[&[u64]] = &[&[1, 2, 3]];

pub type Network = hawser_openraft::Network<Cursor<Vec<u8>>>;

#[derive(Clone, Default)]
pub struct Witness {
    evidence: Arc<Mutex<Vec<(u64, Evidence)>>>,
    pub log: Arc<Mutex<String>>,
}

impl Handler for Witness {
    fn evidence(&self, node: u64, evidence: Evidence, _incarnation: u64) {
        self.evidence.lock().unwrap().push((node, evidence));
    }
    fn log(&self, _level: u8, text: &str) {
        self.log.lock().unwrap().push_str(text);
    }
}

pub struct Process {
    pub id: u64,
    pub network: Network,
    pub witness: Witness,
}

pub fn config(lease_ms: u64) -> Config {
    Config {
        heartbeat_interval: lease_ms / 2,
        election_timeout_min: lease_ms - 1,
        election_timeout_max: lease_ms,
        enable_tick: false,
        ..Default::default()
    }
}

pub async fn until(what: &str, condition: impl Fn() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !condition() {
        assert!(Instant::now() < deadline, "timeout while waiting for {what}");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

impl Process {
    pub fn new(id: u64, lease_ms: u64) -> Self {
        let suspect_ms = (lease_ms * 6 / 5).to_string();
        let options = Options::new(id, "test").set("fast_election", "on").set("peer_suspect_ms", &suspect_ms);
        let options = options.set("peer_silent_ms", "600000");
        let witness = Witness::default();
        Process { id, network: Network::with_handler(options, witness.clone()).unwrap(), witness }
    }

    pub async fn connect(&self, other: &Process) {
        self.connect_at(other, &other.network.node().address()).await;
    }

    pub async fn connect_at(&self, other: &Process, address: &str) {
        let (here, there) = (self.network.node(), other.network.node());
        there.set_peer(self.id, "").unwrap();
        here.set_peer(other.id, address).unwrap();
        until("a connection", || here.is_connected(other.id) && there.is_connected(self.id)).await;
    }

    pub async fn serve(&self, group: u64, config: Config) -> Result<MemRaft, ServeError> {
        let network: Network = self.network.group(group);
        let (log, state_machine) = new_mem_store();
        network.start_raft(config, log, state_machine).await
    }

    /// Returns a Raft that has followed node 1 before a restart.
    pub async fn restart(&self, group: u64, config: Config) -> MemRaft {
        let network: Network = self.network.group(group);
        let (mut log, state_machine) = new_mem_store();
        log.save_vote(&Vote::new_committed(1, 1)).await.unwrap();
        network.start_raft(config, log, state_machine).await.unwrap()
    }

    pub async fn client(&self, to: u64, group: u64) -> impl RaftNetworkV2<TypeConfig> {
        let mut network: Network = self.network.group(group);
        RaftNetworkFactory::<TypeConfig>::new_heartbeat_client(&mut network, to, &()).await
    }

    /// Returns a Raft at `process` that follows this node, and whose log has only this configuration.
    pub async fn lead(&self, process: &Process, group: u64, config: Config, voters: &[&[u64]]) -> MemRaft {
        let raft = process.serve(group, config).await.unwrap();
        self.configure(process, group, voters).await;
        raft
    }

    /// Sends the first entry of the log.
    pub async fn configure(&self, process: &Process, group: u64, voters: &[&[u64]]) {
        let voters = voters.iter().map(|ids| BTreeSet::from_iter(ids.iter().copied())).collect();
        let payload = EntryPayload::Membership(Membership::new_with_defaults(voters, [process.id]));
        let entries = vec![Entry { log_id: log_id::<TypeConfig>(1, 1, 0), payload }];
        self.send(process.id, group, AppendEntriesRequest { entries, ..self.heartbeat(1) }).await;
    }

    pub fn heartbeat(&self, term: u64) -> AppendEntriesRequest<TypeConfig> {
        let vote = Vote::new_committed(term, self.id);
        AppendEntriesRequest { vote, prev_log_id: None, entries: vec![], leader_commit: None }
    }

    pub async fn send(&self, to: u64, group: u64, append: AppendEntriesRequest<TypeConfig>) {
        let _ = self.client(to, group).await.append_entries(append, RPCOption::new(PATIENCE)).await.unwrap();
    }

    /// Returns whether the vote is granted, or why the request has failed.
    pub async fn ask(&self, voter: u64, group: u64) -> Result<bool, String> {
        // The candidate is no leader, because openraft 0.10.2 lets a leader end its own lease.
        let request = VoteRequest::new(Vote::new(9, 4), Some(log_id::<TypeConfig>(1, 1, 1)));
        self.request_vote(voter, group, request).await
    }

    pub async fn request_vote(
        &self,
        voter: u64,
        group: u64,
        request: VoteRequest<TypeConfig>,
    ) -> Result<bool, String> {
        let response = self.client(voter, group).await.vote(request, RPCOption::new(PATIENCE)).await;
        response.map(|response| response.vote_granted).map_err(|error| error.to_string())
    }

    pub async fn gets_vote(&self, voter: u64, group: u64) -> bool {
        self.ask(voter, group).await.unwrap()
    }

    pub async fn await_vote(&self, voter: u64, group: u64) {
        let deadline = Instant::now() + PATIENCE;
        while self.ask(voter, group).await != Ok(true) {
            assert!(Instant::now() < deadline, "timeout while waiting for a vote in group {group}");
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    }

    pub async fn resign(&self) {
        self.network.node().resign();
        self.network.node().shutdown(PATIENCE).await;
    }

    pub async fn expect(&self, node: u64, evidence: Evidence) {
        until("evidence", || self.witness.evidence.lock().unwrap().contains(&(node, evidence))).await;
    }
}

pub async fn processes(lease_ms: u64) -> [Process; 3] {
    let all = [1, 2, 3].map(|id| Process::new(id, lease_ms));
    for (from, to) in [(0, 1), (0, 2), (1, 2)] {
        all[from].connect(&all[to]).await;
    }
    all
}

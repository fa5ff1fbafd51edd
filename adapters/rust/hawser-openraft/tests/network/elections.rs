//! Tests fast elections. The Rafts have no timers, so only evidence can cause an election. Node 1 has no
//! Raft: the tests send its requests as the leader of term 1.

use crate::cluster::MemRaft;
use hawser::{Evidence, Handler, Options};
use hawser_openraft::ServeError;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::{AppendEntriesRequest, VoteRequest};
use openraft::storage::RaftLogStorage;
use openraft::testing::log_id;
use openraft::{Config, Entry, EntryPayload, Membership, Raft, RaftNetworkFactory, Vote};
use openraft_memstore::{new_mem_store, TypeConfig};
use std::collections::BTreeSet;
use std::io::Cursor;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(30);
/// A lease that outlasts each test.
const LONG_MS: u64 = 500_000;
const VOTERS: &[&[u64]] = &[&[1, 2, 3]];

type Network = hawser_openraft::Network<Cursor<Vec<u8>>>;

#[derive(Clone, Default)]
struct Witness {
    evidence: Arc<Mutex<Vec<(u64, Evidence)>>>,
    log: Arc<Mutex<String>>,
}

impl Handler for Witness {
    fn evidence(&self, node: u64, evidence: Evidence, _incarnation: u64) {
        self.evidence.lock().unwrap().push((node, evidence));
    }
    fn log(&self, _level: u8, text: &str) {
        self.log.lock().unwrap().push_str(text);
    }
}

struct Process {
    id: u64,
    network: Network,
    witness: Witness,
}

fn config(lease_ms: u64) -> Config {
    Config {
        heartbeat_interval: lease_ms / 2,
        election_timeout_min: lease_ms - 1,
        election_timeout_max: lease_ms,
        enable_tick: false,
        ..Default::default()
    }
}

async fn until(what: &str, condition: impl Fn() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !condition() {
        assert!(Instant::now() < deadline, "timeout while waiting for {what}");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

impl Process {
    fn new(id: u64, lease_ms: u64) -> Self {
        let suspect_ms = (lease_ms * 6 / 5).to_string();
        let options = Options::new(id, "test").set("fast_election", "on").set("peer_suspect_ms", &suspect_ms);
        let witness = Witness::default();
        Process { id, network: Network::with_handler(options, witness.clone()).unwrap(), witness }
    }

    async fn connect(&self, other: &Process) {
        let (here, there) = (self.network.node(), other.network.node());
        there.set_peer(self.id, "").unwrap();
        here.set_peer(other.id, &there.address()).unwrap();
        until("a connection", || here.is_connected(other.id) && there.is_connected(self.id)).await;
    }

    async fn serve(&self, group: u64, config: Config) -> Result<MemRaft, ServeError> {
        let network: Network = self.network.group(group);
        let (log, state_machine) = new_mem_store();
        network.start_raft(config, log, state_machine).await
    }

    /// Returns a Raft that has followed node 1 before a restart.
    async fn restart(&self, group: u64, config: Config) -> MemRaft {
        let network: Network = self.network.group(group);
        let (mut log, state_machine) = new_mem_store();
        log.save_vote(&Vote::new_committed(1, 1)).await.unwrap();
        network.start_raft(config, log, state_machine).await.unwrap()
    }

    async fn client(&self, to: u64, group: u64) -> impl RaftNetworkV2<TypeConfig> {
        let mut network: Network = self.network.group(group);
        RaftNetworkFactory::<TypeConfig>::new_heartbeat_client(&mut network, to, &()).await
    }

    /// Returns a Raft at `process` that follows this node, and whose log has only this configuration.
    async fn lead(&self, process: &Process, group: u64, config: Config, voters: &[&[u64]]) -> MemRaft {
        let raft = process.serve(group, config).await.unwrap();
        self.configure(process, group, voters).await;
        raft
    }

    /// Sends the first entry of the log.
    async fn configure(&self, process: &Process, group: u64, voters: &[&[u64]]) {
        let voters = voters.iter().map(|ids| BTreeSet::from_iter(ids.iter().copied())).collect();
        let payload = EntryPayload::Membership(Membership::new_with_defaults(voters, [process.id]));
        let entries = vec![Entry { log_id: log_id::<TypeConfig>(1, 1, 0), payload }];
        self.send(process.id, group, AppendEntriesRequest { entries, ..self.heartbeat(1) }).await;
    }

    fn heartbeat(&self, term: u64) -> AppendEntriesRequest<TypeConfig> {
        let vote = Vote::new_committed(term, self.id);
        AppendEntriesRequest { vote, prev_log_id: None, entries: vec![], leader_commit: None }
    }

    async fn send(&self, to: u64, group: u64, append: AppendEntriesRequest<TypeConfig>) {
        let _ = self.client(to, group).await.append_entries(append, RPCOption::new(PATIENCE)).await.unwrap();
    }

    /// Returns whether the vote is granted, or why the request has failed.
    async fn ask(&self, voter: u64, group: u64) -> Result<bool, String> {
        // The candidate is no leader, because openraft 0.10.2 lets a leader end its own lease.
        let request = VoteRequest::new(Vote::new(9, 4), Some(log_id::<TypeConfig>(1, 1, 0)));
        let response = self.client(voter, group).await.vote(request, RPCOption::new(PATIENCE)).await;
        response.map(|response| response.vote_granted).map_err(|error| error.to_string())
    }

    async fn gets_vote(&self, voter: u64, group: u64) -> bool {
        self.ask(voter, group).await.unwrap()
    }

    async fn await_vote(&self, voter: u64, group: u64) {
        let deadline = Instant::now() + PATIENCE;
        while self.ask(voter, group).await != Ok(true) {
            assert!(Instant::now() < deadline, "timeout while waiting for a vote in group {group}");
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    }

    async fn resign(&self) {
        self.network.node().resign();
        self.network.node().shutdown(PATIENCE).await;
    }

    async fn expect(&self, node: u64, evidence: Evidence) {
        until("evidence", || self.witness.evidence.lock().unwrap().contains(&(node, evidence))).await;
    }
}

async fn processes(lease_ms: u64) -> [Process; 3] {
    let all = [1, 2, 3].map(|id| Process::new(id, lease_ms));
    for (from, to) in [(0, 1), (0, 2), (1, 2)] {
        all[from].connect(&all[to]).await;
    }
    all
}

fn leads_in(raft: &MemRaft, term: u64) -> bool {
    raft.is_leader() && raft.metrics().borrow_watched().current_term == term
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_groups_replace_stopped_leader_within_its_lease() {
    let [one, two, three] = processes(LONG_MS).await;
    let mut groups = Vec::new();
    for group in 0..20 {
        let lead = |process| one.lead(process, group, config(LONG_MS), VOTERS);
        groups.push([lead(&two).await, lead(&three).await]);
    }
    one.resign().await;
    for rafts in groups {
        until("a leader", || rafts.iter().any(|raft| leads_in(raft, 2))).await;
    }
    for process in [two, three] {
        until("the log", || process.witness.log.lock().unwrap().contains("is the new leader")).await;
    }
}

#[tokio::test]
async fn silent_leader_is_replaced_by_voter_that_may_campaign() {
    const LEASE_MS: u64 = 3000;
    let [one, two, three] = processes(LEASE_MS).await;
    one.lead(&two, 0, Config { enable_elect: false, ..config(LEASE_MS) }, VOTERS).await;
    let raft = one.lead(&three, 0, config(LEASE_MS), VOTERS).await;
    // Node 1 has made clients for a Raft that is not served, so it must not resign.
    one.network.shutdown(PATIENCE).await;
    three.expect(1, Evidence::Silent).await;
    until("a leader", || leads_in(&raft, 2)).await;
}

#[tokio::test]
async fn lease_holds_again_after_heartbeat_of_restarted_or_new_leader() {
    let [one, two, three] = processes(LONG_MS).await;
    let [resumed, replaced, vacant, last] = [0, 1, 2, 3];
    for group in [resumed, replaced, vacant, last] {
        one.lead(&two, group, config(LONG_MS), VOTERS).await;
        assert!(!three.gets_vote(2, group).await);
    }
    one.resign().await;
    // The losses arrive in the order of the groups.
    three.await_vote(2, last).await;
    let one = Process::new(1, LONG_MS);
    one.connect(&two).await;
    one.send(2, resumed, one.heartbeat(1)).await;
    three.send(2, replaced, three.heartbeat(2)).await;
    assert!(!three.gets_vote(2, resumed).await);
    assert!(!one.gets_vote(2, replaced).await);
    assert!(three.gets_vote(2, vacant).await);
    one.resign().await;
    three.await_vote(2, resumed).await;
}

#[tokio::test]
async fn lease_holds_for_learner_in_joint_configuration_and_for_other_leader() {
    let [one, two, three] = processes(LONG_MS).await;
    one.lead(&two, 0, config(LONG_MS), &[&[1, 3]]).await;
    one.lead(&two, 1, config(LONG_MS), &[&[1, 2, 3], &[1, 2]]).await;
    three.lead(&two, 2, config(LONG_MS), VOTERS).await;
    one.lead(&two, 3, config(LONG_MS), VOTERS).await;
    one.resign().await;
    three.await_vote(2, 3).await;
    for group in 0..3 {
        assert!(!three.gets_vote(2, group).await, "group {group}");
    }
}

#[tokio::test]
async fn shutdown_hands_over_each_group_and_resigns() {
    let [_, two, three] = processes(LONG_MS).await;
    let mut successors = Vec::new();
    for group in [0, 7] {
        let leader = two.serve(group, config(LONG_MS)).await.unwrap();
        successors.push(three.serve(group, config(LONG_MS)).await.unwrap());
        // The only other voter is no majority, so it cannot lead without a handover.
        leader.initialize(BTreeSet::from([2, 3])).await.unwrap();
        leader.wait(Some(PATIENCE)).applied_index_at_least(Some(1), "node 2 leads").await.unwrap();
    }
    two.network.shutdown(PATIENCE).await;
    until("the successors", || successors.iter().all(|raft| leads_in(raft, 2))).await;
    three.expect(2, Evidence::Stopped).await;
}

#[tokio::test]
async fn restarted_voter_neither_grants_nor_requests_votes_for_one_lease() {
    let [_, two, three] = processes(LONG_MS).await;
    let _rafts = (two.restart(0, config(LONG_MS)).await, three.serve(0, config(LONG_MS)).await);
    for (candidate, voter) in [(&three, 2), (&two, 3)] {
        let error = candidate.ask(voter, 0).await.unwrap_err();
        assert!(error.contains("a restarted voter waits"), "{error}");
    }
    let started = Instant::now();
    two.restart(1, config(200)).await;
    three.await_vote(2, 1).await;
    assert!(started.elapsed() >= Duration::from_millis(200));
}

#[tokio::test]
async fn restarted_voter_votes_when_its_leader_is_lost() {
    let [one, two, three] = processes(LONG_MS).await;
    two.restart(0, config(LONG_MS)).await;
    one.configure(&two, 0, VOTERS).await;
    one.resign().await;
    three.await_vote(2, 0).await;
}

#[tokio::test]
async fn next_raft_of_group_keeps_its_members() {
    let [one, two, three] = processes(LONG_MS).await;
    let first = one.lead(&two, 0, config(LONG_MS), VOTERS).await;
    assert_eq!(two.serve(0, config(LONG_MS)).await.err(), Some(ServeError::GroupInUse(0)));
    two.network.stop_serving();
    one.lead(&two, 0, config(LONG_MS), VOTERS).await;
    first.shutdown().await.unwrap();
    one.resign().await;
    three.await_vote(2, 0).await;
}

#[tokio::test]
async fn follower_connects_with_other_follower_with_and_without_option() {
    for fast_election in ["on", "off"] {
        let [one, two, three] = [1, 2, 3].map(|id| {
            let options = Options::new(id, "test").set("fast_election", fast_election);
            Process { id, network: Network::new(options).unwrap(), witness: Witness::default() }
        });
        one.connect(&two).await;
        two.network.node().set_peer_on_demand(3, &three.network.node().address()).unwrap();
        one.lead(&two, 0, config(500), VOTERS).await;
        until("a connection", || three.network.node().is_connected(2)).await;
    }
}

#[tokio::test]
async fn open_settings_are_completed_and_contrary_ones_are_refused() {
    let process = Process::new(1, 500);
    let error = process.serve(0, config(501)).await.err().unwrap();
    assert!(matches!(error, ServeError::LeaseTooLong(_)) && error.to_string().contains("501 ms"), "{error}");
    for (config, error) in [
        (Config { enable_pre_vote: Some(false), ..config(500) }, ServeError::NoPreVote),
        (Config { enable_leader_restore: Some(true), ..config(500) }, ServeError::LeaderRestore),
    ] {
        assert_eq!(process.serve(0, config).await.err(), Some(error));
    }
    let raft = process.serve(0, config(500)).await.unwrap();
    assert_eq!(
        (raft.config().enable_pre_vote, raft.config().enable_leader_restore),
        (Some(true), Some(false))
    );
}

#[tokio::test]
#[allow(deprecated)]
async fn raft_of_program_elects_fast_with_try_serve_and_is_served_by_serve() {
    let [one, two, three] = processes(LONG_MS).await;
    let raft = async |group, enable_pre_vote| {
        let (network, (log, state_machine)): (Network, _) = (two.network.group(group), new_mem_store());
        let config = Config { enable_pre_vote, ..config(LONG_MS) };
        (Raft::new(2, config.into(), network.clone(), log, state_machine).await.unwrap(), network)
    };
    let (slow, network) = raft(0, None).await;
    assert_eq!(network.try_serve(slow.clone()), Err(ServeError::NoPreVote));
    network.serve(slow);
    let (fast, network) = raft(1, Some(true)).await;
    network.try_serve(fast).unwrap();
    for group in [0, 1] {
        one.configure(&two, group, VOTERS).await;
    }
    one.resign().await;
    three.await_vote(2, 1).await;
    assert!(!three.gets_vote(2, 0).await);
}

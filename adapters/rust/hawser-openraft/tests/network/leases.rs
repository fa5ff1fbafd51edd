//! Runs a scenario for each rule in tests/lease/rules.txt, which describes them.

use crate::appends::{client_of, ended};
use crate::cluster::MemRaft;
use crate::process::{config, processes, until, Network, Process, LONG_MS, PATIENCE, VOTERS};
use crate::proxy::Proxy;
use hawser::{Evidence, Options};
use hawser_openraft::ServeError;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::{AppendEntriesRequest, TransferLeaderRequest, VoteRequest};
use openraft::testing::log_id;
use openraft::{Config, Entry, EntryPayload, Membership, ReadPolicy, Snapshot, Vote};
use openraft_memstore::{new_mem_store, ClientRequest, IntoMemClientRequest, TypeConfig};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use tokio::time::sleep;

const RULES: &str = include_str!("../../../../../tests/lease/rules.txt");
/// A lease whose end a scenario awaits.
const SHORT_MS: u64 = 3000;
/// The time for something to happen that must not happen.
const MOMENT: Duration = Duration::from_millis(300);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_rule_holds() {
    let rules = RULES.lines().filter(|line| line.starts_with(char::is_alphabetic));
    let scenarios = Vec::from_iter(rules.map(|rule| (rule, start(rule))));
    assert!(!scenarios.is_empty());
    let mut broken = Vec::new();
    for (rule, scenario) in scenarios {
        if scenario.await.is_err() {
            broken.push(rule);
        }
    }
    assert!(broken.is_empty(), "broken rules: {broken:?}");
}

fn start(rule: &str) -> tokio::task::JoinHandle<()> {
    match rule {
        "from_sending" => tokio::spawn(from_sending()),
        "majority_of_voters" => tokio::spawn(majority_of_voters()),
        "right_server" => tokio::spawn(right_server()),
        "no_vote_for_others" => tokio::spawn(no_vote_for_others()),
        "no_own_vote" => tokio::spawn(no_own_vote()),
        "no_promise_after_vote" => tokio::spawn(no_promise_after_vote()),
        "restart_keeps_promise" => tokio::spawn(restart_keeps_promise()),
        "learner_promises" => tokio::spawn(learner_promises()),
        "transfer_ends_lease" => tokio::spawn(transfer_ends_lease()),
        "transfer_of_this_term" => tokio::spawn(transfer_of_this_term()),
        "silence_outlasts_lease" => tokio::spawn(silence_outlasts_lease()),
        "own_evidence" => tokio::spawn(own_evidence()),
        "evidence_of_this_process" => tokio::spawn(evidence_of_this_process()),
        _ => panic!("the rule {rule} has no scenario"),
    }
}

/// A Raft that node 1 reaches through a proxy.
struct Follower {
    process: Process,
    raft: MemRaft,
    proxy: Proxy,
}

/// The Raft of node 1, which sends heartbeats only on demand.
struct Leader {
    process: Process,
    raft: MemRaft,
}

impl Leader {
    /// Returns a leader that has a lease, and the nodes from 2 on. Those above `voters` are learners.
    async fn start<const N: usize>(voters: u64, lease_ms: u64) -> (Self, [Follower; N]) {
        let process = Process::new(1, LONG_MS);
        let leader = Leader { raft: process.serve(0, config(lease_ms)).await.unwrap(), process };
        let mut followers = Vec::new();
        for id in (2..).take(N) {
            let process = Process::new(id, LONG_MS);
            let raft = process.serve(0, config(lease_ms)).await.unwrap();
            let proxy = connect_through_proxy(&leader.process, &process).await;
            followers.push(Follower { process, raft, proxy });
        }
        leader.raft.initialize(BTreeSet::from_iter(1..=voters)).await.unwrap();
        leader.raft.wait(Some(PATIENCE)).applied_index_at_least(Some(1), "node 1 leads").await.unwrap();
        for learner in followers.iter().filter(|follower| follower.process.id > voters) {
            ended(leader.raft.add_learner(learner.process.id, (), true)).await.unwrap();
        }
        ended(async {
            while !leader.has_lease().await {
                leader.hear(2).await;
            }
        })
        .await;
        (leader, followers.try_into().ok().unwrap())
    }

    async fn has_lease(&self) -> bool {
        ended(self.raft.ensure_linearizable(ReadPolicy::LeaseRead)).await.is_ok()
    }

    /// Sends heartbeats until the node `id` has accepted one.
    async fn hear(&self, id: u64) {
        let heard = || self.raft.metrics().borrow_watched().heartbeat.as_ref().unwrap()[&id];
        let before = heard();
        ended(async {
            while heard() == before {
                self.raft.trigger().heartbeat().await.unwrap();
                sleep(Duration::from_millis(20)).await;
            }
        })
        .await;
    }
}

async fn connect_through_proxy(from: &Process, to: &Process) -> Proxy {
    let proxy = Proxy::to(to.network.node().address()).await;
    from.connect_at(to, &proxy.address).await;
    proxy
}

/// Sends the second entry of the log, which makes the nodes 1 to 3 voters.
async fn promote(leader: &Process, learner: u64) {
    let members = Membership::new_with_defaults(vec![BTreeSet::from([1, 2, 3])], []);
    let entries =
        vec![Entry { log_id: log_id::<TypeConfig>(1, 1, 1), payload: EntryPayload::Membership(members) }];
    let prev_log_id = Some(log_id::<TypeConfig>(1, 1, 0));
    leader.send(learner, 0, AppendEntriesRequest { prev_log_id, entries, ..leader.heartbeat(1) }).await;
}

/// Returns the term after all requests that `raft` already has.
async fn term_of(raft: &MemRaft) -> u64 {
    raft.with_raft_state(|state| state.vote_ref().leader_id.term).await.unwrap()
}

async fn from_sending() {
    let (leader, [two]) = Leader::start(2, SHORT_MS).await;
    let responses = two.proxy.responses.lock().await;
    let write = leader.raft.client_write(ClientRequest::make_request("client", 1));
    let delay = async {
        two.raft.wait(Some(PATIENCE)).log_index_at_least(Some(2), "the entry").await.unwrap();
        let requests = two.proxy.requests.lock().await;
        sleep(Duration::from_millis(SHORT_MS)).await;
        drop(responses);
        requests
    };
    let (written, _requests) = tokio::join!(ended(write), delay);
    written.unwrap();
    assert!(!leader.has_lease().await);
}

async fn majority_of_voters() {
    let (leader, [two, _three, _four]) = Leader::start(2, SHORT_MS).await;
    let _requests = two.proxy.requests.lock().await;
    sleep(Duration::from_millis(SHORT_MS)).await;
    leader.hear(3).await;
    leader.hear(4).await;
    assert!(!leader.has_lease().await);
}

async fn right_server() {
    let (leader, [two, three, four]) = Leader::start(4, SHORT_MS).await;
    for gone in [three, four] {
        gone.process.network.shutdown(PATIENCE).await;
        leader.process.network.node().set_peer(gone.process.id, &two.proxy.address).unwrap();
    }
    sleep(Duration::from_millis(SHORT_MS)).await;
    leader.hear(2).await;
    sleep(MOMENT).await;
    assert!(!leader.has_lease().await);
}

/// The promise also holds again for a leader that was lost, and for its successor.
async fn no_vote_for_others() {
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

async fn no_own_vote() {
    let [one, two, three] = processes(LONG_MS).await;
    let candidate = one.lead(&two, 0, config(LONG_MS), VOTERS).await;
    let _without_promise = three.serve(0, config(LONG_MS)).await.unwrap();
    candidate.trigger().elect(false).await.unwrap();
    assert_eq!(term_of(&candidate).await, 2);
    sleep(MOMENT).await;
    assert!(!candidate.is_leader());
    assert_ne!(two.ask(3, 0).await, Ok(true));
    // openraft has forgotten its leader.
    assert_ne!(three.ask(2, 0).await, Ok(true));
}

/// A leader also renews its lease with the response to a snapshot.
#[tokio::test]
async fn snapshot_renews_promise() {
    let [one, two, three] = processes(LONG_MS).await;
    let _rafts = (two.serve(0, config(LONG_MS)).await, three.serve(0, config(LONG_MS)).await);
    let snapshot = Snapshot { meta: Default::default(), snapshot: Default::default() };
    let (mut client, vote) = (client_of(&one.network, 2).await, Vote::new_committed(1, 1));
    ended(client.full_snapshot(vote, snapshot, std::future::pending(), RPCOption::new(PATIENCE)))
        .await
        .unwrap();
    assert_ne!(two.ask(3, 0).await, Ok(true));
}

async fn no_promise_after_vote() {
    let [one, two, three] = processes(LONG_MS).await;
    one.lead(&two, 0, config(200), VOTERS).await;
    three.await_vote(2, 0).await;
    let result = one.client(2, 0).await.append_entries(one.heartbeat(1), RPCOption::new(PATIENCE)).await;
    assert!(format!("{result:?}").contains("HigherVote"), "{result:?}");
}

async fn restart_keeps_promise() {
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

async fn learner_promises() {
    let [one, two, three] = processes(LONG_MS).await;
    one.lead(&two, 0, config(LONG_MS), &[&[1, 3]]).await;
    // A candidate can know of the promotion first.
    assert!(!three.gets_vote(2, 0).await);
    promote(&one, 2).await;
    assert!(!three.gets_vote(2, 0).await);
}

async fn transfer_ends_lease() {
    let (leader, [two, three]) = Leader::start(3, LONG_MS).await;
    two.process.connect(&three.process).await;
    two.raft.wait(Some(PATIENCE)).log_index_at_least(Some(1), "the whole log").await.unwrap();
    let offer = two.proxy.requests.lock().await;
    leader.raft.trigger().transfer_leader(2).await.unwrap();
    leader.raft.trigger().heartbeat().await.unwrap();
    sleep(MOMENT).await;
    assert_eq!(term_of(&leader.raft).await, 1);
    assert!(!leader.has_lease().await);
    drop(offer);
    until("the successor", || two.raft.is_leader()).await;
}

/// An offer of the leadership from before the restart can still arrive, so its term must have no lease again.
#[tokio::test]
async fn restarted_leader_does_not_continue_its_term() {
    let (log, state_machine) = new_mem_store();
    let mut terms = Vec::new();
    for _ in 0..2 {
        let network = Network::new(Options::new(1, "test")).unwrap();
        let raft = network.start_raft(Config::default(), log.clone(), state_machine.clone()).await.unwrap();
        if terms.is_empty() {
            raft.initialize(BTreeSet::from([1])).await.unwrap();
        }
        until("a leader", || raft.is_leader()).await;
        terms.push(term_of(&raft).await);
        network.shutdown(PATIENCE).await;
    }
    assert!(terms[0] < terms[1], "{terms:?}");
}

async fn transfer_of_this_term() {
    let [one, two, three] = processes(LONG_MS).await;
    let raft = one.lead(&two, 0, config(LONG_MS), VOTERS).await;
    three.send(2, 0, three.heartbeat(2)).await;
    let earlier = Vote::new_committed(1, 1);
    let offer = TransferLeaderRequest::new(earlier, 2, None);
    let _ = one.client(2, 0).await.transfer_leader(offer, RPCOption::new(PATIENCE)).await.unwrap();
    assert_eq!(term_of(&raft).await, 2);
    // Node 4 has missed the election, and accepts such an offer.
    let request = VoteRequest {
        vote: Vote::new(2, 4),
        last_log_id: Some(log_id::<TypeConfig>(1, 1, 0)),
        leadership_transfer_from: Some(earlier),
    };
    assert_ne!(one.request_vote(2, 0, request).await, Ok(true));
}

async fn silence_outlasts_lease() {
    let process = Process::new(1, 500);
    let error = process.serve(0, config(501)).await.err().unwrap();
    assert!(matches!(error, ServeError::LeaseTooLong(_)) && error.to_string().contains("501 ms"), "{error}");
    process.serve(0, config(500)).await.unwrap();
}

async fn own_evidence() {
    let [one, two, three] = [(1, LONG_MS), (2, 500), (3, LONG_MS)].map(|(id, ms)| Process::new(id, ms));
    let proxy = connect_through_proxy(&one, &two).await;
    one.connect(&three).await;
    two.connect(&three).await;
    one.lead(&two, 0, config(500), VOTERS).await;
    let raft = one.lead(&three, 0, config(LONG_MS), VOTERS).await;
    let _requests = proxy.requests.lock().await;
    two.expect(1, Evidence::Silent).await;
    sleep(Duration::from_millis(500)).await;
    assert!(!two.gets_vote(3, 0).await);
    assert_eq!(term_of(&raft).await, 1);
}

async fn evidence_of_this_process() {
    let [one, two, three] = processes(LONG_MS).await;
    one.lead(&two, 0, Config { enable_elect: false, ..config(LONG_MS) }, &[&[1]]).await;
    one.resign().await;
    two.expect(1, Evidence::Stopped).await;
    let one = Process::new(1, LONG_MS);
    one.connect(&two).await;
    promote(&one, 2).await;
    sleep(MOMENT).await;
    assert!(!three.gets_vote(2, 0).await);
}

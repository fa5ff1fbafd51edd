//! Tests the network with a cluster of three nodes in one process.

use hawser::Options;
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::VoteRequest;
use openraft::{Config, Raft, RaftNetworkFactory, ServerState, Vote};
use openraft_memstore::{new_mem_store, ClientRequest, IntoMemClientRequest, MemStateMachine, TypeConfig};
use std::collections::BTreeSet;
use std::io::Cursor;
use std::sync::Arc;
use std::time::Duration;

pub const PATIENCE: Option<Duration> = Some(Duration::from_secs(30));

pub type MemRaft = Raft<TypeConfig, Arc<MemStateMachine>>;
type Network = hawser_openraft::Network<Cursor<Vec<u8>>>;

pub struct Server {
    pub id: u64,
    pub raft: MemRaft,
    pub state_machine: Arc<MemStateMachine>,
    pub network: Network,
}

pub fn config() -> Config {
    Config {
        heartbeat_interval: 200,
        election_timeout_min: 3000,
        election_timeout_max: 4000,
        max_in_snapshot_log_to_keep: 0,
        purge_batch_size: 1,
        ..Default::default()
    }
}

pub async fn start(id: u64, network: Network, config: Config) -> Server {
    let (log, state_machine) = new_mem_store();
    let raft = network.start_raft(config, log, state_machine.clone()).await.unwrap();
    Server { id, raft, state_machine, network }
}

pub async fn server_with(id: u64, config: Config) -> Server {
    let options = Options::new(id, "test").set("message_bytes_max", "2097152");
    start(id, Network::new(options).unwrap(), config).await
}

pub async fn server(id: u64) -> Server {
    server_with(id, config()).await
}

/// Introduces the servers to each other, because the nodes of the store have no addresses.
pub fn connect(servers: &[Server]) {
    for a in servers {
        for b in servers.iter().filter(|b| b.id != a.id) {
            a.network.node().set_peer(b.id, &b.network.node().address()).unwrap();
        }
    }
}

pub async fn write(leader: &Server, count: u64) -> u64 {
    let mut last = 0;
    for serial in 0..count {
        let request = ClientRequest::make_request("client", serial);
        last = leader.raft.client_write(request).await.unwrap().log_id.index;
    }
    last
}

/// Returns three servers, of which the first one is the only member.
async fn leader_and_two_servers() -> Vec<Server> {
    let servers = vec![server(1).await, server(2).await, server(3).await];
    connect(&servers);
    servers[0].raft.initialize(BTreeSet::from([1])).await.unwrap();
    // A new leader accepts changes of the membership when it has committed its own first entry.
    servers[0].raft.wait(PATIENCE).applied_index_at_least(Some(1), "server 1 leads").await.unwrap();
    servers
}

async fn cluster() -> Vec<Server> {
    let servers = leader_and_two_servers().await;
    for id in [2, 3] {
        servers[0].raft.add_learner(id, (), true).await.unwrap();
    }
    servers[0].raft.change_membership([1, 2, 3], false).await.unwrap();
    servers
}

/// Makes a snapshot, and waits until the entries up to `last` are deleted.
pub async fn purge_log(server: &Server, last: u64) {
    server.raft.trigger().snapshot().await.unwrap();
    let purged =
        |metrics: &openraft::RaftMetrics<TypeConfig>| metrics.purged.is_some_and(|log| log.index >= last);
    server.raft.wait(PATIENCE).metrics(purged, "the log was purged").await.unwrap();
}

pub async fn expect_applied(server: &Server, last: u64) {
    server.raft.wait(PATIENCE).applied_index_at_least(Some(last), "all entries").await.unwrap();
    assert!(server.state_machine.get_state_machine().await.client_status.contains_key("client"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn servers_replicate_and_change_their_leader() {
    let servers = cluster().await;
    let last = write(&servers[0], 100).await;
    servers[0].raft.trigger().transfer_leader(2).await.unwrap();
    servers[1].raft.wait(PATIENCE).state(ServerState::Leader, "server 2 leads").await.unwrap();
    // A new leader accepts writes when it has committed its own first entry.
    expect_applied(&servers[1], last + 1).await;
    let last = write(&servers[1], 100).await;
    for server in &servers {
        expect_applied(server, last).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_server_gets_snapshot() {
    let servers = leader_and_two_servers().await;
    let last = write(&servers[0], 100).await;
    purge_log(&servers[0], last).await;
    servers[0].raft.add_learner(2, (), false).await.unwrap();
    expect_applied(&servers[1], last).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_that_exceed_one_message_together_arrive() {
    let servers = leader_and_two_servers().await;
    for serial in 0..12 {
        let request = ClientRequest { client: "client".into(), serial, status: "x".repeat(400_000) };
        servers[0].raft.client_write(request).await.unwrap();
    }
    let last = servers[0].raft.add_learner(2, (), false).await.unwrap().log_id.index;
    expect_applied(&servers[1], last).await;
}

/// openraft's default for networks without pre-votes grants them all.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_refuses_pre_vote_of_server_without_entries() {
    let mut servers = leader_and_two_servers().await;
    let mut client = RaftNetworkFactory::<TypeConfig>::new_client(&mut servers[1].network, 1, &()).await;
    let request = VoteRequest::new(Vote::new(5, 2), None);
    let response = client.pre_vote(request, RPCOption::new(PATIENCE.unwrap())).await.unwrap();
    assert!(!response.vote_granted);
}

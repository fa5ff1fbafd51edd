//! Restarts leaders of openraft's alpha, which must not resume their terms.

use crate::cluster::{connect, expect_applied, server_with, write, Server};
use crate::process::{until, Network, PATIENCE};
use hawser::Options;
use openraft::{Config, Raft};
use openraft_memstore::{new_mem_store, MemLogStore};
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

const LEASE_MS: u64 = 1000;
/// The time for a campaign that must have no effect.
const SOME_ROUNDS: Duration = Duration::from_millis(3 * LEASE_MS);

fn without_timer() -> Config {
    Config {
        heartbeat_interval: 200,
        election_timeout_min: LEASE_MS - 1,
        election_timeout_max: LEASE_MS,
        enable_elect: false,
        ..Default::default()
    }
}

async fn first_server(config: Config, log: Arc<MemLogStore>) -> Server {
    let (network, state_machine) = (Network::new(Options::new(1, "test")).unwrap(), new_mem_store().1);
    let raft = network.start_raft(config, log, state_machine.clone()).await.unwrap();
    Server { id: 1, raft, state_machine, network }
}

async fn term_of(server: &Server) -> u64 {
    server.raft.with_raft_state(|state| state.vote_ref().leader_id.term).await.unwrap()
}

/// Returns three servers. The first one has led term 1, has restarted with `config`, and is not connected yet.
async fn restart_leader(config: Config) -> [Server; 3] {
    let log = new_mem_store().0;
    let mut servers = [
        first_server(without_timer(), log.clone()).await,
        server_with(2, without_timer()).await,
        server_with(3, without_timer()).await,
    ];
    connect(&servers);
    servers[0].raft.initialize(BTreeSet::from([1])).await.unwrap();
    servers[0].raft.wait(Some(PATIENCE)).applied_index_at_least(Some(1), "a leader").await.unwrap();
    for id in [2, 3] {
        servers[0].raft.add_learner(id, (), true).await.unwrap();
    }
    servers[0].raft.change_membership([1, 2, 3], false).await.unwrap();
    let last = write(&servers[0], 1).await;
    for server in &servers {
        expect_applied(server, last).await;
    }
    servers[0].raft.shutdown().await.unwrap();
    servers[0].network.node().shutdown(Duration::ZERO).await;
    servers[0] = first_server(config, log).await;
    servers
}

#[tokio::test]
async fn restarted_leader_leads_again_in_later_term() {
    for config in [
        without_timer(),
        Config { enable_elect: true, enable_tick: false, ..without_timer() },
        Config { enable_elect: true, enable_leader_restore: Some(true), ..without_timer() },
    ] {
        let servers = restart_leader(config).await;
        connect(&servers);
        until("a leader", || servers[0].raft.is_leader()).await;
        assert!(term_of(&servers[0]).await > 1);
    }
}

#[tokio::test]
async fn restarted_leader_does_not_depose_its_successor() {
    let servers = restart_leader(without_timer()).await;
    sleep(SOME_ROUNDS).await;
    servers[1].raft.trigger().elect(false).await.unwrap();
    until("a successor", || servers[1].raft.is_leader()).await;
    connect(&servers);
    servers[0].raft.wait(Some(PATIENCE)).current_leader(2, "the successor").await.unwrap();
    servers[1].raft.shutdown().await.unwrap();
    sleep(SOME_ROUNDS).await;
    assert_eq!(term_of(&servers[0]).await, 2);
}

#[tokio::test]
async fn leader_without_timer_and_restore_does_not_campaign() {
    let servers = restart_leader(Config { enable_leader_restore: Some(false), ..without_timer() }).await;
    connect(&servers);
    sleep(SOME_ROUNDS).await;
    assert_eq!(term_of(&servers[0]).await, 1);
}

#[tokio::test]
async fn campaign_does_not_keep_dropped_raft() {
    let store = Arc::downgrade(&restart_leader(without_timer()).await[0].state_machine);
    until("the end of the Raft", || store.strong_count() == 0).await;
}

/// The warning goes to stderr, so a second process serves the Rafts.
#[tokio::test]
#[allow(deprecated)]
async fn serve_warns_unless_restore_is_off() {
    if std::env::var_os("SERVES").is_some() {
        let network = Network::new(Options::new(1, "test")).unwrap();
        for (group, enable_leader_restore) in [(1, Some(false)), (2, None)] {
            let network: Network = network.group(group);
            let config = Config { enable_leader_restore, ..Default::default() };
            let (log, state_machine) = new_mem_store();
            network.serve(Raft::new(1, config.into(), network.clone(), log, state_machine).await.unwrap());
        }
        return sleep(PATIENCE).await;
    }
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.arg("serve_warns_unless_restore_is_off").env("SERVES", "1");
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap);
    let warning = lines.find(|line| line.contains("enable_leader_restore"));
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(warning.as_ref().is_some_and(|line| line.contains("group 2 ")), "{warning:?}");
}

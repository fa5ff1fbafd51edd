//! The member program for openraft, which bench/openraft/Cargo.toml builds. See docs/situations.md.

// With the feature `alpha`, some results need no conversion.
#![cfg_attr(feature = "alpha", allow(clippy::needless_question_mark))]

mod entries;
#[path = "../../../bench/openraft/src/grpc.rs"]
mod grpc;
mod store;

use openraft::async_runtime::WatchReceiver;
use openraft::{BasicNode, ChangeMembers, Config, Raft, SnapshotPolicy};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use store::{Command, Store, Types};
use tokio::runtime::{Handle, Runtime};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

const PATIENCE: Option<Duration> = Some(Duration::from_secs(20));

#[derive(Clone)]
struct Member {
    raft: Raft<Types, Store>,
    store: Store,
    node: Option<hawser::Node>,
}

/// The default timeouts of openraft, 150 to 300 ms, are too short for a busy machine.
fn config() -> Arc<Config> {
    Arc::new(Config {
        heartbeat_interval: 200,
        election_timeout_min: 1000,
        election_timeout_max: 1500,
        enable_pre_vote: Some(true),
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: 0,
        ..Default::default()
    })
}

impl Member {
    async fn start(arguments: &[String]) -> Result<Self> {
        let [transport, id, address, directory, mode, members @ ..] = arguments else {
            return Err("usage: member hawser|own ID ADDRESS DIRECTORY MODE ID=ADDRESS...".into());
        };
        let (id, store) = (id.parse()?, Store::open(directory.as_ref())?);
        let member = if transport == "own" {
            let raft = Raft::new(id, config(), grpc::Network, store.clone(), store.clone()).await?;
            grpc::serve(raft.clone(), address)?;
            Member { raft, store, node: None }
        } else {
            let options = hawser::Options::new(id, "situations")
                .set("listen_address", address)
                .set("allow_insecure_network", "true")
                .set("admin_address", "127.0.0.1:7101");
            let network = hawser_openraft::Network::new(options)?;
            let raft = Raft::new(id, config(), network.clone(), store.clone(), store.clone()).await?;
            network.serve(raft.clone());
            Member { raft, store, node: Some(network.node().clone()) }
        };
        // One founder is enough, and the first one need not win against the others.
        if mode == "found" && members[0].starts_with(&format!("{id}=")) {
            let mut founders = BTreeMap::new();
            for (id, address) in members.iter().filter_map(|member| member.split_once('=')) {
                founders.insert(id.parse::<u64>()?, BasicNode::new(address));
            }
            member.raft.initialize(founders).await?;
        }
        Ok(member)
    }

    async fn respond(self, line: String) {
        let words = Vec::from_iter(line.split(' '));
        let response = match self.execute(&words[1..]).await {
            Ok(values) => values.iter().fold("ok".to_string(), |text, value| text + &format!(" {value}")),
            Err(error) => format!("error {:?}", error.to_string()),
        };
        println!("{} {response}", words[0]);
    }

    async fn execute(&self, words: &[&str]) -> Result<Vec<u64>> {
        match *words {
            ["status"] => return self.status(),
            ["history"] => return Ok(self.store.state().history.clone()),
            ["trim"] => return Ok(vec![Handle::current().metrics().num_alive_tasks() as u64]),
            ["write", first, count, bytes, clients] => {
                self.write(first.parse()?, count.parse()?, bytes.parse()?, clients.parse()?).await?
            }
            ["add", id, address] => {
                self.raft.add_learner(id.parse()?, BasicNode::new(address), true).await?;
                self.change(ChangeMembers::AddVoterIds(BTreeSet::from([id.parse()?]))).await?
            }
            ["move", id, address] => {
                let nodes = BTreeMap::from([(id.parse()?, BasicNode::new(address))]);
                self.change(ChangeMembers::SetNodes(nodes)).await?
            }
            ["remove", id] => self.change(ChangeMembers::RemoveVoters(BTreeSet::from([id.parse()?]))).await?,
            ["snapshot", ballast_mib] => self.snapshot(ballast_mib.parse()?).await?,
            ["disk", ms] => self.store.state().delay_per_entry = Duration::from_millis(ms.parse()?),
            _ => return Err("unknown request".into()),
        }
        Ok(vec![])
    }

    fn status(&self) -> Result<Vec<u64>> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        metrics.running_state?;
        let applied = self.store.state().applied_and_stored();
        Ok(vec![metrics.state.is_leader().into(), metrics.current_term, applied])
    }

    async fn write(&self, first: u64, count: u64, bytes: usize, clients: usize) -> Result<()> {
        let client = |offset| {
            let raft = self.raft.clone();
            tokio::spawn(async move {
                for number in (first..first + count).skip(offset).step_by(clients) {
                    raft.client_write(Command(entries::entry_of(number, bytes).into())).await?;
                }
                Result::Ok(())
            })
        };
        futures::future::try_join_all((0..clients).map(client)).await?.into_iter().collect()
    }

    async fn change(&self, change: ChangeMembers<u64, BasicNode>) -> Result<()> {
        self.raft.change_membership(change, false).await?;
        Ok(())
    }

    async fn snapshot(&self, ballast_mib: u64) -> Result<()> {
        self.store.state().ballast_mib = ballast_mib;
        let applied = self.raft.metrics().borrow_watched().last_applied;
        self.raft.trigger().snapshot().await?;
        self.raft.wait(PATIENCE).metrics(|metrics| metrics.purged >= applied, "a shorter log").await?;
        Ok(())
    }

    async fn shut_down(self) -> Result<()> {
        self.store.state().delay_per_entry = Duration::ZERO;
        self.raft.shutdown().await?;
        if let Some(node) = self.node {
            node.shutdown(Duration::from_secs(1)).await;
        }
        Ok(())
    }
}

fn main() -> Result<()> {
    let runtime = Runtime::new()?;
    let member = runtime.block_on(Member::start(&Vec::from_iter(std::env::args().skip(1))))?;
    for line in std::io::stdin().lines() {
        runtime.spawn(member.clone().respond(line?));
    }
    runtime.block_on(member.shut_down())
}

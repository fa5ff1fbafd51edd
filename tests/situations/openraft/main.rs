//! The member program for openraft, which bench/openraft/Cargo.toml builds. See docs/situations.md.

// With the feature `alpha`, some results need no conversion.
#![cfg_attr(feature = "alpha", allow(clippy::needless_question_mark))]

mod entries;
#[path = "../../../bench/openraft/src/grpc.rs"]
mod grpc;
#[path = "../../../bench/openraft/src/paced.rs"]
mod paced;
mod store;

use openraft::async_runtime::WatchReceiver;
use openraft::{BasicNode, ChangeMembers, Config, Raft, ReadPolicy, SnapshotPolicy};
use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use store::{Command, Log, Store, Types};
use tokio::runtime::{Handle, Runtime};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

const PATIENCE: Option<Duration> = Some(Duration::from_secs(20));
const ADMIN_PORT_OFFSET: u16 = 100;

#[derive(Clone)]
struct Member {
    raft: Raft<Types, Store>,
    store: Store,
    node: Option<hawser::Node>,
}

fn config(log: Log) -> Arc<Config> {
    let usual = Config {
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: 0,
        ..Default::default()
    };
    if log.is_measured() {
        return Arc::new(usual);
    }
    // The default timeouts of openraft, 150 to 300 ms, are too short for a busy machine.
    Arc::new(Config {
        heartbeat_interval: 200,
        election_timeout_min: 1000,
        election_timeout_max: 1500,
        enable_pre_vote: Some(true),
        ..usual
    })
}

/// Runs `operation` with concurrent clients, `count` times or until `limit` has passed. Returns the
/// microseconds at which each one has begun and ended.
async fn repeat<F: Future<Output = Result<()>> + Send>(
    limit: Duration,
    count: u64,
    clients: usize,
    operation: impl Fn(u64) -> F + Clone + Send + 'static,
) -> Result<Vec<u64>> {
    let start = Instant::now();
    let client = |offset| {
        let operation = operation.clone();
        tokio::spawn(async move {
            let (mut times, mut begin) = (Vec::new(), start.elapsed());
            for number in (0..count).skip(offset).step_by(clients) {
                if begin >= limit {
                    break;
                }
                operation(number).await?;
                let end = start.elapsed();
                times.extend([begin, end].map(|time| time.as_micros() as u64));
                begin = end;
            }
            Result::Ok(times)
        })
    };
    let times = futures::future::try_join_all((0..clients).map(client)).await?;
    Ok(times.into_iter().collect::<Result<Vec<_>>>()?.concat())
}

impl Member {
    async fn start(arguments: &[String]) -> Result<Self> {
        let [transport, id, address, directory, mode, members @ ..] = arguments else {
            return Err("usage: member hawser|own ID ADDRESS DIRECTORY MODE ID=ADDRESS...".into());
        };
        let log = Log::from_environment();
        let (id, store) = (id.parse()?, Store::open(directory.as_ref(), log)?);
        let member = if transport != "hawser" {
            let network = paced::Network { is_paced: transport == "tuned" };
            let raft = Raft::new(id, config(log), network, store.clone(), store.clone()).await?;
            grpc::serve(raft.clone(), address)?;
            Member { raft, store, node: None }
        } else {
            let admin_port = address.parse::<SocketAddr>()?.port() + ADMIN_PORT_OFFSET;
            let options = hawser::Options::new(id, "situations")
                .set("listen_address", address)
                .set("allow_insecure_network", "true")
                .set("compression", &std::env::var("MEMBER_COMPRESSION").unwrap_or("off".into()))
                .set("admin_address", &format!("127.0.0.1:{admin_port}"));
            let network = hawser_openraft::Network::new(options)?;
            let raft = Raft::new(id, config(log), network.clone(), store.clone(), store.clone()).await?;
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
            ["syncs"] => return Ok(vec![self.store.state().syncs]),
            ["write", first, count, bytes, clients] => {
                let (first, bytes): (u64, _) = (first.parse()?, bytes.parse()?);
                let entry = move |number| Command(entries::entry_of(first + number, bytes).into());
                self.write(Duration::MAX, count.parse()?, clients.parse()?, entry).await?;
            }
            ["load", ms, count, bytes, clients] => {
                let entry = Command(entries::entry_of(1, bytes.parse()?).into());
                let limit = Duration::from_millis(ms.parse()?);
                return self.write(limit, count.parse()?, clients.parse()?, move |_| entry.clone()).await;
            }
            ["verify", ms, count, clients] => {
                return self
                    .verify(Duration::from_millis(ms.parse()?), count.parse()?, clients.parse()?)
                    .await
            }
            ["add", id, address] => {
                // A measured member votes at once, so that `verify` waits for it.
                let waits = !self.store.log.is_measured();
                self.raft.add_learner(id.parse()?, BasicNode::new(address), waits).await?;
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

    async fn write(
        &self,
        limit: Duration,
        count: u64,
        clients: usize,
        entry_of: impl Fn(u64) -> Command + Clone + Send + 'static,
    ) -> Result<Vec<u64>> {
        let raft = self.raft.clone();
        let write = move |number| {
            let (raft, entry) = (raft.clone(), entry_of(number));
            async move { Ok(raft.client_write(entry).await.map(drop)?) }
        };
        repeat(limit, count, clients, write).await
    }

    async fn verify(&self, limit: Duration, count: u64, clients: usize) -> Result<Vec<u64>> {
        let raft = self.raft.clone();
        let verify = move |_| {
            let raft = raft.clone();
            async move { Ok(raft.get_read_linearizer(ReadPolicy::ReadIndex).await.map(drop)?) }
        };
        repeat(limit, count, clients, verify).await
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

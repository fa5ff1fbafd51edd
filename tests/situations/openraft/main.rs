//! The member program for openraft. See docs/internals/situations.md.

mod entries;
mod environment;
mod fields;
#[cfg(not(feature = "hawser-only"))]
mod grpc;
#[cfg(not(feature = "hawser-only"))]
mod paced;
mod settings;
mod store;

#[cfg(not(feature = "v0_9"))]
use openraft::{async_runtime::WatchReceiver, ReadPolicy};
use openraft::{BasicNode, ChangeMembers};
use settings::{config, options};
use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::time::{Duration, Instant};
use store::{Command, Log, Raft, Store};
use tokio::runtime::Handle;
use tokio::signal::unix::{signal, SignalKind};
use tokio::sync::oneshot;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

const PATIENCE: Option<Duration> = Some(Duration::from_secs(20));
const STOP_PATIENCE: Duration = Duration::from_secs(1);

#[derive(Clone)]
struct Member {
    raft: Raft,
    store: Store,
    network: Option<hawser_openraft::Network<tokio::fs::File>>,
}

#[cfg(not(feature = "hawser-only"))]
async fn start_with_tonic(transport: &str, id: u64, address: &str, store: &Store) -> Result<Raft> {
    let network = paced::Network { is_paced: transport == "tuned" };
    let raft = Raft::new(id, config(store.log).into(), network, store.clone(), store.clone()).await?;
    grpc::serve(raft.clone(), &settings::listen_address(address))?;
    Ok(raft)
}

#[cfg(feature = "hawser-only")]
async fn start_with_tonic(_transport: &str, _id: u64, _address: &str, _store: &Store) -> Result<Raft> {
    Err("this build of the member has only the transport hawser".into())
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
            Member { raft: start_with_tonic(transport, id, address, &store).await?, store, network: None }
        } else {
            let network = hawser_openraft::Network::new(options(id, address, log)?)?;
            let raft = network.start_raft(config(log), store.clone(), store.clone()).await?;
            Member { raft, store, network: Some(network) }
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
            ["length"] => {
                #[cfg(feature = "v0_9")]
                self.raft.ensure_linearizable().await?;
                #[cfg(not(feature = "v0_9"))]
                self.raft.ensure_linearizable(ReadPolicy::ReadIndex).await?;
                return Ok(vec![self.store.state().history.len() as u64]);
            }
            #[cfg(not(feature = "v0_9"))]
            ["leased_length"] => {
                self.raft.ensure_linearizable(ReadPolicy::LeaseRead).await?;
                return Ok(vec![self.store.state().history.len() as u64]);
            }
            ["trim"] => {
                environment::free_unused_memory();
                return Ok(vec![Handle::current().metrics().num_alive_tasks() as u64]);
            }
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

    #[cfg(feature = "v0_9")]
    fn metrics(&self) -> openraft::RaftMetrics<u64, BasicNode> {
        self.raft.metrics().borrow().clone()
    }

    #[cfg(not(feature = "v0_9"))]
    fn metrics(&self) -> openraft::RaftMetrics<store::Types> {
        self.raft.metrics().borrow_watched().clone()
    }

    fn status(&self) -> Result<Vec<u64>> {
        let metrics = self.metrics();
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
            async move {
                #[cfg(feature = "v0_9")]
                raft.get_read_log_id().await?;
                #[cfg(not(feature = "v0_9"))]
                drop(raft.get_read_linearizer(ReadPolicy::ReadIndex).await?);
                Ok(())
            }
        };
        repeat(limit, count, clients, verify).await
    }

    async fn change(&self, change: ChangeMembers<u64, BasicNode>) -> Result<()> {
        self.raft.change_membership(change, false).await?;
        Ok(())
    }

    async fn snapshot(&self, ballast_mib: u64) -> Result<()> {
        self.store.state().ballast_mib = ballast_mib;
        let applied = self.metrics().last_applied;
        self.raft.trigger().snapshot().await?;
        self.raft.wait(PATIENCE).metrics(|metrics| metrics.purged >= applied, "a shorter log").await?;
        Ok(())
    }

    async fn shut_down(self) -> Result<()> {
        self.store.state().delay_per_entry = Duration::ZERO;
        self.raft.shutdown().await?;
        if let Some(network) = self.network {
            network.node().shutdown(STOP_PATIENCE).await;
        }
        Ok(())
    }

    /// Hands over the leadership, and shuts down.
    async fn stop_as_planned(self) -> Result<()> {
        self.store.state().delay_per_entry = Duration::ZERO;
        if let Some(network) = &self.network {
            network.shutdown(STOP_PATIENCE).await;
            return Ok(());
        }
        #[cfg(not(feature = "v0_9"))]
        if let Err(error) = self.hand_over().await {
            eprintln!("the leadership was not handed over: {error}");
        }
        self.shut_down().await
    }

    #[cfg(not(feature = "v0_9"))]
    async fn hand_over(&self) -> Result<()> {
        let metrics = self.metrics();
        let Some(stored) = &metrics.replication else {
            return Ok(());
        };
        let others = metrics.membership_config.voter_ids().filter(|id| *id != metrics.id);
        let successor = others.max_by_key(|id| stored.get(id)).ok_or("there is no other voter")?;
        self.raft.trigger().transfer_leader(successor).await?;
        let is_replaced =
            |now: &openraft::RaftMetrics<store::Types>| now.current_leader.is_some_and(|id| id != now.id);
        self.raft.wait(Some(STOP_PATIENCE)).metrics(is_replaced, "another leader").await?;
        Ok(())
    }

    /// Responds to requests until stdin ends.
    async fn serve_stdin(self) -> Result<()> {
        let runtime = Handle::current();
        let (ends, ended) = oneshot::channel();
        // With `spawn_blocking`, the end of the runtime would wait for stdin.
        std::thread::spawn(move || {
            let respond = |line| drop(runtime.spawn(self.clone().respond(line)));
            ends.send(std::io::stdin().lines().try_for_each(|line| line.map(respond)))
        });
        Ok(ended.await??)
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let mut sigterm = signal(SignalKind::terminate())?;
    let member = Member::start(&Vec::from_iter(std::env::args().skip(1))).await?;
    tokio::select! {
        served = member.clone().serve_stdin() => served.and(member.shut_down().await),
        _ = sigterm.recv() => member.stop_as_planned().await,
    }
}

//! Compares openraft over Hawser with openraft over tonic, as it is usually written and with appends that
//! are paced like Hawser's. Each run has a new cluster of three processes.
//!
//!     openraft-bench [ROUNDS [CONTEST]]

// With the feature `alpha`, some results need no conversion.
#![cfg_attr(feature = "alpha", allow(clippy::needless_question_mark))]

mod grpc;
mod paced;
mod store;

use openraft::{BasicNode, Config, Raft, SnapshotPolicy};
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use store::{Store, Types};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// The name, the number of clients, and the size and number of the entries. 0 clients is a snapshot.
const CONTESTS: [(&str, usize, usize, usize); 6] = [
    ("1 client", 1, 128, 4000),
    ("16 clients", 16, 128, 24_000),
    ("64 clients", 64, 128, 64_000),
    ("1 MiB, 1 client", 1, 1 << 20, 128),
    ("1 MiB, 64 clients", 64, 1 << 20, 256),
    ("snapshot", 0, 0, 0),
];
const NETWORKS: [&str; 3] = ["hawser", "tonic", "paced"];
const PATIENCE: Option<Duration> = Some(Duration::from_secs(60));

/// Starts a Raft with openraft's default timeouts. Returns it and its address.
async fn start(network: &str, id: u64) -> Result<(Raft<Types, Store>, String)> {
    let snapshot_policy = SnapshotPolicy::Never;
    let config = Config { snapshot_policy, max_in_snapshot_log_to_keep: 0, ..Default::default() }.into();
    let store = Store::default();
    if network != "hawser" {
        let network = paced::Network { is_paced: network == "paced" };
        let raft = Raft::new(id, config, network, store.clone(), store).await?;
        return Ok((raft.clone(), grpc::serve(raft, "127.0.0.1:0")?));
    }
    let network = hawser_openraft::Network::new(hawser::Options::new(id, "bench"))?;
    let raft = Raft::new(id, config, network.clone(), store.clone(), store).await?;
    network.serve(raft.clone());
    Ok((raft, network.node().address()))
}

/// Starts this program with `arguments`, and returns it with its first line. It ends when it is dropped.
fn spawn(arguments: &[&str]) -> Result<(Child, String)> {
    let mut command = Command::new(std::env::current_exe()?);
    command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut child = command.spawn()?;
    let line = BufReader::new(child.stdout.take().ok_or("no output")?).lines().next();
    Ok((child, line.ok_or_else(|| format!("{arguments:?} has failed; run it to see why"))??))
}

async fn add_server(leader: &Raft<Types, Store>, id: u64, address: String) -> Result<()> {
    let index = leader.add_learner(id, BasicNode::new(address), false).await?.log_id.index;
    let has_all = |metrics: &openraft::RaftMetrics<Types>| {
        let matched = metrics.replication.as_ref().and_then(|all| *all.get(&id)?);
        matched.is_some_and(|last| last.index >= index)
    };
    leader.wait(PATIENCE).metrics(has_all, "the server has all entries").await?;
    Ok(())
}

/// Returns the entries per second, and the median latency in microseconds.
async fn write(
    leader: &Raft<Types, Store>,
    clients: usize,
    bytes: usize,
    entries: usize,
) -> Result<[f64; 2]> {
    let (command, begin) = (store::Command(vec![7; bytes].into()), Instant::now());
    let client = |_| {
        let (leader, command) = (leader.clone(), command.clone());
        tokio::spawn(async move {
            let mut times = Vec::new();
            for _ in 0..entries / clients {
                let begin = Instant::now();
                leader.client_write(command.clone()).await?;
                times.push(begin.elapsed().as_secs_f64() * 1e6);
            }
            Result::Ok(times)
        })
    };
    let times = futures::future::try_join_all((0..clients).map(client)).await?;
    let times = times.into_iter().collect::<Result<Vec<_>>>()?.concat();
    Ok([times.len() as f64 / begin.elapsed().as_secs_f64(), median(times)])
}

/// Returns the MiB per second, and the microseconds until a new server has a snapshot.
async fn send_snapshot(leader: &Raft<Types, Store>, network: &str) -> Result<[f64; 2]> {
    leader.trigger().snapshot().await?;
    leader.wait(PATIENCE).metrics(|metrics| metrics.purged.is_some(), "the log is purged").await?;
    let ((_late, address), begin) = (spawn(&["follow", network, "4"])?, Instant::now());
    add_server(leader, 4, address).await?;
    let seconds = begin.elapsed().as_secs_f64();
    Ok([store::SNAPSHOT_MIB as f64 / seconds, seconds * 1e6])
}

/// Runs a contest, and prints its two figures. Prints "lost" if the leader has lost its term or its lease.
async fn lead(network: &str, contest: usize) -> Result<()> {
    let (leader, address) = start(network, 1).await?;
    leader.initialize(BTreeMap::from([(1, BasicNode::new(address))])).await?;
    // A new leader accepts changes of the membership when it has committed its own first entry.
    let term = leader.wait(PATIENCE).applied_index_at_least(Some(1), "server 1 leads").await?.current_term;
    let followers = [spawn(&["follow", network, "2"])?, spawn(&["follow", network, "3"])?];
    for (id, (_, address)) in (2..).zip(&followers) {
        add_server(&leader, id, address.clone()).await?;
    }
    leader.change_membership([1, 2, 3], false).await?;
    let figures = match CONTESTS[contest] {
        (_, 0, _, _) => send_snapshot(&leader, network).await,
        (_, clients, bytes, entries) => write(&leader, clients, bytes, entries).await,
    };
    let led = leader.with_raft_state(|state| state.vote_ref().leader_id.term).await? == term;
    match figures {
        Ok([rate, time]) if led => println!("{rate} {time}"),
        Err(error) if CONTESTS[contest].1 == 0 => return Err(error),
        _ => println!("lost"),
    }
    Ok(())
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(f64::NAN)
}

/// Runs a contest with each network in turn, and prints a row of the table.
fn compare(contest: usize, rounds: usize) -> Result<()> {
    // The rate and the time of each network in each round, or None if the leader was lost.
    let mut runs: Vec<[Option<[f64; 2]>; NETWORKS.len()]> = Vec::new();
    for round in 0..rounds {
        let mut run = [None; NETWORKS.len()];
        for which in (0..NETWORKS.len()).map(|turn| (round + turn) % NETWORKS.len()) {
            let (mut leader, line) = spawn(&["lead", NETWORKS[which], &contest.to_string()])?;
            leader.wait()?;
            run[which] = Vec::from_iter(line.split(' ').flat_map(str::parse)).try_into().ok();
        }
        runs.push(run);
    }
    let of = |which: usize, figure: usize| {
        median(runs.iter().filter_map(|run| Some(run[which]?[figure])).collect())
    };
    let ratio_to_tonic =
        |which: usize| median(runs.iter().filter_map(|run| Some(run[which]?[0] / run[1]?[0])).collect());
    let lost = |which: usize| runs.iter().filter(|run| run[which].is_none()).count();
    print!("| {} | {:.0} | {:.0} |", CONTESTS[contest].0, of(0, 0), of(1, 0));
    print!(" {:.2} | {:.2} |", ratio_to_tonic(0), ratio_to_tonic(2));
    println!(" {:.0} | {:.0} | {}, {}, {} |", of(0, 1), of(1, 1), lost(0), lost(1), lost(2));
    Ok(())
}

#[tokio::main]
async fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["lead", network, contest] => lead(network, contest.parse()?).await,
        ["follow", network, id] => {
            let (_raft, address) = start(network, id.parse()?).await?;
            println!("{address}");
            tokio::task::spawn_blocking(|| std::io::stdin().lines().count()).await?;
            std::process::exit(0)
        }
        ref rest => {
            let rounds = rest.first().map_or(Ok(7), |rounds| rounds.parse())?;
            print!("| workload | per s: Hawser | tonic | Hawser / tonic | paced tonic / tonic |");
            println!(" µs: Hawser | tonic | leaders lost: Hawser, tonic, paced |");
            println!("|---|--:|--:|--:|--:|--:|--:|--:|");
            let chosen = |contest: &usize| CONTESTS[*contest].0.contains(rest.get(1).unwrap_or(&""));
            (0..CONTESTS.len()).filter(chosen).try_for_each(|contest| compare(contest, rounds))
        }
    }
}

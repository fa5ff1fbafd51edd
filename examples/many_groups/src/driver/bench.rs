//! Compares the networks: in each round, a new cluster of three nodes runs over each of them.

use super::client::Client;
use super::cluster::Cluster;
use super::operations::Writer;
use crate::{network::Kind, Result};
use std::thread::sleep;
use std::time::{Duration, Instant};

const NODES: [u64; 3] = [1, 2, 3];
/// The idle time is a multiple of the interval of heartbeats.
const IDLE_TICKS: u32 = 4;

pub struct Options {
    pub groups: u64,
    pub rounds: u64,
    /// How long the client writes.
    pub seconds: u64,
    pub durable: bool,
    pub tick_ms: u64,
}

const METRICS: [&str; 4] = [
    "commits/s",
    "CPU time of all nodes for a commit, µs",
    "CPU time of all nodes while idle, ms/s",
    "from kill -9 until each group has committed a write, ms",
];
type Sample = [f64; METRICS.len()];

pub fn run(options: &Options) -> Result<()> {
    let mut samples = [Vec::new(), Vec::new()];
    for round in 0..options.rounds {
        let mut order = [(0, Kind::Hawser), (1, Kind::Grpc)];
        order.rotate_left(round as usize % 2);
        for (column, network) in order {
            let sample = measure(options, network)?;
            println!("round {}, {network}: {sample:.1?}", round + 1);
            samples[column].push(sample);
        }
    }
    println!("\n| {} groups, medians | Hawser | gRPC | Hawser / gRPC | range |", options.groups);
    println!("|---|--:|--:|--:|--:|");
    for (row, name) in METRICS.iter().enumerate() {
        let [hawser, grpc] = samples.each_ref().map(|all| median(all.iter().map(|sample| sample[row])));
        // The two runs of a round are next to each other in time, so their ratio has less noise.
        let ratios = || samples[0].iter().zip(&samples[1]).map(|(hawser, grpc)| hawser[row] / grpc[row]);
        let (least, most) = (ratios().fold(f64::MAX, f64::min), ratios().fold(0.0, f64::max));
        let ratio = median(ratios());
        println!("| {name} | {hawser:.1} | {grpc:.1} | {ratio:.3} | {least:.3} to {most:.3} |");
    }
    println!("\nNo acknowledged write was lost.");
    Ok(())
}

fn measure(options: &Options, network: Kind) -> Result<Sample> {
    let mut cluster = Cluster::new(3, network, options.tick_ms, options.durable)?;
    NODES.into_iter().try_for_each(|node| cluster.start(node))?;
    let mut client = Client::new(&cluster.addresses);
    client.create(0..options.groups, &NODES)?;
    let mut writer = Writer::default();
    writer.add(0..options.groups);
    // These writes fill the logs in memory to their final size.
    (0..8).try_for_each(|_| writer.write_all(&mut client))?;

    let (started, cpu_before, writes_before) = (Instant::now(), cluster.cpu_time()?, writer.acknowledged);
    while started.elapsed().as_secs() < options.seconds {
        writer.write_all(&mut client)?;
    }
    let commits = (writer.acknowledged - writes_before) as f64;
    let rate = commits / started.elapsed().as_secs_f64();
    let commit_us = (cluster.cpu_time()? - cpu_before).as_secs_f64() * 1e6 / commits;

    let tick = Duration::from_millis(options.tick_ms);
    match network {
        Kind::Hawser => client.wait_for_sleep(&NODES)?,
        Kind::Grpc => sleep(2 * tick),
    }
    let idle_ms = idle_cpu_ms_per_s(&cluster, tick)?;

    let killed_at = Instant::now();
    cluster.signal(1, libc::SIGKILL)?;
    writer.write_all(&mut client)?;
    Ok([rate, commit_us, idle_ms, killed_at.elapsed().as_secs_f64() * 1e3])
}

fn idle_cpu_ms_per_s(cluster: &Cluster, tick: Duration) -> Result<f64> {
    let (started, before) = (Instant::now(), cluster.cpu_time()?);
    sleep((IDLE_TICKS * tick).max(Duration::from_secs(2)));
    Ok((cluster.cpu_time()? - before).as_secs_f64() * 1e3 / started.elapsed().as_secs_f64())
}

fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values = Vec::from_iter(values);
    values.sort_by(f64::total_cmp);
    (values[(values.len() - 1) / 2] + values[values.len() / 2]) / 2.0
}

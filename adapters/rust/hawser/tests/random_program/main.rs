//! Runs random programs over the public interface, and compares every byte and the order of what arrives.
//!
//! Threads and all functions of the handlers make random calls. A seed fixes the options and the sizes, but
//! not the timing. Without `HAWSER_SEEDS=FIRST..LAST`, the test runs seeds that follow from `HAWSER_DIGEST` for 10 seconds.

mod actions;
mod handler;
mod ledger;
mod plan;
mod source;
mod world;

use ledger::Ledger;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::{Duration, Instant};
use world::World;

const DURATION: Duration = Duration::from_secs(10);
const THREADS: usize = 3;

/// Runs one program, and returns what has happened in it.
fn run(seed: u64) -> Arc<Ledger> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(3).enable_all().build().unwrap();
    let _entered = runtime.enter();
    let world = World::start(seed);
    std::thread::scope(|scope| {
        for _ in 0..THREADS {
            scope.spawn(|| {
                let _entered = runtime.enter();
                while world.is_running() {
                    actions::act(&world, world.rng().u64(1..=world.nodes));
                    std::thread::sleep(Duration::from_micros(world.rng().u64(..2000)));
                }
            });
        }
    });
    world.finish();
    world.ledger.clone()
}

#[test]
fn random_programs_get_every_byte_in_order() {
    let chosen = std::env::var("HAWSER_SEEDS").ok().map(|seeds| {
        let (first, last) = seeds.split_once("..").unwrap_or((&seeds, &seeds));
        first.parse().unwrap()..=last.parse().unwrap()
    });
    let began = Instant::now();
    let mut arrivals = BTreeMap::new();
    let mut digest = DefaultHasher::new();
    std::env::var("HAWSER_DIGEST").unwrap_or_default().hash(&mut digest);
    for seed in chosen.clone().unwrap_or((digest.finish() >> 32)..=u64::MAX) {
        let ledger = run(seed);
        let (failures, time) = (ledger.failures().join("\n"), began.elapsed());
        assert!(failures.is_empty(), "after {time:.1?}; repeat with HAWSER_SEEDS={seed}\n{failures}");
        ledger.count_arrivals(&mut arrivals);
        if chosen.is_none() && time > DURATION && arrivals.len() == plan::WAYS.len() {
            break;
        }
        assert!(chosen.is_some() || time < 30 * DURATION, "some ways to send never succeed: {arrivals:?}");
    }
    println!("arrived: {arrivals:?}");
}

//! Disturbs many groups on three nodes in a random order, and compares every byte of their replicas.
//!
//! A seed fixes the options and the steps, but not the timing. `HAWSER_SEEDS=FIRST..LAST` chooses the seeds; without
//! it, one short run is made. Node 1 leads all groups and is never replaced, so no acknowledged write may be lost.
//!
//! Logs are purged only at the start. When openraft notices a lost log, it purges even entries that its stream still
//! reads, and a debug build then fails an assertion.

use crate::appends::Network;
use crate::cluster::{config, purge_log, Server};
use crate::stalls::Disk;
use futures::future::join_all;
use hawser::Options;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::Config;
use openraft_memstore::ClientRequest;
use std::collections::{BTreeSet, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;
use std::sync::mpsc;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// The time in which all replicas must be complete after the last step.
const DEADLINE: Duration = Duration::from_secs(120);
const DISKS: usize = 3;
/// The lowest `message_bytes_max`. A node has this limit, or twice as much.
const LIMIT: usize = 64 << 10;
/// The largest write, which leaves room for its encoding and for the fields of its message.
const CONTENT_BYTES_MAX: usize = LIMIT - 600;

struct Random(DefaultHasher);

impl Random {
    fn new(seed: impl Hash) -> Self {
        let mut hasher = DefaultHasher::new();
        seed.hash(&mut hasher);
        Random(hasher)
    }

    fn within(&mut self, range: Range<usize>) -> usize {
        self.0.write_u8(0);
        range.start + usize::try_from(self.0.finish() % range.len() as u64).unwrap()
    }

    fn millis(&mut self, range: Range<usize>) -> Duration {
        Duration::from_millis(self.within(range) as u64)
    }
}

/// Returns the content of the write with this number. Each piece of it names the write and its own position.
fn content_of(number: usize) -> String {
    let mut random = Random::new(number);
    let bytes = match random.within(0..40) {
        0..2 => CONTENT_BYTES_MAX - random.within(0..600),
        2..6 => random.within(0..CONTENT_BYTES_MAX),
        _ => random.within(0..200),
    };
    let mut content = String::from_iter((0..=bytes / 64).map(|piece| format!("{number:>32}{piece:>32}")));
    content.truncate(bytes);
    content
}

/// A node with a replica of each group.
struct Member {
    network: Network,
    replicas: Vec<Server>,
    /// The end of the stall of each disk that has one.
    stalls: HashMap<usize, (Instant, mpsc::Sender<()>)>,
    disks: [Disk; DISKS],
}

impl Member {
    async fn start(id: u64, groups: usize, random: &mut Random) -> Self {
        let options = Options::new(id, "test")
            .set("message_bytes_max", &(random.within(1..3) * LIMIT).to_string())
            .set("memory_bytes_max", &(random.within(16..24) << 20).to_string());
        let network = Network::new(options).unwrap();
        let config = Config {
            // In a debug build, a few hundred heartbeats in a second take a whole core.
            heartbeat_interval: 30 * groups as u64,
            election_timeout_min: 300_000,
            election_timeout_max: 400_000,
            enable_elect: false,
            allow_log_reversion: Some(true),
            ..config()
        };
        let disks = [(); DISKS].map(|()| Disk::new());
        let start =
            |group: usize| disks[group % DISKS].start(id, network.group(group as u64), config.clone());
        let replicas = join_all((0..groups).map(start)).await;
        Member { network, replicas, stalls: HashMap::new(), disks }
    }

    async fn stall(&mut self, disks: Range<usize>, time: Duration) {
        for disk in disks {
            if !self.stalls.contains_key(&disk) {
                self.stalls.insert(disk, (Instant::now() + time, self.disks[disk].stall().await));
            }
        }
    }
}

struct World {
    random: Random,
    /// The leader, and then the followers.
    members: Vec<Member>,
    /// The group of each write.
    groups_of_writes: Vec<usize>,
    /// Each returns its number if it is acknowledged.
    writes: JoinSet<Option<usize>>,
}

impl World {
    /// Returns groups whose logs are purged, so that an empty node needs the snapshot of each one.
    async fn start(groups: usize, mut random: Random) -> Self {
        let mut members = Vec::new();
        for id in 1..=3 {
            members.push(Member::start(id, groups, &mut random).await);
        }
        let world = World { random, members, groups_of_writes: Vec::new(), writes: JoinSet::new() };
        for follower in 1..3 {
            world.connect(follower).await;
        }
        let lead = async |leader: &Server| {
            leader.raft.initialize(BTreeSet::from([1, 2, 3])).await.unwrap();
            leader.raft.wait(Some(DEADLINE)).applied_index_at_least(Some(1), "node 1 leads").await.unwrap();
            purge_log(leader, 1).await;
        };
        timeout(DEADLINE, join_all(world.members[0].replicas.iter().map(lead))).await.unwrap();
        world
    }

    async fn connect(&self, follower: usize) {
        let [leader, node] = [0, follower].map(|member| self.members[member].network.node());
        leader.set_peer(follower as u64 + 1, &node.address()).unwrap();
        node.set_peer(1, &leader.address()).unwrap();
        let connected = async {
            while !leader.is_connected(follower as u64 + 1) {
                sleep(Duration::from_millis(10)).await;
            }
        };
        timeout(DEADLINE, connected).await.unwrap();
    }

    fn groups(&self) -> usize {
        self.members[0].replicas.len()
    }

    fn write(&mut self, group: usize) {
        let (number, raft) = (self.groups_of_writes.len(), self.members[0].replicas[group].raft.clone());
        self.groups_of_writes.push(group);
        let request = ClientRequest { client: number.to_string(), serial: 0, status: content_of(number) };
        self.writes.spawn(async move { raft.client_write(request).await.ok().map(|_| number) });
    }

    async fn replace(&mut self, follower: usize) {
        self.members[follower].network.node().shutdown(Duration::ZERO).await;
        self.members[follower] = Member::start(follower as u64 + 1, self.groups(), &mut self.random).await;
        self.connect(follower).await;
    }

    /// Makes some writes, and perhaps a disturbance, without waiting for their effects.
    async fn step(&mut self, must_replace: bool) {
        // Half of the writes go to a few groups, so that their entries follow each other closely.
        for _ in 0..self.random.within(0..30) {
            let groups = [5, self.groups()][self.random.within(0..2)];
            let group = self.random.within(0..groups);
            self.write(group);
        }
        let (follower, disk) = (self.random.within(1..3), self.random.within(0..DISKS));
        let time = self.random.millis(0..8000);
        match if must_replace { 0 } else { self.random.within(0..40) } {
            0 => self.replace(follower).await,
            1 => self.members[follower].stall(0..DISKS, time).await,
            2..5 => self.members[follower].stall(disk..disk + 1, time).await,
            _ => {}
        }
        sleep(self.random.millis(0..200)).await;
        for member in &mut self.members {
            member.stalls.retain(|_, (end, _)| *end > Instant::now());
        }
    }

    /// Ends the stalls, and checks each replica when it has all entries.
    async fn finish(mut self) {
        self.members.iter_mut().for_each(|member| member.stalls.clear());
        let deadline = tokio::time::Instant::now() + DEADLINE;
        let writes = tokio::time::timeout_at(deadline, std::mem::take(&mut self.writes).join_all()).await;
        for group in 0..self.groups() {
            let last = self.members[0].replicas[group].raft.metrics().borrow_watched().last_log_index;
            for replica in self.members.iter().map(|member| &member.replicas[group]) {
                let wait = replica.raft.wait(Some(deadline - tokio::time::Instant::now()));
                let result = wait.applied_index_at_least(last, "all entries").await;
                let leader = self.members[0].replicas[group].raft.metrics().borrow_watched().clone();
                assert!(result.is_ok(), "group {group}, node {}: {result:?}\nleader: {leader}", replica.id);
            }
        }
        let acknowledged = Vec::from_iter(writes.expect("a write has not ended").into_iter().flatten());
        assert!(acknowledged.len() > self.groups_of_writes.len() / 2);
        for group in 0..self.groups() {
            self.compare(group, &acknowledged).await;
        }
        for member in &self.members {
            member.network.node().shutdown(Duration::ZERO).await;
        }
    }

    async fn compare(&self, group: usize, acknowledged: &[usize]) {
        let state_at = async |member: &Member| {
            member.replicas[group].state_machine.get_state_machine().await.client_status
        };
        let states = join_all(self.members.iter().map(state_at)).await;
        assert!(states.iter().all(|state| *state == states[0]), "the replicas of group {group} differ");
        for (name, content) in &states[0] {
            let number: usize = name.parse().unwrap();
            assert_eq!(self.groups_of_writes[number], group, "write {number} is in another group");
            assert!(*content == content_of(number), "write {number} has wrong bytes");
        }
        for number in acknowledged.iter().filter(|number| self.groups_of_writes[**number] == group) {
            assert!(states[0].contains_key(&number.to_string()), "write {number} is lost");
        }
    }
}

async fn run(seed: u64, groups: Range<usize>, steps: usize) {
    let mut random = Random::new(seed);
    let (groups, replacement) = (random.within(groups), random.within(0..steps));
    println!("seed {seed}: {groups} groups, {steps} steps");
    let mut world = World::start(groups, random).await;
    for step in 0..steps {
        world.step(step == replacement).await;
    }
    world.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn random_groups() {
    let Ok(seeds) = std::env::var("HAWSER_SEEDS") else {
        return run(1, 70..71, 8).await;
    };
    let (first, last) = seeds.split_once("..").unwrap_or((&seeds, &seeds));
    for seed in first.parse().unwrap()..=last.parse().unwrap() {
        run(seed, 70..301, 60).await;
    }
}

//! The nodes of one random program, and its beginning and end.

use crate::handler::Member;
use crate::ledger::{Item, Ledger};
use crate::plan::{any_size, Plan, Way};
use fastrand::Rng;
use hawser::{Node, Options};
use std::collections::BTreeMap;
use std::future::Future;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;

pub const PATIENCE: Duration = Duration::from_secs(120);
/// A program ends after this many plans or bytes.
const PLANS_MAX: usize = 2000;
const BYTES_MAX: usize = 64 << 20;
/// A few sizes are used for this many plans or bytes, because some faults need many similar messages.
const PLANS_PER_PHASE: usize = 200;
const BYTES_PER_PHASE: usize = 8 << 20;

pub struct World {
    seed: u64,
    /// The ids of the nodes are 1 to this.
    pub nodes: u64,
    pub has_restarts: bool,
    pub ledger: Arc<Ledger>,
    /// True if a node has lost a connection, after which messages can be lost and calls can fail.
    pub is_disturbed: AtomicBool,
    /// The tasks that wait for the result of a call, a snapshot or a restart.
    pub sending: AtomicUsize,
    /// The tasks that handle a call.
    pub receiving: AtomicUsize,
    /// A node is missing while it restarts.
    running: Mutex<BTreeMap<u64, Node>>,
    has_begun: AtomicBool,
    draws: AtomicU64,
    plans: AtomicUsize,
    bytes: AtomicUsize,
    directory: PathBuf,
}

impl World {
    /// Returns connected nodes.
    pub fn start(seed: u64) -> Arc<Self> {
        let mut rng = Rng::with_seed(seed);
        let world = Arc::new(World {
            seed,
            nodes: rng.u64(2..=3),
            has_restarts: rng.u8(..3) == 0,
            ledger: Arc::default(),
            is_disturbed: AtomicBool::new(false),
            sending: AtomicUsize::new(0),
            receiving: AtomicUsize::new(0),
            running: Mutex::default(),
            has_begun: AtomicBool::new(false),
            draws: AtomicU64::new(rng.u64(..)),
            plans: AtomicUsize::new(0),
            bytes: AtomicUsize::new(0),
            directory: std::env::temp_dir().join(format!("hawser-random-{}-{seed}", std::process::id())),
        });
        (1..=world.nodes).for_each(|id| world.start_node(id));
        let ids = || 1..=world.nodes;
        let is_connected = |id| ids().all(|peer| peer == id || world.node(id).unwrap().is_connected(peer));
        world.wait_until(|| ids().all(is_connected), || "the nodes have not connected".into());
        world.is_disturbed.store(false, SeqCst);
        world.has_begun.store(true, SeqCst);
        world
    }

    fn start_node(self: &Arc<Self>, id: u64) {
        let mut rng = Rng::with_seed(self.seed + id);
        let options = Options::new(id, &format!("random-{}", std::process::id()))
            .endpoints(["call", "file"])
            .set("content_endpoints", "stream")
            .set("snapshot_directory", self.directory.to_str().unwrap())
            .set("fast_election", "direct")
            .set("compression", ["off", "auto", "on", "stream"][rng.usize(..4)]);
        let node = Node::new(&options, Member { world: self.clone(), id }).unwrap();
        let mut running = self.running.lock().unwrap();
        for (other_id, other) in running.iter() {
            node.set_peer(*other_id, &other.address()).unwrap();
            other.set_peer(id, &node.address()).unwrap();
        }
        running.insert(id, node);
    }

    pub fn node(&self, id: u64) -> Option<Node> {
        self.running.lock().unwrap().get(&id).cloned()
    }

    /// Calls a function with the address of a node, which does not change in the meantime.
    pub fn with_address(&self, id: u64, function: impl FnOnce(&str)) {
        if let Some(node) = self.running.lock().unwrap().get(&id) {
            function(&node.address());
        }
    }

    /// Shuts a node down, and starts it again.
    pub fn restart(self: &Arc<Self>, id: u64, patience: Duration) {
        let Some(node) = self.running.lock().unwrap().remove(&id) else { return };
        self.is_disturbed.store(true, SeqCst);
        let world = self.clone();
        self.spawn(|world| &world.sending, async move {
            node.resign();
            node.shutdown(patience).await;
            world.start_node(id);
        });
    }

    /// Runs a task, and counts it until it has ended.
    pub fn spawn(
        self: &Arc<Self>,
        count: fn(&World) -> &AtomicUsize,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        count(self).fetch_add(1, SeqCst);
        let (world, task) = (self.clone(), tokio::spawn(task));
        tokio::spawn(async move {
            if let Err(error) = task.await {
                world.ledger.fail(error.to_string());
            }
            count(&world).fetch_sub(1, SeqCst);
        });
    }

    pub fn rng(&self) -> Rng {
        Rng::with_seed(self.draws.fetch_add(1, SeqCst)).fork()
    }

    pub fn is_running(&self) -> bool {
        let has_work = self.plans.load(SeqCst) < PLANS_MAX && self.bytes.load(SeqCst) < BYTES_MAX;
        self.has_begun.load(SeqCst) && has_work && self.ledger.failures().is_empty()
    }

    pub fn other_than(&self, id: u64) -> u64 {
        (id + self.rng().u64(..self.nodes - 1)) % self.nodes + 1
    }

    /// Returns something new that the node `from` should send.
    pub fn plan(&self, way: Way, from: u64) -> Arc<Item> {
        let phase =
            self.plans.fetch_add(1, SeqCst) / PLANS_PER_PHASE + self.bytes.load(SeqCst) / BYTES_PER_PHASE;
        let mut sizes = Rng::with_seed((self.seed << 8) + phase as u64);
        let sizes = [(); 3].map(|()| any_size(&mut sizes));
        let plan = Plan::new(self.ledger.now(), way, (from, self.other_than(from)), &sizes, &mut self.rng());
        self.bytes.fetch_add(plan.bytes(), SeqCst);
        self.ledger.add(plan)
    }

    /// Waits for a condition, unless the program has failed.
    fn wait_until(&self, condition: impl Fn() -> bool, failure: impl Fn() -> String) {
        let began = Instant::now();
        while !condition() && self.ledger.failures().is_empty() {
            if began.elapsed() > PATIENCE {
                self.ledger.fail(failure());
            }
            std::thread::sleep(Duration::from_millis(2));
        }
    }

    /// Waits for all that is on its way, stops the nodes, and makes the last checks.
    pub fn finish(&self) {
        self.wait_until(|| self.sending.load(SeqCst) == 0, || "a call or a snapshot has no result".into());
        self.wait_until(
            || self.is_disturbed.load(SeqCst) || self.ledger.missing().is_none(),
            || format!("{:?} has not arrived", self.ledger.missing().map(|item| item.plan.to_string())),
        );
        if !self.is_disturbed.swap(true, SeqCst) {
            self.ledger.excuse_nothing();
        }
        loop {
            let Some((_, node)) = self.running.lock().unwrap().pop_first() else { break };
            Handle::current().block_on(node.shutdown(Duration::ZERO));
        }
        self.wait_until(|| self.receiving.load(SeqCst) == 0, || "a reader of content still waits".into());
        self.ledger.check_arrivals();
        let _ = std::fs::remove_dir_all(&self.directory);
    }
}

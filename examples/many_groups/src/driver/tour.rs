//! Takes a cluster through the life of its groups and through failures, and checks every write.

use super::client::Client;
use super::cluster::Cluster;
use super::operations::Writer;
use crate::{network, Result};
use libc::{SIGCONT, SIGKILL, SIGSTOP};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// Longer than `peer_silent_ms`, after which Hawser closes the links to a node.
const LINK_TIMEOUT: Duration = Duration::from_secs(6);
/// Longer than each election timeout.
const FREEZE_TICKS: u32 = 21;

struct Tour {
    cluster: Cluster,
    /// The client that changes groups.
    admin: Client,
    writer: Writer,
    writer_client: Client,
}

pub fn run(groups: u64, network: network::Kind, tick_ms: u64) -> Result<()> {
    let cluster = Cluster::new(4, network, tick_ms, true)?;
    let (admin, writer_client) = (Client::new(&cluster.addresses), Client::new(&cluster.addresses));
    let mut tour = Tour { cluster, admin, writer: Writer::default(), writer_client };
    tour.change_groups(groups)?;
    tour.fail_nodes(LINK_TIMEOUT.max(Duration::from_millis(tick_ms) * FREEZE_TICKS))?;
    println!("{} writes were acknowledged, and none was lost", tour.writer.acknowledged);
    Ok(())
}

impl Tour {
    fn change_groups(&mut self, groups: u64) -> Result<()> {
        let (quarter, half) = (groups / 4, groups / 2);
        let started = Instant::now();
        (1..=3).try_for_each(|node| self.cluster.start(node))?;
        for new in [0..half, half..groups] {
            self.while_writing(|_, admin| admin.create(new.clone(), &[1, 2, 3]))?;
            self.writer.add(new);
        }
        self.finish_step("create the groups on three nodes", started)?;
        self.step_with_writes("move a quarter of the replicas of node 3 to a new node", |cluster, admin| {
            cluster.start(4)?;
            admin.move_replicas(0..quarter, 3, 4)
        })?;
        self.step_with_writes("move their leaders there", |_, admin| admin.move_leaders(0..quarter, 4))?;
        self.step_with_writes("delete another quarter", |_, admin| admin.delete(quarter..half, &[1, 2, 3]))
    }

    fn fail_nodes(&mut self, freeze: Duration) -> Result<()> {
        self.wait_for_sleep(&[1, 2, 3, 4])?;
        self.step("kill node 1 while no client writes", |cluster, _| cluster.signal(1, SIGKILL))?;
        self.wait_for_sleep(&[2, 3, 4])?;
        self.step("restart node 1", |cluster, _| cluster.restart(1))?;
        self.wait_for_sleep(&[1, 2, 3, 4])?;
        // Each group now needs node 1 for a majority.
        let frozen_at = Instant::now();
        self.step("freeze node 2", |cluster, _| cluster.signal(2, SIGSTOP))?;
        thread::sleep(freeze.saturating_sub(frozen_at.elapsed()));
        self.step("thaw node 2 after all timeouts", |cluster, _| cluster.signal(2, SIGCONT))?;
        self.wait_for_sleep(&[1, 2, 3, 4])?;
        self.step_with_writes("kill node 4 and restart it at once", |cluster, _| {
            cluster.signal(4, SIGKILL)?;
            cluster.restart(4)
        })?;
        self.step_with_writes("kill all nodes and restart them", |cluster, _| {
            (1..=4).try_for_each(|node| cluster.signal(node, SIGKILL))?;
            (1..=4).try_for_each(|node| cluster.restart(node))
        })?;
        self.wait_for_sleep(&[1, 2, 3, 4])
    }

    /// Runs `action`, and then commits a write in each group.
    fn step(
        &mut self,
        name: &str,
        action: impl FnOnce(&mut Cluster, &mut Client) -> Result<()>,
    ) -> Result<()> {
        let started = Instant::now();
        action(&mut self.cluster, &mut self.admin)?;
        self.finish_step(name, started)
    }

    /// Runs `action` while another thread writes to all groups, and then commits a write in each group.
    fn step_with_writes(
        &mut self,
        name: &str,
        action: impl FnOnce(&mut Cluster, &mut Client) -> Result<()>,
    ) -> Result<()> {
        let started = Instant::now();
        self.while_writing(action)?;
        self.finish_step(name, started)
    }

    fn while_writing(&mut self, action: impl FnOnce(&mut Cluster, &mut Client) -> Result<()>) -> Result<()> {
        let done = AtomicBool::new(false);
        thread::scope(|scope| {
            let writes = scope.spawn(|| -> Result<()> {
                while self.writer.groups() > 0 && !done.load(Ordering::Relaxed) {
                    self.writer.write_all(&mut self.writer_client)?;
                }
                Ok(())
            });
            // The first writes are under way when the action begins.
            thread::sleep(Duration::from_millis(20));
            let result = action(&mut self.cluster, &mut self.admin);
            done.store(true, Ordering::Relaxed);
            writes.join().expect("the writer does not panic").and(result)
        })
    }

    fn finish_step(&mut self, name: &str, started: Instant) -> Result<()> {
        self.writer.write_all(&mut self.writer_client)?;
        let (groups, seconds) = (self.writer.groups(), started.elapsed().as_secs_f64());
        println!("{name}: {groups} groups have committed a write after {seconds:.3} s");
        Ok(())
    }

    fn wait_for_sleep(&mut self, nodes: &[u64]) -> Result<()> {
        let started = Instant::now();
        self.admin.wait_for_sleep(nodes)?;
        println!("    all groups sleep after {:.1} s", started.elapsed().as_secs_f64());
        Ok(())
    }
}

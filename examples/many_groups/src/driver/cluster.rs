//! The processes of a cluster on this machine.

use super::relays::Relays;
use crate::network;
use crate::Result;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// The nodes are killed, and their logs are deleted, when the cluster is dropped.
pub struct Cluster {
    pub addresses: Vec<SocketAddr>,
    network: network::Kind,
    tick_ms: u64,
    /// The directory of the logs, if the nodes have any.
    directory: Option<PathBuf>,
    running: BTreeMap<u64, Child>,
    /// If there are relays, node 1 and the other nodes reach each other through them.
    pub relays: Option<Relays>,
}

impl Cluster {
    /// Returns a cluster of `size` nodes, of which none runs yet.
    pub fn new(size: u16, network: network::Kind, tick_ms: u64, durable: bool) -> Result<Self> {
        // Each process has a loopback address of its own, so the ports are free, also for a restart.
        let [_, high, middle, low] = std::process::id().to_be_bytes();
        let ip = [127, 64 + high, middle, low];
        let first_port = 17100 + 1000 * network as u16; // A cluster of each network can run at once.
        let addresses = (0..size).map(|node| SocketAddr::from((ip, first_port + 2 * node))).collect();
        let directory = durable.then(create_directory).transpose()?;
        Ok(Cluster { addresses, network, tick_ms, directory, running: BTreeMap::new(), relays: None })
    }

    pub fn start(&mut self, node: u64) -> Result<()> {
        let address = |to: u64| match &self.relays {
            Some(relays) if (to == 1) != (node == 1) => relays.addresses[to as usize - 1].to_string(),
            _ => self.addresses[to as usize - 1].to_string(),
        };
        let addresses = Vec::from_iter((1..=self.addresses.len() as u64).map(address));
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["node", "--id", &node.to_string(), "--nodes", &addresses.join(",")]);
        command.args(["--network", &self.network.to_string(), "--tick-ms", &self.tick_ms.to_string()]);
        if let Some(directory) = &self.directory {
            command.arg("--wal").arg(directory.join(format!("{node}.wal")));
        }
        self.running.insert(node, command.stdin(Stdio::piped()).spawn()?);
        Ok(())
    }

    /// Sends a signal, such as `SIGKILL` or `SIGSTOP`, to a node.
    pub fn signal(&self, node: u64, signal: libc::c_int) -> Result<()> {
        // SAFETY: the call uses no memory. The child was not waited for, so the id is still its own.
        match unsafe { libc::kill(self.running[&node].id().try_into()?, signal) } {
            0 => Ok(()),
            _ => Err(io::Error::last_os_error().into()),
        }
    }

    /// Waits for the end of a node that was killed, and starts it again.
    pub fn restart(&mut self, node: u64) -> Result<()> {
        self.running.remove(&node).ok_or("the node was not started")?.wait()?;
        self.start(node)
    }

    /// Returns the CPU time that all nodes together have used.
    pub fn cpu_time(&self) -> Result<Duration> {
        self.running.values().map(cpu_time_of).sum()
    }
}

fn create_directory() -> Result<PathBuf> {
    let path = std::env::temp_dir().join(format!("many-groups-{}", std::process::id()));
    std::fs::create_dir(&path).map_err(|error| format!("{}: {error}", path.display()))?;
    Ok(path)
}

fn cpu_time_of(process: &Child) -> Result<Duration> {
    let pid = process.id().try_into()?;
    let (mut clock, mut time) = (0, libc::timespec { tv_sec: 0, tv_nsec: 0 });
    // SAFETY: both pointers are valid during the calls.
    if unsafe {
        libc::clock_getcpuclockid(pid, &mut clock) != 0 || libc::clock_gettime(clock, &mut time) != 0
    } {
        return Err(format!("the CPU time of process {pid} cannot be read").into());
    }
    Ok(Duration::new(time.tv_sec.try_into()?, time.tv_nsec.try_into()?))
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for process in self.running.values_mut() {
            let _ = process.kill();
        }
        for process in self.running.values_mut() {
            let _ = process.wait();
        }
        if let Some(directory) = &self.directory {
            let _ = std::fs::remove_dir_all(directory);
        }
    }
}

//! Tests followers whose disk hangs.

use crate::appends::{append, client_of, ended, id, last_result, send, Network, Played};
use crate::cluster::{config, purge_log, server, server_with, start, write, MemRaft, Server, PATIENCE};
use crate::large_entries::{append_with, LARGE};
use crate::programs::lead;
use futures::{FutureExt, StreamExt};
use hawser::{Lane, Options};
use openraft::{Config, EntryPayload, RaftNetworkFactory};
use openraft_memstore::{ClientRequest, TypeConfig};
use std::sync::mpsc;
use std::time::Duration;
use tokio::runtime::Runtime;

/// A thread for Rafts, which can be blocked as by a disk.
pub struct Disk(Option<Runtime>);

impl Disk {
    pub fn new() -> Self {
        Disk(tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().ok())
    }

    /// Starts an empty Raft on this thread.
    pub async fn start(&self, id: u64, network: Network, config: Config) -> Server {
        self.0.as_ref().unwrap().spawn(start(id, network, config)).await.unwrap()
    }

    /// Blocks the Rafts until the result is dropped.
    pub async fn stall(&self) -> mpsc::Sender<()> {
        let ((resume, resumed), (stalls, stalled)) = (mpsc::channel(), tokio::sync::oneshot::channel());
        self.0.as_ref().unwrap().spawn(async move { stalls.send(()).map(|()| resumed.recv()) });
        stalled.await.unwrap();
        resume
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        self.0.take().unwrap().shutdown_background();
    }
}

/// A follower with a disk of its own.
struct Stallable {
    raft: MemRaft,
    disk: Disk,
}

impl Stallable {
    async fn start(id: u64, network: &Network) -> Self {
        let (disk, config) = (Disk::new(), Config { enable_elect: false, ..config() });
        Stallable { raft: disk.start(id, network.clone(), config).await.raft, disk }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_purges_its_log_while_follower_hangs_and_follower_catches_up() {
    let (leader, network) = (server(1).await, Network::new(Options::new(2, "test")).unwrap());
    let follower = Stallable::start(2, &network).await;
    leader.network.node().set_peer(2, &network.node().address()).unwrap();
    lead(&leader).await;
    leader.raft.add_learner(2, (), true).await.unwrap();
    let stalled = follower.disk.stall().await;
    purge_log(&leader, write(&leader, 10).await).await;
    let last = write(&leader, 10).await;
    purge_log(&leader, last).await;
    drop(stalled);
    follower.raft.wait(PATIENCE).applied_index_at_least(Some(last), "all entries").await.unwrap();
}

#[tokio::test]
async fn slow_follower_gets_no_copies_and_then_time_to_confirm() {
    let leader = server(1).await;
    lead(&leader).await;
    purge_log(&leader, write(&leader, 10).await).await;
    let mut client = client_of(&leader.network, 2).await;
    let mut slow = Played::new(&leader.network, 2, "openraft.hello");
    let mut results = send(&mut client, vec![append(5..7, None)]).await;
    let first = slow.receive(&mut results).await;
    assert!(ended(results.next()).await.unwrap().is_err());
    drop(results);
    let mut results = send(&mut client, vec![append(5..7, None)]).await;
    assert!(results.next().now_or_never().is_none());
    slow.flush().await;
    assert!(slow.messages.is_empty());
    slow.confirm(&first);
    let second = slow.receive(&mut results).await;
    // The first stream has ended sooner than this.
    assert!(tokio::time::timeout(Duration::from_millis(4500), results.next()).await.is_err());
    slow.confirm(&second);
    assert_eq!(ended(results.next()).await, Some(Ok(Ok(Some(id(6))))));
}

#[tokio::test]
async fn large_entry_that_waits_is_not_sent_after_its_stream_has_stalled() {
    let leader = start(1, Network::new(Options::new(1, "test")).unwrap(), config()).await;
    lead(&leader).await;
    purge_log(&leader, write(&leader, 10).await).await;
    let mut client = client_of(&leader.network, 2).await;
    let mut slow = Played::new(&leader.network, 2, "openraft.hello");
    let mut both = append_with(5..7, LARGE);
    both.entries[0].payload = EntryPayload::Blank;
    let mut results = send(&mut client, vec![both]).await;
    let first = slow.receive(&mut results).await;
    assert!(ended(results.next()).await.unwrap().is_err());
    drop(results);
    slow.confirm(&first);
    let mut results = send(&mut client, vec![append(11..12, None)]).await;
    assert_eq!(slow.receive(&mut results).await.index, 11);
}

#[tokio::test]
async fn stalled_groups_share_one_window_and_other_group_goes_on() {
    const GROUPS: usize = 20;
    const ENTRY_BYTES: usize = 100_000;
    let options = Options::new(1, "test").set("memory_bytes_max", "16777216");
    let network = Network::new(options).unwrap();
    let mut follower = Played::new(&network, 2, "openraft.hello");
    let mut clients = Vec::new();
    for group in 1..=GROUPS as u64 {
        clients.push(client_of(&network.group(group), 2).await);
    }
    let (mut streams, mut entries) = (Vec::new(), 0);
    for client in &mut clients {
        let mut results =
            send(client, (0..8).map(|index| append_with(index..index + 1, ENTRY_BYTES)).collect()).await;
        entries += follower.receive(&mut results).await.entries.len();
        network.node().call(2, "openraft.hello", b"", Lane::Normal, PATIENCE.unwrap()).await.unwrap();
        entries += std::iter::from_fn(|| follower.messages.try_recv().ok()).count();
        streams.push(results);
    }
    assert!(entries <= (2 << 20) / ENTRY_BYTES + GROUPS, "{entries} entries wait");
    let mut healthy = client_of(&network, 2).await;
    let mut results = send(&mut healthy, vec![append(0..50, None)]).await;
    let message = follower.receive(&mut results).await;
    follower.confirm(&message);
    assert!(ended(results.next()).await.unwrap().is_ok());
}

/// Sends `entries` of 1 MiB to a stalled group with a limit of 16 MiB, and returns how many it accepts.
async fn accepted_by_stalled_group(entries: u64) -> u64 {
    let leader = Network::new(Options::new(1, "test")).unwrap();
    let network = Network::new(Options::new(2, "test").set("memory_bytes_max", "16777216")).unwrap();
    leader.node().set_peer(2, &network.node().address()).unwrap();
    let (follower, _healthy) =
        (Stallable::start(2, &network).await, start(2, network.group(7), config()).await);
    let (mut client, mut other) = (client_of(&leader, 2).await, client_of(&leader.group(7), 2).await);
    last_result(&mut client, vec![append(0..1, None)]).await.unwrap();
    let stalled = follower.disk.stall().await;
    let mut results = send(&mut client, vec![append_with(1..entries + 1, 1 << 20)]).await;
    assert!(results.next().now_or_never().is_none());
    // This append follows the others on the connection.
    assert_eq!(last_result(&mut other, vec![append_with(0..1, 1 << 20)]).await, Ok(Some(id(0))));
    drop(stalled);
    // The stream ends without an error.
    ended(results.collect::<Vec<_>>()).await.pop().unwrap().unwrap().unwrap().unwrap().index
}

#[tokio::test]
async fn follower_refuses_appends_of_stalled_group_at_a_third_of_its_memory() {
    for entries in [10, 100] {
        // The node's own buffers can take a part of the limit.
        let accepted = accepted_by_stalled_group(entries).await;
        assert!((3..=5).contains(&accepted), "{accepted} of {entries}");
    }
}

#[tokio::test]
async fn heartbeats_do_not_pile_up_for_blocked_raft() {
    let [mut leader, network] = [1, 2].map(|id| Network::new(Options::new(id, "test")).unwrap());
    leader.node().set_peer(2, &network.node().address()).unwrap();
    let follower = Stallable::start(2, &network).await;
    let stalled = follower.disk.stall().await;
    let mut client = RaftNetworkFactory::<TypeConfig>::new_heartbeat_client(&mut leader, 2, &()).await;
    for _ in 0..3 {
        let mut results = send(&mut client, vec![append(0..0, None)]).await;
        assert!(results.next().now_or_never().is_none());
        leader.node().call(2, "openraft.hello", b"", Lane::Urgent, PATIENCE.unwrap()).await.unwrap();
    }
    let error = ended(send(&mut client, vec![append(0..0, None)]).await.next()).await.unwrap().unwrap_err();
    assert!(error.to_string().contains("has not read earlier heartbeats"), "{error}");
    drop(stalled);
    ended(async {
        while send(&mut client, vec![append(0..0, None)]).await.next().await.unwrap().is_err() {}
    })
    .await;
}

/// After the first result of a probe, openraft plans its next stream. An error of the probe would allow it to purge
/// the entries that this stream then reads.
#[tokio::test]
async fn follower_that_hangs_inside_probe_does_not_make_leader_read_purged_entries() {
    let leader = server_with(1, Config { max_in_snapshot_log_to_keep: 1, ..config() }).await;
    lead(&leader).await;
    for serial in 0..2 {
        let request = ClientRequest { client: "large".into(), serial, status: "x".repeat(1 << 20) };
        leader.raft.client_write(request).await.unwrap();
    }
    let mut follower = Played::new(&leader.network, 2, "openraft.hello");
    let last = leader.raft.add_learner(2, (), false).await.unwrap().log_id.index;
    let mut part = ended(follower.messages.recv()).await.unwrap();
    follower.confirm(&part);
    while part.entries.last().unwrap().index <= last {
        part = ended(follower.messages.recv()).await.unwrap();
    }
    purge_log(&leader, last - 1).await;
    follower.confirm(&part);
    follower.flush().await;
    write(&leader, 1).await;
    // openraft probes behind what it has purged.
    let next = ended(follower.messages.recv()).await.unwrap();
    let probes = next.index == last;
    assert!(next.entries.is_empty() || (probes && next.entries[0].index == last + 1), "{}", next.index);
}

/// openraft 0.10.2 keeps a client and its reader of the log until the stream of appends ends.
#[tokio::test]
async fn follower_that_hangs_does_not_keep_port_of_leader_that_has_shut_down() {
    let leader = server(1).await;
    lead(&leader).await;
    let mut follower = Played::new(&leader.network, 2, "openraft.hello");
    leader.raft.add_learner(2, (), false).await.unwrap();
    ended(follower.messages.recv()).await.unwrap();
    let address = leader.network.node().address();
    leader.raft.shutdown().await.unwrap();
    drop(leader);
    ended(async {
        while std::net::TcpListener::bind(&address).is_err() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
}

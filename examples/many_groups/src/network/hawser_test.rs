//! Tests large appends, snapshots and full queues with a leader and a follower of raft-rs in one process.

use super::hawser::Hawser;
use super::{Kind, Network};
use crate::server::{Event, Options};
use raft::prelude::*;
use raft::storage::MemStorage;
use std::net::SocketAddr;
use std::sync::mpsc;
use std::time::{Duration, Instant};

const LIMIT: usize = 1 << 20;

struct Member {
    raft: RawNode<MemStorage>,
    network: Hawser,
    inbox: mpsc::Receiver<Vec<Event>>,
    /// The data of the committed entries.
    committed: Vec<Vec<u8>>,
    heartbeats: usize,
    large_appends: usize,
    /// The entries that have arrived, including repetitions.
    entries: usize,
    rejections: usize,
}

impl Member {
    /// Starts one of two members. Each test has its own `port`.
    fn new(id: u64, port: u16, option: &str, value: usize) -> Self {
        let [_, high, middle, low] = std::process::id().to_be_bytes();
        let nodes =
            [port, port + 1].map(|port| SocketAddr::from(([127, 64 + high, middle, low], port))).into();
        let settings = vec![(option.into(), value.to_string())];
        let options = Options { id, nodes, network: Kind::Hawser, wal: None, tick_ms: 0, settings };
        let (events, inbox) = mpsc::channel();
        let config = Config { id, heartbeat_tick: 1, election_tick: 100_000, ..Default::default() };
        let store = MemStorage::new_with_conf_state((vec![1, 2], vec![]));
        let raft = RawNode::new(&config, store, &slog::Logger::root(slog::Discard, slog::o!())).unwrap();
        let network = Hawser::start(&options, events).unwrap();
        let committed = Vec::new();
        Member { raft, network, inbox, committed, heartbeats: 0, large_appends: 0, entries: 0, rejections: 0 }
    }

    /// Handles the events that have arrived, and a tick. A follower that is not `storing` ignores appends.
    fn run_round(&mut self, storing: bool) {
        for event in self.inbox.try_iter().flatten() {
            match event {
                Event::Message { message, .. } => {
                    self.heartbeats += usize::from(message.msg_type == MessageType::MsgHeartbeat);
                    self.large_appends +=
                        usize::from(message.entries.iter().any(|entry| entry.data.len() > LIMIT / 2));
                    self.entries += message.entries.len();
                    self.rejections += usize::from(message.reject);
                    if storing || message.msg_type != MessageType::MsgAppend {
                        self.raft.step(message).unwrap();
                    }
                }
                Event::Unreachable { node, .. } => self.raft.report_unreachable(node),
                _ => {}
            }
        }
        self.raft.tick();
        let mut ready = self.raft.ready();
        self.raft.store().wl().append(ready.entries()).unwrap();
        let mut messages = [ready.take_messages(), ready.take_persisted_messages()].concat();
        let mut committed = ready.take_committed_entries();
        let mut rest = self.raft.advance(ready);
        messages.extend(rest.take_messages());
        committed.extend(rest.take_committed_entries());
        self.raft.advance_apply();
        self.committed.extend(committed.iter().map(|entry| entry.data.to_vec()));
        messages.into_iter().for_each(|message| self.network.send(7, message));
        self.network.flush().into_iter().for_each(|(node, _)| self.raft.report_unreachable(node));
    }
}

async fn run_until(members: &mut [Member; 2], storing: bool, is_done: impl Fn(&[Member; 2]) -> bool) {
    let deadline = Instant::now() + Duration::from_secs(30);
    while !is_done(members) {
        assert!(Instant::now() < deadline, "the condition has not become true");
        members.iter_mut().for_each(|member| member.run_round(storing));
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// Returns a leader and a follower with these limits.
async fn leader_and_follower(port: u16, limits: [usize; 2]) -> [Member; 2] {
    let option = "message_bytes_max";
    elect([Member::new(1, port, option, limits[0]), Member::new(2, port, option, limits[1])]).await
}

/// Makes the first member the leader.
async fn elect(mut members: [Member; 2]) -> [Member; 2] {
    // A vote waits only for a second for the connection.
    while members[0].raft.raft.leader_id != 1 {
        members[0].raft.campaign().unwrap();
        let again = Instant::now() + Duration::from_secs(2);
        run_until(&mut members, true, |[leader, _]| {
            leader.raft.raft.leader_id == 1 || Instant::now() > again
        })
        .await;
    }
    run_until(&mut members, true, |[_, follower]| follower.committed.len() == 1).await;
    members
}

#[tokio::test]
async fn entries_above_the_size_of_the_queue_commit_among_small_ones() {
    let mut members = elect([1, 2].map(|id| Member::new(id, 17200, "append_queue_bytes_max", LIMIT))).await;
    let large = b"0123456".repeat(2 * LIMIT / 7 + 1);
    let writes = [b"before".to_vec(), large.clone(), b"between".to_vec(), large, b"after".to_vec()];
    for data in &writes {
        members[0].raft.propose(Vec::new(), data.clone()).unwrap();
    }
    run_until(&mut members, true, |[_, follower]| follower.committed.len() == 6).await;
    assert!(members[1].committed[1..] == writes);
}

#[tokio::test]
async fn heartbeats_go_on_after_entry_above_the_limit_of_either_member() {
    for (port, limits) in [(17202, [LIMIT, 8 * LIMIT]), (17204, [8 * LIMIT, LIMIT])] {
        let mut members = leader_and_follower(port, limits).await;
        for data in [b"before".to_vec(), vec![7; 2 * LIMIT]] {
            members[0].raft.propose(Vec::new(), data).unwrap();
        }
        let heartbeats = members[1].heartbeats + 100;
        run_until(&mut members, true, |[_, follower]| {
            follower.committed.len() == 2 && follower.heartbeats > heartbeats
        })
        .await;
        assert_eq!(members[1].large_appends, 0, "{limits:?}");
    }
}

#[tokio::test]
async fn large_probe_is_not_repeated_for_each_heartbeat() {
    let mut members = leader_and_follower(17210, [LIMIT, LIMIT]).await;
    members[0].raft.report_unreachable(2);
    members[0].raft.propose(Vec::new(), vec![7; LIMIT * 3 / 4]).unwrap();
    let heartbeats = members[1].heartbeats + 100;
    run_until(&mut members, false, |[_, follower]| {
        follower.large_appends > 0 && follower.heartbeats > heartbeats
    })
    .await;
    assert_eq!(members[1].large_appends, 1);
}

#[tokio::test]
async fn backlog_above_the_queue_crosses_the_link_about_once() {
    // raft-rs keeps 256 appends in flight, and the queue holds 32 or 16.
    for (port, bytes) in [(17220, LIMIT / 32), (17222, LIMIT / 16)] {
        let mut members =
            elect([1, 2].map(|id| Member::new(id, port, "append_queue_bytes_max", LIMIT))).await;
        let writes = Vec::from_iter((0..600_u32).map(|number| number.to_be_bytes().repeat(bytes / 4)));
        // The follower returns, and the leader probes it.
        members[0].raft.report_unreachable(2);
        (members[0].rejections, members[1].entries) = (0, 0);
        let (backlog, later) = writes.split_at(500);
        backlog.iter().for_each(|data| members[0].raft.propose(Vec::new(), data.clone()).unwrap());
        for (number, data) in later.iter().enumerate() {
            members[0].raft.propose(Vec::new(), data.clone()).unwrap();
            run_until(&mut members, true, |[_, follower]| follower.committed.len() > 5 * number).await;
        }
        run_until(&mut members, true, |[_, follower]| follower.committed.len() > writes.len()).await;
        let [leader, follower] = &members;
        assert!(follower.committed[1..] == writes);
        assert!(10 * follower.entries <= 13 * writes.len(), "{} entries have arrived", follower.entries);
        assert!(leader.rejections > 0, "the queue was never full");
    }
}

#[tokio::test]
async fn large_snapshot_is_reported_when_it_has_arrived() {
    let mut members = leader_and_follower(17230, [LIMIT, LIMIT]).await;
    let mut sent =
        Message { msg_type: MessageType::MsgSnapshot, from: 1, to: 2, term: 1, ..Default::default() };
    sent.mut_snapshot().mut_metadata().index = 9;
    sent.mut_snapshot().data = b"0123456".repeat(LIMIT).into();
    assert_eq!(members[0].network.send_snapshot(7, sent.clone()), None);

    let deadline = Instant::now() + Duration::from_secs(30);
    let (mut arrived, mut result) = (None, None);
    while arrived.is_none() || result.is_none() {
        assert!(Instant::now() < deadline, "the snapshot has not ended");
        for event in members.iter().flat_map(|member| member.inbox.try_iter().flatten()) {
            match event {
                Event::Snapshot { group: 7, mut message, path } => {
                    message.mut_snapshot().data = std::fs::read(&path).unwrap().into();
                    std::fs::remove_file(path).unwrap();
                    arrived = Some(message);
                }
                Event::SnapshotEnded { node: 2, group: 7, status } => result = Some(status),
                _ => {}
            }
        }
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    assert!(arrived == Some(sent));
    assert_eq!(result, Some(SnapshotStatus::Finish));
}

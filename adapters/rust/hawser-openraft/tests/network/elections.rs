//! Tests fast elections. The Rafts have no timers, so only evidence can cause an election. Node 1 has no
//! Raft: the tests send its requests as the leader of term 1.

use crate::cluster::MemRaft;
use crate::process::{config, processes, until, Network, Process, Witness, LONG_MS, PATIENCE, VOTERS};
use hawser::{Evidence, Options};
use hawser_openraft::ServeError;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::Config;
use std::collections::BTreeSet;

fn leads_in(raft: &MemRaft, term: u64) -> bool {
    raft.is_leader() && raft.metrics().borrow_watched().current_term == term
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_groups_replace_stopped_leader_within_its_lease() {
    let [one, two, three] = processes(LONG_MS).await;
    let mut groups = Vec::new();
    for group in 0..20 {
        let lead = |process| one.lead(process, group, config(LONG_MS), VOTERS);
        groups.push([lead(&two).await, lead(&three).await]);
    }
    one.resign().await;
    for rafts in groups {
        until("a leader", || rafts.iter().any(|raft| leads_in(raft, 2))).await;
    }
    for process in [two, three] {
        until("the log", || process.witness.log.lock().unwrap().contains("is the new leader")).await;
    }
}

#[tokio::test]
async fn silent_leader_is_replaced_by_voter_that_may_campaign() {
    const LEASE_MS: u64 = 3000;
    let [one, two, three] = processes(LEASE_MS).await;
    one.lead(&two, 0, Config { enable_elect: false, ..config(LEASE_MS) }, VOTERS).await;
    let raft = one.lead(&three, 0, config(LEASE_MS), VOTERS).await;
    // Node 1 has made clients for a Raft that is not served, so it must not resign.
    one.network.shutdown(PATIENCE).await;
    three.expect(1, Evidence::Silent).await;
    until("a leader", || leads_in(&raft, 2)).await;
}

#[tokio::test]
async fn lease_holds_for_learner_in_joint_configuration_and_for_other_leader() {
    let [one, two, three] = processes(LONG_MS).await;
    one.lead(&two, 0, config(LONG_MS), &[&[1, 3]]).await;
    one.lead(&two, 1, config(LONG_MS), &[&[1, 2, 3], &[1, 2]]).await;
    three.lead(&two, 2, config(LONG_MS), VOTERS).await;
    one.lead(&two, 3, config(LONG_MS), VOTERS).await;
    one.resign().await;
    three.await_vote(2, 3).await;
    for group in 0..3 {
        assert!(!three.gets_vote(2, group).await, "group {group}");
    }
}

#[tokio::test]
async fn shutdown_hands_over_each_group_and_resigns() {
    let [_, two, three] = processes(LONG_MS).await;
    let mut successors = Vec::new();
    for group in [0, 7] {
        let leader = two.serve(group, config(LONG_MS)).await.unwrap();
        successors.push(three.serve(group, config(LONG_MS)).await.unwrap());
        // The only other voter is no majority, so it cannot lead without a handover.
        leader.initialize(BTreeSet::from([2, 3])).await.unwrap();
        leader.wait(Some(PATIENCE)).applied_index_at_least(Some(1), "node 2 leads").await.unwrap();
    }
    two.network.shutdown(PATIENCE).await;
    until("the successors", || successors.iter().all(|raft| leads_in(raft, 2))).await;
    three.expect(2, Evidence::Stopped).await;
}

#[tokio::test]
async fn restarted_voter_votes_when_its_leader_is_lost() {
    let [one, two, three] = processes(LONG_MS).await;
    two.restart(0, config(LONG_MS)).await;
    one.configure(&two, 0, VOTERS).await;
    one.resign().await;
    three.await_vote(2, 0).await;
}

#[tokio::test]
async fn next_raft_of_group_keeps_its_members() {
    let [one, two, three] = processes(LONG_MS).await;
    let first = one.lead(&two, 0, config(LONG_MS), VOTERS).await;
    assert_eq!(two.serve(0, config(LONG_MS)).await.err(), Some(ServeError::GroupInUse(0)));
    two.network.stop_serving();
    one.lead(&two, 0, config(LONG_MS), VOTERS).await;
    first.shutdown().await.unwrap();
    one.resign().await;
    three.await_vote(2, 0).await;
}

#[tokio::test]
async fn follower_connects_with_other_follower_with_and_without_option() {
    for fast_election in ["on", "off"] {
        let [one, two, three] = [1, 2, 3].map(|id| {
            let options = Options::new(id, "test").set("fast_election", fast_election);
            Process { id, network: Network::new(options).unwrap(), witness: Witness::default() }
        });
        one.connect(&two).await;
        two.network.node().set_peer_on_demand(3, &three.network.node().address()).unwrap();
        one.lead(&two, 0, config(500), VOTERS).await;
        until("a connection", || three.network.node().is_connected(2)).await;
    }
}

#[tokio::test]
async fn open_settings_are_completed_and_contrary_ones_are_refused() {
    let process = Process::new(1, 500);
    for (config, error) in [
        (Config { enable_pre_vote: Some(false), ..config(500) }, ServeError::NoPreVote),
        (Config { enable_leader_restore: Some(true), ..config(500) }, ServeError::LeaderRestore),
    ] {
        assert_eq!(process.serve(0, config).await.err(), Some(error));
    }
    let raft = process.serve(0, config(500)).await.unwrap();
    assert_eq!(
        (raft.config().enable_pre_vote, raft.config().enable_leader_restore),
        (Some(true), Some(false))
    );
}

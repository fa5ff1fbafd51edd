//! Tests evidence, reports and campaigns with three nodes in one process.

use hawser::{Evidence, Handler, LeaderLoss, Member, Node, Options, VoterState};
use std::time::{Duration, Instant};
use tokio::sync::watch;

const PATIENCE: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Default)]
struct Seen {
    /// The last evidence about node 1, and its incarnation.
    evidence: Option<(Evidence, u64)>,
    unwatched: Option<u64>,
    loss: Option<LeaderLoss>,
    losses: u32,
    /// The group and the term.
    campaign: Option<(u64, u64)>,
}

#[derive(Clone, Default)]
struct Witness(watch::Sender<Seen>);

impl Handler for Witness {
    fn evidence(&self, node: u64, evidence: Evidence, incarnation: u64) {
        if node == 1 {
            self.0.send_modify(|seen| seen.evidence = Some((evidence, incarnation)));
        }
    }
    fn unwatched(&self, node: u64, _incarnation: u64) {
        self.0.send_modify(|seen| seen.unwatched = Some(node));
    }
    fn leader_lost(&self, loss: LeaderLoss) {
        self.0.send_modify(|seen| (seen.loss, seen.losses) = (Some(loss), seen.losses + 1));
    }
    fn campaign(&self, group: u64, term: u64) {
        self.0.send_modify(|seen| seen.campaign = Some((group, term)));
    }
}

impl Witness {
    async fn wait(&self, condition: impl Fn(&Seen) -> bool) -> Seen {
        let mut changes = self.0.subscribe();
        let seen = tokio::time::timeout(PATIENCE, changes.wait_for(condition)).await.unwrap().unwrap();
        *seen
    }
}

fn node(id: u64, fast_election: &str) -> (Node, Witness) {
    node_with(id, fast_election, "60000")
}

fn node_with(id: u64, fast_election: &str, suspect_ms: &str) -> (Node, Witness) {
    let options =
        Options::new(id, "test").set("fast_election", fast_election).set("peer_suspect_ms", suspect_ms);
    let witness = Witness::default();
    (Node::new(&options, witness.clone()).unwrap(), witness)
}

#[tokio::test]
async fn lease_is_rounded_up_and_checked_only_with_option() {
    let longest = Duration::from_secs(50);
    assert_eq!(node(1, "off").0.check_fast_election(Duration::MAX), Ok(false));
    let (node, _) = node(1, "on");
    assert_eq!(node.check_fast_election(longest), Ok(true));
    for lease in [longest + Duration::from_nanos(1), Duration::MAX] {
        assert!(node.check_fast_election(lease).unwrap_err().to_string().contains("peer_suspect_ms"));
    }
}

fn voters(nodes: &[u64]) -> Vec<Member> {
    nodes.iter().map(|&node| Member { node, votes: true, name: format!("server-{node}") }).collect()
}

/// Makes a node a voter of group 7, whose leader in term 4 is node 1.
async fn follow(leader: &Node, (node, witness): &(Node, Witness)) {
    node.set_peer_on_demand(1, &leader.address()).unwrap();
    node.sender().set_members(7, &voters(&[1, 2, 3])).unwrap();
    witness.wait(|seen| matches!(seen.evidence, Some((Evidence::Heard, _)))).await;
    node.sender().report_leader(7, Some(1), 4);
}

#[tokio::test]
async fn members_with_node_0_or_twice_the_same_node_are_refused() {
    let (node, _) = node(1, "off");
    for (nodes, reason) in [([0, 1], "node 0"), ([1, 1], "twice")] {
        let error = node.sender().set_members(7, &voters(&nodes)).unwrap_err();
        assert!(error.to_string().contains(reason), "{error}");
    }
}

#[tokio::test]
async fn voter_with_best_log_campaigns_after_majority_has_confirmed_loss() {
    let [(leader, _), voters @ ..] = [1, 2, 3].map(|id| node(id, "on"));
    voters[0].0.set_peer(3, &voters[1].0.address()).unwrap();
    voters[1].0.set_peer(2, &voters[0].0.address()).unwrap();
    for voter in &voters {
        follow(&leader, voter).await;
    }
    leader.resign();
    leader.shutdown(PATIENCE).await;
    let loss = LeaderLoss { group: 7, leader: 1, term: 4, evidence: Evidence::Stopped };
    for (last_log_index, (node, witness)) in (5..).zip(&voters) {
        witness.wait(|seen| seen.loss == Some(loss)).await;
        let state = VoterState { last_log_term: 4, last_log_index, responded: Some(Instant::now()) };
        assert!(node.sender().confirm_loss(&loss, &state));
    }
    voters[1].1.wait(|seen| seen.campaign == Some((7, 4))).await;
    assert_eq!(voters[0].1.wait(|_| true).await.campaign, None);
}

#[tokio::test]
async fn removed_leader_is_lost_and_loss_is_repeated_after_recent_response() {
    let [(leader, _), voter] = [1, 2].map(|id| node_with(id, "on", "1000"));
    follow(&leader, &voter).await;
    let (node, witness) = voter;
    node.remove_peer(1);
    leader.shutdown(Duration::ZERO).await;
    let loss = witness.wait(|seen| seen.loss.is_some()).await.loss.unwrap();
    assert_eq!(loss.evidence, Evidence::Silent);
    let state = VoterState { responded: Some(Instant::now()), ..Default::default() };
    assert!(!node.sender().confirm_loss(&loss, &state));
    witness.wait(|seen| seen.losses == 2).await;
    assert!(node.sender().confirm_loss(&loss, &VoterState::default()));
}

#[tokio::test]
async fn leader_that_restarts_without_resigning_is_lost() {
    let [(leader, _), voter] = [1, 2].map(|id| node_with(id, "on", "600"));
    follow(&leader, &voter).await;
    leader.shutdown(PATIENCE).await;
    let (successor, _) = node(1, "on");
    successor.set_peer(2, &voter.0.address()).unwrap();
    voter.1.wait(|seen| seen.loss.is_some()).await;
}

#[tokio::test]
async fn process_without_option_is_unwatched_and_not_heard() {
    let [(other, _), (node, witness)] = [node(1, "off"), node(2, "on")];
    node.set_peer(1, &other.address()).unwrap();
    assert_eq!(witness.wait(|seen| seen.unwatched == Some(1)).await.evidence, None);
}

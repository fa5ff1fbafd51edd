//! Tests evidence, reports and campaigns with three nodes in one process.

use hawser::{Evidence, Handler, LostLeader, Node, Options};
use std::time::Duration;
use tokio::sync::watch;

const PATIENCE: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Default)]
struct Seen {
    /// The last evidence about node 1, and its incarnation.
    evidence: Option<(Evidence, u64)>,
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
    let options =
        Options::new(id, "test").set("fast_election", fast_election).set("peer_suspect_ms", "60000");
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

#[tokio::test]
async fn voters_campaign_after_their_leader_has_resigned() {
    let [(leader, _), voters @ ..] = [1, 2, 3].map(|id| node(id, "on"));
    voters[0].0.set_peer(3, &voters[1].0.address()).unwrap();
    voters[1].0.set_peer(2, &voters[0].0.address()).unwrap();
    let mut incarnation = 0;
    for (node, witness) in &voters {
        node.set_peer(1, &leader.address()).unwrap();
        let seen = witness.wait(|seen| matches!(seen.evidence, Some((Evidence::Heard, _)))).await;
        incarnation = seen.evidence.unwrap().1;
    }
    leader.resign();
    leader.shutdown(PATIENCE).await;
    let lost =
        LostLeader { group: 7, leader: 1, incarnation, term: 4, voters: vec![1, 2, 3], ..Default::default() };
    for (node, witness) in &voters {
        witness.wait(|seen| seen.evidence == Some((Evidence::Stopped, incarnation))).await;
        node.sender().report_lost_leader(&lost);
    }
    let (node, witness) = &voters[0];
    witness.wait(|seen| seen.campaign == Some((7, 4))).await;
    assert!(!node.describe().contains("\"evidence\""));
    node.sender().report_leader(7, Some(2), 5);
    let counted = async {
        while !node.describe().contains("\"evidence\"") {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(PATIENCE, counted).await.unwrap();
}

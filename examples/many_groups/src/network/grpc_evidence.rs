//! The fast elections of the baseline: a node whose stream has ended has lost its groups.
//!
//! A reset connection proves nothing, so this would not be safe for a Raft that reads from a lease.

use crate::server::{Event, Inbox};
use fxhash::FxHashMap;
use hawser::{Evidence, LeaderLoss};
use std::time::Duration;

/// The pauses before the campaigns. A pre-vote fails until a majority has lost the leader.
const CAMPAIGN_PAUSES_MS: [u64; 3] = [20, 130, 1000];

#[derive(Default)]
pub struct Group {
    pub voters: Vec<u64>,
    pub leader: u64,
    pub term: u64,
}

/// Reports the end of `node` to the node `id`. The number of each group chooses its candidate.
pub fn report_gone(id: u64, node: u64, groups: &FxHashMap<u64, Group>, inbox: &Inbox) {
    let (mut events, mut campaigns) = (vec![Event::Gone { node }], Vec::new());
    for (&group, Group { voters, term, .. }) in groups.iter().filter(|(_, group)| group.leader == node) {
        events.push(Event::LeaderLost(LeaderLoss {
            group,
            leader: node,
            term: *term,
            evidence: Evidence::Silent,
        }));
        let others = voters.iter().filter(|&&voter| voter != node);
        if others.max_by_key(|&voter| fxhash::hash64(&(group, voter))) == Some(&id) {
            campaigns.push((group, *term));
        }
    }
    let _ = inbox.send(events);
    let inbox = inbox.clone();
    tokio::spawn(async move {
        for pause in CAMPAIGN_PAUSES_MS {
            tokio::time::sleep(Duration::from_millis(pause)).await;
            let _ =
                inbox.send(campaigns.iter().map(|&(group, term)| Event::Campaign { group, term }).collect());
        }
    });
}

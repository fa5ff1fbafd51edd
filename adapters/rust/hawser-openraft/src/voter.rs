//! Lets one Raft take part in fast elections (docs/elections.md).
//!
//! A follower of openraft refuses votes during the lease of its leader. `handle_transfer_leader` would end
//! that lease, but for the rest of the term, in which the leader can return, even after a restart. The lease
//! therefore stays, and is waived for single requests while the leader is lost.

use crate::message::{convert, term_of};
use futures::future::{maybe_done, FutureExt};
use hawser::{Evidence, LostLeader, Sender};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::RaftError;
use openraft::raft::{VoteRequest, VoteResponse};
use openraft::type_config::{alias::VoteOf, TypeConfigExt};
use openraft::vote::{RaftLeaderId, RaftVote};
use openraft::{storage::RaftStateMachine, Config, Raft, RaftState, RaftTypeConfig};
use std::cmp::Ordering;
use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::task::unconstrained;

/// Returns how long a leader serves reads after it has sent an append that a majority confirms.
pub(crate) fn lease_of(config: &Config) -> Duration {
    Duration::from_millis(config.election_timeout_max)
}

/// Spawns a task after its first poll, so that its place in the queue of a [`Voter`] is that of this call.
pub(crate) fn spawn_in_order(task: impl Future<Output = ()> + Send + 'static) {
    let mut task = Box::pin(task);
    if unconstrained(&mut task).now_or_never().is_none() {
        tokio::spawn(task);
    }
}

/// A leader that was reported as lost.
struct Loss<C: RaftTypeConfig> {
    vote: VoteOf<C>,
    /// The node and the incarnation that the evidence was about, or None if it was taken back.
    process: Option<(u64, u64)>,
}

struct State<C: RaftTypeConfig> {
    /// The vote of the latest leader whose requests were passed to Raft, which may not have them yet.
    heard: Option<VoteOf<C>>,
    loss: Option<Loss<C>>,
}

impl<C: RaftTypeConfig> State<C> {
    fn lost_vote(&self) -> Option<&VoteOf<C>> {
        self.loss.as_ref().filter(|loss| loss.process.is_some()).map(|loss| &loss.vote)
    }

    fn has_heard_later_than(&self, vote: &VoteOf<C>) -> bool {
        self.heard.as_ref().is_some_and(|heard| precedes(vote, heard))
    }
}

/// Knows whether one Raft has lost its leader.
pub(crate) struct Voter<C: RaftTypeConfig, M: RaftStateMachine<C>> {
    raft: Arc<Raft<C, M>>,
    group: u64,
    sender: Sender,
    /// The lock is fair, so appends and evidence take effect in the order of their first polls. It is held
    /// until Raft has a vote or a campaign that ignores the lease, so that no append can come between.
    state: Mutex<State<C>>,
}

impl<C: RaftTypeConfig, M: RaftStateMachine<C>> Voter<C, M> {
    pub(crate) fn new(raft: Arc<Raft<C, M>>, group: u64, sender: Sender) -> Self {
        Voter { raft, group, sender, state: Mutex::new(State { heard: None, loss: None }) }
    }

    /// Records that the leader with this vote lives.
    pub(crate) async fn hear(&self, leader: VoteOf<C>) {
        self.set_leader(&mut *self.state.lock().await, leader);
    }

    /// Records that the leader with this vote lives, and runs `append`, which passes its request to Raft.
    pub(crate) async fn follow<F: Future>(&self, leader: VoteOf<C>, append: F) -> F::Output {
        let mut state = self.state.lock().await;
        self.set_leader(&mut state, leader);
        // The first poll puts the append into Raft's channel. The lock must not wait for the disk.
        let mut append = pin!(maybe_done(append));
        unconstrained(append.as_mut()).now_or_never();
        drop(state);
        append.as_mut().await;
        append.take_output().expect("the append has ended")
    }

    fn set_leader(&self, state: &mut State<C>, leader: VoteOf<C>) {
        if state.has_heard_later_than(&leader) {
            return;
        }
        if state.loss.is_some() {
            if precedes(&leader, &self.raft.server_metrics().borrow_watched().vote) {
                return; // Raft refuses this leader.
            }
            state.loss = None;
            self.sender.report_leader(self.group, node_of::<C>(&leader), term_of::<C>(&leader));
        }
        state.heard = Some(leader);
    }

    /// Reports the loss of the leader if the evidence is about it, or takes such evidence back.
    pub(crate) async fn weigh(&self, node: u64, evidence: Evidence, incarnation: u64) {
        let mut state = self.state.lock().await;
        if evidence == Evidence::Heard {
            if let Some(loss) = &mut state.loss {
                loss.process.take_if(|process| *process == (node, incarnation));
            }
            return;
        }
        if state.heard.as_ref().is_some_and(|heard| node_of::<C>(heard) != Some(node)) {
            return;
        }
        // This request follows the appends in Raft's channel, so it sees the final end of the log.
        let Ok(Some((vote, mut lost))) = self.raft.with_raft_state(leader_to_lose).await else {
            return;
        };
        if lost.leader != node || state.has_heard_later_than(&vote) {
            return;
        }
        if !self.raft.config().enable_elect {
            // No other voter should wait for the turn of this one.
            lost.last_log_term = 0;
            lost.last_log_index = 0;
        }
        state.loss = Some(Loss { vote, process: Some((node, incarnation)) });
        self.sender.report_lost_leader(&LostLeader { group: self.group, incarnation, ..lost });
    }

    /// Passes a request to Raft, which ignores the lease of its leader if that leader is lost.
    pub(crate) async fn vote(&self, request: VoteRequest<C>) -> Result<VoteResponse<C>, RaftError<C>> {
        let state = self.state.lock().await;
        if self.time_without_leader(&state).await.is_none() {
            drop(state);
            return self.raft.vote(request).await;
        }
        // The other versions of openraft have no `Voter`.
        #[cfg(feature = "alpha")]
        let request = VoteRequest { leadership_transfer: true, ..request };
        self.raft.vote(request).await
    }

    /// Starts an election if the leader of `term` is still lost.
    pub(crate) async fn campaign(&self, term: u64) {
        let state = self.state.lock().await;
        if !self.raft.config().enable_elect || state.lost_vote().map(term_of::<C>) != Some(term) {
            return;
        }
        if let Some(time) = self.time_without_leader(&state).await {
            // openraft makes no pre-vote during a lease. The reports of the majority take its place.
            let pre_vote = time > lease_of(self.raft.config());
            // An error means that Raft has ended.
            let _ = self.raft.trigger().elect(pre_vote).await;
        }
    }

    /// Returns the time since Raft has heard its leader, or None unless Raft still follows a lost leader.
    async fn time_without_leader(&self, state: &State<C>) -> Option<Duration> {
        let lost = state.lost_vote()?.clone();
        let heard = move |raft: &RaftState<C>| raft.vote_last_modified().filter(|_| *raft.vote_ref() == lost);
        let heard = self.raft.with_raft_state(heard).await.ok()??;
        Some(C::now() - heard)
    }
}

impl<C: RaftTypeConfig, M: RaftStateMachine<C>> Drop for Voter<C, M> {
    fn drop(&mut self) {
        if self.state.get_mut().loss.is_some() {
            self.sender.report_leader(self.group, None, 0);
        }
    }
}

/// Returns the vote of Raft's leader, and the report of its loss without the group and the incarnation.
/// Returns None without a leader, for a learner, and in a joint configuration.
fn leader_to_lose<C: RaftTypeConfig>(raft: &RaftState<C>) -> Option<(VoteOf<C>, LostLeader)> {
    let vote = raft.vote_ref();
    let [voters] = &raft.membership_state.effective().membership().get_joint_config()[..] else {
        return None;
    };
    if !vote.is_committed() || !raft.server_state.is_follower() {
        return None;
    }
    let term = term_of::<C>(vote);
    let last = raft.log_ids.last()?;
    // A log id has no generic way to its term, so all earlier terms count as equal in the order of candidates.
    let is_current = *last.committed_leader_id() == vote.leader_id().to_committed();
    let lost = LostLeader {
        leader: node_of::<C>(vote)?,
        term,
        last_log_term: if is_current { term } else { 0 },
        last_log_index: last.index() + 1,
        voters: voters.iter().map(convert).collect::<Option<_>>()?,
        ..Default::default()
    };
    Some((vote.clone(), lost))
}

fn node_of<C: RaftTypeConfig>(vote: &VoteOf<C>) -> Option<u64> {
    convert(vote.leader_id().node_id())
}

fn precedes<V: RaftVote>(earlier: &V, later: &V) -> bool {
    RaftVote::partial_cmp(earlier, later) == Some(Ordering::Less)
}

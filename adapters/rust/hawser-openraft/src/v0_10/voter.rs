//! Lets one Raft take part in fast elections (docs/elections.md).
//!
//! A follower of openraft refuses votes during the lease of its leader. `handle_transfer_leader` would end
//! that lease, but for the rest of the term, in which the leader can return, even after a restart. The lease
//! therefore stays, and is waived for single requests while the leader is lost.

use super::settings::lease_of;
use crate::promise::Promise;
use crate::version::{node_of, term_of};
use futures::future::{maybe_done, FutureExt};
use hawser::{LeaderLoss, Sender, VoterState};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::RaftError;
use openraft::raft::{VoteRequest, VoteResponse};
use openraft::type_config::{alias::VoteOf, TypeConfigExt};
use openraft::vote::{RaftLeaderId, RaftVote};
use openraft::{storage::RaftStateMachine, Membership, Raft, RaftState, RaftTypeConfig};
use std::any::Any;
use std::cmp::Ordering;
use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::task::unconstrained;

#[derive(Clone, Copy, PartialEq)]
enum Standing {
    /// The node watches the leader.
    Watched,
    /// The next request of the leader must be reported to the node.
    Unreported,
    /// The node has confirmed that the leader is lost.
    Forgotten,
}

/// The latest leader whose requests were passed to Raft, which may not have them yet.
struct Leader<C: RaftTypeConfig> {
    vote: VoteOf<C>,
    standing: Standing,
}

/// Knows whether one Raft has lost its leader.
pub(crate) struct Voter<C: RaftTypeConfig, M: RaftStateMachine<C>> {
    raft: Arc<Raft<C, M>>,
    group: u64,
    sender: Sender,
    promise: Arc<Promise>,
    /// The lock is fair, so appends and losses take effect in the order of their first polls. It is held
    /// until Raft has a vote or a campaign that ignores the lease, so that no append can come between.
    leader: Mutex<Option<Leader<C>>>,
}

impl<C: RaftTypeConfig, M: RaftStateMachine<C>> Voter<C, M> {
    pub(crate) fn new(raft: Arc<Raft<C, M>>, group: u64, sender: Sender, promise: Arc<Promise>) -> Self {
        Voter { raft, group, sender, promise, leader: Mutex::new(None) }
    }

    /// Records that the leader with this vote lives.
    pub(crate) async fn hear(&self, vote: VoteOf<C>) {
        self.set_leader(&mut *self.leader.lock().await, vote);
    }

    /// Records that the leader with this vote lives, and runs `append`, which passes its request to Raft.
    pub(crate) async fn follow<F: Future>(&self, vote: VoteOf<C>, append: F) -> F::Output {
        let mut leader = self.leader.lock().await;
        self.set_leader(&mut leader, vote);
        // The first poll puts the append into Raft's channel. The lock must not wait for the disk.
        let mut append = pin!(maybe_done(append));
        unconstrained(append.as_mut()).now_or_never();
        drop(leader);
        append.as_mut().await;
        append.take_output().expect("the append has ended")
    }

    fn set_leader(&self, leader: &mut Option<Leader<C>>, vote: VoteOf<C>) {
        let is_no_news = |known: &Leader<C>| {
            (known.vote == vote && known.standing == Standing::Watched) || precedes(&vote, &known.vote)
        };
        // Raft refuses a leader that precedes its vote.
        if leader.as_ref().is_some_and(is_no_news)
            || precedes(&vote, &self.raft.server_metrics().borrow_watched().vote)
        {
            return;
        }
        self.sender.report_leader(self.group, node_of::<C>(&vote), term_of::<C>(&vote));
        *leader = Some(Leader { vote, standing: Standing::Watched });
    }

    /// Reports the leader again when it is next heard.
    pub(crate) async fn report_again(&self) {
        if let Some(leader) = self.leader.lock().await.as_mut() {
            leader.standing = Standing::Unreported;
        }
    }

    /// Forgets the leader if Raft still follows it, and the node confirms the loss.
    pub(crate) async fn lose(&self, loss: LeaderLoss) {
        let mut leader = self.leader.lock().await;
        let Some(Leader { vote, standing }) = leader.as_mut() else { return };
        if node_of::<C>(vote) != Some(loss.leader) || term_of::<C>(vote) != loss.term {
            return;
        }
        *standing = Standing::Unreported;
        let lost = vote.clone();
        // This request follows the appends in Raft's channel, so it sees the final end of the log.
        let Ok(Some(state)) = self.raft.with_raft_state(move |raft| state_under(raft, &lost)).await else {
            return;
        };
        // No other voter should wait for the turn of one that cannot campaign.
        let state = if self.raft.config().enable_elect { state } else { VoterState::default() };
        if self.sender.confirm_loss(&loss, &state) {
            *standing = Standing::Forgotten;
            self.promise.end();
        }
    }

    /// Passes a request to Raft, which ignores the lease of its leader if that leader is lost.
    pub(crate) async fn vote(&self, request: VoteRequest<C>) -> Result<VoteResponse<C>, RaftError<C>> {
        let leader = self.leader.lock().await;
        if self.time_without(&leader).await.is_none() {
            drop(leader);
            return self.raft.vote(request).await;
        }
        // Raft ignores the lease only while it still follows this leader.
        let request =
            VoteRequest { leadership_transfer_from: leader.as_ref().map(|it| it.vote.clone()), ..request };
        self.raft.vote(request).await
    }

    /// Starts an election if the leader of `term` is still lost.
    pub(crate) async fn campaign(&self, term: u64) {
        let leader = self.leader.lock().await;
        if !self.raft.config().enable_elect || leader.as_ref().map(|it| term_of::<C>(&it.vote)) != Some(term)
        {
            return;
        }
        if let Some(time) = self.time_without(&leader).await {
            // openraft makes no pre-vote during a lease. The reports of the majority take its place.
            let pre_vote = time > lease_of(self.raft.config());
            // An error means that Raft has ended.
            let _ = self.raft.trigger().elect(pre_vote).await;
        }
    }

    /// Returns the time since Raft has heard `leader`, or None unless it is forgotten and Raft still follows it.
    async fn time_without(&self, leader: &Option<Leader<C>>) -> Option<Duration> {
        let lost = leader.as_ref().filter(|leader| leader.standing == Standing::Forgotten)?.vote.clone();
        let heard = move |raft: &RaftState<C>| raft.vote_last_modified().filter(|_| *raft.vote_ref() == lost);
        let heard = self.raft.with_raft_state(heard).await.ok()??;
        Some(C::now() - heard)
    }
}

/// Returns the end of the log, or None unless Raft is a voter that follows `leader` in no joint configuration.
fn state_under<C: RaftTypeConfig>(raft: &RaftState<C>, leader: &VoteOf<C>) -> Option<VoterState> {
    // The node counts simple majorities. A program's own type of membership can have other quorums.
    let membership: &dyn Any = raft.membership_state.effective().membership();
    let is_joint = membership.downcast_ref::<Membership<C::NodeId, C::Node>>()?.get_joint_config().len() != 1;
    if is_joint || raft.vote_ref() != leader || !raft.server_state.is_follower() {
        return None;
    }
    let last = raft.log_ids.last()?;
    // A log id has no generic way to its term, so all earlier terms count as equal in the order of candidates.
    let is_current = *last.committed_leader_id() == leader.leader_id().to_committed();
    let last_log_term = if is_current { term_of::<C>(leader) } else { 0 };
    // The leader counts its lease from the sending of an append, so the time of the response does not matter.
    Some(VoterState { last_log_term, last_log_index: last.index() + 1, responded: None })
}

pub(super) fn precedes<V: RaftVote>(earlier: &V, later: &V) -> bool {
    RaftVote::partial_cmp(earlier, later) == Some(Ordering::Less)
}

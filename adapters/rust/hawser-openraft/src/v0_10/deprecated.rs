//! The functions that `start_raft` replaces. Released programs use them, so they keep working.

use super::settings;
use crate::logging::warn;
use crate::promise::Promise;
use crate::version::AnySnapshot;
use crate::{Address, Network, ServeError};
use openraft::{storage::RaftStateMachine, Raft, RaftTypeConfig};

/// # Deprecated
impl<D: AnySnapshot> Network<D> {
    /// Like [`Network::try_serve`], but leaves elections to openraft's timers, and gives the node no addresses
    /// for a follower. Logs a warning if the option `fast_election` is on.
    #[deprecated(since = "0.2.2", note = "use `start_raft`")]
    pub fn serve<C: RaftTypeConfig, M: RaftStateMachine<C, SnapshotData = D>>(&self, raft: Raft<C, M>) {
        if self.elects_fast() {
            warn(&format!("group {} has no fast elections; create its Raft with start_raft", self.group));
        }
        self.add_raft(raft, |_| None, Promise::default(), false);
    }

    /// Passes the requests of other nodes to `raft`. Has no effect while the group has another Raft.
    ///
    /// Unlike [`Network::start_raft`], this function sets nothing in the `Config`, and lets a restarted voter vote
    /// at once. If you use `ReadPolicy::LeaseRead`, wait for one lease before you create the Raft, and do not call
    /// `trigger().elect`.
    ///
    /// With the feature `alpha`, set `enable_leader_restore` to `Some(false)`. Otherwise, the servers can store
    /// different data after a power loss, and this function logs a warning.
    ///
    /// # Errors
    ///
    /// Fails if the option `fast_election` is on, and the settings of `raft` contradict it. Shut `raft` down then.
    #[deprecated(
        since = "0.2.2",
        note = "use `start_raft`, which also keeps the lease when a voter restarts"
    )]
    pub fn try_serve<C, M>(&self, raft: Raft<C, M>) -> Result<(), ServeError>
    where
        C: RaftTypeConfig<NodeId = u64, Node: Address>,
        M: RaftStateMachine<C, SnapshotData = D>,
    {
        if self.elects_fast() {
            settings::check(self.node(), raft.config())?;
        }
        self.add_raft(raft, Address::address, Promise::default(), self.elects_fast());
        Ok(())
    }
}

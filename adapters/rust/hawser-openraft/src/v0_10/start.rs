//! Creates a Raft of openraft 0.10, and its clients.

use super::replica::RaftReplica;
use super::settings::{self, lease_of};
use crate::endpoint::Endpoint;
use crate::promise::Promise;
use crate::version::AnySnapshot;
use crate::{Address, Client, Network, ServeError};
use openraft::storage::{RaftLogReader, RaftLogStorage, RaftStateMachine};
use openraft::{AnyError, Config, Raft, RaftNetworkFactory, RaftTypeConfig};

impl<D: AnySnapshot> Network<D> {
    /// Creates the Raft of this group, with the id of the node, and passes the requests of other nodes to it.
    ///
    /// If the Raft was a follower or a candidate before, it takes part in no election for one lease, which is
    /// `election_timeout_max`. That keeps `ReadPolicy::LeaseRead` safe when a voter restarts. For the same reason,
    /// `trigger().elect` wins no election within a lease. If your type of node has no address, call
    /// [`hawser::Node::set_peer`] for all members.
    ///
    /// A follower also stays out of elections for one lease after an append or a snapshot, unless its leader is
    /// lost or transfers the leadership. This rule applies with or without `fast_election`. If there is no leader
    /// and you have turned off openraft's election timer, repeat `trigger().elect` until there is one.
    ///
    /// With the option `fast_election`, the Raft takes part in fast elections:
    ///
    /// - `enable_pre_vote` must be on, because a single voter must not start a term. `enable_leader_restore` must be
    ///   off, because a restarted leader that tries to lead again can make the election fail. This function sets
    ///   both if `config` leaves them open.
    /// - If `config` has `enable_elect: false`, the Raft only votes. The network does not see changes through
    ///   `runtime_config`. Joint configurations, and types of membership of your own, are left to openraft's timers.
    /// - Those timers wait for the lease and an election timeout, which is 450 to 600 ms by default. They
    ///   thus notice a silent leader before `peer_suspect_ms` has passed. With election timeouts of 400 to 500 ms,
    ///   the option also helps when the leader falls silent.
    /// - A new leader finds the end of each follower's log by a binary search, so its first commit takes more
    ///   round trips with a longer log.
    ///
    /// # Errors
    ///
    /// Fails if `config` contradicts the option, if the group has a Raft, or if the store fails.
    pub async fn start_raft<C, M>(
        &self,
        mut config: Config,
        mut log: impl RaftLogStorage<C>,
        state_machine: M,
    ) -> Result<Raft<C, M>, ServeError>
    where
        C: RaftTypeConfig<NodeId = u64, Node: Address>,
        M: RaftStateMachine<C, SnapshotData = D>,
    {
        if self.elects_fast() {
            settings::complete(self.node(), &mut config)?;
        }
        if self.is_served() {
            return Err(ServeError::GroupInUse(self.group));
        }
        let stored = log.get_log_reader().await.read_vote().await;
        let stored = stored.map_err(|error| ServeError::Raft(AnyError::new(&error)))?;
        let promise = Promise::new::<C>(self.id, stored, lease_of(&config));
        let raft = Raft::build(self.id, config.into(), self.clone(), log, state_machine).await;
        let raft = raft.map_err(|error| ServeError::Raft(AnyError::new(&error)))?;
        let mut replica = RaftReplica::new(raft.clone(), promise);
        if self.elects_fast() {
            replica.add_voter(self.group, self.node().sender());
        }
        if !self.add_server(replica, |replica, members| replica.watch(members, Address::address)) {
            return Err(ServeError::GroupInUse(self.group));
        }
        raft.run();
        Ok(raft)
    }
}

impl<C: RaftTypeConfig<NodeId = u64, Node: Address>, D: AnySnapshot> RaftNetworkFactory<C> for Network<D> {
    type Network = Client<C, D>;

    async fn new_client(&mut self, target: u64, node: &C::Node) -> Client<C, D> {
        self.client(target, node)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &C::Node) -> Client<C, D> {
        let mut client = self.client(target, node);
        client.appends = Endpoint::Heartbeat;
        client
    }
}

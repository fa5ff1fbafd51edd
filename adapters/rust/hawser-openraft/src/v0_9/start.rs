//! Creates a Raft of openraft 0.9, and its clients.

use super::replica::RaftReplica;
use crate::version::AnySnapshot;
use crate::{Address, Client, Network, ServeError};
use openraft::storage::{RaftLogStorage, RaftStateMachine};
use openraft::{AnyError, Config, Raft, RaftNetworkFactory, RaftTypeConfig};

impl<D: AnySnapshot> Network<D> {
    /// Creates the Raft of this group, with the id of the node, and passes the requests of other nodes to it.
    /// If your type of node has no address, call [`hawser::Node::set_peer`] for all members.
    ///
    /// # Errors
    ///
    /// Fails if the node has the option `fast_election`, if the group has a Raft, or if the store fails.
    pub async fn start_raft<C>(
        &self,
        config: Config,
        log: impl RaftLogStorage<C>,
        state_machine: impl RaftStateMachine<C>,
    ) -> Result<Raft<C>, ServeError>
    where
        C: RaftTypeConfig<NodeId = u64, Node: Address, SnapshotData = D>,
    {
        if self.elects_fast() {
            return Err(ServeError::UnsupportedVersion);
        }
        if self.is_served() {
            return Err(ServeError::GroupInUse(self.group));
        }
        let raft = Raft::new(self.id, config.into(), self.clone(), log, state_machine).await;
        let raft = raft.map_err(|error| ServeError::Raft(AnyError::new(&error)))?;
        let replica = RaftReplica::new(raft.clone());
        if !self.add_server(replica, |replica, members| replica.watch(members, Address::address)) {
            return Err(ServeError::GroupInUse(self.group));
        }
        Ok(raft)
    }
}

impl<C, D: AnySnapshot> RaftNetworkFactory<C> for Network<D>
where
    C: RaftTypeConfig<NodeId = u64, Node: Address, SnapshotData = D>,
{
    type Network = Client<C, D>;

    async fn new_client(&mut self, target: u64, node: &C::Node) -> Client<C, D> {
        self.client(target, node)
    }
}

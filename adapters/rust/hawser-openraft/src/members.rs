//! Passes the membership of one Raft to its node, which keeps the voters connected and judges the cluster.

use crate::encoding::convert;
use crate::logging::warn;
use crate::peer::{AddressUse, Peers};
use crate::version::{nodes_of, StoredMembershipOf};
use hawser::{Member, Sender};
use openraft::RaftTypeConfig;
use std::sync::{Arc, Mutex, Weak};

/// Returns the address of a node of openraft.
pub(crate) type AddressOf<C> = fn(&<C as RaftTypeConfig>::Node) -> Option<&str>;

/// The members of one group, as its node knows them.
pub(crate) struct Members {
    group: u64,
    sender: Sender,
    /// Weak, because the peers would keep the node running after the last network is dropped.
    peers: Weak<Peers>,
    /// None after [`Members::close`].
    addresses: Mutex<Option<Vec<AddressUse>>>,
}

impl Members {
    pub(crate) fn new(group: u64, sender: Sender, peers: Weak<Peers>) -> Arc<Self> {
        Arc::new(Members { group, sender, peers, addresses: Mutex::new(Some(Vec::new())) })
    }

    /// Passes on the change from the membership `old` to `new`. Returns true if it removes the node `own_id`.
    pub(crate) fn change<C: RaftTypeConfig>(
        &self,
        own_id: &C::NodeId,
        old: &StoredMembershipOf<C>,
        new: &StoredMembershipOf<C>,
        address_of: AddressOf<C>,
    ) -> bool {
        let [belonged, belongs] = [old, new].map(|each| nodes_of::<C>(each).any(|(id, _)| id == *own_id));
        let members = nodes_of::<C>(new).filter_map(|(id, node)| {
            let votes = new.voter_ids().any(|voter| voter == id);
            Some((Member { node: convert(&id)?, votes, name: String::new() }, address_of(node)))
        });
        if belongs || belonged {
            self.set(convert(own_id), members.filter(|_| belongs).collect());
        }
        belonged && !belongs
    }

    /// Sets the members, and the addresses of those with which this node has a stream: two learners have none.
    fn set(&self, own_id: Option<u64>, members: Vec<(Member, Option<&str>)>) {
        let mut addresses = self.addresses.lock().unwrap();
        let (Some(addresses), Some(peers)) = (addresses.as_mut(), self.peers.upgrade()) else { return };
        let votes = members.iter().any(|(member, _)| member.votes && Some(member.node) == own_id);
        let own_address =
            members.iter().find(|(member, _)| Some(member.node) == own_id).and_then(|own| own.1);
        if let Some(text) = own_address.and_then(|address| peers.port_warning(address)) {
            warn(&text);
        }
        let linked =
            members.iter().filter(|(member, _)| Some(member.node) != own_id && (votes || member.votes));
        for (member, _) in linked.clone() {
            self.sender.__set_can_dial(member.node, own_address.is_some_and(|address| !address.is_empty()));
        }
        *addresses = linked
            .filter_map(|(member, address)| AddressUse::new(&peers.get(member.node), (*address)?))
            .collect();
        let members = Vec::from_iter(members.into_iter().map(|(member, _)| member));
        if let Err(error) = self.sender.set_members(self.group, &members) {
            warn(&format!("the members of group {} are not set: {error}", self.group));
        }
    }

    /// Removes the members for good, so that another Raft can take the group.
    pub(crate) fn close(&self) {
        let mut addresses = self.addresses.lock().unwrap_or_else(|poisoned| poisoned.into_inner());
        if addresses.take().is_some() {
            // An error means that the node has stopped.
            let _ = self.sender.set_members(self.group, &[]);
        }
    }
}

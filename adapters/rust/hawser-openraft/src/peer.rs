//! What the Rafts of a node share for each other node.

use crate::addresses::Addresses;
use crate::backlog::Backlogs;
use crate::transfer::Transfers;
use crate::window::Window;
use hawser::{Node, Options};
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};

/// Another node. It exists as long as a client or a membership uses it.
pub(crate) struct Peer {
    pub(crate) id: u64,
    pub(crate) node: Node,
    pub(crate) addresses: Addresses,
    pub(crate) window: Arc<Window>,
    pub(crate) backlogs: Backlogs,
    pub(crate) snapshots: Transfers,
}

impl Peer {
    /// Returns the size of the largest request that fits into a call, with room for its endpoint and its group.
    pub(crate) fn call_bytes_max(&self) -> usize {
        const ADDRESS_BYTES: usize = 64;
        self.node.sender().payload_bytes_max(self.id, 1).unwrap_or(0).saturating_sub(ADDRESS_BYTES)
    }
}

/// Keeps an address among those of a peer.
pub(crate) struct AddressUse {
    peer: Arc<Peer>,
    address: String,
}

impl AddressUse {
    /// Passes the address of a member to the node. Returns None if the address is wrong.
    pub(crate) fn new(peer: &Arc<Peer>, address: &str) -> Option<Self> {
        peer.addresses.add(address).then(|| AddressUse { peer: peer.clone(), address: address.into() })
    }
}

impl Drop for AddressUse {
    fn drop(&mut self) {
        self.peer.addresses.remove(&self.address);
    }
}

pub(crate) struct Peers {
    node: Node,
    has_dialer: bool,
    /// True if the program has not said where the node listens, until that is reported.
    lacks_port: AtomicBool,
    by_id: Mutex<HashMap<u64, Weak<Peer>>>,
}

impl Peers {
    pub(crate) fn new(node: Node, options: &Options) -> Self {
        let has_dialer = options.has_dialer();
        let lacks_port = AtomicBool::new(!has_dialer && options.get("listen_address").is_none());
        Peers { node, has_dialer, lacks_port, by_id: Mutex::default() }
    }

    /// Returns a warning, once, if the peers dial `own_address` while the node has a port that the kernel chose.
    pub(crate) fn port_warning(&self, own_address: &str) -> Option<String> {
        let actual = self.node.address();
        let differs = !own_address.is_empty() && own_address != actual;
        (differs && self.lacks_port.swap(false, Ordering::Relaxed)).then(|| {
            format!(
                "this node is {own_address} in the membership, but listens on {actual}; set listen_address"
            )
        })
    }

    pub(crate) fn get(&self, id: u64) -> Arc<Peer> {
        let mut by_id = self.by_id.lock().unwrap();
        if let Some(peer) = by_id.get(&id).and_then(Weak::upgrade) {
            return peer;
        }
        by_id.retain(|_, peer| peer.strong_count() > 0);
        let peer = Arc::new(Peer {
            id,
            node: self.node.clone(),
            addresses: Addresses::new(self.node.clone(), id, self.has_dialer),
            window: Arc::new(Window::new(self.node.memory_bytes_max())),
            backlogs: Backlogs::default(),
            snapshots: Transfers::default(),
        });
        by_id.insert(id, Arc::downgrade(&peer));
        peer
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::logging::DefaultHandler;

    #[tokio::test]
    async fn member_without_listen_address_is_warned_once() {
        let peers = |options| Peers::new(Node::new(&options, DefaultHandler).unwrap(), &options);
        let unset = peers(Options::new(1, "test"));
        assert_eq!(unset.port_warning(&unset.node.address()), None);
        assert!(unset.port_warning("first:7001").unwrap().contains("set listen_address"));
        assert_eq!(unset.port_warning("first:7001"), None);
        let chosen = peers(Options::new(1, "test").listen_address("127.0.0.1:0"));
        assert_eq!(chosen.port_warning("first:7001"), None);
    }
}

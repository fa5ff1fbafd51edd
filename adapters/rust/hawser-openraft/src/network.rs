//! The network that a program gives to openraft.

use crate::client::Client;
use crate::endpoint::Endpoint;
use crate::inbox::Inboxes;
use crate::limits::QueueLimits;
use crate::logging::{warn, DefaultHandler};
use crate::members::Members;
use crate::peer::{AddressUse, Peers};
use crate::replica::Replica;
use crate::router::{Router, Shared};
use crate::server::{Membership, Server};
use crate::task::Task;
use crate::version::AnySnapshot;
use crate::Address;
use futures::future::join_all;
use hawser::{Error, Handler, Node, Options, Sender};
use std::collections::hash_map::Entry;
use std::collections::HashSet;
use std::marker::PhantomData;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// The options that differ from Hawser's defaults, unless the program sets them.
const DEFAULTS: [(&str, &str); 3] = [
    // openraft does not report that it has stopped using a node.
    ("peer_idle_ms", "5000"),
    ("merge_runs", "true"),
    // Each group whose follower is stalled keeps two heartbeats open.
    ("calls_max", "65536"),
];

/// The network of one Raft, whose snapshots have the type `D`. Clones are the same network.
///
/// Entries travel as MsgApp, so the codec and compression apply to them, and the status shows how far each
/// follower is behind. Heartbeats and votes overtake them: they wait about 1 ms on a full link, and up to about
/// 20 ms on a slow or long one. openraft 0.9 responds to a heartbeat only after its log has stored the
/// entries that it got before. To keep `ReadIndex` and lease reads safe, the network can delay
/// the last write of a burst by one round trip.
///
/// A connected follower has at least 10 minutes to store entries or to install a snapshot, and for an entry above
/// 32 MiB also the time that a link of 1 Mbit/s needs. Its requests fail when
/// it has been silent for `peer_silent_ms`. A snapshot fails after a minute without progress.
/// A follower that lacks entries of the leader's snapshot has only 3 to 4 s, or twice the time that it has last
/// needed, before openraft gets an error and can purge its log. It gets nothing more until it has responded.
///
/// Each voter stays connected with all members. Former members become idle, because the default of `peer_idle_ms`
/// is 5000 here. Peers for which the program calls [`Node::set_peer`] stay.
///
/// [`Network::shutdown`] ends the Rafts and the node. The node also ends after the program has shut down all its Rafts,
/// and dropped all its networks.
///
/// # Memory
///
/// A leader sends a node up to 32 MiB of appends without a response, or an eighth of `memory_bytes_max`, for all
/// groups together. Beyond that, each group can have about 16 KiB or one entry open. A follower refuses appends
/// when those that wait for the log of their group have its share of `memory_bytes_max` ([`Sender::charge`]).
/// In addition, the leader keeps the last append that it has read from each log, which openraft's
/// `max_payload_entries` and your `limited_get_log_entries` limit, and the follower keeps the last heartbeat of
/// each group.
///
/// # Binary data
///
/// serde writes a `Vec<u8>` as an array of numbers, which makes random data half as large again, and is much slower
/// to encode and decode than `bytes::Bytes`. Each type reads the other's MessagePack, so you can change one server
/// after the other, except inside a flattened field, or an untagged or internally tagged enum. The data of a snapshot
/// is not encoded.
///
/// # Limits
///
/// - An encoded entry must fit the `message_bytes_max` of both nodes, which is almost 2 GiB by default. Otherwise,
///   the node logs its size, and replication stops before the entry. Snapshots can have any size.
/// - While an entry travels, the appends of all groups to that node wait behind it.
/// - Dropping the last handle of a Raft does not end it, because openraft has no weak handle for the network.
///   Call `Network::shutdown`, or `Raft::shutdown` before you drop the network.
///
/// # openraft 0.9
///
/// This version sends one append at a time, and waits for the response only for `heartbeat_interval`. If an append
/// takes longer, openraft logs an error, but the append continues and is not sent again. Meanwhile, the network
/// sends heartbeats. A snapshot is sent from its beginning, and received in what your `begin_receiving_snapshot`
/// returns. It must implement `AsyncRead`, `AsyncWrite` and `AsyncSeek`.
pub struct Network<D> {
    pub(crate) id: u64,
    node: Node,
    shared: Arc<Shared>,
    peers: Arc<Peers>,
    serving: Arc<Serving>,
    /// The groups whose Raft has made a client, and is not known to have ended. None without `fast_election`.
    may_lead: Option<Arc<Mutex<HashSet<u64>>>>,
    pub(crate) group: u64,
    snapshots: PhantomData<fn(D)>,
}

/// Forgets the Rafts of a node when its last network is dropped, because they could keep the node running. Each
/// Raft has a network until it ends, so none of them runs then.
struct Serving(Arc<Shared>);

impl Drop for Serving {
    fn drop(&mut self) {
        let servers = self.0.servers.lock().map(|mut servers| std::mem::take(&mut *servers)).ok();
        drop(servers); // After the lock is released.
    }
}

impl<D> Clone for Network<D> {
    fn clone(&self) -> Self {
        self.group(self.group)
    }
}

impl<D> Network<D> {
    /// Returns the network of another Raft on the same node. All Rafts share the connections. A Raft
    /// reaches those of the same group on the other nodes. A new network belongs to group 0.
    ///
    /// Groups can have different types. To delete a Raft, shut it down, and then call
    /// [`Network::stop_serving`].
    ///
    /// The groups do not wait for each other. If a node has moved, and some groups still have its old address,
    /// the network dials all addresses that are in use. It sends a node 4 snapshots at a time; one that has not
    /// moved for 2 s lets the next one begin, up to 64. If snapshots slow down the appends to that node, they pause
    /// for up to three quarters of the time. openraft opens each snapshot before it waits, so prefer files to
    /// snapshots in memory.
    pub fn group<E>(&self, group: u64) -> Network<E> {
        Network {
            id: self.id,
            node: self.node.clone(),
            shared: self.shared.clone(),
            peers: self.peers.clone(),
            serving: self.serving.clone(),
            may_lead: self.may_lead.clone(),
            group,
            snapshots: PhantomData,
        }
    }
}

impl<D: AnySnapshot> Network<D> {
    /// Creates a node, which starts to listen. Requests fail until [`Network::start_raft`] is called.
    ///
    /// Without a dialer and the option `listen_address`, the node listens at a random port of loopback, and logs a
    /// warning if the membership has an address for it.
    ///
    /// With [`Options::dialer`], the program dials all addresses in the membership. Pass the connections that it
    /// accepts to [`Node::accept_from`] or [`Node::accept`] of [`Network::node`]. A member can make requests only
    /// after such a connection.
    ///
    /// If this server has dialed the link, the member must therefore dial back once, and its first requests wait
    /// for that check. A member cannot dial back if it lacks this server's address, or if its options have no
    /// dialer. This server refuses such a member if its own membership contains its own address and lists both
    /// of them, at least one as a voter. **Without such a membership, the member is served without the check,**
    /// because a program may dial in only one direction.
    ///
    /// If a refused member only lacks this server's address, it is admitted once it has received the membership.
    /// If it has no dialer, its first request fails and this server closes the link. The member must then open
    /// the next link, with Hawser's built-in dialing.
    ///
    /// An address that you pass to [`Node::set_peer`] needs the prefix `app://`, or Hawser dials it without your
    /// dialer. If the addresses in the membership belong to a server that cannot share its port, such as one for
    /// gRPC, open a second listener, and let the dialer add a fixed number to the port.
    pub fn new(options: Options) -> Result<Self, Error> {
        Self::with_handler(options.set("endpoints", "").set("joining_endpoints", ""), DefaultHandler)
    }

    /// Like [`Network::new`], but passes the calls to the `endpoints` and `content_endpoints` in `options`,
    /// the events and the log of the node to `handler`. Make calls with [`Network::node`]. Only peers may call
    /// these endpoints, unless you list them in `joining_endpoints`. The members of a voter's groups are its peers,
    /// and the voters are the peers of a learner. A member loses these endpoints with the last group that it shares
    /// with this node, unless you have called [`Node::set_peer`] for it.
    ///
    /// The names `append`, `heartbeat`, `vote`, `prevote`, `transfer` and `install`, names that begin with
    /// `openraft.` or `hawser.`, and messages of the kinds MsgApp and MsgAppResp belong to the network.
    pub fn with_handler(mut options: Options, handler: impl Handler) -> Result<Self, Error> {
        for (name, value) in DEFAULTS {
            if options.get(name).is_none() {
                options = options.set(name, value);
            }
        }
        options = add_names(options, "endpoints", Endpoint::names_without_content());
        if options.has_dialer() {
            for option in ["endpoints", "joining_endpoints"] {
                options = add_names(options, option, [Sender::__ADMISSION_ENDPOINT]);
            }
        }
        options = add_names(options, "content_endpoints", Endpoint::names_with_content());
        options = add_names(options, "joining_endpoints", Endpoint::names_for_joining());
        let joining = options.get("joining_endpoints").unwrap_or_default().split(',');
        let shared = Arc::new(Shared {
            joining_endpoints: joining.map(|name| name.trim().into()).collect(),
            servers: Default::default(),
            inboxes: Inboxes::new(),
            queue: QueueLimits::of(&options),
            sender: Default::default(),
            snapshot_directory: options.get("snapshot_directory").unwrap_or_default().into(),
        });
        let node = Node::new(&options, Router::new(shared.clone(), handler))?;
        shared.sender.get_or_init(|| node.sender());
        let may_lead = node.check_fast_election(Duration::ZERO)?.then(Arc::default);
        Ok(Network {
            // The node has accepted this option.
            id: options.get("node_id").and_then(|id| id.parse().ok()).unwrap_or_default(),
            peers: Arc::new(Peers::new(node.clone(), &options)),
            serving: Arc::new(Serving(shared.clone())),
            node,
            shared,
            may_lead,
            group: 0,
            snapshots: PhantomData,
        })
    }

    /// Returns true if the node has the option `fast_election`.
    pub(crate) fn elects_fast(&self) -> bool {
        self.may_lead.is_some()
    }

    /// Returns true if the group has a Raft.
    pub(crate) fn is_served(&self) -> bool {
        self.shared.server(self.group).is_ok()
    }

    /// Serves `raft`, and calls `watch` for the task that follows its members. Returns false if the group has
    /// another Raft.
    pub(crate) fn add_server<R: Replica>(
        &self,
        raft: R,
        watch: impl FnOnce(&R, Arc<Members>) -> Task,
    ) -> bool {
        let mut servers = self.shared.servers.lock().unwrap();
        let Entry::Vacant(place) = servers.entry(self.group) else { return false };
        let sender = self.node.sender();
        let members = Members::new(self.group, sender.clone(), Arc::downgrade(&self.peers));
        let membership = Membership { _watcher: watch(&raft, members.clone()), members };
        let directory = self.shared.snapshot_directory.clone();
        place.insert(Arc::new(Server::new(raft, self.group, sender, directory, membership)));
        true
    }

    /// Forgets the Raft of this group. Requests to it fail until [`Network::start_raft`] is called again.
    pub fn stop_serving(&self) {
        let server = self.shared.servers.lock().unwrap().remove(&self.group);
        // The server is dropped after the lock is released. Open requests can keep it for longer.
        let has_ended =
            server.inspect(|server| server.leave()).is_some_and(|server| server.raft().has_ended());
        if let Some(may_lead) = self.may_lead.as_ref().filter(|_| has_ended) {
            may_lead.lock().unwrap().remove(&self.group);
        }
    }

    /// Stops the Rafts of all groups and the node. Leaders hand over their leadership first. The handover
    /// and [`Node::shutdown`] each take at most `patience`. Create no further Raft on this node.
    ///
    /// The successor of a leader is the connected voter with the longest log. The handover waits for it at most
    /// for `election_timeout_max`. openraft 0.9 has no handover.
    ///
    /// With `fast_election`, the node [resigns](Node::resign), unless a Raft that is not served may lead.
    pub async fn shutdown(&self, patience: Duration) {
        let servers = self.shared.all_servers();
        let results =
            join_all(servers.values().map(|server| server.raft().shutdown(&self.node, patience))).await;
        for (group, error) in
            servers.keys().zip(results).filter_map(|(group, result)| Some((group, result.err()?)))
        {
            warn(&format!("the Raft of group {group} has not shut down: {error}"));
        }
        if let Some(may_lead) = &self.may_lead {
            let has_ended = |group: &u64| servers.get(group).is_some_and(|server| server.raft().has_ended());
            if may_lead.lock().unwrap().iter().all(has_ended) {
                self.node.resign();
            }
        }
        self.node.shutdown(patience).await;
    }

    /// Returns the node, for example to make calls or to shut it down.
    pub fn node(&self) -> &Node {
        &self.node
    }

    pub(crate) fn client<C>(&self, target: u64, node: &impl Address) -> Client<C, D> {
        let peer = self.peers.get(target);
        if let Some(may_lead) = &self.may_lead {
            may_lead.lock().unwrap().insert(self.group);
        }
        Client {
            _address: node.address().and_then(|address| AddressUse::new(&peer, address)),
            #[cfg(not(feature = "v0_9"))]
            stalls: Arc::new(crate::stalls::Stalls::new(peer.clone(), self.group)),
            #[cfg(not(feature = "v0_9"))]
            appends: Endpoint::Append,
            #[cfg(feature = "v0_9")]
            replication: Mutex::new(crate::replication::Replication::new(peer.clone())),
            peer,
            shared: self.shared.clone(),
            group: self.group,
            types: PhantomData,
        }
    }
}

/// Adds names to an option that is a list.
fn add_names(options: Options, option: &str, names: impl IntoIterator<Item = &'static str>) -> Options {
    let mut list = Vec::from_iter(options.get(option).filter(|list| !list.is_empty()));
    for name in names {
        list.push(name);
    }
    let list = list.join(",");
    options.set(option, &list)
}

//! A member of a cluster, and its peers.

use crate::event_loop::EventLoop;
use crate::node_core::{Core, Stops};
use crate::record::terminated;
use crate::{ffi, Certificates, Connection, Error, ErrorKind, Handler, Message, Options, Refusal, Sender};
use std::ffi::{CStr, CString};
use std::fmt;
use std::sync::atomic::Ordering;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// A member of a cluster. Clones are the same node, which stops when the last one is dropped. Closing the
/// connections takes about 200 ms if a peer does not respond, so inside a runtime another thread does it. A new
/// node can have the port at once; for any other use of the port, wait for [`Node::shutdown`].
///
/// The node also stops when its runtime ends or its handler panics. Open calls and snapshots then end with
/// [`crate::Status::Unavailable`] and later ones with [`crate::Status::NotSent`], both with the reason.
#[derive(Clone)]
pub struct Node {
    pub(crate) core: Arc<Core>,
    _stops: Arc<Stops>,
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_struct("Node").field("address", &self.address()).finish_non_exhaustive()
    }
}

impl Node {
    /// Creates a node, which starts to listen and to connect. Must be called inside a tokio runtime
    /// with I/O.
    pub fn new(options: &Options, handler: impl Handler) -> Result<Self, Error> {
        let (ends, ended) = watch::channel(false);
        let core = Arc::new(Core::new(options, ended)?);
        let event_loop = EventLoop::new(core.clone(), handler, ends);
        tokio::spawn(event_loop.map_err(|error| Error::new(ErrorKind::System, error))?.run());
        Ok(Node { core: core.clone(), _stops: Arc::new(Stops { core }) })
    }

    /// Returns the address at which the node listens, with the port that the kernel has chosen if
    /// `listen_address` has port 0. Returns `none` if the node has no port.
    #[must_use]
    pub fn address(&self) -> String {
        // SAFETY: the text exists as long as the node.
        let text = unsafe { CStr::from_ptr(ffi::hawser_listen_address(self.core.pointer())) };
        text.to_string_lossy().into_owned()
    }

    /// Makes a node a peer, or changes its addresses: `host:port`, or `app://...` for
    /// [`Options::dialer`], separated by commas. Without addresses, only the peer connects.
    pub fn set_peer(&self, peer: u64, addresses: &str) -> Result<(), Error> {
        self.set_own_peer(ffi::hawser_set_peer, peer, addresses)
    }

    pub(crate) fn set_own_peer(&self, set: ffi::SetPeer, peer: u64, addresses: &str) -> Result<(), Error> {
        self.set_peer_with(set, peer, addresses)?;
        self.core.state.lock().unwrap().own_peers.insert(peer);
        Ok(())
    }

    pub(crate) fn set_peer_with(&self, set: ffi::SetPeer, peer: u64, addresses: &str) -> Result<(), Error> {
        let text =
            CString::new(addresses).map_err(|_| Error::new(ErrorKind::Peer, "an address contains a 0"))?;
        if let Some(admission) = &self.core.admission {
            admission.dialed.announce(peer, addresses);
        }
        let mut reason = [0; 512];
        // SAFETY: the buffer has this size.
        match unsafe { set(self.core.pointer(), peer, text.as_ptr(), reason.as_mut_ptr(), reason.len()) } {
            0 => {
                if let Some(admission) = &self.core.admission {
                    admission.dialed.set_addresses(peer, addresses);
                }
                Ok(())
            }
            _ => Err(Error::from_c(ErrorKind::Peer, &reason)),
        }
    }

    /// Sends a copy of a message of a group to a node, and never blocks. [`Handler::unreachable`] reports
    /// messages that were lost afterwards.
    ///
    /// A message above the `message_bytes_max` of either node is refused with [`Refusal::TooLarge`].
    pub fn try_send(&self, node: u64, group: u64, message: &Message) -> Result<(), Refusal> {
        self.core.send_copy(node, group, message)
    }

    /// Returns a sender for this node.
    #[must_use]
    pub fn sender(&self) -> Sender {
        Sender(self.core.clone())
    }

    /// Closes the connection to a peer and forgets it.
    pub fn remove_peer(&self, peer: u64) {
        // SAFETY: the node exists.
        unsafe { ffi::hawser_remove_peer(self.core.pointer(), peer) };
        self.core.state.lock().unwrap().own_peers.remove(&peer);
        if let Some(admission) = &self.core.admission {
            admission.forget(peer);
            admission.dialed.remove(peer);
        }
    }

    /// Sets the nodes that were permanently removed from the cluster. They are refused, so that they can
    /// shut down.
    pub fn set_removed(&self, nodes: &[u64]) {
        // SAFETY: the slice has this length.
        unsafe { ffi::hawser_set_removed(self.core.pointer(), nodes.as_ptr(), nodes.len()) }
    }

    /// Returns true if the node is connected with a peer.
    #[must_use]
    pub fn is_connected(&self, peer: u64) -> bool {
        self.sender().__is_connected(peer)
    }

    /// Returns the state of the node as JSON.
    #[must_use]
    pub fn describe(&self) -> String {
        self.core.describe()
    }

    /// Adds lines such as `leader, term 4` and figures such as `commit_ms=3.5` to the status of this node,
    /// which the status pages and `hawserctl cluster` show for every node. The text ends at the first 0.
    pub fn set_status(&self, lines: &str) {
        // SAFETY: the text ends with a 0.
        unsafe { ffi::hawser_set_status(self.core.pointer(), terminated(lines).as_ptr().cast()) }
    }

    /// Gives the node a connection that the program has accepted from another node. That node sends first, and
    /// begins with `PRI`, so [`tokio::net::TcpStream::peek`] tells it from HTTP/1 and most other protocols. Every
    /// client of HTTP/2 begins like that, so gRPC needs another port.
    ///
    /// The node adds no TLS, and believes the node id that the other side states. If you know who has connected,
    /// call [`Node::accept_from`] instead. A connection that this node has dialed carries the requests of the other side too.
    ///
    /// # Errors
    ///
    /// Closes the connection, and fails, if the node has stopped, if the connection has ended, or if 1024
    /// connections wait for the event loop.
    pub fn accept(&self, connection: impl Into<Connection>) -> Result<(), Error> {
        self.core.accept(connection.into(), None)
    }

    /// Like [`Node::accept`], for a connection whose other side has proven that it is the node `peer`, for example
    /// with its certificate. The node closes the connection if that side states another id.
    ///
    /// # Errors
    ///
    /// Fails like [`Node::accept`], and if `peer` is 0.
    pub fn accept_from(&self, peer: u64, connection: impl Into<Connection>) -> Result<(), Error> {
        if peer == 0 {
            return Err(Error::new(ErrorKind::Connection, "the proven id is 0"));
        }
        self.core.accept(connection.into(), Some(peer))
    }

    /// Replaces the certificates of a node that was created with [`Options::certificates`]. The node treats
    /// them like changed files: it uses them after two periods of `tls_reload_ms`, or logs why it keeps the
    /// previous ones.
    pub fn set_certificates(&self, certificates: &Certificates) -> Result<(), Error> {
        match &self.core.pem_files {
            Some(files) => files.replace(certificates),
            None => {
                Err(Error::new(ErrorKind::Options, "the node was not created with Options::certificates"))
            }
        }
    }

    /// Waits until the peers have received all messages, at most for `patience`, and closes all
    /// connections. Returns after the last call of the handler. If the future is dropped, the shutdown
    /// continues.
    ///
    /// Snapshots end at once. Open calls can use the patience, and their results arrive when it ends.
    pub async fn shutdown(&self, patience: Duration) {
        if !self.core.stopping.swap(true, Ordering::Relaxed) {
            let core = self.core.clone();
            let patience_ms = patience.as_millis().try_into().unwrap_or(u32::MAX);
            let stop = move |patience_ms| {
                // SAFETY: the node exists as long as its core.
                unsafe { ffi::hawser_stop(core.pointer(), patience_ms) }
            };
            let on_thread = stop.clone();
            // With `spawn_blocking`, the end of the runtime would wait for the patience.
            let thread = std::thread::Builder::new().name("hawser-stop".into());
            if thread.spawn(move || on_thread(patience_ms)).is_err() {
                stop(0);
            }
        }
        let _ = self.core.ended.clone().wait_for(|ended| *ended).await;
    }
}

/// Returns a node id for a name or an address. The same name has the same id at all nodes. A name ends
/// at the first 0.
#[must_use]
pub fn id_of(name: &str) -> u64 {
    // SAFETY: the text ends with a 0.
    unsafe { ffi::hawser_id_of(terminated(name).as_ptr().cast()) }
}

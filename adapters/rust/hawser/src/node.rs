use crate::call::{CallError, Status};
use crate::certificates::PemFiles;
use crate::dialer::Dialer;
use crate::event_loop::EventLoop;
use crate::message::{Entry, Message};
use crate::record::Writer;
use crate::snapshot::OpenSnapshot;
use crate::{ffi, library, Error, ErrorKind, Handler, Options, Refusal, SendError};
use std::collections::{HashMap, HashSet};
use std::ffi::{CStr, CString};
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;
use tokio::sync::{oneshot, watch};

/// The reason for which calls fail after a shutdown or a drop.
pub(crate) const STOPPED: &str = "the node has stopped";

pub(crate) type Response = Result<Vec<u8>, CallError>;

/// The nodes that were dropped, and can still have their port.
static DROPPED: Mutex<Vec<Weak<Core>>> = Mutex::new(Vec::new());

/// The part of a node that its event loop and its calls share.
pub(crate) struct Core {
    node: *mut ffi::HawserNode,
    pub(crate) state: Mutex<State>,
    /// True if a thread has begun to stop the node.
    stopping: AtomicBool,
    /// Held while a thread stops the node without patience.
    stop_lock: Mutex<()>,
    /// True if the handler has dropped unknown fields.
    pub(crate) has_dropped_fields: AtomicBool,
    pub(crate) pem_files: Option<PemFiles>,
    pub(crate) dialer: Option<Dialer>,
    /// The runtime of the event loop, which also dials and copies.
    pub(crate) runtime: tokio::runtime::Handle,
    /// Closed when the event loop has ended.
    pub(crate) ended: watch::Receiver<bool>,
}

// SAFETY: every function of the C interface can be called on any thread at any time.
unsafe impl Send for Core {}
unsafe impl Sync for Core {}
// A panic leaves neither the runtime's handle nor the receiver half changed.
impl std::panic::RefUnwindSafe for Core {}

#[derive(Default)]
pub(crate) struct State {
    last_tag: u64,
    /// The calls without a response, by tag.
    pub(crate) calls: HashMap<u64, oneshot::Sender<Response>>,
    /// The snapshots that are being sent, by the id of their transfer.
    pub(crate) snapshots: HashMap<u64, OpenSnapshot>,
    /// The entries whose addresses Hawser has, by tag.
    pub(crate) held: HashMap<u64, Vec<Entry>>,
    pub(crate) connected: HashSet<u64>,
    /// The reason for which the node has stopped.
    stopped: Option<String>,
}

impl State {
    /// Returns a number other than 0 that no other call or held message has.
    pub(crate) fn new_tag(&mut self) -> u64 {
        self.last_tag += 1;
        self.last_tag
    }

    /// Returns the error for a new call or snapshot if the node has stopped.
    pub(crate) fn check_running(&self) -> Result<(), CallError> {
        match &self.stopped {
            Some(reason) => Err(CallError::new(Status::NotSent, reason)),
            None => Ok(()),
        }
    }
}

impl Drop for Core {
    fn drop(&mut self) {
        // SAFETY: nobody uses the node any more.
        unsafe { ffi::hawser_destroy(self.node) }
    }
}

impl Core {
    /// Creates a node of the library.
    fn new(options: &Options, ended: watch::Receiver<bool>) -> Result<Self, Error> {
        let (text, pem_files) = options.open()?;
        let runtime =
            tokio::runtime::Handle::try_current().map_err(|error| Error::new(ErrorKind::System, error))?;
        let dialer = options.dialer.clone();
        let mut reason = [0; 512];
        // SAFETY: the buffer has this size.
        let create = |reason: &mut [_]| unsafe {
            ffi::hawser_create(text.as_ptr(), reason.as_mut_ptr(), reason.len())
        };
        let mut node = create(&mut reason);
        if node.is_null() && Error::of_creation(&reason).kind() == ErrorKind::Listen {
            // The program may restart a node that it has just dropped.
            let dropped = DROPPED.lock().unwrap().clone();
            dropped.iter().filter_map(Weak::upgrade).for_each(|core| core.stop());
            node = create(&mut reason);
        }
        if node.is_null() {
            return Err(Error::of_creation(&reason));
        }
        let (state, stopping, stop_lock, has_dropped_fields) = Default::default();
        Ok(Core { node, state, stopping, stop_lock, has_dropped_fields, pem_files, dialer, runtime, ended })
    }

    pub(crate) fn pointer(&self) -> *mut ffi::HawserNode {
        self.node
    }

    /// Sends a record, and returns the header that Hawser has completed.
    pub(crate) fn send<T: Copy>(&self, mut record: Writer) -> Result<T, Refusal> {
        let (first, bytes) = record.finish()?;
        // SAFETY: the record has this size.
        if unsafe { ffi::hawser_send(self.node, first.cast(), bytes) } < 0 {
            return Err(Refusal::Malformed);
        }
        record.result().map(|()| record.first())
    }

    /// Ends everything that waits for other nodes, and refuses new calls. Only the first reason counts.
    pub(crate) fn fail(&self, reason: &str) {
        let mut state = self.state.lock().unwrap();
        let reason = state.stopped.get_or_insert_with(|| reason.into()).clone();
        let calls = std::mem::take(&mut state.calls).into_values();
        let snapshots = std::mem::take(&mut state.snapshots).into_values().map(|snapshot| snapshot.ends);
        drop(state);
        for ended in calls.chain(snapshots) {
            // The peer may have executed the call.
            let _ = ended.send(Err(CallError::new(Status::Unavailable, &reason)));
        }
    }

    /// Ends all calls and snapshots with `reason`, and stops the node.
    pub(crate) fn stop_because(&self, reason: &str) {
        self.fail(reason);
        self.stop();
    }

    /// Closes the port and all connections. Returns at once during [`Node::shutdown`], which can wait
    /// for its whole patience.
    fn stop(&self) {
        let _lock = self.stop_lock.lock().unwrap();
        if !self.stopping.swap(true, Ordering::Relaxed) {
            // SAFETY: the node exists as long as its core.
            unsafe { ffi::hawser_stop(self.node, 0) }
        }
    }
}

/// A member of a cluster. Clones are the same node, which stops when the last one is dropped. Closing the
/// connections takes about 200 ms if a peer does not respond, so inside a runtime another thread does it. A new
/// node can have the port at once; for any other use of the port, wait for [`Node::shutdown`].
///
/// The node also stops when its runtime ends or its handler panics. Open calls and snapshots then end with
/// [`Status::Unavailable`] and later ones with [`Status::NotSent`], both with the reason.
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

/// Stops the node when it is dropped.
struct Stops {
    core: Arc<Core>,
}

impl Drop for Stops {
    fn drop(&mut self) {
        if self.core.stopping.load(Ordering::Relaxed) || tokio::runtime::Handle::try_current().is_err() {
            return self.core.stop();
        }
        let mut dropped = DROPPED.lock().unwrap();
        dropped.retain(|core| core.strong_count() > 0);
        dropped.push(Arc::downgrade(&self.core));
        drop(dropped);
        let core = self.core.clone();
        if std::thread::Builder::new().name("hawser-stop".into()).spawn(move || core.stop()).is_err() {
            self.core.stop();
        }
    }
}

impl Node {
    /// Creates a node, which starts to listen and to connect. Must be called inside a tokio runtime
    /// with I/O.
    pub fn new(options: &Options, handler: impl Handler) -> Result<Self, Error> {
        library::check()?;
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
        let text = unsafe { CStr::from_ptr(ffi::hawser_listen_address(self.core.node)) };
        text.to_string_lossy().into_owned()
    }

    /// Makes a node a peer, or changes its addresses: `host:port`, or `app://...` for
    /// [`Options::dialer`], separated by commas. Without addresses, only the peer connects.
    pub fn set_peer(&self, peer: u64, addresses: &str) -> Result<(), Error> {
        self.set_peer_with(ffi::hawser_set_peer, peer, addresses)
    }

    /// Like [`Node::set_peer`], for a peer that becomes idle while nothing uses it (the option
    /// `peer_idle_ms`), unless `set_peer` is called for it as well.
    pub fn set_peer_on_demand(&self, peer: u64, addresses: &str) -> Result<(), Error> {
        self.set_peer_with(ffi::hawser_set_peer_on_demand, peer, addresses)
    }

    fn set_peer_with(&self, set: ffi::SetPeer, peer: u64, addresses: &str) -> Result<(), Error> {
        let text =
            CString::new(addresses).map_err(|_| Error::new(ErrorKind::Peer, "an address contains a 0"))?;
        let mut reason = [0; 512];
        // SAFETY: the buffer has this size.
        match unsafe { set(self.core.node, peer, text.as_ptr(), reason.as_mut_ptr(), reason.len()) } {
            0 => Ok(()),
            _ => Err(Error::from_c(ErrorKind::Peer, &reason)),
        }
    }

    /// Closes the connection to a peer and forgets it.
    pub fn remove_peer(&self, peer: u64) {
        // SAFETY: the node exists.
        unsafe { ffi::hawser_remove_peer(self.core.node, peer) };
    }

    /// Sets the nodes that were permanently removed from the cluster. They are refused, so that they can
    /// shut down.
    pub fn set_removed(&self, nodes: &[u64]) {
        // SAFETY: the slice has this length.
        unsafe { ffi::hawser_set_removed(self.core.node, nodes.as_ptr(), nodes.len()) }
    }

    /// Returns true if the node is connected with a peer.
    #[must_use]
    pub fn is_connected(&self, peer: u64) -> bool {
        let state = self.core.state.lock().unwrap();
        state.stopped.is_none() && state.connected.contains(&peer)
    }

    /// Returns the state of the node as JSON.
    #[must_use]
    pub fn describe(&self) -> String {
        let mut text = vec![0u8; 16384];
        loop {
            // SAFETY: the buffer has this size.
            let used = unsafe { ffi::hawser_describe(self.core.node, text.as_mut_ptr().cast(), text.len()) };
            if used < text.len() {
                return String::from_utf8_lossy(&text[..used]).into_owned();
            }
            text.resize(used + 4096, 0);
        }
    }

    /// Adds lines such as `leader, term 4` and figures such as `commit_ms=3.5` to the status of this node,
    /// which the status pages and `hawserctl cluster` show for every node. The text ends at the first 0.
    pub fn set_status(&self, lines: &str) {
        // SAFETY: the text ends with a 0.
        unsafe { ffi::hawser_set_status(self.core.node, terminated(lines).as_ptr().cast()) }
    }

    /// Returns the option `memory_bytes_max`, or the value that applies if it is not set. An adapter that
    /// keeps received messages for its Raft needs it to limit them.
    pub fn memory_bytes_max(&self) -> u64 {
        // SAFETY: the handle stays valid as long as the core.
        unsafe { ffi::hawser_memory_bytes_max(self.core.node) }
    }

    /// Calls [`Node::try_send`], and reports a drained peer as [`SendError::Stopped`].
    #[deprecated(note = "use `try_send`, which tells a drained peer from a node that has stopped")]
    pub fn send(&self, node: u64, group: u64, message: &Message) -> Result<(), SendError> {
        Ok(self.try_send(node, group, message)?)
    }

    /// Sends a copy of a message of a group to a node, and never blocks. [`Handler::unreachable`] reports
    /// messages that were lost afterwards.
    ///
    /// A message above `message_bytes_max` is refused with [`Refusal::TooLarge`]. Above 500 MiB, the largest
    /// value of that option, it is not even copied.
    pub fn try_send(&self, node: u64, group: u64, message: &Message) -> Result<(), Refusal> {
        self.core.send_copy(node, group, message)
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

/// Returns a text for the library, which reads it up to the first 0.
pub(crate) fn terminated(text: &str) -> Vec<u8> {
    [text.as_bytes(), &[0]].concat()
}

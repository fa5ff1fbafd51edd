//! Owns a node of the library, and keeps what waits for it.

use crate::admission::Admission;
use crate::certificates::PemFiles;
use crate::connection::Dialer;
use crate::record::Writer;
use crate::status::Response;
use crate::{ffi, CallError, Error, ErrorKind, Message, Options, Refusal, Status};
use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use tokio::sync::{oneshot, watch};

/// The nodes that were dropped, and can still have their port.
static DROPPED: Mutex<Vec<Weak<Core>>> = Mutex::new(Vec::new());

/// The part of a node that its event loop and its calls share.
pub(crate) struct Core {
    node: *mut ffi::HawserNode,
    pub(crate) state: Mutex<State>,
    /// True if a thread has begun to stop the node.
    pub(crate) stopping: AtomicBool,
    /// Held while a thread stops the node without patience.
    stop_lock: Mutex<()>,
    /// The number of messages and snapshots that the defaults of the handler have refused.
    pub(crate) refusals: AtomicU64,
    pub(crate) pem_files: Option<PemFiles>,
    pub(crate) dialer: Option<Dialer>,
    /// None if the node serves all peers.
    pub(crate) admission: Option<Admission>,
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
    pub(crate) held: HashMap<u64, Held>,
    pub(crate) connected: HashSet<u64>,
    /// The peers that the program has set, unlike those of an adapter's members.
    pub(crate) own_peers: HashSet<u64>,
    /// The peers that an adapter has set, and no longer uses.
    pub(crate) former_members: HashSet<u64>,
    /// The reason for which the node has stopped.
    pub(crate) stopped: Option<String>,
}

/// Owns the data of entries whose addresses are in a record.
pub(crate) type Held = Arc<dyn Send + Sync + std::panic::RefUnwindSafe>;

/// A snapshot whose result has not arrived.
pub(crate) struct OpenSnapshot {
    /// The node and the group.
    pub(crate) to: (u64, u64),
    /// Closed if the snapshot was cancelled.
    pub(crate) ends: oneshot::Sender<Response>,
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
    pub(crate) fn new(options: &Options, ended: watch::Receiver<bool>) -> Result<Self, Error> {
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
            let error = Error::of_creation(&reason);
            return Err(if pem_files.is_some() { PemFiles::reword(&error) } else { error });
        }
        let (state, stopping, stop_lock, refusals) = Default::default();
        Ok(Core {
            node,
            state,
            stopping,
            stop_lock,
            refusals,
            pem_files,
            dialer,
            admission: Admission::of(options),
            runtime,
            ended,
        })
    }

    pub(crate) fn pointer(&self) -> *mut ffi::HawserNode {
        self.node
    }

    pub(crate) fn describe(&self) -> String {
        let mut text = vec![0u8; 16384];
        loop {
            // SAFETY: the buffer has this size.
            let used = unsafe { ffi::hawser_describe(self.node, text.as_mut_ptr().cast(), text.len()) };
            if used < text.len() {
                return String::from_utf8_lossy(&text[..used]).into_owned();
            }
            text.resize(used + 4096, 0);
        }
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

    pub(crate) fn send_copy(&self, node: u64, group: u64, message: &Message) -> Result<(), Refusal> {
        self.send::<ffi::Record>(message.write(node, group, None)?).map(drop)
    }

    /// Cancels a call or a transfer.
    pub(crate) fn cancel(&self, id: u64) {
        let record = ffi::Record { kind: ffi::CANCEL, ..Default::default() };
        let header = ffi::CallHeader { record, id, ..Default::default() };
        let _ = self.send_call(header, "", &[]);
    }

    /// Sends a call, a response or a cancellation, and returns the header that Hawser has completed.
    pub(crate) fn send_call(
        &self,
        header: ffi::CallHeader,
        endpoint: &str,
        data: &[u8],
    ) -> Result<ffi::CallHeader, Refusal> {
        self.send(Writer::call(header, endpoint, data)?)
    }

    /// Passes its result to a call, unless the call has ended.
    pub(crate) fn end_call(&self, tag: u64, response: Response) {
        let call = self.state.lock().unwrap().calls.remove(&tag);
        if let Some(call) = call {
            let _ = call.send(response);
        }
    }

    /// Passes its result to the snapshot `id`. Returns the node and the group if the snapshot has failed, and
    /// no later one has replaced it.
    pub(crate) fn end_snapshot(&self, id: u64, result: Response) -> Option<(u64, u64)> {
        let OpenSnapshot { to, ends } = self.state.lock().unwrap().snapshots.remove(&id)?;
        if result.as_ref().is_err_and(|error| error.status == Status::Superseded) {
            let _ = ends.send(result);
            return None;
        }
        let failed = result.is_err().then_some(to);
        // Programs rely on one status for all snapshots that have begun and failed.
        let unavailable = |error: CallError| {
            CallError::new(Status::Unavailable, format!("{:?}: {}", error.status, error.text))
        };
        let _ = ends.send(result.map_err(unavailable));
        failed
    }

    /// Frees the entries of a held message.
    pub(crate) fn release(&self, tag: u64) {
        let entries = self.state.lock().unwrap().held.remove(&tag);
        drop(entries); // After the lock is released.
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

    /// Closes the port and all connections. Returns at once during [`crate::Node::shutdown`], which can wait
    /// for its whole patience.
    fn stop(&self) {
        let _lock = self.stop_lock.lock().unwrap();
        if !self.stopping.swap(true, Ordering::Relaxed) {
            // SAFETY: the node exists as long as its core.
            unsafe { ffi::hawser_stop(self.node, 0) }
        }
    }
}

/// Stops the node when it is dropped.
pub(crate) struct Stops {
    pub(crate) core: Arc<Core>,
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

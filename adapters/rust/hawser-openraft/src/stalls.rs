//! Lets a leader purge its log while a follower does not respond.
//!
//! openraft purges no entry that an open stream of appends may still read. A stream therefore ends with an error
//! if its follower is silent, and lacks entries that are in a snapshot. The parts without a response become the
//! backlog of the group. Nothing more is sent until the follower has responded to them, so no copies pile up.

use crate::peer::Peer;
use crate::task::Task;
use std::future::Future;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// How long a follower that has been fast can be silent before its stream ends.
pub(crate) const SILENCE: Duration = Duration::from_secs(3);
/// The reason for which such a stream ends.
pub(crate) const STALLED: &str = "the follower has not responded to earlier entries; its disk may hang";

/// Keeps a group among the backlogs of a peer.
struct Backlog {
    peer: Arc<Peer>,
    group: u64,
    _ends: watch::Sender<()>,
}

impl Drop for Backlog {
    fn drop(&mut self) {
        self.peer.backlogs.remove(self.group);
    }
}

/// What the streams of one client know about the stalls of their follower. Dropping it ends their backlog.
pub(crate) struct Stalls {
    peer: Arc<Peer>,
    group: u64,
    /// The seconds that the follower has last needed to confirm entries.
    needed: Arc<AtomicU64>,
    task: Mutex<Option<Task>>,
}

impl Stalls {
    pub(crate) fn new(peer: Arc<Peer>, group: u64) -> Self {
        Stalls { peer, group, needed: Arc::default(), task: Mutex::default() }
    }

    /// Returns how long the follower can be silent. That follows its pace, because a stream that always ends
    /// before its first response would make no progress.
    pub(crate) fn silence_max(&self) -> Duration {
        SILENCE.max(Duration::from_secs(2 * self.needed.load(Ordering::Relaxed)))
    }

    /// Records that the follower has confirmed entries after this silence.
    pub(crate) fn confirmed(&self, silence: Duration) {
        self.needed.store(silence.as_secs(), Ordering::Relaxed);
    }

    /// Begins a backlog after `silence`. It lasts until `responses` ends, at most for `patience`.
    pub(crate) fn begin(
        &self,
        silence: Duration,
        patience: Duration,
        responses: impl Future<Output = ()> + Send + 'static,
    ) {
        let ends = self.peer.backlogs.add(self.group);
        let backlog = Backlog { peer: self.peer.clone(), group: self.group, _ends: ends };
        let (needed, began) = (self.needed.clone(), Instant::now());
        let task = Task::spawn(async move {
            let _ = tokio::time::timeout(patience, responses).await;
            needed.store((silence + began.elapsed()).as_secs(), Ordering::Relaxed);
            drop(backlog);
        });
        *self.task.lock().unwrap() = Some(task);
    }
}

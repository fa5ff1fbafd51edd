//! The groups whose follower has not responded to the appends of an ended stream: see stalls.rs.

use std::collections::HashMap;
use std::future::Future;
use std::sync::Mutex;
use tokio::sync::watch;

/// The groups that have a backlog at one node. A channel is closed when its backlog ends.
#[derive(Default)]
pub(crate) struct Backlogs(Mutex<HashMap<u64, watch::Receiver<()>>>);

impl Backlogs {
    /// Begins the backlog of a group. Call [`Backlogs::remove`] before the result is dropped, which ends it.
    pub(crate) fn add(&self, group: u64) -> watch::Sender<()> {
        let (ends, ended) = watch::channel(());
        self.0.lock().unwrap().insert(group, ended);
        ends
    }

    pub(crate) fn remove(&self, group: u64) {
        self.0.lock().unwrap().remove(&group);
    }

    /// Returns a future that ends with the backlog of a group, or None if it has none.
    pub(crate) fn end_of(&self, group: u64) -> Option<impl Future<Output = ()>> {
        let mut ends = self.0.lock().unwrap().get(&group)?.clone();
        Some(async move { ends.changed().await.unwrap_or(()) })
    }
}

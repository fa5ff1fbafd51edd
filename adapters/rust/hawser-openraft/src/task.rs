//! Ways to spawn tasks.

use futures::FutureExt;
use std::future::Future;
use tokio::task::{unconstrained, JoinHandle};

/// Ends a task when it is dropped.
pub(crate) struct Task(JoinHandle<()>);

impl Task {
    pub(crate) fn spawn(future: impl Future<Output = ()> + Send + 'static) -> Self {
        Task(tokio::spawn(future))
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Spawns a task after its first poll, so that its place in the queue of a fair lock is that of this call.
pub(crate) fn spawn_in_order(task: impl Future<Output = ()> + Send + 'static) {
    let mut task = Box::pin(task);
    if unconstrained(&mut task).now_or_never().is_none() {
        tokio::spawn(task);
    }
}

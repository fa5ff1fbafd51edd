//! Lets calls with content to one node take turns. Each one that has begun needs descriptors, a thread and
//! buffers at both nodes.

use crate::limits::PATIENCE;
use hawser::{CallError, Node};
use std::io;
use std::pin::{pin, Pin};
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{ready, Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, ReadBuf};
use tokio::sync::{Semaphore, SemaphorePermit};

/// The most calls whose content moves.
const MOVING_MAX: usize = 4;
/// The most calls, including those that wait for their source or for the follower's disk.
const OPEN_MAX: usize = 64;
/// A call whose content has not moved for this time lets another one begin.
const PAUSE: Duration = Duration::from_secs(2);
/// The time after which content that does not move fails.
const STALL: Duration = Duration::from_secs(60);

pub(crate) struct Transfers {
    open: Semaphore,
    moving: Semaphore,
}

impl Default for Transfers {
    fn default() -> Self {
        Transfers { open: Semaphore::new(OPEN_MAX), moving: Semaphore::new(MOVING_MAX) }
    }
}

impl Transfers {
    /// Waits for the turn of a call. Turns are given in the order of the requests.
    pub(crate) async fn turn(&self) -> Turn<'_> {
        let _open = self.open.acquire().await.ok();
        Turn { _open, moving: self.moving.acquire().await.ok() }
    }
}

/// The permission to make one call.
pub(crate) struct Turn<'a> {
    _open: Option<SemaphorePermit<'a>>,
    moving: Option<SemaphorePermit<'a>>,
}

impl Turn<'_> {
    /// Makes a call with content.
    pub(crate) async fn call(
        mut self,
        node: &Node,
        peer: u64,
        endpoint: &str,
        request: &[u8],
        content: impl AsyncRead + Unpin,
    ) -> Result<Vec<u8>, CallError> {
        let reads = AtomicU64::new(0);
        let mut content = Counted { content: Some(content), reads: &reads };
        let mut call = pin!(node.call_with_content(peer, endpoint, request, &mut content, STALL, PATIENCE));
        while self.moving.is_some() {
            let before = reads.load(Ordering::Relaxed);
            if let Ok(response) = tokio::time::timeout(PAUSE, &mut call).await {
                return response;
            }
            self.moving.take_if(|_| reads.load(Ordering::Relaxed) == before);
        }
        call.await
    }
}

/// Counts the reads of content, and drops it at its end, which can be long before the response.
struct Counted<'a, R> {
    content: Option<R>,
    reads: &'a AtomicU64,
}

impl<R: AsyncRead + Unpin> AsyncRead for Counted<'_, R> {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context, to: &mut ReadBuf) -> Poll<io::Result<()>> {
        let room = to.remaining();
        if let Some(content) = &mut self.content {
            ready!(Pin::new(content).poll_read(context, to))?;
        }
        self.content.take_if(|_| room > 0 && to.remaining() == room);
        self.reads.fetch_add(1, Ordering::Relaxed);
        Poll::Ready(Ok(()))
    }
}

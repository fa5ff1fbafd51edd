//! Limits the appends without a response that all groups together have sent to one node.
//!
//! Each stream may take as much as is left free, so stalled groups leave room for the others. No stream waits
//! for another one: it can always have one part open, and so its own responses wake it.

use crate::limits::LARGE_BYTES;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::Arc;

/// The largest window. A single stream gets half of it. It must be full after [`LARGE_BYTES`].
const BYTES_MAX: usize = LARGE_BYTES;
/// The window is at most this fraction of `memory_bytes_max`.
const PARTS_OF_MEMORY: u64 = 8;
/// A stream gets this fraction of a window that is full, so that small entries still travel together.
const PARTS_OF_FULL_WINDOW: usize = 2048;

pub(crate) struct Window {
    bytes: usize,
    used: AtomicUsize,
}

impl Window {
    pub(crate) fn new(memory_bytes_max: u64) -> Self {
        let bytes = usize::try_from(memory_bytes_max / PARTS_OF_MEMORY).unwrap_or(usize::MAX).min(BYTES_MAX);
        Window { bytes, used: AtomicUsize::new(0) }
    }
}

/// What one stream uses of a window. Dropping it frees that.
pub(crate) struct Share {
    window: Arc<Window>,
    used: usize,
}

impl Share {
    pub(crate) fn new(window: Arc<Window>) -> Self {
        Share { window, used: 0 }
    }

    /// Returns how much the stream may have open now.
    pub(crate) fn bytes_max(&self) -> usize {
        let free = self.window.bytes.saturating_sub(self.window.used.load(Ordering::Relaxed));
        free.max(self.window.bytes / PARTS_OF_FULL_WINDOW)
    }

    pub(crate) fn has_room(&self) -> bool {
        self.used < self.bytes_max()
    }

    pub(crate) fn add(&mut self, bytes: usize) {
        self.used += bytes;
        self.window.used.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn remove(&mut self, bytes: usize) {
        self.used -= bytes;
        self.window.used.fetch_sub(bytes, Ordering::Relaxed);
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.remove(self.used);
    }
}

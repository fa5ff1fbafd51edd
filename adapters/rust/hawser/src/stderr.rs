//! Writes log lines to stderr on a thread of its own, so that an event loop never waits for stderr.

use std::io::{self, Write};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{sync_channel, Receiver, SyncSender};
use std::sync::LazyLock;

/// The most lines that wait for stderr. Further lines are dropped.
const LINES_MAX: usize = 1000;

/// The lines of all nodes of the process.
static LINES: LazyLock<SyncSender<String>> = LazyLock::new(|| {
    let (lines, waiting) = sync_channel(LINES_MAX);
    // If the thread cannot start, the channel is closed and all lines are dropped.
    let _ = std::thread::Builder::new().name("hawser-log".into()).spawn(|| write_lines(waiting));
    lines
});

/// The number of lines that were dropped and not reported yet.
static DROPPED: AtomicU64 = AtomicU64::new(0);

/// Enqueues a line for stderr, or drops it. Never blocks.
pub(crate) fn write_line(text: &str) {
    if LINES.try_send(format!("hawser: {text}\n")).is_err() {
        DROPPED.fetch_add(1, Ordering::Relaxed);
    }
}

fn write_lines(waiting: Receiver<String>) {
    for mut line in waiting {
        let dropped = DROPPED.swap(0, Ordering::Relaxed);
        if dropped > 0 {
            line += &format!("hawser: {dropped} log lines were dropped\n");
        }
        if io::stderr().write_all(line.as_bytes()).is_err() {
            DROPPED.fetch_add(dropped + 1, Ordering::Relaxed);
        }
    }
}

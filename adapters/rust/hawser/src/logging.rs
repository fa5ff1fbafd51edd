//! Writes log lines on a thread of its own, so that an event loop never waits for a logger or for stderr.

use log::{Level, LevelFilter};
use std::io::{self, Write};
use std::panic::catch_unwind;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{sync_channel, Receiver, SyncSender};
use std::sync::LazyLock;

/// The most lines that wait for the thread. Further lines are dropped.
const LINES_MAX: usize = 1000;

/// The lines of all nodes of the process.
static LINES: LazyLock<SyncSender<(Level, String)>> = LazyLock::new(|| {
    let (lines, waiting) = sync_channel(LINES_MAX);
    // If the thread cannot start, the channel is closed and all lines are dropped.
    let _ = std::thread::Builder::new().name("hawser-log".into()).spawn(|| write_lines(waiting));
    lines
});

/// The number of lines that were dropped and not reported yet.
static DROPPED: AtomicU64 = AtomicU64::new(0);

/// Enqueues a line with a level of the C interface, or drops it. Never blocks.
pub(crate) fn enqueue_line(level: u8, text: &str) {
    let level = match level {
        0 => Level::Info,
        1 => Level::Warn,
        _ => Level::Error,
    };
    if LINES.try_send((level, crate::text::clean(text))).is_err() {
        DROPPED.fetch_add(1, Ordering::Relaxed);
    }
}

fn write_lines(waiting: Receiver<(Level, String)>) {
    for (level, text) in waiting {
        if !write_line(level, &text) {
            DROPPED.fetch_add(1, Ordering::Relaxed);
        }
        let dropped = DROPPED.swap(0, Ordering::Relaxed);
        if dropped > 0 && !write_line(Level::Warn, &format!("{dropped} log lines were dropped")) {
            DROPPED.fetch_add(dropped, Ordering::Relaxed);
        }
    }
}

/// Passes a line to the program's logger, or to stderr if no level is enabled, as in a program without a
/// logger. Returns false if the line is lost.
fn write_line(level: Level, text: &str) -> bool {
    if log::max_level() == LevelFilter::Off {
        return io::stderr().write_all(format!("hawser: {text}\n").as_bytes()).is_ok();
    }
    catch_unwind(|| log::log!(target: "hawser", level, "{text}")).is_ok()
}

//! Pauses the snapshots to a node if they slow down the appends to it.
//!
//! On the link, appends overtake snapshots. They also share threads and disks, which no link sees. So the
//! snapshots pause now and then, and the rate of entries during a pause shows what they cost.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::Mutex;
use std::task::{ready, Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, ReadBuf};
use tokio::time::{sleep_until, Instant, Sleep};

const PAUSE: Duration = Duration::from_millis(100);
/// The longest time between two pauses while entries are sent.
const RUN_MAX: Duration = Duration::from_secs(2);
/// The part of their rate that entries keep. Snapshots thus run for at least a quarter of the time.
const KEPT_RATE: f64 = 0.75;

#[derive(Default)]
pub(crate) struct Precedence {
    confirmed: AtomicU64,
    phase: Mutex<Option<Phase>>,
}

/// A pause, or the run between two pauses.
struct Phase {
    is_pause: bool,
    began: Instant,
    /// The value of `confirmed` at `began`.
    confirmed: u64,
    run: Duration,
    /// The smoothed entries per second during runs and during pauses.
    rates: [f64; 2],
}

impl Precedence {
    /// Records that the node has confirmed entries.
    pub(crate) fn confirmed(&self, entries: u64) {
        self.confirmed.fetch_add(entries, Ordering::Relaxed);
    }

    /// Returns the end of the pause, or None if snapshots may move.
    fn pause_end(&self, now: Instant) -> Option<Instant> {
        let confirmed = self.confirmed.load(Ordering::Relaxed);
        let mut phase = self.phase.lock().unwrap();
        let first = Phase { is_pause: false, began: now, confirmed, run: PAUSE, rates: [0.0; 2] };
        let phase = phase.get_or_insert(first);
        if now >= phase.began + if phase.is_pause { PAUSE } else { phase.run } {
            phase.end(now, confirmed);
        }
        phase.is_pause.then(|| phase.began + PAUSE)
    }
}

impl Phase {
    fn end(&mut self, now: Instant, confirmed: u64) {
        let entries = confirmed.saturating_sub(self.confirmed);
        let rate = &mut self.rates[usize::from(self.is_pause)];
        *rate += (entries as f64 / (now - self.began).as_secs_f64() - *rate) / 4.0;
        let [running, pausing] = self.rates;
        if self.is_pause {
            // What entries lack of their kept rate during a run, they gain during a pause.
            let (lacked, gained) = (KEPT_RATE * pausing - running, (1.0 - KEPT_RATE) * pausing);
            let pauses = if lacked > 0.0 { gained / lacked } else { f64::MAX };
            self.run = PAUSE.mul_f64(pauses.min(RUN_MAX.min(2 * self.run).div_duration_f64(PAUSE)));
        }
        // Without entries, a run follows a run.
        self.is_pause = !self.is_pause && (entries > 0 || running >= 1.0);
        (self.began, self.confirmed) = (now, confirmed);
    }
}

/// The content of a snapshot, which is not read during a pause.
pub(crate) struct Pausing<'a, R> {
    content: R,
    precedence: &'a Precedence,
    pause: Option<Pin<Box<Sleep>>>,
}

impl<'a, R> Pausing<'a, R> {
    pub(crate) fn new(content: R, precedence: &'a Precedence) -> Self {
        Pausing { content, precedence, pause: None }
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for Pausing<'_, R> {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context, to: &mut ReadBuf) -> Poll<io::Result<()>> {
        while let Some(end) = self.precedence.pause_end(Instant::now()) {
            ready!(self.pause.insert(Box::pin(sleep_until(end))).as_mut().poll(context));
        }
        Pin::new(&mut self.content).poll_read(context, to)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the milliseconds of a minute in which snapshots move, and the entries of that minute.
    fn simulate(entries_per_ms_in_run: u64, entries_per_ms_in_pause: u64) -> (u64, u64) {
        let (precedence, start, mut moved) = (Precedence::default(), Instant::now(), 0);
        for ms in 0..60_000 {
            let moves = precedence.pause_end(start + Duration::from_millis(ms)).is_none();
            precedence.confirmed(if moves { entries_per_ms_in_run } else { entries_per_ms_in_pause });
            moved += u64::from(moves);
        }
        (moved, precedence.confirmed.into_inner())
    }

    #[test]
    fn snapshots_pause_as_much_as_they_slow_down_entries() {
        assert_eq!(simulate(0, 0), (60_000, 0));
        assert!(simulate(9, 10).0 > 56_000);
        let (moved, entries) = simulate(1, 10);
        assert!(moved > 15_000 && entries > 420_000, "{moved} {entries}");
    }
}

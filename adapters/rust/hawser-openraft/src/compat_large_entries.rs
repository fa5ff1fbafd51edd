//! Finds the followers of earlier releases, which accept no entry above `message_bytes_max`.
//!
//! Such a follower would store all content in a file before it refuses the call, so the leader asks first.

use crate::endpoint::LARGE_ASK;
use crate::limits::PATIENCE;
use crate::logging::warn;
use hawser::{Lane, Node, Status};
use std::io;
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// The pause before a follower that accepts no large entries is asked again. Each attempt reads the entry.
pub(crate) const REFUSAL_PAUSE: Duration = Duration::from_secs(2);
/// The shortest time between two warnings about such a follower.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Asks one follower whether it accepts large entries.
#[derive(Default)]
pub(crate) struct LargeEntryCheck {
    /// The time of the last warning.
    warned: Mutex<Option<Instant>>,
}

impl LargeEntryCheck {
    /// Returns why `peer` cannot get the entry `index` of `group`, or None if it can.
    pub(crate) async fn ask(
        &self,
        node: &Node,
        peer: u64,
        group: &[u8],
        index: u64,
    ) -> io::Result<Option<String>> {
        match node.call(peer, LARGE_ASK, group, Lane::Urgent, PATIENCE).await {
            Ok(_) => Ok(None),
            Err(error) if error.status == Status::UnknownEndpoint => Ok(Some(self.warn(peer, index))),
            Err(error) => Err(io::Error::other(error)),
        }
    }

    /// Returns why an entry cannot be sent, and logs it unless that was done recently.
    fn warn(&self, peer: u64, index: u64) -> String {
        let text = format!(
            "entry {index} exceeds message_bytes_max, and node {peer} is too old to accept it as content; upgrade \
             that node, or raise the option at both nodes"
        );
        let mut warned = self.warned.lock().unwrap();
        if warned.is_none_or(|time| time.elapsed() >= WARNING_INTERVAL) {
            *warned = Some(Instant::now());
            warn(&text);
        }
        text
    }
}

//! Handles leaders that write structs without the names of their fields.

use crate::encoding::is_positional;
use crate::warn;
use serde::Serialize;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};

/// Warns of such leaders, or refuses them, because a follower cannot find out which fields they have skipped.
pub(crate) struct NameCheck {
    refuses: bool,
    /// The leader of the last warning.
    warned_of: AtomicU64,
}

impl NameCheck {
    pub(crate) fn new(refuses: bool) -> Self {
        NameCheck { refuses, warned_of: AtomicU64::new(0) }
    }

    /// Checks a request with entries or with the metadata of a snapshot, which begins with `vote`.
    pub(crate) fn check(&self, leader: u64, request: &[u8], vote: &impl Serialize) -> io::Result<()> {
        if !is_positional(request, vote) {
            return Ok(());
        }
        let text = || {
            format!(
                "node {leader} sends entries without the names of their fields, so a field that serde skips \
                 shifts the others; upgrade that node, or transfer the leadership"
            )
        };
        if self.warned_of.swap(leader, Ordering::Relaxed) != leader {
            warn(&text());
        }
        if self.refuses {
            return Err(io::Error::other(text()));
        }
        Ok(())
    }
}

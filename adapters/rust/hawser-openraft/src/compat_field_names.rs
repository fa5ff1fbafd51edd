//! Handles the leaders of earlier releases, which write structs without the names of their fields.

use crate::encoding::encode;
use crate::logging::warn;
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

/// Returns true if `request`, which begins with a tuple of `vote` and more, has no names of fields.
fn is_positional(request: &[u8], vote: &impl Serialize) -> bool {
    encode(vote).is_ok_and(|named| !request.get(1..).is_some_and(|rest| rest.starts_with(&named)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entry_check::EntryCheck;
    use crate::part::{decode_part, take_part};
    use openraft_memstore::TypeConfig;

    #[test]
    fn append_without_names_is_recognized() {
        let vote = openraft::Vote::new_committed(1, 1);
        let positional = rmp_serde::to_vec(&(&vote, (), ())).unwrap();
        let mut append = decode_part::<TypeConfig>(&positional).unwrap();
        assert_eq!(append.vote, vote);
        assert!(is_positional(&positional, &vote));
        assert!(!is_positional(&take_part(&mut append, usize::MAX, EntryCheck::new(true)).unwrap(), &vote));
    }
}

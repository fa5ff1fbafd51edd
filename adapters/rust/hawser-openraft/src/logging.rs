//! Writes to the log of the crate `hawser`.

use std::collections::BTreeMap;
use std::sync::Mutex;

/// Refuses calls, and writes the log to stderr.
pub(crate) struct DefaultHandler;
impl hawser::Handler for DefaultHandler {}

/// Writes a warning to stderr. Never blocks.
pub(crate) fn warn(text: &str) {
    hawser::Handler::log(&DefaultHandler, 1, text);
}

/// Counts each reason for a warning separately, so that a frequent one hides no other.
pub(crate) struct Occurrences(Mutex<BTreeMap<String, u64>>);

impl Occurrences {
    /// Further reasons share one count, because a reason can quote a value of the program.
    const REASONS_MAX: usize = 256;

    pub(crate) const fn new() -> Self {
        Occurrences(Mutex::new(BTreeMap::new()))
    }

    /// Returns true for the first occurrence of `reason`, and for every hundredth.
    pub(crate) fn count(&self, reason: &str) -> bool {
        let mut counts = self.0.lock().unwrap();
        let has_room = counts.len() < Self::REASONS_MAX || counts.contains_key(reason);
        let count = counts.entry(if has_room { reason } else { "" }.into()).or_default();
        *count += 1;
        *count % 100 == 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frequent_reason_hides_no_other() {
        let occurrences = Occurrences::new();
        assert_eq!((0..150).filter(|_| occurrences.count("frequent")).count(), 2);
        assert!(occurrences.count("new"));
        assert!((0..1000).filter(|number| occurrences.count(&number.to_string())).count() < 300);
    }
}

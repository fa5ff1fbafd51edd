//! Checks at the leader that a follower will decode the value that the leader has.
//!
//! Encoding the decoded value again is not enough: `Some(None)`, a shifted field of a tuple and another
//! variant of an untagged enum give the same bytes. openraft requires no `PartialEq`, but it requires `Debug`.

use crate::encoding::{decode_first, encode};
use crate::logging::{warn, Occurrences};
use crate::version::log_id_of;
use openraft::RaftTypeConfig;
use serde::{de::DeserializeOwned, Serialize};
use std::collections::HashSet;
use std::fmt::{self, Debug, Write};
use std::io;

/// The longest `Debug` output that is compared by default. Formatting megabytes would stall a debug build.
const DEFAULT_TEXT_BYTES_MAX: usize = 16 << 10;

/// The failed checks of the process. openraft repeats an append for as long as it fails.
static FAILURES: Occurrences = Occurrences::new();

/// Implements [`crate::Network::check_entries`].
#[derive(Clone, Copy)]
pub(crate) struct EntryCheck {
    /// None if the check is off.
    text_bytes_max: Option<usize>,
    /// False if a failed check is only logged, because a correct program can fail it too.
    refuses: bool,
}

impl Default for EntryCheck {
    fn default() -> Self {
        EntryCheck {
            text_bytes_max: cfg!(debug_assertions).then_some(DEFAULT_TEXT_BYTES_MAX),
            refuses: false,
        }
    }
}

impl EntryCheck {
    pub(crate) fn new(is_on: bool) -> Self {
        EntryCheck { text_bytes_max: is_on.then_some(usize::MAX), refuses: is_on }
    }

    /// Fails if `encoded`, the encoding of `entry`, stands for another value.
    pub(crate) fn entry<C: RaftTypeConfig>(self, entry: &C::Entry, encoded: &[u8]) -> io::Result<()> {
        self.compare(entry, encoded)
            .or_else(|error| self.report(&format!("entry {}", log_id_of::<C>(entry).index), &error))
    }

    /// Fails if the encoding of the metadata of a snapshot stands for another value.
    pub(crate) fn snapshot<T: Debug + Serialize + DeserializeOwned>(self, meta: &T) -> io::Result<()> {
        self.compare(meta, &encode(meta)?).or_else(|error| self.report("the metadata of a snapshot", &error))
    }

    fn compare<T: Debug + Serialize + DeserializeOwned>(self, value: &T, encoded: &[u8]) -> io::Result<()> {
        let Some(bytes_max) = self.text_bytes_max else {
            return Ok(());
        };
        let decoded: T = decode_first(encoded)?;
        let again = encode(&decoded)?;
        // A decoded hash table has another order.
        if again != encoded && count_bytes(&again) != count_bytes(encoded) {
            return Err(io::Error::other("the decoded value has another encoding"));
        }
        if encoded.len() <= bytes_max && looks_changed(value, &decoded, encoded, bytes_max) {
            return Err(io::Error::other("the decoded value has another Debug output"));
        }
        Ok(())
    }

    /// Logs the first failure of each kind and every hundredth. Returns an error if the value must not be sent.
    fn report(self, subject: &str, error: &io::Error) -> io::Result<()> {
        let result =
            if self.refuses { "would arrive changed, and is not sent" } else { "may arrive changed" };
        let text = format!(
            "{subject} {result}: {error}; see \"Encoding\" in docs/openraft.md, and Network::check_entries"
        );
        if FAILURES.count(&format!("{result}: {error}")) {
            warn(&text);
        }
        if self.refuses {
            return Err(io::Error::other(text));
        }
        Ok(())
    }
}

fn count_bytes(bytes: &[u8]) -> [usize; 256] {
    let mut counts = [0; 256];
    bytes.iter().for_each(|byte| counts[usize::from(*byte)] += 1);
    counts
}

/// Returns true if the `Debug` output shows that `decoded` is not `value`.
fn looks_changed<T: Debug + DeserializeOwned>(
    value: &T,
    decoded: &T,
    encoded: &[u8],
    bytes_max: usize,
) -> bool {
    let text_of = |value: &T| {
        let mut output = Limited { text: String::new(), bytes_max };
        write!(output, "{value:?}").ok().map(|()| output.text)
    };
    let Some((sent, received)) = text_of(value).and_then(|sent| Some((sent, text_of(decoded)?))) else {
        return false;
    };
    if sent == received {
        return false;
    }
    let names = names_in(encoded);
    let received = normalize(&received, &names);
    // The output proves nothing if it differs between equal values, as it does with an address.
    let second = || decode_first(encoded).ok().and_then(|second| text_of(&second));
    normalize(&sent, &names) != received && second().is_some_and(|text| normalize(&text, &names) == received)
}

/// Ends the formatting of a value whose output is too long.
struct Limited {
    text: String,
    bytes_max: usize,
}

impl Write for Limited {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        if self.text.len() + text.len() > self.bytes_max {
            return Err(fmt::Error);
        }
        self.text.write_str(text)
    }
}

/// Returns a name without what `#[serde(rename_all)]` changes.
fn fold_name(name: &[u8]) -> Vec<u8> {
    name.iter().filter(|byte| !b"_-".contains(byte)).map(u8::to_ascii_lowercase).collect()
}

/// Returns all that can be the name of a field in MessagePack: the strings of up to 31 bytes.
fn names_in(encoded: &[u8]) -> HashSet<Vec<u8>> {
    const EMPTY_STRING: u8 = 0xa0;
    let string_at = |(at, marker): (usize, &u8)| {
        let length = marker.checked_sub(EMPTY_STRING).filter(|length| *length < 32)?;
        encoded[at + 1..].get(..length.into())
    };
    encoded.iter().enumerate().filter_map(string_at).map(fold_name).collect()
}

/// Returns true if `item` is a field of a struct, and its name is not among `names`.
fn is_skipped(item: &str, names: &HashSet<Vec<u8>>) -> bool {
    item.split_once(": ").is_some_and(|(name, _)| {
        let is_field = name.starts_with(|first: char| first.is_lowercase() || first == '_')
            && name.chars().all(|each| each.is_alphanumeric() || each == '_');
        is_field && !names.contains(&fold_name(name.as_bytes()))
    })
}

/// Returns the length of the string or character in quotes at the beginning of `text`.
fn literal_length(text: &str) -> Option<usize> {
    let mut characters = text.char_indices();
    let quote = characters.next().map(|(_, first)| first).filter(|first| matches!(first, '"' | '\''))?;
    while let Some((at, character)) = characters.next() {
        if character == quote {
            return Some(at + 1);
        }
        if character == '\\' {
            characters.next();
        }
    }
    None
}

/// Returns `Debug` output in which the items between braces are sorted, and skipped fields are left out.
fn normalize(mut text: &str, names: &HashSet<Vec<u8>>) -> String {
    // For each open bracket: the text up to it, and the complete items inside it.
    let mut open: Vec<(String, Vec<String>)> = Vec::new();
    let mut current = String::new();
    while let Some(first) = text.chars().next() {
        let token;
        (token, text) = text.split_at(literal_length(text).unwrap_or(first.len_utf8()));
        match (first, open.last_mut()) {
            ('{' | '[' | '(', _) => open.push((std::mem::take(&mut current) + token, Vec::new())),
            (',', Some((_, items))) => items.push(std::mem::take(&mut current).trim().into()),
            ('}' | ']' | ')', Some((before, items))) => {
                items.push(current.trim().into());
                if first == '}' {
                    items.retain(|item| !is_skipped(item, names));
                    items.sort_unstable();
                }
                current = std::mem::take(before) + &items.join(",") + token;
                open.pop();
            }
            _ => current.push_str(token),
        }
    }
    open.into_iter().map(|(before, items)| before + &items.join(",")).chain([current]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Deserialize;
    use std::collections::HashMap;
    use std::sync::atomic::{AtomicU64, Ordering};

    fn passes(value: impl Debug + Serialize + DeserializeOwned) -> bool {
        EntryCheck::new(true).compare(&value, &encode(&value).unwrap()).is_ok()
    }

    #[derive(Debug, Serialize, Deserialize)]
    struct Tuple(
        #[serde(default, skip_serializing_if = "Option::is_none")] Option<u8>,
        #[serde(default, skip_serializing_if = "Option::is_none")] Option<u8>,
    );

    #[derive(Debug, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Untagged {
        Delete(String),
        Create(String),
    }

    #[derive(Debug, Default, Serialize, Deserialize)]
    #[serde(default, rename_all = "camelCase")]
    struct Named {
        new_value: Option<Option<u8>>,
        #[serde(rename(serialize = "written"))]
        read: u8,
        #[serde(skip)]
        cache: Vec<u8>,
    }

    #[test]
    fn values_that_would_arrive_changed_fail() {
        assert!(!passes(Some(None::<u8>)));
        assert!(!passes(Some(())));
        assert!(!passes(Some(serde_json::Value::Null)));
        assert!(!passes(Tuple(None, Some(1))));
        assert!(!passes(Untagged::Create("orders".into())));
        assert!(!passes(Named { new_value: Some(None), ..Default::default() }));
        assert!(!passes(Named { read: 1, ..Default::default() }));
        assert!(!passes(
            (0..50).map(|key| (key, Some((key != 7).then_some(key)))).collect::<HashMap<_, _>>()
        ));
    }

    #[test]
    fn values_that_arrive_unchanged_pass() {
        assert!(passes(Tuple(Some(1), None)));
        assert!(passes(Untagged::Delete("orders".into())));
        assert!(passes(Named { new_value: Some(Some(1)), read: 0, cache: vec![1, 2] }));
        assert!(passes(f64::NAN));
    }

    #[test]
    fn order_counts_in_lists_but_not_in_hash_tables() {
        let awkward = || "{[(,)]}\"'\\ é".chars();
        let set = || awkward().collect::<HashSet<_>>();
        assert!(passes(awkward().map(|key| (format!("{key}: {key}"), set())).collect::<HashMap<_, _>>()));
        let normalized = |text| normalize(text, &HashSet::new());
        assert_eq!(normalized("[{1: (2, 3), 4: (5, 6)}]"), normalized("[{4: (5, 6), 1: (2, 3)}]"));
        assert_ne!(normalized("[{1: (2, 3)}]"), normalized("[{1: (3, 2)}]"));
    }

    #[test]
    fn output_that_differs_between_equal_values_is_ignored() {
        #[derive(Serialize, Deserialize)]
        struct Numbered;
        impl Debug for Numbered {
            fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
                static CALLS: AtomicU64 = AtomicU64::new(0);
                write!(f, "{}", CALLS.fetch_add(1, Ordering::Relaxed))
            }
        }
        assert!(passes(Numbered));
    }
}

//! Encodes requests and responses as MessagePack.
//!
//! Structs are written as maps with the names of their fields, because in an array a field that serde
//! skips shifts the others. Maps and arrays are both read, because a cluster can have members that write
//! arrays. Those members read maps, too.

use crate::entry_check::EntryCheck;
use crate::limits::{Limits, MESSAGE_OVERHEAD};
use crate::version::log_id_of;
use openraft::raft::AppendEntriesRequest;
use openraft::RaftTypeConfig;
use serde::{de::DeserializeOwned, Serialize};
use std::io::{self, Write};
use std::panic::{catch_unwind, AssertUnwindSafe};

/// Larger appends are split, so that the follower stores one part while the next one is sent.
pub(crate) const PART_BYTES: usize = 1 << 20;
/// The largest encoding. rmp_serde would cut a greater length to 32 bits.
const ENCODED_BYTES_MAX: usize = u32::MAX as usize;

/// Refuses bytes beyond a limit, before they are copied.
struct Limited<'a> {
    bytes: &'a mut Vec<u8>,
    bytes_max: usize,
    exceeded: bool,
}

impl Write for Limited<'_> {
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_all(bytes).map(|()| bytes.len())
    }

    #[inline]
    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.bytes.len() + bytes.len() > self.bytes_max {
            self.exceeded = true;
            return Err(io::ErrorKind::InvalidInput.into());
        }
        self.bytes.extend_from_slice(bytes);
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Appends a value to `bytes`. Returns false if they would exceed `bytes_max`.
fn write_within(bytes: &mut Vec<u8>, value: &impl Serialize, bytes_max: usize) -> io::Result<bool> {
    let mut limited = Limited { bytes, bytes_max: bytes_max.min(ENCODED_BYTES_MAX), exceeded: false };
    match rmp_serde::encode::write_named(&mut limited, value) {
        Ok(()) => Ok(true),
        Err(_) if limited.exceeded => Ok(false),
        Err(error) => Err(io::Error::other(format!("a value cannot be encoded: {error}"))),
    }
}

/// Appends a value to `bytes`.
fn write(bytes: &mut Vec<u8>, value: &impl Serialize) -> io::Result<()> {
    if !write_within(bytes, value, ENCODED_BYTES_MAX)? {
        return Err(io::Error::other("a value is too large: MessagePack holds less than 4 GiB"));
    }
    Ok(())
}

/// Takes a value from the beginning of `bytes`.
fn read<T: DeserializeOwned>(bytes: &mut &[u8]) -> io::Result<T> {
    guarded(|| rmp_serde::from_read(bytes))
}

/// Decodes the value at the beginning of `bytes`. Unlike `read`, it does not copy strings into a buffer first.
pub(crate) fn decode_first<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    guarded(|| rmp_serde::from_slice(bytes))
}

/// Runs `decode`. A panic in a `Deserialize` of the application must not stop the node.
fn guarded<T>(decode: impl FnOnce() -> Result<T, rmp_serde::decode::Error>) -> io::Result<T> {
    match catch_unwind(AssertUnwindSafe(decode)) {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(error)) => Err(io::Error::other(format!("a value cannot be decoded: {error}"))),
        Err(_) => Err(io::Error::other("a value cannot be decoded: its Deserialize has panicked")),
    }
}

pub(crate) fn encode(value: &impl Serialize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(256);
    write(&mut bytes, value)?;
    Ok(bytes)
}

/// Returns the encoded value, or None if it has more than `bytes_max` bytes.
pub(crate) fn encode_within(value: &impl Serialize, bytes_max: usize) -> io::Result<Option<Vec<u8>>> {
    let mut bytes = Vec::with_capacity(256);
    Ok(write_within(&mut bytes, value, bytes_max)?.then_some(bytes))
}

/// Decodes a value that has all of `bytes`.
pub(crate) fn decode<T: DeserializeOwned>(mut bytes: &[u8]) -> io::Result<T> {
    let value = read(&mut bytes)?;
    if !bytes.is_empty() {
        return Err(io::Error::other(format!("{} bytes follow the encoded value", bytes.len())));
    }
    Ok(value)
}

/// Encodes the vote, the previous entry and the committed entry, with which each part of an append begins.
pub(crate) fn encode_header<C: RaftTypeConfig>(append: &AppendEntriesRequest<C>) -> io::Result<Vec<u8>> {
    encode(&(&append.vote, &append.prev_log_id, &append.leader_commit))
}

/// Encodes the header and the first entries of `append`, and removes these entries from it.
pub(crate) fn take_part<C: RaftTypeConfig>(
    append: &mut AppendEntriesRequest<C>,
    limits: Limits,
    check: EntryCheck,
) -> io::Result<Vec<u8>> {
    let mut part = encode_header(append)?;
    let mut taken = 0;
    while taken < append.entries.len() && (taken == 0 || part.len() < limits.part_bytes) {
        let before = part.len();
        write(&mut part, &append.entries[taken])?;
        if taken > 0 && part.len() + MESSAGE_OVERHEAD > limits.bytes {
            part.truncate(before);
            break;
        }
        check.entry::<C>(&append.entries[taken], &part[before..])?;
        taken += 1;
    }
    remove_entries(append, taken);
    Ok(part)
}

/// Removes the first entries of `append`. Afterwards, `append.prev_log_id` is the last entry that the
/// follower has if it accepts them.
pub(crate) fn remove_entries<C: RaftTypeConfig>(append: &mut AppendEntriesRequest<C>, count: usize) {
    if let Some(last) = append.entries.drain(..count).next_back() {
        append.prev_log_id = Some(log_id_of::<C>(&last));
    }
}

/// Decodes a part of an append.
pub(crate) fn decode_part<C: RaftTypeConfig>(mut part: &[u8]) -> io::Result<AppendEntriesRequest<C>> {
    let (vote, prev_log_id, leader_commit) = read(&mut part)?;
    let mut entries = Vec::new();
    while !part.is_empty() {
        entries.push(read(&mut part)?);
    }
    Ok(AppendEntriesRequest { vote, prev_log_id, entries, leader_commit })
}

/// Returns true if `request`, which begins with a tuple of `vote` and more, has no names of fields.
pub(crate) fn is_positional(request: &[u8], vote: &impl Serialize) -> bool {
    encode(vote).is_ok_and(|named| !request.get(1..).is_some_and(|rest| rest.starts_with(&named)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use openraft_memstore::TypeConfig;
    use serde::{Deserialize, Deserializer};
    use std::net::Ipv4Addr;

    fn sent_as<T: DeserializeOwned>(value: impl Serialize) -> io::Result<T> {
        decode(&encode(&value)?)
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Before {
        name: String,
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct After {
        owner: Option<String>,
        name: String,
    }

    #[test]
    fn added_field_shifts_no_other() {
        let before = || Before { name: "orders".into() };
        let after = |owner| After { owner, name: "orders".into() };
        assert_eq!(sent_as::<After>(before()).unwrap(), after(None));
        assert_eq!(sent_as::<Before>(after(Some("owner".into()))).unwrap(), before());
    }

    /// docs/openraft.md lists these limits.
    #[test]
    fn values_that_message_pack_cannot_express_change_or_fail() {
        #[derive(Debug, Serialize, Deserialize)]
        #[serde(tag = "type")]
        enum Tagged {
            Address { value: Ipv4Addr },
            Number { value: u128 },
        }
        assert_eq!(sent_as::<Option<Option<u8>>>(Some(None::<u8>)).unwrap(), None);
        assert_eq!(sent_as::<Option<()>>(Some(())).unwrap(), None);
        assert_eq!(sent_as::<Ipv4Addr>(Ipv4Addr::LOCALHOST).unwrap(), Ipv4Addr::LOCALHOST);
        assert!(sent_as::<Tagged>(Tagged::Address { value: Ipv4Addr::LOCALHOST }).is_err());
        assert!(sent_as::<Tagged>(Tagged::Number { value: 1 }).is_err());
        assert!(sent_as::<u32>(1u64 << 32).is_err());
    }

    #[test]
    fn panic_in_deserialize_is_error() {
        struct Panics;
        impl<'de> Deserialize<'de> for Panics {
            fn deserialize<D: Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
                panic!("a bug in the application");
            }
        }
        assert!(sent_as::<Panics>(()).is_err());
    }

    #[test]
    fn append_without_names_is_recognized() {
        let vote = openraft::Vote::new_committed(1, 1);
        let positional = rmp_serde::to_vec(&(&vote, (), ())).unwrap();
        let mut append = decode_part::<TypeConfig>(&positional).unwrap();
        assert_eq!(append.vote, vote);
        assert!(is_positional(&positional, &vote));
        assert!(!is_positional(&take_part(&mut append, Limits::NONE, EntryCheck::new(true)).unwrap(), &vote));
    }
}

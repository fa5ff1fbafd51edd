//! Encodes entries, requests and responses.
//!
//! The *plain form* is MessagePack in which structs are maps with the names of their fields. A value that would not
//! survive it gets the *exact form*. That form begins with the byte 0xc1, which MessagePack never uses, so a member
//! that knows only the plain form refuses it. The rest differs from the plain form in four ways:
//!
//! - 0xc1 precedes the content of a `Some` that would otherwise be read as `None`.
//! - Bytes that would otherwise be read as something else, such as a string, are an array of numbers, as in JSON.
//! - A unit struct is nil, and not an empty array.
//! - Types such as `IpAddr` have their human-readable form, which serde expects in flattened fields and tagged enums.
//!
//! A value that survives only JSON gets the *JSON form*, which is 0xc1 and an extension of MessagePack with that text.
//!
//! Only decoding shows what a value needs. For example, a field with `deserialize_with` often reads nil as
//! `Some(None)`, and would fail at a mark. So the sender decodes a value, takes the first form whose copy writes the
//! same as the value, and fails if there is none. It skips that trial for a value with [trusted shapes](outline).

mod census;
mod comparison;
mod forms;
mod hashes;
mod outline;
mod reader;
#[cfg(test)]
mod tests;
mod trial;
mod writer;

use crate::logging::{warn, Occurrences};
pub(crate) use forms::{decode_first, Value};
use forms::{guarded, Written, ENCODED_BYTES_MAX};
use reader::Reader;
use serde::de::DeserializeOwned;
use serde::Serialize;
use std::io;
use writer::Style;

/// Appends a value to `bytes`. Returns false if they would exceed `bytes_max`.
fn write_within<T: Value>(bytes: &mut Vec<u8>, value: &T, bytes_max: usize) -> io::Result<bool> {
    let (start, bytes_max) = (bytes.len(), bytes_max.min(ENCODED_BYTES_MAX));
    // Unlike their names, the decoders of two types have the same address only if they do the same.
    let style = Style { root: (decode_first::<T> as *const ()).addr() as u64, ..Style::default() };
    let plain = match writer::write(bytes, value, bytes_max, &style, None).transpose() {
        None => return Ok(false),
        Some(Ok(outline)) if outline.is_trusted() => return Ok(true),
        Some(plain) => plain,
    };
    let plain = plain.map(|outline| Written { style: style.clone(), bytes: bytes[start..].into(), outline });
    if let Some(other) = trial::other_form(value, &style, plain).map_err(refuse)? {
        bytes.truncate(start);
        bytes.extend_from_slice(&other);
    }
    Ok(bytes.len() <= bytes_max)
}

/// Returns the error for a value that cannot be sent. Also logs it, because replication stops before such an entry.
fn refuse(reason: impl std::fmt::Display) -> io::Error {
    static REFUSALS: Occurrences = Occurrences::new();
    let text = format!("a value cannot be encoded: {reason}");
    if REFUSALS.count(&text) {
        warn(&format!("{text}; see \"Encoding\" in docs/openraft.md"));
    }
    io::Error::other(text)
}

/// Appends a value to `bytes`.
pub(crate) fn write(bytes: &mut Vec<u8>, value: &impl Value) -> io::Result<()> {
    if !write_within(bytes, value, ENCODED_BYTES_MAX)? {
        return Err(io::Error::other("a value is too large: MessagePack holds less than 4 GiB"));
    }
    Ok(())
}

pub(crate) fn encode(value: &impl Value) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(256);
    write(&mut bytes, value)?;
    Ok(bytes)
}

/// Returns the encoded value, or None if it has more than `bytes_max` bytes.
pub(crate) fn encode_within(value: &impl Value, bytes_max: usize) -> io::Result<Option<Vec<u8>>> {
    let mut bytes = Vec::with_capacity(256);
    Ok(write_within(&mut bytes, value, bytes_max)?.then_some(bytes))
}

/// Takes a value from the beginning of `bytes`.
pub(crate) fn read<T: DeserializeOwned>(bytes: &mut &[u8]) -> io::Result<T> {
    // rmp_serde either lends strings to a type or reports where it has stopped, and some types must borrow.
    let mut reader = Reader::new(bytes);
    guarded(|| reader.skip())?;
    decode_first(std::mem::replace(bytes, reader.rest))
}

/// Decodes a value that has all of `bytes`.
pub(crate) fn decode<T: DeserializeOwned>(mut bytes: &[u8]) -> io::Result<T> {
    let value = read(&mut bytes)?;
    if !bytes.is_empty() {
        return Err(io::Error::other(format!("{} bytes follow the encoded value", bytes.len())));
    }
    Ok(value)
}

/// Converts between `u64` and the types of terms and node ids, which have only serde's traits for that.
pub(crate) fn convert<T: DeserializeOwned>(number: &impl Serialize) -> Option<T> {
    let mut bytes = [0; 16];
    rmp_serde::encode::write(&mut &mut bytes[..], number).ok()?;
    decode_first(&bytes).ok()
}

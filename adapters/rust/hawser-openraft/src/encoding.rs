//! Encodes requests and responses as MessagePack.
//!
//! Structs are written as maps with the names of their fields, because in an array a field that serde
//! skips shifts the others. Maps and arrays are both read, because a cluster can have members that write
//! arrays. Those members read maps, too.

use serde::{de::DeserializeOwned, Serialize};
use std::io::{self, Write};
use std::panic::{catch_unwind, AssertUnwindSafe};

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
pub(crate) fn write(bytes: &mut Vec<u8>, value: &impl Serialize) -> io::Result<()> {
    if !write_within(bytes, value, ENCODED_BYTES_MAX)? {
        return Err(io::Error::other("a value is too large: MessagePack holds less than 4 GiB"));
    }
    Ok(())
}

/// Takes a value from the beginning of `bytes`.
pub(crate) fn read<T: DeserializeOwned>(bytes: &mut &[u8]) -> io::Result<T> {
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

/// Converts between `u64` and the types of terms and node ids, which have only serde's traits for that.
pub(crate) fn convert<T: DeserializeOwned>(number: &impl Serialize) -> Option<T> {
    let mut bytes = [0; 16];
    rmp_serde::encode::write(&mut &mut bytes[..], number).ok()?;
    decode_first(&bytes).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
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
}

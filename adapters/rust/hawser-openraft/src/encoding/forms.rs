//! Writes a value in a given form, and decodes each form.

use super::census::Census;
use super::outline::Outline;
use super::reader::Reader;
use super::writer::{self, Style, EXACT};
use serde::de::DeserializeOwned;
use serde::Serialize;
use std::borrow::Cow;
use std::io;
use std::panic::{catch_unwind, AssertUnwindSafe};

/// The largest encoding. rmp_serde would cut a greater length to 32 bits.
pub(super) const ENCODED_BYTES_MAX: usize = u32::MAX as usize;
/// The marker and the type of the extension in the JSON form. Its length is between them.
const EXT_32: u8 = 0xc9;
const JSON: u8 = b'J';

/// A type that can be sent.
pub(crate) trait Value: Serialize + DeserializeOwned {}
impl<T: Serialize + DeserializeOwned> Value for T {}

/// A value as it is written in one style.
pub(super) struct Written<'a> {
    pub(super) style: Style,
    pub(super) bytes: Cow<'a, [u8]>,
    pub(super) outline: Outline,
}

pub(super) fn write(
    value: &impl Value,
    style: Style,
    census: Option<Census>,
) -> io::Result<Written<'static>> {
    let mut bytes = Vec::with_capacity(256);
    let outline = writer::write(&mut bytes, value, ENCODED_BYTES_MAX, &style, census)?;
    let outline = outline.ok_or_else(|| io::Error::other("it is too large"))?;
    Ok(Written { style, bytes: bytes.into(), outline })
}

/// Returns the JSON form of a value, or None if it has none.
pub(super) fn json_form(value: &impl Serialize) -> Option<Vec<u8>> {
    let text = serde_json::to_vec(value).ok()?;
    let length = u32::try_from(text.len()).ok()?.to_be_bytes();
    Some([&[EXACT, EXT_32], &length[..], &[JSON], &text].concat())
}

/// Decodes the value at the beginning of `bytes`.
pub(crate) fn decode_first<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    guarded(|| match bytes {
        [EXACT, EXT_32, a, b, c, d, JSON, rest @ ..] => {
            let text = rest.get(..u32::from_be_bytes([*a, *b, *c, *d]) as usize).unwrap_or_default();
            serde_json::from_slice(text).map_err(serde::de::Error::custom)
        }
        [EXACT, rest @ ..] => T::deserialize(&mut Reader::new(rest)),
        plain => rmp_serde::from_slice(plain),
    })
}

/// Runs `decode`. A panic in a `Deserialize` of the application must not stop the node.
pub(super) fn guarded<T>(decode: impl FnOnce() -> Result<T, rmp_serde::decode::Error>) -> io::Result<T> {
    let reason = match catch_unwind(AssertUnwindSafe(decode)) {
        Ok(Ok(value)) => return Ok(value),
        // The error can quote a string of the peer.
        Ok(Err(error)) => hawser::__clean_text(&error.to_string()),
        Err(_) => "its Deserialize has panicked".into(),
    };
    Err(io::Error::other(format!("a value cannot be decoded: {reason}")))
}

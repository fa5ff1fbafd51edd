//! Reports the limits of this node to leaders of earlier releases, which cannot ask their node for them.

use crate::encoding::encode;
use crate::limits::{number_of, PART_ENTRIES_MAX};
use hawser::Options;

/// The default of `message_bytes_max`.
const DEFAULT_BYTES: usize = 256 << 20;

/// Returns the response to [`crate::endpoint::HELLO`].
pub(crate) fn encode_limits(options: &Options) -> Vec<u8> {
    let entries = number_of(options, "message_entries_max").unwrap_or(PART_ENTRIES_MAX);
    encode(&(entries, number_of(options, "message_bytes_max").unwrap_or(DEFAULT_BYTES))).unwrap_or_default()
}

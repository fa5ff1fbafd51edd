//! The data of a received entry that outlives its callback.

use crate::ffi;
use std::fmt;

/// Owns the data of a received entry. See [`crate::EntryViews::keep`]. It can outlive its node.
pub struct EntryData(Memory);

enum Memory {
    Copied(Vec<u8>),
    /// Valid until `hawser_free_entry`.
    Adopted(*const [u8]),
}

// SAFETY: nobody changes adopted data, and any thread can free it.
unsafe impl Send for EntryData {}
unsafe impl Sync for EntryData {}

impl EntryData {
    /// Adopts `data` if it is a large entry of the last turn of `node`, and otherwise copies it.
    pub(crate) fn new(node: NodeHandle, data: &[u8]) -> Self {
        let is_large = data.len() >= ffi::ADOPT_BYTES_MIN;
        // SAFETY: the function accepts any handle and any address.
        let is_adopted = is_large && unsafe { ffi::hawser_adopt_entry(node.0, data.as_ptr().cast()) } == 1;
        EntryData(if is_adopted { Memory::Adopted(data) } else { Memory::Copied(data.to_vec()) })
    }
}

impl AsRef<[u8]> for EntryData {
    fn as_ref(&self) -> &[u8] {
        match &self.0 {
            Memory::Copied(data) => data,
            // SAFETY: only `drop` frees the data.
            Memory::Adopted(data) => unsafe { &**data },
        }
    }
}

impl Drop for EntryData {
    fn drop(&mut self) {
        if let Memory::Adopted(data) = self.0 {
            // SAFETY: no reference to the data outlives this owner.
            unsafe { ffi::hawser_free_entry(data.cast()) }
        }
    }
}

impl fmt::Debug for EntryData {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_struct("EntryData").field("bytes", &self.as_ref().len()).finish()
    }
}

/// The node that has received an entry.
#[derive(Clone, Copy)]
pub(crate) struct NodeHandle(pub(crate) *mut ffi::HawserNode);

// SAFETY: every function of the C interface can be called on any thread at any time.
unsafe impl Send for NodeHandle {}
unsafe impl Sync for NodeHandle {}

//! Writes and reads records.

use crate::{ffi, SendError};
use std::mem::size_of;

/// The largest value of the option `message_bytes_max`. No node accepts more bytes in one message.
const MESSAGE_BYTES_MAX: usize = 500 << 20;
/// The most bytes that follow a part of a record to align the next part.
pub(crate) const PADDING_MAX: usize = 7;

/// Converts a length or a count for a field of a record.
pub(crate) fn length(length: usize) -> Result<u32, SendError> {
    u32::try_from(length).map_err(|_| SendError::TooLarge)
}

/// Returns the total size of the parts of a message, or an error if no node accepts that size.
pub(crate) fn total_bytes<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> Result<usize, SendError> {
    let total = parts.into_iter().map(<[u8]>::len).fold(0, usize::saturating_add);
    if total > MESSAGE_BYTES_MAX {
        return Err(SendError::TooLarge);
    }
    Ok(total)
}

/// A record that is written, aligned to 8 bytes.
pub(crate) struct Writer {
    words: Vec<u64>,
}

impl Writer {
    /// Reserves memory for a record. Fails if a record cannot have this size, or if there is no memory.
    pub(crate) fn new(bytes: usize) -> Result<Self, SendError> {
        length(bytes)?;
        let mut words = Vec::new();
        words.try_reserve_exact(bytes.div_ceil(8)).map_err(|_| SendError::TooLarge)?;
        Ok(Writer { words })
    }

    /// Returns the record of a call, a response or a cancellation, and sets the lengths in its header.
    pub(crate) fn call(mut header: ffi::CallHeader, endpoint: &str, data: &[u8]) -> Result<Self, SendError> {
        let bytes = total_bytes([endpoint.as_bytes(), data])?;
        header.endpoint_bytes = length(endpoint.len())?;
        header.data_bytes = length(data.len())?;
        let mut record = Writer::new(size_of::<ffi::CallHeader>() + bytes + 2 * PADDING_MAX)?;
        record.header(header);
        record.bytes(endpoint.as_bytes());
        record.bytes(data);
        Ok(record)
    }

    /// Appends a struct of the C interface, whose size is a multiple of 8.
    pub(crate) fn header<T: Copy>(&mut self, header: T) {
        let at = self.words.len();
        self.words.resize(at + size_of::<T>() / 8, 0);
        // SAFETY: the vector has room for a `T` at this place.
        unsafe { self.words.as_mut_ptr().add(at).cast::<T>().write(header) }
    }

    /// Appends bytes and their padding.
    pub(crate) fn bytes(&mut self, bytes: &[u8]) {
        let mut chunks = bytes.chunks_exact(8);
        self.words.extend(chunks.by_ref().map(|word| u64::from_ne_bytes(word.try_into().unwrap())));
        let rest = chunks.remainder();
        if !rest.is_empty() {
            let mut word = [0; 8];
            word[..rest.len()].copy_from_slice(rest);
            self.words.push(u64::from_ne_bytes(word));
        }
    }

    /// Sets the size in the header, and returns the first byte and the number of bytes.
    pub(crate) fn finish(&mut self) -> Result<(*mut u64, usize), SendError> {
        let bytes = self.words.len() * 8;
        // SAFETY: each record begins with an `ffi::Record`.
        unsafe { (*self.words.as_mut_ptr().cast::<ffi::Record>()).bytes = length(bytes)? }
        Ok((self.words.as_mut_ptr(), bytes))
    }

    /// Returns the result that Hawser has written into the record.
    pub(crate) fn result(&self) -> Result<(), SendError> {
        match self.first::<ffi::Record>().result {
            0 => Ok(()),
            1 => Err(SendError::UnknownPeer),
            2 => Err(SendError::NotConnected),
            3 | 4 => Err(SendError::QueueFull),
            5 | 6 => Err(SendError::Stopped),
            8 => Err(SendError::TooLarge),
            _ => Err(SendError::Malformed),
        }
    }

    /// Returns a struct at the beginning of the record.
    pub(crate) fn first<T: Copy>(&self) -> T {
        assert!(self.words.len() * 8 >= size_of::<T>());
        // SAFETY: the record has at least this size.
        unsafe { self.words.as_ptr().cast::<T>().read() }
    }
}

/// The part of a record that was not read yet.
#[derive(Clone)]
pub(crate) struct Reader<'a> {
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    pub(crate) fn new(record: &'a [u8]) -> Self {
        Reader { rest: record }
    }

    pub(crate) fn header<T: Copy>(&mut self) -> T {
        let (header, rest) = self.rest.split_at(size_of::<T>());
        self.rest = rest;
        // SAFETY: the structs of the C interface consist of numbers, so all bytes are valid.
        unsafe { header.as_ptr().cast::<T>().read_unaligned() }
    }

    pub(crate) fn bytes(&mut self, bytes: u32) -> &'a [u8] {
        let (taken, rest) = self.rest.split_at((bytes as usize).next_multiple_of(8));
        self.rest = rest;
        &taken[..bytes as usize]
    }
}

//! Writes and reads records.

use crate::{ffi, Refusal};
use std::mem::size_of;

/// The largest value of the option `message_entries_max`.
pub(crate) const ENTRIES_MAX: u32 = 1 << 20;
/// The most bytes that follow a part of a record to align the next part.
pub(crate) const PADDING_MAX: usize = 7;

/// Converts a length or a count for a field of a record.
pub(crate) fn length(length: usize) -> Result<u32, Refusal> {
    u32::try_from(length).map_err(|_| Refusal::TooLarge)
}

/// Returns the total size of the parts of a message, or an error if no record can have that size.
pub(crate) fn total_bytes<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> Result<usize, Refusal> {
    let total = parts.into_iter().map(<[u8]>::len).fold(0, usize::saturating_add);
    length(total).map(|_| total)
}

/// Records that are written, aligned to 8 bytes.
#[derive(Default)]
pub(crate) struct Writer {
    words: Vec<u64>,
}

impl Writer {
    /// Reserves memory for a record. Fails if a record cannot have this size, or if there is no memory.
    pub(crate) fn new(bytes: usize) -> Result<Self, Refusal> {
        length(bytes)?;
        let mut words = Vec::new();
        words.try_reserve_exact(bytes.div_ceil(8)).map_err(|_| Refusal::TooLarge)?;
        Ok(Writer { words })
    }

    /// Returns the record of a call, a response or a cancellation, and sets the lengths in its header.
    pub(crate) fn call(mut header: ffi::CallHeader, endpoint: &str, data: &[u8]) -> Result<Self, Refusal> {
        let bytes = total_bytes([endpoint.as_bytes(), data])?;
        header.endpoint_bytes = length(endpoint.len())?;
        header.data_bytes = length(data.len())?;
        let mut record = Writer::new(size_of::<ffi::CallHeader>() + bytes + 2 * PADDING_MAX)?;
        record.header(header);
        record.bytes(endpoint.as_bytes());
        record.bytes(data);
        Ok(record)
    }

    /// Reserves memory for further bytes and their padding. Fails if there is no memory.
    pub(crate) fn reserve(&mut self, bytes: usize) -> Result<(), Refusal> {
        self.words.try_reserve(bytes.div_ceil(8)).map_err(|_| Refusal::TooLarge)
    }

    /// Returns the number of bytes that were written.
    pub(crate) fn len(&self) -> usize {
        self.words.len() * 8
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        // SAFETY: the words have this size, and all their bytes are initialized.
        unsafe { std::slice::from_raw_parts(self.words.as_ptr().cast(), self.len()) }
    }

    pub(crate) fn as_mut_ptr(&mut self) -> *mut u64 {
        self.words.as_mut_ptr()
    }

    /// Keeps only the first `bytes` bytes, which are a multiple of 8.
    pub(crate) fn truncate(&mut self, bytes: usize) {
        self.words.truncate(bytes / 8);
    }

    /// Removes all bytes, and frees the memory beyond `kept_bytes`.
    pub(crate) fn clear(&mut self, kept_bytes: usize) {
        self.words.clear();
        self.words.shrink_to(kept_bytes / 8);
    }

    /// Overwrites the struct that begins at the byte `at`.
    pub(crate) fn replace<T: Copy>(&mut self, at: usize, header: T) {
        let words = &mut self.words[at / 8..][..size_of::<T>() / 8];
        // SAFETY: the words have the size of a `T`, which is a multiple of 8.
        unsafe { words.as_mut_ptr().cast::<T>().write(header) }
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

    /// Sets the size in the header of the only record, and returns the first byte and the number of bytes.
    pub(crate) fn finish(&mut self) -> Result<(*mut u64, usize), Refusal> {
        let bytes = self.words.len() * 8;
        // SAFETY: each record begins with an `ffi::Record`.
        unsafe { (*self.words.as_mut_ptr().cast::<ffi::Record>()).bytes = length(bytes)? }
        Ok((self.words.as_mut_ptr(), bytes))
    }

    /// Returns the header of the record that begins at the byte `at`.
    pub(crate) fn record_at(&self, at: usize) -> ffi::Record {
        Reader::new(&self.as_bytes()[at..]).header()
    }

    /// Makes a held message of the last record, which begins at the byte `at`, and appends room for its tag.
    #[cfg(feature = "raft-rs")]
    pub(crate) fn make_held(&mut self, at: usize) -> Result<(), Refusal> {
        self.reserve(size_of::<u64>())?;
        self.header(0_u64);
        let bytes = length(self.len() - at)?;
        self.replace(at, ffi::Record { kind: ffi::HELD_MESSAGE, bytes, ..self.record_at(at) });
        Ok(())
    }

    /// Returns the result that Hawser has written into the record.
    pub(crate) fn result(&self) -> Result<(), Refusal> {
        Refusal::check(self.first::<ffi::Record>().result)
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

    pub(crate) fn is_empty(&self) -> bool {
        self.rest.is_empty()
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

/// Returns a text for the library, which reads it up to the first 0.
pub(crate) fn terminated(text: &str) -> Vec<u8> {
    [text.as_bytes(), &[0]].concat()
}

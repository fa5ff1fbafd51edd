//! Messages that borrow their bytes, and can have fields that etcd's messages lack.

use crate::entry_data::{EntryData, NodeHandle};
use crate::record::{length, total_bytes, Reader, Writer, ENTRIES_MAX, PADDING_MAX};
use crate::{ffi, Refusal};
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};

/// A Raft message without its entries, which borrows all its bytes.
///
/// It has the fields of [`crate::Message`], and those of other Rafts as *unknown fields*: bytes in the
/// wire format of protobuf, which arrive unchanged. A message is [`Refusal::Malformed`] if one of them is
/// incomplete, or has the number and the wire type of a field of etcd's `raftpb`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MessageView<'a> {
    /// [`crate::Message::APPEND`], [`crate::Message::HEARTBEAT`], ...
    pub kind: u32,
    pub reject: bool,
    /// The replica, which can differ from the node.
    pub to: u64,
    pub from: u64,
    pub term: u64,
    pub log_term: u64,
    pub index: u64,
    pub commit: u64,
    pub reject_hint: u64,
    pub vote: u64,
    pub context: &'a [u8],
    /// The metadata of a snapshot.
    pub metadata: &'a [u8],
    pub snapshot: &'a [u8],
    /// Further fields of the message, such as `commit_term` and `priority` of raft-rs.
    pub unknown_fields: &'a [u8],
    /// Further fields of the snapshot.
    pub snapshot_unknown_fields: &'a [u8],
}

/// An entry of a [`MessageView`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EntryView<'a> {
    pub term: u64,
    pub index: u64,
    /// [`crate::Entry::NORMAL`], [`crate::Entry::CONF_CHANGE`], ...
    pub kind: u32,
    pub data: &'a [u8],
    /// Further fields of the entry, such as `context` of raft-rs.
    pub unknown_fields: &'a [u8],
}

/// The entries of a received [`MessageView`].
#[derive(Clone)]
pub struct EntryViews<'a> {
    entries: Reader<'a>,
    fields: Reader<'a>,
    position: u32,
    count: u32,
    /// The number of messages and snapshots that the defaults of the node's handler have refused.
    refusals: &'a AtomicU64,
    node: NodeHandle,
}

impl EntryViews<'_> {
    /// Returns an owner of `data`, which is the data of one of the entries. From 4 MiB on, the owner takes over the
    /// memory of the received message, because a copy would hold up the event loop, and so the heartbeats. Smaller
    /// data is copied. Neither counts for a limit of the node, so a log can keep the result.
    #[must_use]
    pub fn keep(&self, data: &[u8]) -> EntryData {
        EntryData::new(self.node, data)
    }

    /// Returns true if the message, its snapshot or one of the remaining entries has unknown fields.
    pub(crate) fn has_unknown_fields(&self) -> bool {
        !self.fields.is_empty()
    }

    /// Counts the message as refused. Returns true for the first refusal of the node, and for every hundredth.
    pub(crate) fn count_refusal(&self) -> bool {
        (self.refusals.fetch_add(1, Ordering::Relaxed) + 1) % 100 == 1
    }
}

impl<'a> Iterator for EntryViews<'a> {
    type Item = EntryView<'a>;

    fn next(&mut self) -> Option<EntryView<'a>> {
        if self.position == self.count {
            return None;
        }
        let mut entry = read_entry(&mut self.entries);
        entry.unknown_fields = read_fields_of(self.position, &mut self.fields);
        self.position += 1;
        Some(entry)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let left = (self.count - self.position) as usize;
        (left, Some(left))
    }
}

impl ExactSizeIterator for EntryViews<'_> {}

impl fmt::Debug for EntryViews<'_> {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_list().entries(self.clone()).finish()
    }
}

/// Reads an entry without its unknown fields.
fn read_entry<'a>(reader: &mut Reader<'a>) -> EntryView<'a> {
    let header: ffi::EntryHeader = reader.header();
    let data = if header.kind & ffi::AT_ADDRESS == 0 {
        reader.bytes(header.data_bytes)
    } else {
        let address: u64 = reader.header();
        // SAFETY: Hawser has written the record, and keeps the data as long as the record.
        unsafe { std::slice::from_raw_parts(address as *const u8, header.data_bytes as usize) }
    };
    let kind = header.kind & !ffi::AT_ADDRESS;
    EntryView { term: header.term, index: header.index, kind, data, unknown_fields: &[] }
}

/// Reads the unknown fields of `owner`, if it has any, and skips those of lower owners.
fn read_fields_of<'a>(owner: u32, reader: &mut Reader<'a>) -> &'a [u8] {
    while !reader.is_empty() {
        let mut ahead = reader.clone();
        let header: ffi::FieldsHeader = ahead.header();
        if header.owner > owner {
            break;
        }
        let fields = ahead.bytes(header.bytes);
        *reader = ahead;
        if header.owner == owner {
            return fields;
        }
    }
    &[]
}

/// Appends the unknown fields of `owner`, unless they are empty.
fn write_fields_of(owner: u32, fields: &[u8], to: &mut Writer) -> Result<(), Refusal> {
    if !fields.is_empty() {
        to.reserve(size_of::<ffi::FieldsHeader>() + fields.len())?;
        to.header(ffi::FieldsHeader { owner, bytes: length(fields.len())? });
        to.bytes(fields);
    }
    Ok(())
}

/// Adds the entries of a message to a [`crate::Batch`].
pub struct EntryWriter<'a> {
    records: &'a mut Writer,
    /// The unknown fields of the entries, which follow all other parts of the record.
    fields: &'a mut Writer,
    count: u32,
    /// The size of all byte strings of the message so far.
    bytes: usize,
    result: Result<(), Refusal>,
}

impl EntryWriter<'_> {
    /// Copies an entry. If that fails, the result of the message has the reason.
    pub fn push(&mut self, entry: EntryView) {
        self.add(&entry, false);
    }

    /// Adds an entry, with the address of its data in place of a copy if `at_address` is true.
    pub(crate) fn add(&mut self, entry: &EntryView, at_address: bool) {
        if self.result.is_ok() {
            self.result = self.write(entry, at_address);
        }
    }

    fn write(&mut self, entry: &EntryView, at_address: bool) -> Result<(), Refusal> {
        self.bytes = self.bytes.saturating_add(total_bytes([entry.data, entry.unknown_fields])?);
        if length(self.bytes).is_err() || self.count == ENTRIES_MAX {
            return Err(Refusal::TooLarge);
        }
        let data_bytes = if at_address { size_of::<u64>() } else { entry.data.len() };
        self.records.reserve(size_of::<ffi::EntryHeader>() + data_bytes)?;
        entry.write(at_address, self.records)?;
        write_fields_of(self.count, entry.unknown_fields, self.fields)?;
        self.count += 1;
        Ok(())
    }
}

impl fmt::Debug for EntryWriter<'_> {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_struct("EntryWriter").field("entries", &self.count).finish_non_exhaustive()
    }
}

impl EntryView<'_> {
    /// Appends the header of the entry to a record, and its data or the address of its data.
    pub(crate) fn write(&self, at_address: bool, record: &mut Writer) -> Result<(), Refusal> {
        // Hawser would take the data of such an entry for an address.
        if self.kind & ffi::AT_ADDRESS != 0 {
            return Err(Refusal::Malformed);
        }
        let data_bytes = length(self.data.len())?;
        let header = ffi::EntryHeader { term: self.term, index: self.index, kind: self.kind, data_bytes };
        if at_address {
            record.header(ffi::EntryHeader { kind: self.kind | ffi::AT_ADDRESS, ..header });
            record.header(self.data.as_ptr() as u64);
        } else {
            record.header(header);
            record.bytes(self.data);
        }
        Ok(())
    }
}

impl<'a> MessageView<'a> {
    /// Returns the header of a record, without its size and its number of entries.
    pub(crate) fn header(&self, node: u64, group: u64) -> Result<ffi::MessageHeader, Refusal> {
        Ok(ffi::MessageHeader {
            // The result stays if `hawser_send` does not reach the record.
            record: ffi::Record { bytes: 0, kind: ffi::MESSAGE, result: ffi::MALFORMED, node, group },
            kind: self.kind,
            reject: self.reject.into(),
            to: self.to,
            from: self.from,
            term: self.term,
            log_term: self.log_term,
            index: self.index,
            commit: self.commit,
            reject_hint: self.reject_hint,
            vote: self.vote,
            entries: 0,
            context_bytes: length(self.context.len())?,
            metadata_bytes: length(self.metadata.len())?,
            snapshot_bytes: length(self.snapshot.len())?,
        })
    }

    /// Appends the record of the message to `records`, or a part of it if there is an error. Overwrites
    /// `scratch`.
    pub(crate) fn write(
        &self,
        node: u64,
        group: u64,
        add_entries: impl FnOnce(&mut EntryWriter),
        records: &mut Writer,
        scratch: &mut Writer,
    ) -> Result<(), Refusal> {
        let parts = [self.context, self.metadata, self.snapshot];
        let bytes =
            total_bytes(parts.into_iter().chain([self.unknown_fields, self.snapshot_unknown_fields]))?;
        let mut header = self.header(node, group)?;
        let begin = records.len();
        records.reserve(size_of::<ffi::MessageHeader>())?;
        records.header(header);

        scratch.truncate(0);
        let mut entries = EntryWriter { records, fields: scratch, count: 0, bytes, result: Ok(()) };
        add_entries(&mut entries);
        entries.result?;
        header.entries = entries.count;

        records.reserve(bytes + parts.len() * PADDING_MAX + scratch.len())?;
        for part in parts {
            records.bytes(part);
        }
        records.bytes(scratch.as_bytes());
        write_fields_of(ffi::OF_SNAPSHOT, self.snapshot_unknown_fields, records)?;
        write_fields_of(ffi::OF_MESSAGE, self.unknown_fields, records)?;
        header.record.bytes = length(records.len() - begin)?;
        records.replace(begin, header);
        Ok(())
    }

    /// Returns the message in a record that Hawser has written, and its entries.
    pub(crate) fn read(
        record: &'a [u8],
        node: NodeHandle,
        refusals: &'a AtomicU64,
    ) -> (Self, EntryViews<'a>) {
        let mut reader = Reader::new(record);
        let header: ffi::MessageHeader = reader.header();
        let entries = reader.clone();
        for _ in 0..header.entries {
            read_entry(&mut reader);
        }
        let context = reader.bytes(header.context_bytes);
        let metadata = reader.bytes(header.metadata_bytes);
        let snapshot = reader.bytes(header.snapshot_bytes);
        let (fields, count) = (reader.clone(), header.entries);
        let entries = EntryViews { entries, fields, position: 0, count, refusals, node };
        let snapshot_unknown_fields = read_fields_of(ffi::OF_SNAPSHOT, &mut reader);
        let unknown_fields = read_fields_of(ffi::OF_MESSAGE, &mut reader);
        let message = MessageView {
            kind: header.kind,
            reject: header.reject != 0,
            to: header.to,
            from: header.from,
            term: header.term,
            log_term: header.log_term,
            index: header.index,
            commit: header.commit,
            reject_hint: header.reject_hint,
            vote: header.vote,
            context,
            metadata,
            snapshot,
            unknown_fields,
            snapshot_unknown_fields,
        };
        (message, entries)
    }
}

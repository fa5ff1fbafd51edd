use crate::record::{length, total_bytes, Reader, Writer, PADDING_MAX};
use crate::{ffi, SendError};

/// The size from which an entry of a held message is not copied.
const HELD_BYTES_MIN: usize = 32 << 10;

/// A Raft message, with the fields and the numbers of etcd's `raftpb.Message`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message {
    /// 3 is MsgApp, 4 MsgAppResp, 5 MsgVote, ...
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
    pub entries: Vec<Entry>,
    pub context: Vec<u8>,
    /// The metadata of a snapshot.
    pub metadata: Vec<u8>,
    pub snapshot: Vec<u8>,
}

/// An entry of the log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    pub term: u64,
    pub index: u64,
    /// 0 is a normal entry.
    pub kind: u32,
    pub data: Vec<u8>,
}

impl Entry {
    /// Returns true if it costs less to hold the entry than to copy it.
    pub(crate) fn is_large(&self) -> bool {
        self.data.len() >= HELD_BYTES_MIN
    }
}

/// An entry of a received message, whose data is in the memory of the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BorrowedEntry<'a> {
    pub term: u64,
    pub index: u64,
    /// 0 is a normal entry.
    pub kind: u32,
    pub data: &'a [u8],
}

impl From<BorrowedEntry<'_>> for Entry {
    fn from(entry: BorrowedEntry) -> Self {
        Entry { term: entry.term, index: entry.index, kind: entry.kind, data: entry.data.to_vec() }
    }
}

/// The entries of a received message.
#[derive(Clone)]
pub struct Entries<'a> {
    reader: Reader<'a>,
    left: u32,
}

impl<'a> Iterator for Entries<'a> {
    type Item = BorrowedEntry<'a>;

    fn next(&mut self) -> Option<BorrowedEntry<'a>> {
        self.left = self.left.checked_sub(1)?;
        let header: ffi::EntryHeader = self.reader.header();
        let data = if header.kind & ffi::AT_ADDRESS == 0 {
            self.reader.bytes(header.data_bytes)
        } else {
            let address: u64 = self.reader.header();
            // SAFETY: Hawser has written the record, and keeps the data as long as the record.
            unsafe { std::slice::from_raw_parts(address as *const u8, header.data_bytes as usize) }
        };
        let kind = header.kind & !ffi::AT_ADDRESS;
        Some(BorrowedEntry { term: header.term, index: header.index, kind, data })
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left as usize, Some(self.left as usize))
    }
}

impl ExactSizeIterator for Entries<'_> {}

impl Message {
    /// Returns an upper bound for the size of the record, without the entries that are `at_address`.
    fn record_bytes(&self, at_address: impl Fn(&Entry) -> bool) -> Result<usize, SendError> {
        let others = [&self.context, &self.metadata, &self.snapshot];
        let parts = self.entries.iter().map(|entry| &entry.data).chain(others);
        let data = total_bytes(parts.map(Vec::as_slice))?;
        let outside: usize = self.entries.iter().filter(|e| at_address(e)).map(|e| e.data.len()).sum();
        let header = size_of::<ffi::MessageHeader>() + others.len() * PADDING_MAX + size_of::<u64>();
        let entries = self.entries.len().saturating_mul(size_of::<ffi::EntryHeader>() + size_of::<u64>());
        Ok(entries.saturating_add(header + data - outside))
    }

    /// Returns the record of the message. With a tag, it has only the addresses of the large entries.
    pub(crate) fn write(&self, node: u64, group: u64, tag: Option<u64>) -> Result<Writer, SendError> {
        let at_address = |entry: &Entry| tag.is_some() && entry.is_large();
        let kind = if tag.is_some() { ffi::HELD_MESSAGE } else { ffi::MESSAGE };
        let mut record = Writer::new(self.record_bytes(at_address)?)?;
        record.header(ffi::MessageHeader {
            record: ffi::Record { kind, node, group, ..Default::default() },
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
            entries: length(self.entries.len())?,
            context_bytes: length(self.context.len())?,
            metadata_bytes: length(self.metadata.len())?,
            snapshot_bytes: length(self.snapshot.len())?,
        });
        for entry in &self.entries {
            // Hawser would take the data of such an entry for an address.
            if entry.kind & ffi::AT_ADDRESS != 0 {
                return Err(SendError::Malformed);
            }
            let data_bytes = length(entry.data.len())?;
            let header =
                ffi::EntryHeader { term: entry.term, index: entry.index, kind: entry.kind, data_bytes };
            if at_address(entry) {
                record.header(ffi::EntryHeader { kind: entry.kind | ffi::AT_ADDRESS, ..header });
                record.header(entry.data.as_ptr() as u64);
            } else {
                record.header(header);
                record.bytes(&entry.data);
            }
        }
        record.bytes(&self.context);
        record.bytes(&self.metadata);
        record.bytes(&self.snapshot);
        if let Some(tag) = tag {
            record.header(tag);
        }
        Ok(record)
    }

    /// Returns the message in a record that Hawser has written, and its entries apart from it.
    pub(crate) fn read(record: &[u8]) -> (Self, Entries<'_>) {
        let mut reader = Reader::new(record);
        let header: ffi::MessageHeader = reader.header();
        let entries = Entries { reader, left: header.entries };
        let mut skipped = entries.clone();
        skipped.by_ref().for_each(drop);
        let mut reader = skipped.reader;
        let message = Message {
            entries: Vec::new(),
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
            context: reader.bytes(header.context_bytes).to_vec(),
            metadata: reader.bytes(header.metadata_bytes).to_vec(),
            snapshot: reader.bytes(header.snapshot_bytes).to_vec(),
        };
        (message, entries)
    }
}

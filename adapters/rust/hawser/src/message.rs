use crate::record::{length, total_bytes, Reader, Writer, PADDING_MAX};
use crate::{ffi, SendError};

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

impl Message {
    /// Returns an upper bound for the size of the record of the message.
    fn record_bytes(&self) -> Result<usize, SendError> {
        let others = [&self.context, &self.metadata, &self.snapshot];
        let parts = self.entries.iter().map(|entry| &entry.data).chain(others);
        let data = total_bytes(parts.map(Vec::as_slice))?;
        let header = size_of::<ffi::MessageHeader>() + others.len() * PADDING_MAX;
        let entries = self.entries.len().saturating_mul(size_of::<ffi::EntryHeader>() + PADDING_MAX);
        Ok(entries.saturating_add(header + data))
    }

    pub(crate) fn write(&self, node: u64, group: u64) -> Result<Writer, SendError> {
        let mut record = Writer::new(self.record_bytes()?)?;
        record.header(ffi::MessageHeader {
            record: ffi::Record { kind: ffi::MESSAGE, node, group, ..Default::default() },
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
            record.header(ffi::EntryHeader {
                term: entry.term,
                index: entry.index,
                kind: entry.kind,
                data_bytes: length(entry.data.len())?,
            });
            record.bytes(&entry.data);
        }
        record.bytes(&self.context);
        record.bytes(&self.metadata);
        record.bytes(&self.snapshot);
        Ok(record)
    }

    pub(crate) fn read(record: &[u8]) -> Self {
        let mut reader = Reader::new(record);
        let header: ffi::MessageHeader = reader.header();
        let entries = (0..header.entries).map(|_| {
            let entry: ffi::EntryHeader = reader.header();
            let data = reader.bytes(entry.data_bytes).to_vec();
            Entry { term: entry.term, index: entry.index, kind: entry.kind, data }
        });
        Message {
            entries: entries.collect(),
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
        }
    }
}

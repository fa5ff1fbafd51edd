use crate::record::{length, total_bytes, Writer, PADDING_MAX};
use crate::{ffi, EntryView, EntryViews, MessageView, Refusal};

/// The size from which an entry of a held message is not copied.
pub(crate) const HELD_BYTES_MIN: usize = 32 << 10;

/// A Raft message, with the fields and the numbers of etcd's `raftpb.Message`. A [`MessageView`] can have
/// further fields.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message {
    /// [`Message::APPEND`], [`Message::HEARTBEAT`], ...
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
    /// [`Entry::NORMAL`], [`Entry::CONF_CHANGE`], ...
    pub kind: u32,
    pub data: Vec<u8>,
}

impl Entry {
    /// Returns true if it costs less to hold the entry than to copy it.
    pub(crate) fn is_large(&self) -> bool {
        self.data.len() >= HELD_BYTES_MIN
    }

    pub(crate) fn view(&self) -> EntryView<'_> {
        EntryView {
            term: self.term,
            index: self.index,
            kind: self.kind,
            data: &self.data,
            unknown_fields: &[],
        }
    }
}

impl Message {
    /// Returns a copy of a view that has no unknown fields.
    pub(crate) fn from_view(view: &MessageView, entries: EntryViews) -> Self {
        let copy =
            |EntryView { term, index, kind, data, .. }| Entry { term, index, kind, data: data.to_vec() };
        Message {
            kind: view.kind,
            reject: view.reject,
            to: view.to,
            from: view.from,
            term: view.term,
            log_term: view.log_term,
            index: view.index,
            commit: view.commit,
            reject_hint: view.reject_hint,
            vote: view.vote,
            entries: entries.map(copy).collect(),
            context: view.context.to_vec(),
            metadata: view.metadata.to_vec(),
            snapshot: view.snapshot.to_vec(),
        }
    }

    pub(crate) fn view(&self) -> MessageView<'_> {
        MessageView {
            kind: self.kind,
            reject: self.reject,
            to: self.to,
            from: self.from,
            term: self.term,
            log_term: self.log_term,
            index: self.index,
            commit: self.commit,
            reject_hint: self.reject_hint,
            vote: self.vote,
            context: &self.context,
            metadata: &self.metadata,
            snapshot: &self.snapshot,
            unknown_fields: &[],
            snapshot_unknown_fields: &[],
        }
    }

    /// Returns the total size of the byte strings, or an error if no record can have that size.
    pub(crate) fn data_bytes(&self) -> Result<usize, Refusal> {
        let others = [&self.context, &self.metadata, &self.snapshot];
        total_bytes(self.entries.iter().map(|entry| &entry.data).chain(others).map(Vec::as_slice))
    }

    /// Returns an upper bound for the size of the record, without the entries that are `at_address`.
    fn record_bytes(&self, at_address: impl Fn(&Entry) -> bool) -> Result<usize, Refusal> {
        let data = self.data_bytes()?;
        let outside: usize = self.entries.iter().filter(|e| at_address(e)).map(|e| e.data.len()).sum();
        // Three byte strings and a tag can follow the entries.
        let header = size_of::<ffi::MessageHeader>() + 3 * PADDING_MAX + size_of::<u64>();
        let entries = self.entries.len().saturating_mul(size_of::<ffi::EntryHeader>() + size_of::<u64>());
        Ok(entries.saturating_add(header + data - outside))
    }

    /// Returns the record of the message. With a tag, it has only the addresses of the large entries.
    pub(crate) fn write(&self, node: u64, group: u64, tag: Option<u64>) -> Result<Writer, Refusal> {
        let at_address = |entry: &Entry| tag.is_some() && entry.is_large();
        let mut record = Writer::new(self.record_bytes(at_address)?)?;
        let mut header = self.view().header(node, group)?;
        header.entries = length(self.entries.len())?;
        if tag.is_some() {
            header.record.kind = ffi::HELD_MESSAGE;
        }
        record.header(header);
        for entry in &self.entries {
            entry.view().write(at_address(entry), &mut record)?;
        }
        record.bytes(&self.context);
        record.bytes(&self.metadata);
        record.bytes(&self.snapshot);
        if let Some(tag) = tag {
            record.header(tag);
        }
        Ok(record)
    }
}

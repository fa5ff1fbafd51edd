//! Converts the messages of raft-rs (the crate `raft` 0.7 with its default `protobuf-codec`).
//!
//! A message arrives with all its fields, also those that this version of raft-rs does not know. Only a
//! snapshot or its metadata that is set but empty arrives as not set. [`decode_with`] lets small entries
//! share an allocation.
//!
//! Set the option `flow_rules`. Then report each refused message with `report_unreachable`, except for a MsgAppend
//! that gets [`crate::Refusal::QueueFull`]. An entry of any size up to `message_bytes_max` can be in the batch.
//!
//! A small snapshot can be in the batch too. Send a large one with [`Encoder::view`] and
//! [`crate::Node::send_snapshot_view`]. In both cases, call `report_snapshot` afterwards, unless the result is
//! [`crate::Status::Superseded`]: raft-rs would take that for the result of the running snapshot.
//!
//! ```no_run
//! use hawser::{raft_rs, Batch, EntryViews, MessageView};
//!
//! struct MyRaft;
//! impl hawser::Handler for MyRaft {
//!     fn message_view(&self, _from: u64, group: u64, message: MessageView, entries: EntryViews) {
//!         println!("group {group}: {:?}", raft_rs::decode(message, entries));
//!     }
//! }
//! # fn example(node: hawser::Node, messages: Vec<raft_proto::eraftpb::Message>) {
//! let (mut encoder, mut batch) = (raft_rs::Encoder::default(), Batch::new());
//! for message in &messages {
//!     encoder.push(&mut batch, message.to, 7, message);
//! }
//! let refused = node.send_batch(&mut batch).filter(|outcome| outcome.result.is_err()).count();
//! # }
//! ```

use crate::message::HELD_BYTES_MIN;
use crate::{ffi, Batch, EntryView, EntryViews, EntryWriter, MessageView};
use bytes::Bytes;
use protobuf::{CodedOutputStream, Message as _, ProtobufEnum, ProtobufError, ProtobufResult};
use raft_proto::eraftpb::{Entry, Message, Snapshot};
use std::fmt;
use std::sync::Arc;

// The numbers of the fields that etcd's raftpb lacks. `request_snapshot` has the number of its `vote`.
const SYNC_LOG: u32 = 5;
const ENTRY_CONTEXT: u32 = 6;
const DEPRECATED_PRIORITY: u32 = 14;
const COMMIT_TERM: u32 = 15;
const PRIORITY: u32 = 16;

/// Converts messages for sending. Reuse it: it keeps its buffers.
#[derive(Debug, Default)]
pub struct Encoder {
    message: MessageBuffers,
    entry_fields: Vec<u8>,
}

impl Encoder {
    /// Adds a message of a group to a batch. `node` is the process of the replica `message.to`.
    ///
    /// The data of an entry of 32 KiB or more is shared until it is sent. Everything else is copied.
    pub fn push(&mut self, batch: &mut Batch, node: u64, group: u64, message: &Message) {
        let is_large = |entry: &Entry| entry.data.len() >= HELD_BYTES_MIN;
        let view = self.message.view(message);
        let add_entries = |entries: &mut EntryWriter| {
            for entry in &message.entries {
                entries.add(&entry_view(entry, &mut self.entry_fields), is_large(entry));
            }
        };
        if !message.entries.iter().any(is_large) {
            return batch.push_view(node, group, &view, add_entries);
        }
        let large = message.entries.iter().filter(|entry| is_large(entry));
        let owner = Arc::new(Vec::from_iter(large.map(|entry| entry.data.clone())));
        // SAFETY: a clone of `Bytes` keeps the original's data at its address, and nobody can change it.
        unsafe { batch.push_held(node, group, &view, add_entries, owner) }
    }

    /// Returns a message without its entries, for [`crate::Node::send_snapshot_view`].
    pub fn view<'a>(&'a mut self, message: &'a Message) -> MessageView<'a> {
        self.message.view(message)
    }
}

/// The parts of a [`MessageView`] that are encoded as protobuf.
#[derive(Debug, Default)]
struct MessageBuffers {
    fields: Vec<u8>,
    metadata: Vec<u8>,
    snapshot_fields: Vec<u8>,
}

impl MessageBuffers {
    fn view<'a>(&'a mut self, message: &'a Message) -> MessageView<'a> {
        let mut view = MessageView {
            kind: message.msg_type as u32,
            reject: message.reject,
            to: message.to,
            from: message.from,
            term: message.term,
            log_term: message.log_term,
            index: message.index,
            commit: message.commit,
            reject_hint: message.reject_hint,
            vote: message.request_snapshot,
            context: &message.context,
            unknown_fields: message_fields(message, &mut self.fields),
            ..Default::default()
        };
        if let Some(snapshot) = message.snapshot.as_ref() {
            view.snapshot = &snapshot.data;
            view.metadata = encode(&mut self.metadata, |output| snapshot.get_metadata().write_to(output));
            view.snapshot_unknown_fields = encode(&mut self.snapshot_fields, |output| {
                output.write_unknown_fields(&snapshot.unknown_fields)
            });
        }
        view
    }
}

/// Returns the encoded fields of a message that raftpb lacks.
fn message_fields<'a>(message: &Message, buffer: &'a mut Vec<u8>) -> &'a [u8] {
    let has_numbers = message.deprecated_priority != 0 || message.commit_term != 0 || message.priority != 0;
    if !has_numbers && message.unknown_fields.fields.is_none() {
        return &[];
    }
    encode(buffer, |output| {
        if message.deprecated_priority != 0 {
            output.write_uint64(DEPRECATED_PRIORITY, message.deprecated_priority)?;
        }
        if message.commit_term != 0 {
            output.write_uint64(COMMIT_TERM, message.commit_term)?;
        }
        if message.priority != 0 {
            output.write_int64(PRIORITY, message.priority)?;
        }
        output.write_unknown_fields(&message.unknown_fields)
    })
}

fn entry_view<'a>(entry: &'a Entry, buffer: &'a mut Vec<u8>) -> EntryView<'a> {
    EntryView {
        term: entry.term,
        index: entry.index,
        kind: entry.entry_type as u32,
        data: &entry.data,
        unknown_fields: entry_fields(entry, buffer),
    }
}

/// Returns the encoded fields of an entry that raftpb lacks.
fn entry_fields<'a>(entry: &Entry, buffer: &'a mut Vec<u8>) -> &'a [u8] {
    if !entry.sync_log && entry.context.is_empty() && entry.unknown_fields.fields.is_none() {
        return &[];
    }
    encode(buffer, |output| {
        if entry.sync_log {
            output.write_bool(SYNC_LOG, true)?;
        }
        if !entry.context.is_empty() {
            output.write_bytes(ENTRY_CONTEXT, &entry.context)?;
        }
        output.write_unknown_fields(&entry.unknown_fields)
    })
}

/// Replaces the content of `buffer` with the output of `write`, and returns it.
fn encode(buffer: &mut Vec<u8>, write: impl FnOnce(&mut CodedOutputStream) -> ProtobufResult<()>) -> &[u8] {
    buffer.clear();
    let mut output = CodedOutputStream::vec(buffer);
    write(&mut output).and_then(|()| output.flush()).expect("a vector accepts all bytes");
    drop(output);
    buffer
}

/// Explains why a received message is not one of raft-rs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecodeError(String);

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "the message is not one of raft-rs: {}", self.0)
    }
}
impl std::error::Error for DecodeError {}

/// Returns a copy of the message that [`crate::Handler::message_view`] or
/// [`crate::Handler::snapshot_view`] has received. Entries of 4 MiB or more are not copied: see
/// [`EntryViews::keep`].
///
/// # Errors
///
/// Fails if raft-rs lacks the type of the message or of an entry, or cannot parse a field.
pub fn decode(view: MessageView, entries: EntryViews) -> Result<Message, DecodeError> {
    decode_with(view, entries, Bytes::copy_from_slice)
}

/// Like [`decode`], but `copy` copies the data of each entry below 4 MiB, so that small entries can share an
/// allocation.
///
/// # Errors
///
/// Fails like [`decode`].
pub fn decode_with(
    view: MessageView,
    mut entries: EntryViews,
    mut copy: impl FnMut(&[u8]) -> Bytes,
) -> Result<Message, DecodeError> {
    let mut decoded = Vec::with_capacity(entries.len());
    while let Some(entry) = entries.next() {
        let is_large = entry.data.len() >= ffi::ADOPT_BYTES_MIN;
        let data = if is_large { Bytes::from_owner(entries.keep(entry.data)) } else { copy(entry.data) };
        decoded.push(decode_entry(entry, data)?);
    }
    let mut message = Message {
        msg_type: decode_type(view.kind, "message")?,
        reject: view.reject,
        to: view.to,
        from: view.from,
        term: view.term,
        log_term: view.log_term,
        index: view.index,
        commit: view.commit,
        reject_hint: view.reject_hint,
        request_snapshot: view.vote,
        entries: decoded.into(),
        ..Default::default()
    };
    if !view.context.is_empty() {
        message.context = view.context.to_vec().into();
    }
    if !(view.snapshot.is_empty() && view.metadata.is_empty() && view.snapshot_unknown_fields.is_empty()) {
        message.set_snapshot(decode_snapshot(&view)?);
    }
    merge(&mut message, view.unknown_fields)?;
    Ok(message)
}

fn decode_entry(view: EntryView, data: Bytes) -> Result<Entry, DecodeError> {
    let mut entry = Entry {
        entry_type: decode_type(view.kind, "entry")?,
        term: view.term,
        index: view.index,
        data,
        ..Default::default()
    };
    merge(&mut entry, view.unknown_fields)?;
    Ok(entry)
}

fn decode_snapshot(view: &MessageView) -> Result<Snapshot, DecodeError> {
    let mut snapshot = Snapshot { data: view.snapshot.to_vec().into(), ..Default::default() };
    if !view.metadata.is_empty() {
        merge(snapshot.mut_metadata(), view.metadata)?;
    }
    merge(&mut snapshot, view.snapshot_unknown_fields)?;
    Ok(snapshot)
}

fn decode_type<T: ProtobufEnum>(number: u32, owner: &str) -> Result<T, DecodeError> {
    let known = i32::try_from(number).ok().and_then(T::from_i32);
    known.ok_or_else(|| DecodeError(format!("{number} is not a known {owner} type")))
}

/// Sets the fields that `fields` has in the wire format of protobuf.
fn merge(target: &mut impl protobuf::Message, fields: &[u8]) -> Result<(), DecodeError> {
    if fields.is_empty() {
        return Ok(());
    }
    target.merge_from_bytes(fields).map_err(|error: ProtobufError| DecodeError(error.to_string()))
}

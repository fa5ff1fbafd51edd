//! Encodes the batches of the baseline as protobuf, with the code that raft-rs has generated:
//!
//! ```text
//! message Batch { repeated Envelope envelopes = 1; }
//! message Envelope { uint64 group = 1; eraftpb.Message message = 2; }
//! ```

use bytes::{Buf, BufMut};
use protobuf::rt::{compute_raw_varint32_size, value_size};
use protobuf::wire_format::WireType::{WireTypeLengthDelimited, WireTypeVarint};
use protobuf::{CodedInputStream, CodedOutputStream, Message as _, ProtobufResult};
use raft::prelude::Message;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::Status;

/// Messages, each with its group.
pub type Batch = Vec<(u64, Message)>;

#[derive(Default)]
pub struct BatchCodec {
    buffer: Vec<u8>,
}

impl Codec for BatchCodec {
    type Encode = Batch;
    type Decode = Batch;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self::default()
    }
    fn decoder(&mut self) -> Self {
        Self::default()
    }
}

impl Encoder for BatchCodec {
    type Item = Batch;
    type Error = Status;

    fn encode(&mut self, batch: Batch, output: &mut EncodeBuf) -> Result<(), Status> {
        self.buffer.clear();
        write_batch(&batch, CodedOutputStream::vec(&mut self.buffer))
            .map_err(|error| Status::internal(error.to_string()))?;
        output.put_slice(&self.buffer);
        Ok(())
    }
}

impl Decoder for BatchCodec {
    type Item = Batch;
    type Error = Status;

    fn decode(&mut self, input: &mut DecodeBuf) -> Result<Option<Batch>, Status> {
        // The entries share these bytes, without a copy.
        let bytes = input.copy_to_bytes(input.remaining());
        let batch = read_batch(CodedInputStream::from_carllerche_bytes(&bytes));
        batch.map(Some).map_err(|error| Status::invalid_argument(error.to_string()))
    }
}

fn write_batch(batch: &Batch, mut output: CodedOutputStream) -> ProtobufResult<()> {
    for (group, message) in batch {
        let message_bytes = message.compute_size();
        let group_bytes = value_size(1, *group, WireTypeVarint);
        let header_bytes = 1 + compute_raw_varint32_size(message_bytes);
        output.write_tag(1, WireTypeLengthDelimited)?;
        output.write_raw_varint32(group_bytes + header_bytes + message_bytes)?;
        output.write_uint64(1, *group)?;
        output.write_tag(2, WireTypeLengthDelimited)?;
        output.write_raw_varint32(message_bytes)?;
        message.write_to_with_cached_sizes(&mut output)?;
    }
    output.flush()
}

fn read_batch(mut input: CodedInputStream) -> ProtobufResult<Batch> {
    let mut batch = Batch::new();
    while !input.eof()? {
        match input.read_tag_unpack()? {
            (1, WireTypeLengthDelimited) => batch.push(read_envelope(&mut input)?),
            (_, wire_type) => input.skip_field(wire_type)?,
        }
    }
    Ok(batch)
}

fn read_envelope(input: &mut CodedInputStream) -> ProtobufResult<(u64, Message)> {
    let bytes = input.read_raw_varint64()?;
    let outer_limit = input.push_limit(bytes)?;
    let (mut group, mut message) = (0, Message::new());
    while !input.eof()? {
        match input.read_tag_unpack()? {
            (1, WireTypeVarint) => group = input.read_uint64()?,
            (2, WireTypeLengthDelimited) => input.merge_message(&mut message)?,
            (_, wire_type) => input.skip_field(wire_type)?,
        }
    }
    input.pop_limit(outer_limit);
    Ok((group, message))
}

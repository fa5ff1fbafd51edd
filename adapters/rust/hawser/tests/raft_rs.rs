//! Sends the messages of raft-rs between two nodes in one process.
#![cfg(feature = "raft-rs")]

use fastrand::Rng;
use hawser::raft_rs::{decode, DecodeError, Encoder};
use hawser::{Batch, EntryViews, Handler, MessageView, Node, Options};
use protobuf::{ProtobufEnum, UnknownFields};
use raft_proto::eraftpb::{ConfState, Entry, EntryType, Message, MessageType, Snapshot, SnapshotMetadata};
use std::path::PathBuf;
use std::time::Duration;
use tokio::sync::mpsc::{unbounded_channel, UnboundedReceiver, UnboundedSender};

const PATIENCE: Duration = Duration::from_secs(60);

/// A group and its message.
type Received = (u64, Result<Message, DecodeError>);

struct Receiver(UnboundedSender<Received>);

impl Handler for Receiver {
    fn message_view(&self, _from: u64, group: u64, message: MessageView, entries: EntryViews) {
        let _ = self.0.send((group, decode(message, entries)));
    }
    fn snapshot_view(&self, _: u64, group: u64, message: MessageView, entries: EntryViews, path: PathBuf) {
        let mut message = decode(message, entries).unwrap();
        message.mut_snapshot().data = std::fs::read(&path).unwrap().into();
        std::fs::remove_file(path).unwrap();
        let _ = self.0.send((group, Ok(message)));
    }
}

/// Node 1, which is connected with node 2.
struct Pair {
    sender: Node,
    _receiver: Node,
    received: UnboundedReceiver<Received>,
}

impl Pair {
    async fn new() -> Self {
        let (messages, received) = unbounded_channel();
        let [sender, receiver] = [1, 2].map(|id| {
            let options = Options::new(id, "test").set("peer_silent_ms", "60000");
            Node::new(&options, Receiver(messages.clone())).unwrap()
        });
        sender.set_peer(2, &receiver.address()).unwrap();
        receiver.set_peer(1, "").unwrap();
        let connected = async {
            while !sender.is_connected(2) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(PATIENCE, connected).await.unwrap();
        Pair { sender, _receiver: receiver, received }
    }

    fn send(&self, batch: &mut Batch) {
        for outcome in self.sender.send_batch(batch) {
            assert_eq!(outcome.result, Ok(()), "group {}", outcome.group);
        }
    }

    async fn receive(&mut self) -> Received {
        tokio::time::timeout(PATIENCE, self.received.recv()).await.unwrap().unwrap()
    }
}

/// Makes random messages, in which each field is set with the probability `density`.
struct Generator {
    rng: Rng,
    density: f64,
}

impl Generator {
    fn sets(&mut self) -> bool {
        self.rng.f64() < self.density
    }

    fn number(&mut self) -> u64 {
        if !self.sets() {
            return 0;
        }
        self.rng.u64(..) >> self.rng.choice([0, 20, 50, 62]).unwrap()
    }

    fn bytes(&mut self) -> Vec<u8> {
        if !self.sets() {
            return Vec::new();
        }
        let longest = if self.rng.u8(..) == 0 { 70_000 } else { 200 };
        let mut bytes = vec![0; self.rng.usize(1..longest)];
        self.rng.fill(&mut bytes);
        bytes
    }

    /// Returns fields of all wire types, with numbers from `first`.
    fn unknown_fields(&mut self, first: u32) -> UnknownFields {
        let mut fields = UnknownFields::new();
        while self.sets() && self.rng.bool() {
            let number = self.rng.choice([first, first + 1, 1000, (1 << 29) - 1]).unwrap();
            match self.rng.u8(..4) {
                0 => fields.add_varint(number, self.number()),
                1 => fields.add_fixed32(number, self.rng.u32(..)),
                2 => fields.add_fixed64(number, self.number()),
                _ => fields.add_length_delimited(number, self.bytes()),
            }
        }
        fields
    }

    fn entry(&mut self, term: u64, index: u64) -> Entry {
        let kind = *self.rng.choice(EntryType::values()).unwrap();
        Entry {
            entry_type: if self.sets() { kind } else { EntryType::EntryNormal },
            term: term ^ self.number(),
            index: index ^ self.number(),
            data: self.bytes().into(),
            context: self.bytes().into(),
            sync_log: self.sets(),
            unknown_fields: self.unknown_fields(7),
            cached_size: Default::default(),
        }
    }

    fn snapshot(&mut self) -> Snapshot {
        let mut metadata = SnapshotMetadata::new();
        metadata.index = self.number().max(1);
        metadata.term = self.number();
        metadata.unknown_fields = self.unknown_fields(4);
        metadata.set_conf_state(ConfState::from(([1, 2, self.number()], [self.number()])));
        Snapshot {
            data: self.bytes().into(),
            metadata: Some(metadata).into(),
            unknown_fields: self.unknown_fields(3),
            cached_size: Default::default(),
        }
    }

    fn message(&mut self) -> Message {
        use MessageType::*;
        let local = [MsgHup, MsgBeat, MsgUnreachable, MsgSnapStatus, MsgCheckQuorum];
        let sent: Vec<_> = MessageType::values().iter().filter(|kind| !local.contains(kind)).collect();
        let msg_type = if self.rng.bool() { MsgAppend } else { *self.rng.choice(sent).unwrap() };
        let (term, index) = (5 ^ self.number(), self.number());
        let entries = if msg_type == MsgAppend || self.sets() { self.rng.u64(..5) } else { 0 };
        // The literal names each field, so that a new field of raft-rs cannot be forgotten.
        Message {
            msg_type,
            to: 2 ^ self.number(),
            from: 1 ^ self.number(),
            term,
            log_term: term ^ self.number(),
            index,
            entries: (1..=entries).map(|each| self.entry(term, index.wrapping_add(each))).collect(),
            commit: self.number(),
            commit_term: self.number(),
            snapshot: (msg_type == MsgSnapshot || self.sets()).then(|| self.snapshot()).into(),
            request_snapshot: self.number(),
            reject: self.sets(),
            reject_hint: self.number(),
            context: self.bytes().into(),
            deprecated_priority: self.number(),
            priority: i64::from_le_bytes(self.number().to_le_bytes()),
            unknown_fields: self.unknown_fields(17),
            cached_size: Default::default(),
        }
    }
}

#[tokio::test]
async fn random_messages_arrive_equal() {
    let mut pair = Pair::new().await;
    let (mut encoder, mut batch) = (Encoder::default(), Batch::new());
    for seed in 0..200 {
        let mut rng = Rng::with_seed(seed);
        // Sparse messages get the short forms of the codec.
        let density = rng.choice([0.02, 0.1, 0.5, 1.0]).unwrap();
        let mut generator = Generator { rng, density };
        // One message for each group, because lanes overtake each other.
        let sent: Vec<Message> = (0..25).map(|_| generator.message()).collect();
        for (group, message) in (0..).zip(&sent) {
            encoder.push(&mut batch, 2, group, message);
        }
        pair.send(&mut batch);
        let mut received = Vec::new();
        while received.len() < sent.len() {
            received.push(pair.receive().await);
        }
        received.sort_by_key(|(group, _)| *group);
        for (received, (group, sent)) in received.into_iter().zip((0..).zip(sent)) {
            assert_eq!(received, (group, Ok(sent)), "seed {seed}");
        }
    }
}

#[tokio::test]
async fn large_entry_is_shared_until_it_is_sent_or_refused() {
    let mut pair = Pair::new().await;
    let data = bytes::Bytes::from(b"0123456".repeat(10_000));
    let append = |data: bytes::Bytes| {
        let large = Entry { data, context: "context".into(), ..Default::default() };
        let entries = vec![Entry { data: "small".into(), ..Default::default() }, large].into();
        Message { msg_type: MessageType::MsgAppend, entries, ..Default::default() }
    };
    let (mut encoder, mut batch) = (Encoder::default(), Batch::new());
    for node in [9, 2] {
        encoder.push(&mut batch, node, 7, &append(data.clone()));
    }
    assert!(!data.is_unique());
    let results = Vec::from_iter(pair.sender.send_batch(&mut batch).map(|outcome| outcome.result));
    assert_eq!(results, [Err(hawser::Refusal::UnknownPeer), Ok(())]);
    assert!(pair.receive().await == (7, Ok(append(data.clone()))));
    let released = async {
        while !data.is_unique() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(PATIENCE, released).await.unwrap();
}

#[tokio::test]
async fn streamed_snapshot_arrives_equal() {
    let mut pair = Pair::new().await;
    let mut message = Message::new();
    message.msg_type = MessageType::MsgSnapshot;
    message.commit_term = 3;
    message.mut_snapshot().mut_metadata().index = 9;
    message.mut_snapshot().unknown_fields.add_varint(3, 1);
    let data = vec![7; 1 << 20];
    let mut encoder = Encoder::default();
    pair.sender.send_snapshot_view(2, 4, &encoder.view(&message), &mut data.as_slice()).await.unwrap();
    message.mut_snapshot().data = data.into();
    assert!(pair.receive().await == (4, Ok(message)));
}

#[tokio::test]
async fn messages_of_another_raft_are_errors() {
    let mut pair = Pair::new().await;
    let forget_leader = MessageView { kind: 23, ..Default::default() };
    let broken_metadata = MessageView { kind: 7, metadata: &[0xff], ..Default::default() };
    let mut batch = Batch::new();
    for (view, reason) in [(forget_leader, "23 is not a known message type"), (broken_metadata, "EOF")] {
        batch.push_view(2, 1, &view, |_| {});
        pair.send(&mut batch);
        let error = pair.receive().await.1.unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
}

/// Reports each message, and whether the data of its entries is still where it has arrived.
struct Keeper(UnboundedSender<(Message, Vec<bool>)>);

impl Handler for Keeper {
    fn message_view(&self, _from: u64, _group: u64, message: MessageView, entries: EntryViews) {
        let message = decode(message, entries.clone()).unwrap();
        let in_place =
            entries.zip(&message.entries).map(|(view, entry)| std::ptr::eq(view.data, &*entry.data));
        let in_place = in_place.collect();
        let _ = self.0.send((message, in_place));
    }
}

#[tokio::test]
async fn large_entries_are_not_copied_and_a_log_can_keep_them() {
    let (messages, mut received) = unbounded_channel();
    let options = Options::new(3, "test").set("leased_bytes_max", "1048576");
    let follower = Node::new(&options, Keeper(messages)).unwrap();
    let leader = Pair::new().await;
    leader.sender.set_peer(3, &follower.address()).unwrap();
    follower.set_peer(1, "").unwrap();
    leader.sender.call(3, "none", b"", hawser::Lane::Normal, PATIENCE).await.unwrap_err();
    let entry = |bytes: usize| Entry { data: b"0123456".repeat(bytes / 7).into(), ..Default::default() };
    let entries = vec![entry(5 << 20), entry(100), entry(100 << 10), entry(6 << 20)].into();
    let append = Message { msg_type: MessageType::MsgAppend, entries, ..Default::default() };
    let (mut batch, mut log) = (Batch::new(), Vec::new());
    // Together, the entries far exceed the limit for leases and the receive window.
    for _ in 0..6 {
        Encoder::default().push(&mut batch, 3, 0, &append);
        leader.send(&mut batch);
        let (message, in_place) = tokio::time::timeout(PATIENCE, received.recv()).await.unwrap().unwrap();
        assert_eq!(in_place, [true, false, false, true]);
        log.push(message);
    }
    drop(follower);
    assert!(tokio::time::timeout(PATIENCE, received.recv()).await.unwrap().is_none());
    assert!(log.iter().all(|message| *message == append));
}

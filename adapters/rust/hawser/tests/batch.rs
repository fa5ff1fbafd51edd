//! Tests batches, unknown fields, and nodes with many groups.

use hawser::{
    Batch, EntryView, EntryViews, Handler, Lane, LossReason, Message, MessageView, Node, Options, Refusal,
};
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::path::PathBuf;
use std::time::{Duration, Instant};
use tokio::sync::mpsc::{unbounded_channel, UnboundedReceiver, UnboundedSender};

const PATIENCE: Duration = Duration::from_secs(60);
const GROUPS: u64 = 100_000;

thread_local! {
    static ALLOCATIONS: Cell<usize> = const { Cell::new(0) };
    /// What the thread has allocated minus what it has freed. Only differences have a meaning.
    static LIVE_BYTES: Cell<usize> = const { Cell::new(0) };
}

struct CountingAllocator;

// SAFETY: the system's allocator does the work.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        ALLOCATIONS.set(ALLOCATIONS.get() + 1);
        LIVE_BYTES.set(LIVE_BYTES.get().wrapping_add(layout.size()));
        System.alloc(layout)
    }
    unsafe fn dealloc(&self, memory: *mut u8, layout: Layout) {
        LIVE_BYTES.set(LIVE_BYTES.get().wrapping_sub(layout.size()));
        System.dealloc(memory, layout);
    }
}

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

/// Passes on the group and a text with all fields of each message.
struct Describer(UnboundedSender<(u64, String)>);

impl Handler for Describer {
    fn message_view(&self, _from: u64, group: u64, message: MessageView, entries: EntryViews) {
        self.0.send((group, format!("{message:?} {entries:?}"))).unwrap();
    }
    fn snapshot_view(&self, from: u64, group: u64, message: MessageView, entries: EntryViews, path: PathBuf) {
        let snapshot = std::fs::read(&path).unwrap();
        std::fs::remove_file(path).unwrap();
        self.message_view(from, group, MessageView { snapshot: &snapshot, ..message }, entries);
    }
}

/// Passes on the group of each message, and the message.
struct Plain(UnboundedSender<(u64, Message)>);

impl Handler for Plain {
    fn message(&self, _from: u64, group: u64, message: Message) {
        self.0.send((group, message)).unwrap();
    }
}

/// Passes on the groups that have lost messages.
struct Losses(UnboundedSender<u64>);

impl Handler for Losses {
    fn unreachable(&self, _node: u64, group: u64) {
        let _ = self.0.send(group);
    }
}

fn options(id: u64) -> Options {
    Options::new(id, "test")
        .set("urgent_queue_messages_max", "1048576")
        .set("urgent_queue_bytes_max", "268435456")
        .set("append_queue_messages_max", "1048576")
        .set("no_link_append_ms", "60000")
        .set("peer_silent_ms", "60000")
}

fn sender() -> (Node, UnboundedReceiver<u64>) {
    let (losses, lost) = unbounded_channel();
    (Node::new(&options(1).set("no_link_urgent_ms", "0"), Losses(losses)).unwrap(), lost)
}

/// Returns a node that is connected with `sender`.
async fn receiver(sender: &Node, id: u64, handler: impl Handler) -> Node {
    let node = Node::new(&options(id), handler).unwrap();
    node.set_peer(1, "").unwrap();
    sender.set_peer(id, &node.address()).unwrap();
    let error = sender.call(id, "none", b"", Lane::Normal, PATIENCE).await.unwrap_err();
    assert_eq!(error.status, hawser::Status::UnknownEndpoint);
    node
}

async fn next<T>(from: &mut UnboundedReceiver<T>) -> T {
    match from.try_recv() {
        Ok(value) => value,
        Err(_) => tokio::time::timeout(PATIENCE, from.recv()).await.unwrap().unwrap(),
    }
}

fn send_all(from: &Node, batch: &mut Batch) {
    assert_eq!(from.send_batch(batch).find(|outcome| outcome.result.is_err()), None);
}

/// A linear congruential generator.
struct Random(u64);

impl Random {
    fn below(&mut self, limit: u32) -> u32 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        u32::try_from(self.0 >> 32).unwrap() % limit
    }

    /// Returns 0, a small number or a large one.
    fn number(&mut self) -> u64 {
        [0, self.below(5).into(), self.0][self.below(3) as usize]
    }

    /// Returns nothing in half of the cases.
    fn bytes(&mut self) -> Vec<u8> {
        let length = self.below(2) * self.below(20);
        (0..length).map(|_| u8::try_from(self.below(256)).unwrap()).collect()
    }

    /// Returns no field, or a field with the tag `tag` and a length.
    fn fields(&mut self, tag: &[u8]) -> Vec<u8> {
        let value = self.bytes();
        if value.is_empty() {
            return value;
        }
        [tag, &[u8::try_from(value.len()).unwrap()], &value].concat()
    }

    /// Adds a message to a batch, and returns what a `Describer` makes of it.
    fn push_message(&mut self, batch: &mut Batch, node: u64, group: u64, kind: u32) -> String {
        let (entry_context, field_20) = (b"\x32", b"\xa2\x01");
        let mut owned: Vec<_> =
            (0..self.below(4)).map(|_| (self.bytes(), self.fields(entry_context))).collect();
        if self.below(40) == 0 {
            // The receiver gets this entry by its address.
            owned.insert(0, (vec![7; 40_000], self.fields(field_20)));
        }
        let entries: Vec<_> = owned
            .iter()
            .map(|(data, unknown_fields)| EntryView {
                term: self.number(),
                index: self.number(),
                kind: self.below(3),
                data,
                unknown_fields,
            })
            .collect();
        let message = MessageView {
            kind,
            reject: self.below(2) == 0,
            to: self.number(),
            from: self.number(),
            term: self.number(),
            log_term: self.number(),
            index: self.number(),
            commit: self.number(),
            reject_hint: self.number(),
            vote: self.number(),
            context: &self.bytes(),
            metadata: &self.bytes(),
            snapshot: &self.bytes(),
            unknown_fields: &self.fields(field_20),
            snapshot_unknown_fields: &self.fields(field_20),
        };
        batch.push_view(node, group, &message, |writer| entries.iter().for_each(|entry| writer.push(*entry)));
        format!("{message:?} {entries:?}")
    }
}

/// Returns a fixed seed, and one that follows from the digest of the tested code.
fn seeds() -> [u64; 2] {
    let mut hasher = DefaultHasher::new();
    std::env::var("HAWSER_DIGEST").unwrap_or_default().hash(&mut hasher);
    [1, hasher.finish()]
}

#[tokio::test]
async fn random_messages_of_many_groups_and_peers_arrive_with_all_fields() {
    const KINDS: [u32; 13] = [2, 3, 4, 5, 6, 8, 9, 13, 14, 15, 16, 17, 18];
    let (from, _lost) = sender();
    let (to_2, at_2) = unbounded_channel();
    let (to_3, at_3) = unbounded_channel();
    let _nodes = [receiver(&from, 2, Describer(to_2)).await, receiver(&from, 3, Describer(to_3)).await];
    let mut arrived = BTreeMap::from([(2, at_2), (3, at_3)]);
    let mut batch = Batch::new();
    for seed in seeds() {
        let mut random = Random(seed);
        let mut expected = BTreeMap::new();
        for group in 0..500 {
            let node = 2 + u64::from(random.below(2));
            // Only a few snapshots can wait at a time.
            let kind = if group < 4 { 7 } else { KINDS[random.below(13) as usize] };
            expected.insert((node, group), random.push_message(&mut batch, node, group, kind));
        }
        std::thread::scope(|scope| scope.spawn(|| send_all(&from, &mut batch)).join().unwrap());
        while let Some(&(node, _)) = expected.keys().next() {
            let (group, text) = next(arrived.get_mut(&node).unwrap()).await;
            assert_eq!(Some(text), expected.remove(&(node, group)), "seed {seed}, group {group}");
        }
    }
}

#[tokio::test]
async fn snapshot_in_file_keeps_unknown_fields() {
    let (from, _lost) = sender();
    let (texts, mut arrived) = unbounded_channel();
    let _to = receiver(&from, 2, Describer(texts)).await;
    let (unknown_fields, snapshot_unknown_fields) = (b"\x78\x05", b"\x18\x01");
    let message = MessageView {
        kind: 7,
        metadata: b"m",
        unknown_fields,
        snapshot_unknown_fields,
        ..Default::default()
    };
    from.send_snapshot_view(2, 9, &message, &mut &b"content"[..]).await.unwrap();
    let expected = MessageView { snapshot: b"content", ..message };
    assert_eq!(next(&mut arrived).await, (9, format!("{expected:?} []")));
}

#[tokio::test]
async fn each_message_of_batch_has_its_own_result() {
    let (from, _lost) = sender();
    let (messages, mut arrived) = unbounded_channel();
    let _to = receiver(&from, 2, Plain(messages)).await;
    let append = Message { kind: 3, ..Default::default() };
    let view = MessageView { kind: 3, ..Default::default() };
    let address = EntryView { kind: 0x4000_0000, data: &[1; 8], ..Default::default() };
    let mut batch = Batch::new();
    batch.push(2, 0, &Message { context: vec![0; 1 << 32], ..append.clone() });
    batch.push(2, 1, &append);
    batch.push(5, 2, &append);
    batch.push_view(2, 3, &view, |entries| entries.push(address));
    batch.push_view(2, 4, &MessageView { unknown_fields: b"\xa2\x01\x09", ..view }, |_| {});
    let panics = AssertUnwindSafe(|| batch.push_view(2, 99, &view, |_| panic!("no entries")));
    assert!(catch_unwind(panics).is_err());
    batch.push(2, 5, &append);
    let results: Vec<_> = from.sender().send_batch(&mut batch).map(|o| (o.node, o.group, o.result)).collect();
    let expected = [
        (2, 0, Err(Refusal::TooLarge)),
        (2, 1, Ok(())),
        (5, 2, Err(Refusal::UnknownPeer)),
        (2, 3, Err(Refusal::Malformed)),
        (2, 4, Err(Refusal::Malformed)),
        (2, 5, Ok(())),
    ];
    assert_eq!(results, expected);
    assert!(batch.is_empty());
    assert_eq!(from.send_batch(&mut batch).len(), 0);
    assert_eq!([next(&mut arrived).await.0, next(&mut arrived).await.0], [1, 5]);
}

#[tokio::test]
async fn batch_that_is_used_again_allocates_nothing() {
    let (from, _lost) = sender();
    let _to = receiver(&from, 2, Losses(unbounded_channel().0)).await;
    let append = MessageView { kind: 3, unknown_fields: b"\x78\x05", ..Default::default() };
    let entry = EntryView { data: b"data", unknown_fields: b"\x32\x01c", ..Default::default() };
    let mut batch = Batch::new();
    let mut allocations_of_round = || {
        let before = ALLOCATIONS.get();
        for group in 0..1000 {
            batch.push_view(2, group, &append, |entries| entries.push(entry));
        }
        send_all(&from, &mut batch);
        ALLOCATIONS.get() - before
    };
    assert_ne!(allocations_of_round(), 0);
    assert_eq!(allocations_of_round(), 0);
}

#[tokio::test]
async fn burst_of_all_groups_arrives_and_its_memory_is_freed() {
    let (from, _lost) = sender();
    let (messages, mut arrived) = unbounded_channel();
    let _to = receiver(&from, 2, Plain(messages)).await;
    let before = LIVE_BYTES.get();
    let mut batch = Batch::new();
    for group in 0..2 * GROUPS {
        batch.push_view(2, group, &MessageView { kind: 8, ..Default::default() }, |_| {});
    }
    send_all(&from, &mut batch);
    assert_eq!(LIVE_BYTES.get().wrapping_sub(before), 1 << 20);
    for group in 0..2 * GROUPS {
        assert_eq!(next(&mut arrived).await.0, group);
    }
}

#[tokio::test]
async fn loss_is_reported_for_each_of_many_groups() {
    let (from, mut lost) = sender();
    from.set_peer(2, "").unwrap();
    let mut batch = Batch::new();
    for group in 1..=GROUPS {
        batch.push_view(2, group, &MessageView { kind: 8, ..Default::default() }, |_| {});
    }
    send_all(&from, &mut batch);
    // Without a link, the heartbeats are lost. One report follows when the peer is connected.
    let deadline = Instant::now() + PATIENCE;
    while !from.describe().contains(&format!(r#""lost_total":{{"messages":"{GROUPS}""#)) {
        assert!(Instant::now() < deadline, "{}", from.describe());
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let _to = receiver(&from, 2, Losses(unbounded_channel().0)).await;
    let mut groups = BTreeSet::new();
    for _ in 0..GROUPS {
        groups.insert(next(&mut lost).await);
    }
    assert!(groups.into_iter().eq(1..=GROUPS));
}

#[tokio::test]
async fn loss_has_its_number_and_reason() {
    struct Reasons(UnboundedSender<(u64, u64, u64, LossReason)>);
    impl Handler for Reasons {
        fn lost(&self, node: u64, group: u64, messages: u64, reason: LossReason) {
            let _ = self.0.send((node, group, messages, reason));
        }
    }
    let (losses, mut lost) = unbounded_channel();
    let options = Options::new(1, "test").set("no_link_urgent_ms", "0");
    let from = Node::new(&options, Reasons(losses)).unwrap();
    from.set_peer(2, "").unwrap();
    let mut batch = Batch::new();
    batch.push_view(2, 7, &MessageView { kind: 8, ..Default::default() }, |_| {});
    send_all(&from, &mut batch);
    assert_eq!(next(&mut lost).await, (2, 7, 1, LossReason::Expired));
}

//! Tests the crate with two nodes in one process.

use hawser::{
    Entry, EntryViews, Handler, Lane, Message, MessageView, Node, Options, Refusal, Request, SendError,
    Status,
};
use std::path::PathBuf;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::mpsc::{unbounded_channel, UnboundedReceiver, UnboundedSender};
use tokio::time::timeout;

const PATIENCE: Duration = Duration::from_secs(20);

/// Answers calls, and passes on everything else.
struct Server {
    messages: UnboundedSender<Message>,
    files: UnboundedSender<PathBuf>,
}

impl Handler for Server {
    fn message(&self, from: u64, group: u64, message: Message) {
        assert_eq!((from, group), (1, 7));
        self.messages.send(message).unwrap();
    }
    fn snapshot_view(&self, _from: u64, _group: u64, _: MessageView, _: EntryViews, path: PathBuf) {
        self.files.send(path).unwrap();
    }
    fn call(&self, mut request: Request) {
        match request.endpoint.as_str() {
            "echo" => {
                tokio::spawn(async move {
                    let mut response = request.data.clone();
                    if let Ok(mut content) = request.take_content() {
                        content.read_to_end(&mut response).await.unwrap();
                    }
                    request.respond(&response);
                });
            }
            "fail" => request.fail(Status::ServerError, "the disk is full"),
            _ => drop(request),
        }
    }
}

struct Client;
impl Handler for Client {}

struct Pair {
    a: Node,
    _b: Node,
    messages: UnboundedReceiver<Message>,
    files: UnboundedReceiver<PathBuf>,
}

/// Returns two nodes. The first one connects to the second one, which has a `Server`.
fn pair(test: &str) -> Pair {
    let directory = std::env::temp_dir().join(format!("hawser-{test}-{}", std::process::id()));
    std::fs::create_dir_all(&directory).unwrap();
    let (messages, received) = unbounded_channel();
    let (files, received_files) = unbounded_channel();
    let options = Options::new(2, "test")
        .set("endpoints", "echo,fail,drop,hawser.data")
        .set("snapshot_directory", directory.to_str().unwrap());
    let b = Node::new(&options, Server { messages, files }).unwrap();
    let a = Node::new(&Options::new(1, "test"), Client).unwrap();
    b.set_peer(1, "").unwrap();
    a.set_peer(2, &b.address()).unwrap();
    Pair { a, _b: b, messages: received, files: received_files }
}

#[tokio::test]
async fn message_arrives_unchanged() {
    let mut pair = pair("message");
    let entry = Entry { term: 3, index: 10, data: b"entry".to_vec(), ..Default::default() };
    let sent = Message {
        kind: 3,
        term: 3,
        reject: true,
        entries: vec![entry, Entry::default()],
        ..Default::default()
    };
    // Messages are accepted before the nodes are connected.
    pair.a.try_send(2, 7, &sent).unwrap();
    assert_eq!(timeout(PATIENCE, pair.messages.recv()).await.unwrap(), Some(sent.clone()));
    assert_eq!(pair.a.try_send(5, 7, &sent), Err(Refusal::UnknownPeer));
}

#[tokio::test]
async fn large_entries_arrive_unchanged_without_copies() {
    let mut pair = pair("large");
    let entry = |(index, bytes): (u8, usize)| Entry {
        index: index.into(),
        kind: 1,
        data: vec![index; bytes],
        term: 3,
    };
    for first in 0..20 {
        let entries = (first..).zip([5, 100_001, 0, 20_000, 1 << 20]).map(entry).collect();
        let sent = Message { kind: 3, entries, context: b"after".to_vec(), ..Default::default() };
        pair.a.sender().send(2, 7, sent.clone()).unwrap();
        assert!(timeout(PATIENCE, pair.messages.recv()).await.unwrap() == Some(sent.clone()));
        assert_eq!(pair.a.sender().send(5, 7, sent), Err(SendError::UnknownPeer));
    }
}

#[tokio::test]
async fn entry_whose_kind_would_make_it_an_address_is_refused() {
    let pair = pair("kind");
    let forged = Entry { kind: 0x4000_0000, data: vec![1; 8], ..Default::default() };
    let large = Entry { data: vec![0; 1 << 20], ..Default::default() };
    let message = Message { kind: 3, entries: vec![forged, large], ..Default::default() };
    assert_eq!(pair.a.sender().send(2, 7, message), Err(SendError::Malformed));
}

#[tokio::test]
async fn call_returns_response_or_error() {
    let pair = pair("call");
    for request in [vec![], b"hello".to_vec(), vec![7; 3 << 20]] {
        let response = pair.a.call(2, "echo", &request, Lane::Normal, PATIENCE).await;
        assert!(response == Ok(request));
    }
    let error = pair.a.call(2, "fail", b"", Lane::Urgent, PATIENCE).await.unwrap_err();
    assert_eq!((error.status, error.text.as_str()), (Status::ServerError, "the disk is full"));
    assert_eq!(
        pair.a.call(2, "drop", b"", Lane::Bulk, PATIENCE).await.unwrap_err().status,
        Status::ServerError
    );
    pair.a.shutdown(Duration::ZERO).await;
    assert_eq!(
        pair.a.call(2, "echo", b"", Lane::Normal, PATIENCE).await.unwrap_err().status,
        Status::NotSent
    );
}

#[tokio::test]
async fn snapshot_arrives_as_file() {
    let mut pair = pair("snapshot");
    let content = vec![5; 2 << 20];
    let snapshot = MessageView { kind: 7, term: 1, index: 5, ..Default::default() };
    pair.a.send_snapshot_view(2, 0, &snapshot, &mut &content[..]).await.unwrap();
    let path = timeout(PATIENCE, pair.files.recv()).await.unwrap().unwrap();
    assert!(std::fs::read(path).unwrap() == content);
}

/// The end of the pipe to Hawser must not look like the end of the snapshot.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn snapshot_whose_future_is_dropped_does_not_arrive() {
    let mut pair = pair("dropped");
    pair.a.call(2, "echo", b"", Lane::Normal, PATIENCE).await.unwrap();
    let snapshot = MessageView { kind: 7, term: 1, index: 5, ..Default::default() };
    for group in 0..50 {
        let (mut source, mut data) = tokio::io::duplex(16);
        source.write_all(b"beginning").await.unwrap();
        let sent =
            timeout(Duration::from_millis(2), pair.a.send_snapshot_view(2, group, &snapshot, &mut data));
        assert!(sent.await.is_err());
    }
    pair.a.send_snapshot_view(2, 50, &snapshot, &mut &b"whole"[..]).await.unwrap();
    let path = timeout(PATIENCE, pair.files.recv()).await.unwrap().unwrap();
    assert_eq!(std::fs::read_to_string(path).unwrap(), "whole");
}

#[tokio::test]
async fn node_describes_its_peers() {
    let pair = pair("describe");
    assert!(!pair.a.is_connected(2));
    pair.a.call(2, "echo", b"", Lane::Normal, PATIENCE).await.unwrap();
    assert!(pair.a.is_connected(2));
    assert!(pair.a.describe().contains("\"streams\""));
}

#[tokio::test]
async fn data_arrives_before_its_call() {
    let pair = pair("data");
    let response = pair.a.call_with_content(2, "echo", b"got ", &mut &b"data"[..], PATIENCE, PATIENCE).await;
    assert_eq!(response, Ok(b"got data".to_vec()));
}

#[test]
fn ids_are_stable() {
    assert_eq!(hawser::id_of("a"), 0xaf63dc4c8601ec8c);
}

#[tokio::test]
async fn payload_bytes_max_has_the_limits_of_a_message() {
    struct Silent;
    impl Handler for Silent {}
    let node = Node::new(&Options::new(1, "limits").message_bytes_max(1 << 20), Silent).unwrap();
    let sender = node.sender();
    assert_eq!(sender.payload_bytes_max(2, 1), Some((1 << 20) - 224 - 42));
    assert_eq!(sender.payload_bytes_max(2, usize::MAX), None);
}

#[tokio::test]
async fn charge_beyond_the_share_is_refused_until_another_is_dropped() {
    let pair = pair("charge");
    let (sender, all) = (pair.a.sender(), usize::try_from(pair.a.memory_bytes_max()).unwrap());
    let first = sender.charge(2, 7, all).unwrap();
    assert!(sender.charge(2, 7, all).is_none());
    assert!(sender.charge(2, 8, 100).is_some());
    drop(first);
    assert!(sender.charge(2, 7, all).is_some());
}

//! Tests that every operation ends when a handler, a runtime or a source fails, and that nothing is sent
//! of a request that is too large.

use hawser::{Batch, EntryView, EntryViews, MessageView};
use hawser::{CallError, Entry, Handler, Lane, Message, Node, Options, Reason, Refusal, Request, Status};
use std::future::Future;
use std::io;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, DuplexStream, ReadBuf};
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

const PATIENCE: Duration = Duration::from_secs(20);
/// A time that no test waits for.
const LONG: Duration = Duration::from_secs(600);
/// A length whose lower 32 bits are the length of a small request.
const HUGE: usize = (1 << 32) + 16;
const STATUSES: [Status; 8] = [
    Status::RequestError,
    Status::ServerError,
    Status::UnknownEndpoint,
    Status::PermissionDenied,
    Status::Unavailable,
    Status::DeadlineExceeded,
    Status::Cancelled,
    Status::NotSent,
];

/// What a `Server` has received.
#[derive(Default)]
struct Received {
    endpoints: Vec<String>,
    held: Vec<Request>,
    messages: usize,
    unreachable: Vec<(u64, u64)>,
    snapshots: Vec<Vec<u8>>,
    log: Vec<String>,
    reasons: Vec<Reason>,
}

#[derive(Clone, Default)]
struct Server(Arc<Mutex<Received>>);

impl Server {
    fn received(&self) -> std::sync::MutexGuard<'_, Received> {
        self.0.lock().unwrap()
    }
}

impl Handler for Server {
    fn message(&self, _from: u64, _group: u64, message: Message) {
        assert!(!message.reject, "a bug in the handler");
        self.received().messages += 1;
    }
    fn snapshot_view(&self, _from: u64, _group: u64, _: MessageView, _: EntryViews, path: PathBuf) {
        self.received().snapshots.push(std::fs::read(&path).unwrap());
        std::fs::remove_file(path).unwrap();
    }
    fn call(&self, request: Request) {
        self.received().endpoints.push(request.endpoint.clone());
        match request.endpoint.as_str() {
            "hold" | "stream" => self.received().held.push(request),
            "panic" => panic!("a bug in the handler"),
            _ => request.respond(b"ok"),
        }
    }
    fn unreachable(&self, node: u64, group: u64) {
        self.received().unreachable.push((node, group));
    }
    fn disconnected(&self, _node: u64, reason: Reason, _text: &str) {
        self.received().reasons.push(reason);
    }
    fn refused_because(&self, _node: u64, reason: Reason, _text: &str) {
        self.received().reasons.push(reason);
    }
    fn log(&self, _level: u8, text: &str) {
        self.received().log.push(text.into());
        panic!("the log cannot be written");
    }
}

/// Returns the result of a future, which must end.
async fn ended<T>(future: impl Future<Output = T>) -> T {
    timeout(PATIENCE, future).await.expect("the operation has not ended")
}

async fn wait_until(condition: impl Fn() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !condition() {
        assert!(Instant::now() < deadline, "the condition has not become true");
        sleep(Duration::from_millis(2)).await;
    }
}

fn options(id: u64) -> Options {
    Options::new(id, "test").set("endpoints", "ok,hold,panic,hawser.data").set("content_endpoints", "stream")
}

/// Node 1 and node 2, which are connected, and their handlers.
struct Pair {
    a: Node,
    b: Node,
    at_a: Server,
    at_b: Server,
}

async fn pair() -> Pair {
    pair_on(&tokio::runtime::Handle::current()).await
}

/// Returns a pair whose node 1 runs on `runtime`.
async fn pair_on(runtime: &tokio::runtime::Handle) -> Pair {
    let (at_a, at_b) = (Server::default(), Server::default());
    let a = {
        let _entered = runtime.enter();
        Node::new(&options(1), at_a.clone()).unwrap()
    };
    let b = Node::new(&options(2), at_b.clone()).unwrap();
    b.set_peer(1, "").unwrap();
    a.set_peer(2, &b.address()).unwrap();
    wait_until(|| a.is_connected(2) && b.is_connected(1)).await;
    Pair { a, b, at_a, at_b }
}

impl Pair {
    /// Returns a call of node 1, and its request at node 2.
    async fn open_call(&self) -> (hawser::Call, Request) {
        let call = self.a.call(2, "hold", b"", Lane::Normal, LONG);
        (call, self.next_request().await)
    }

    async fn next_request(&self) -> Request {
        wait_until(|| !self.at_b.received().held.is_empty()).await;
        self.at_b.received().held.remove(0)
    }

    /// Starts a call with content in a task. Returns the task, the source and the request at node 2.
    async fn open_stream(&self) -> (JoinHandle<Result<Vec<u8>, CallError>>, DuplexStream, Request) {
        let ((writer, mut source), a) = (tokio::io::duplex(4096), self.a.clone());
        let call = async move { a.call_with_content(2, "stream", b"request", &mut source, LONG, LONG).await };
        (tokio::spawn(call), writer, self.next_request().await)
    }

    /// Checks that node 1 has stopped for `reason` while it waited for `call`, and that node 2 notices.
    async fn expect_stopped(&self, call: hawser::Call, reason: &str) {
        expect_error(ended(call).await, Status::Unavailable, reason);
        expect_error(ended(self.a.call(2, "ok", b"", Lane::Normal, LONG)).await, Status::NotSent, reason);
        let sent = ended(self.a.send_snapshot_view(2, 0, &snapshot(), &mut &b"data"[..])).await;
        expect_error(sent, Status::NotSent, reason);
        assert!(!self.a.is_connected(2));
        wait_until(|| !self.b.is_connected(1)).await;
        ended(self.a.shutdown(LONG)).await;
        assert_eq!(self.a.try_send(2, 0, &heartbeat()), Err(Refusal::Stopped));
    }

    /// Sends a snapshot, and checks that node 2 has received no other one.
    async fn expect_only_next_snapshot(&self, group: u64) {
        ended(self.a.send_snapshot_view(2, group, &snapshot(), &mut &b"whole"[..])).await.unwrap();
        wait_until(|| !self.at_b.received().snapshots.is_empty()).await;
        assert!(self.at_b.received().snapshots == [b"whole"]);
    }
}

#[track_caller]
fn expect_error<T: std::fmt::Debug>(result: Result<T, CallError>, status: Status, text: &str) {
    let error = result.unwrap_err();
    assert!(error.status == status && error.text.contains(text), "{error}");
}

fn snapshot_with(data: Vec<u8>) -> Message {
    Message { kind: 7, term: 1, index: 5, snapshot: data, ..Default::default() }
}

fn heartbeat() -> Message {
    Message { kind: 8, ..Default::default() }
}

fn snapshot() -> MessageView<'static> {
    MessageView { kind: 7, term: 1, index: 5, ..Default::default() }
}

/// Starts a snapshot to node 2 in a task, and returns when its source has stalled.
async fn stall_snapshot(node: &Node, group: u64) -> (JoinHandle<Result<(), CallError>>, DuplexStream) {
    let (mut writer, mut source) = tokio::io::duplex(4096);
    let node = node.clone();
    let task = tokio::spawn(async move { node.send_snapshot_view(2, group, &snapshot(), &mut source).await });
    // The pipe to Hawser holds less, so Hawser has begun to read.
    ended(writer.write_all(&[7; 200_000])).await.unwrap();
    (task, writer)
}

#[tokio::test]
async fn panic_in_call_stops_node_with_reason() {
    let pair = pair().await;
    let (call, _request) = pair.open_call().await;
    let panicked = ended(pair.b.call(1, "panic", b"", Lane::Normal, LONG)).await;
    expect_error(panicked, Status::ServerError, "the handler has panicked");
    pair.expect_stopped(call, "a bug in the handler").await;
    assert!(pair.at_a.received().log.iter().any(|line| line.contains("a bug in the handler")));
}

#[tokio::test]
async fn panic_in_message_stops_node_and_its_snapshots() {
    let pair = pair().await;
    let (call, _request) = pair.open_call().await;
    let (stalled, _writer) = stall_snapshot(&pair.a, 1).await;
    pair.b.try_send(1, 0, &Message { reject: true, ..heartbeat() }).unwrap();
    expect_error(ended(stalled).await.unwrap(), Status::Unavailable, "a bug in the handler");
    pair.expect_stopped(call, "a bug in the handler").await;
    assert!(pair.at_b.received().snapshots.is_empty());
}

#[tokio::test]
async fn panic_in_log_does_not_stop_node() {
    let pair = pair().await;
    pair.at_a.received().log.clear();
    pair.b.remove_peer(1);
    wait_until(|| !pair.at_a.received().log.is_empty()).await;
    pair.b.set_peer(1, "").unwrap();
    while let Err(error) = ended(pair.a.call(2, "ok", b"", Lane::Normal, LONG)).await {
        assert!(!error.text.contains("stopped"), "{error}");
        sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test]
async fn end_of_runtime_stops_node_with_reason() {
    let runtime = Runtime::new().unwrap();
    let pair = pair_on(runtime.handle()).await;
    let (call, _request) = pair.open_call().await;
    runtime.shutdown_background();
    pair.expect_stopped(call, "runtime has ended").await;
}

#[test]
fn node_whose_event_loop_never_ran_stops_with_its_runtime() {
    let idle = tokio::runtime::Builder::new_current_thread().enable_io().build().unwrap();
    let entered = idle.enter();
    let node = Node::new(&options(1), Server::default()).unwrap();
    drop(entered);
    drop(idle);
    let mut call = node.call(2, "ok", b"", Lane::Normal, LONG);
    let Poll::Ready(result) = Pin::new(&mut call).poll(&mut Context::from_waker(Waker::noop())) else {
        panic!("the call waits");
    };
    expect_error(result, Status::NotSent, "runtime has ended");
}

#[tokio::test]
async fn failure_with_each_status_ends_call() {
    let pair = pair().await;
    for (number, status) in STATUSES.into_iter().enumerate() {
        let (call, request) = pair.open_call().await;
        request.fail(status, "try again");
        expect_error(ended(call).await, if number < 4 { status } else { Status::ServerError }, "try again");
    }
}

#[tokio::test]
async fn long_text_of_failure_is_cut_between_characters() {
    let pair = pair().await;
    let (call, request) = pair.open_call().await;
    request.fail(Status::RequestError, &"€".repeat(100));
    assert_eq!(ended(call).await.unwrap_err().text, "€".repeat(85));
}

// The zeros of the huge vectors need no memory as long as nobody copies them.

#[tokio::test]
async fn huge_response_ends_call() {
    let pair = pair().await;
    let (call, request) = pair.open_call().await;
    request.respond(&vec![0; HUGE]);
    expect_error(ended(call).await, Status::ServerError, "TooLarge");
}

#[tokio::test]
async fn nothing_of_huge_request_or_message_is_sent() {
    let pair = pair().await;
    let huge = || vec![0; HUGE];
    expect_error(pair.a.call(2, "hold", &huge(), Lane::Normal, PATIENCE).await, Status::NotSent, "too large");
    let messages = [
        Message {
            kind: 3,
            entries: vec![Entry { data: huge(), ..Default::default() }],
            ..Default::default()
        },
        Message { context: huge(), ..snapshot_with(Vec::new()) },
        Message { metadata: huge(), ..snapshot_with(Vec::new()) },
        snapshot_with(huge()),
    ];
    let mut data = &b"data"[..];
    for message in messages {
        assert_eq!(pair.a.try_send(2, 0, &message), Err(Refusal::TooLarge));
    }
    for message in [
        MessageView { context: &huge(), ..snapshot() },
        MessageView { metadata: &huge(), ..snapshot() },
        MessageView { snapshot: &huge(), ..snapshot() },
    ] {
        expect_error(
            pair.a.send_snapshot_view(2, 0, &message, &mut data).await,
            Status::NotSent,
            "too large",
        );
    }
    let result = pair.a.call_with_content(2, "ok", &huge(), &mut data, PATIENCE, PATIENCE).await;
    expect_error(result, Status::NotSent, "too large");
    assert_eq!(data, b"data");
    pair.a.call(2, "ok", b"", Lane::Bulk, PATIENCE).await.unwrap();
    assert_eq!(pair.at_b.received().endpoints, ["ok"]);
    assert_eq!(pair.at_b.received().messages, 0);
    pair.expect_only_next_snapshot(0).await;
}

#[tokio::test]
async fn call_with_content_refuses_endpoint_above_255_bytes() {
    let pair = pair().await;
    let (longest, cut_to_ok) = ("x".repeat(255), format!("ok{}", "x".repeat(256)));
    let result = pair.a.call_with_content(2, &cut_to_ok, b"", &mut &b"data"[..], PATIENCE, PATIENCE).await;
    expect_error(result, Status::NotSent, "endpoint");
    pair.a.call_with_content(2, &longest, b"", &mut &b"data"[..], PATIENCE, PATIENCE).await.unwrap();
    assert_eq!(pair.at_b.received().endpoints, [longest]);
}

#[tokio::test]
async fn data_of_one_caller_does_not_end_that_of_another() {
    let pair = pair().await;
    let third = Node::new(&options(3), Server::default()).unwrap();
    pair.b.set_peer(3, "").unwrap();
    third.set_peer(2, &pair.b.address()).unwrap();
    let (mut writer, mut source) = tokio::io::duplex(64 << 10);
    let first = pair.a.call_with_content(2, "ok", b"", &mut source, PATIENCE, PATIENCE);
    let second = async {
        // More than the sender buffers, so the receiver has opened the first transfer.
        writer.write_all(&vec![1; 32 << 20]).await.unwrap();
        let response = third.call_with_content(2, "ok", b"", &mut &b"other"[..], PATIENCE, PATIENCE).await;
        drop(writer);
        response
    };
    let responses = ended(async { tokio::join!(first, second) }).await;
    assert_eq!(responses, (Ok(b"ok".to_vec()), Ok(b"ok".to_vec())));
}

#[tokio::test]
async fn content_is_read_while_it_arrives_and_response_follows() {
    let pair = pair().await;
    let (call, mut writer, mut request) = pair.open_stream().await;
    assert_eq!(request.data, b"request");
    let mut content = request.take_content().unwrap();
    writer.write_all(&[7]).await.unwrap();
    assert_eq!(ended(content.read_u8()).await.unwrap(), 7);
    drop(writer);
    assert_eq!(ended(content.read(&mut [0])).await.unwrap(), 0);
    assert!(request.take_content().is_err());
    request.respond(b"installed");
    assert_eq!(ended(call).await.unwrap().unwrap(), b"installed");
}

#[tokio::test]
async fn content_of_dropped_call_never_looks_complete() {
    let pair = pair().await;
    let (call, mut writer, mut request) = pair.open_stream().await;
    let mut content = request.take_content().unwrap();
    writer.write_all(b"beginning").await.unwrap();
    call.abort();
    for _ in 0..2 {
        let error = ended(content.read_to_end(&mut Vec::new())).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::ConnectionReset);
    }
}

#[tokio::test]
async fn content_of_node_whose_handler_panics_never_looks_complete() {
    let pair = pair().await;
    let (call, _writer, mut request) = pair.open_stream().await;
    let mut content = request.take_content().unwrap();
    pair.b.try_send(1, 0, &Message { reject: true, ..heartbeat() }).unwrap();
    expect_error(ended(call).await.unwrap(), Status::Unavailable, "a bug in the handler");
    wait_until(|| !pair.b.is_connected(1)).await;
    ended(pair.b.shutdown(Duration::ZERO)).await;
    assert!(ended(content.read_to_end(&mut Vec::new())).await.is_err());
}

#[tokio::test]
async fn content_that_has_gone_through_file_is_read_like_stream() {
    let pair = pair().await;
    let mut source = &b"data"[..];
    let receive = async {
        let (mut request, mut content) = (pair.next_request().await, Vec::new());
        request.take_content().unwrap().read_to_end(&mut content).await.unwrap();
        request.respond(&content);
    };
    let (response, ()) =
        tokio::join!(pair.a.call_with_content(2, "hold", b"", &mut source, PATIENCE, PATIENCE), receive);
    assert_eq!(response.unwrap(), b"data");
}

#[tokio::test]
async fn content_without_progress_ends_call() {
    let pair = pair().await;
    let ((_writer, mut stalled), limit) = (tokio::io::duplex(16), Duration::from_millis(100));
    for endpoint in ["stream", "ok"] {
        let result = ended(pair.a.call_with_content(2, endpoint, b"", &mut stalled, limit, LONG)).await;
        expect_error(result, Status::DeadlineExceeded, "");
    }
    pair.at_b.received().held.clear();
    ended(pair.b.shutdown(Duration::ZERO)).await;
    assert!(ended(pair.a.call_with_content(2, "ok", b"", &mut &b"data"[..], limit, limit)).await.is_err());
}

#[tokio::test]
async fn handler_gets_reasons_as_codes() {
    let (stopped, removed) = (pair().await, pair().await);
    ended(stopped.b.shutdown(PATIENCE)).await;
    wait_until(|| stopped.at_a.received().reasons.contains(&Reason::PeerStop)).await;
    removed.b.set_removed(&[1]);
    removed.b.remove_peer(1);
    wait_until(|| removed.at_a.received().reasons.contains(&Reason::PeerRemoved)).await;
}

#[tokio::test]
async fn message_with_unknown_fields_is_refused_unless_handler_can_see_them() {
    let plain = MessageView { kind: Message::APPEND, ..Default::default() };
    let fields = &b"\x82\x01\x02id"[..];
    for (message, unknown_fields) in [
        (MessageView { unknown_fields: fields, ..plain }, &b""[..]),
        (MessageView { snapshot_unknown_fields: fields, ..plain }, b""),
        (plain, fields),
    ] {
        let (pair, mut batch) = (pair().await, Batch::new());
        for _ in 0..101 {
            batch.push_view(2, 0, &message, |to| to.push(EntryView { unknown_fields, ..Default::default() }));
        }
        batch.push_view(2, 0, &plain, |to| to.push(EntryView::default()));
        pair.a.send_batch(&mut batch).for_each(|outcome| outcome.result.unwrap());
        // The call follows the messages in their lane.
        ended(pair.a.call(2, "ok", b"", Lane::Normal, LONG)).await.unwrap();
        let received = pair.at_b.received();
        assert_eq!(received.messages, 1);
        assert_eq!(received.log.iter().filter(|line| line.contains("Handler::message_view")).count(), 2);
    }
}

#[tokio::test]
async fn snapshot_that_handler_does_not_take_is_logged() {
    struct OnlyLog(Server);
    impl Handler for OnlyLog {
        fn log(&self, _level: u8, text: &str) {
            self.0.received().log.push(text.into());
        }
    }
    let at_b = Server::default();
    let a = Node::new(&options(1), Server::default()).unwrap();
    let b = Node::new(&options(2), OnlyLog(at_b.clone())).unwrap();
    b.set_peer(1, "").unwrap();
    a.set_peer(2, &b.address()).unwrap();
    ended(a.send_snapshot_view(2, 0, &snapshot(), &mut &b"data"[..])).await.unwrap();
    wait_until(|| at_b.received().log.iter().any(|line| line.contains("Handler::snapshot_view"))).await;
}

/// A source that fails like a connection whose other end has gone.
struct Broken;

impl AsyncRead for Broken {
    fn poll_read(self: Pin<&mut Self>, _: &mut Context, _: &mut ReadBuf) -> Poll<io::Result<()>> {
        Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()))
    }
}

#[tokio::test]
async fn snapshot_whose_source_has_broken_pipe_does_not_arrive() {
    let pair = pair().await;
    let mut source = AsyncReadExt::chain(&b"beginning"[..], Broken);
    let result = ended(pair.a.send_snapshot_view(2, 0, &snapshot(), &mut source)).await;
    expect_error(result, Status::RequestError, "broken pipe");
    pair.expect_only_next_snapshot(0).await;
}

#[tokio::test]
async fn stalled_source_does_not_hold_up_other_snapshots() {
    let pair = pair().await;
    let _stalled = [stall_snapshot(&pair.a, 1).await, stall_snapshot(&pair.a, 2).await];
    pair.expect_only_next_snapshot(3).await;
}

#[tokio::test]
async fn replaced_snapshot_is_superseded_and_not_reported_to_handler() {
    let pair = pair().await;
    let (replaced, _writer) = stall_snapshot(&pair.a, 1).await;
    let later = MessageView { index: 6, ..snapshot() };
    ended(pair.a.send_snapshot_view(2, 1, &later, &mut &b"whole"[..])).await.unwrap();
    expect_error(ended(replaced).await.unwrap(), Status::Superseded, "");
    wait_until(|| pair.at_b.received().snapshots == [b"whole"]).await;
    assert_eq!(pair.at_a.received().unreachable, []);
}

/// Lets the source of a stalled snapshot finish, and checks that all of the snapshot arrives.
async fn expect_rest(at: &Server, stalled: JoinHandle<Result<(), CallError>>, mut writer: DuplexStream) {
    ended(writer.write_all(&[7; 100_000])).await.expect("the snapshot has ended before its source");
    drop(writer);
    ended(stalled).await.unwrap().unwrap();
    wait_until(|| !at.received().snapshots.is_empty()).await;
    assert!(at.received().snapshots == [[7; 300_000]]);
}

#[tokio::test]
async fn result_of_snapshot_in_message_does_not_end_stream_of_same_group() {
    let pair = pair().await;
    let (stalled, writer) = stall_snapshot(&pair.a, 1).await;
    pair.a.try_send(2, 1, &snapshot_with(b"small".into())).unwrap();
    // The response acknowledges the message before it.
    ended(pair.a.call(2, "ok", b"", Lane::Bulk, LONG)).await.unwrap();
    assert_eq!(pair.at_b.received().messages, 1);
    expect_rest(&pair.at_b, stalled, writer).await;
}

#[tokio::test]
async fn refusal_of_snapshot_in_message_does_not_end_stream_of_same_group() {
    let at_b = Server::default();
    let a = Node::new(&options(1), Server::default()).unwrap();
    let b = Node::new(&options(2).set("message_bytes_max", "200000"), at_b.clone()).unwrap();
    b.set_peer(1, "").unwrap();
    a.set_peer(2, &b.address()).unwrap();
    let (stalled, writer) = stall_snapshot(&a, 1).await;
    assert_eq!(a.try_send(2, 1, &snapshot_with(vec![1; 400_000])), Err(Refusal::TooLarge));
    expect_rest(&at_b, stalled, writer).await;
}

#[tokio::test]
async fn failed_snapshot_is_reported_to_handler_too() {
    let pair = pair().await;
    let result = ended(pair.a.send_snapshot_view(9, 4, &snapshot(), &mut &b"data"[..])).await;
    expect_error(result, Status::Unavailable, "");
    wait_until(|| pair.at_a.received().unreachable.contains(&(9, 4))).await;
    stall_snapshot(&pair.a, 5).await.0.abort();
    wait_until(|| pair.at_a.received().unreachable.contains(&(2, 5))).await;
}

#[tokio::test]
async fn content_takes_place_of_data_in_message() {
    let pair = pair().await;
    let message = MessageView { snapshot: b"name", ..snapshot() };
    ended(pair.a.send_snapshot_view(2, 0, &message, &mut &b"whole"[..])).await.unwrap();
    wait_until(|| pair.at_b.received().snapshots == [b"whole"]).await;
}

/// A source with a bug.
struct Panics;

impl AsyncRead for Panics {
    fn poll_read(self: Pin<&mut Self>, _: &mut Context, _: &mut ReadBuf) -> Poll<io::Result<()>> {
        panic!("a bug in the source");
    }
}

#[tokio::test]
async fn snapshot_whose_source_panics_does_not_arrive() {
    let pair = pair().await;
    let (a, mut source) = (pair.a.clone(), AsyncReadExt::chain(&b"beginning"[..], Panics));
    let sent = tokio::spawn(async move { a.send_snapshot_view(2, 0, &snapshot(), &mut source).await });
    assert!(ended(sent).await.unwrap_err().is_panic());
    pair.expect_only_next_snapshot(0).await;
}

#[tokio::test]
async fn read_without_room_is_not_end_of_content_and_end_stays_after_response() {
    let pair = pair().await;
    let (call, mut writer, mut request) = pair.open_stream().await;
    let mut content = request.take_content().unwrap();
    writer.write_all(b"ab").await.unwrap();
    assert_eq!(ended(content.read_u8()).await.unwrap(), b'a');
    assert_eq!(ended(content.read(&mut [])).await.unwrap(), 0);
    drop(writer);
    assert_eq!(ended(content.read_to_end(&mut Vec::new())).await.unwrap(), 1);
    request.respond(b"");
    ended(call).await.unwrap().unwrap();
    assert_eq!(ended(content.read(&mut [0])).await.unwrap(), 0);
}

#[tokio::test]
async fn snapshot_directly_after_dropped_one_arrives() {
    let pair = pair().await;
    let (_writer, mut source) = tokio::io::duplex(16);
    let message = snapshot();
    let mut dropped = Box::pin(pair.a.send_snapshot_view(2, 1, &message, &mut source));
    assert!(dropped.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
    drop(dropped);
    pair.expect_only_next_snapshot(1).await;
}

#[tokio::test]
async fn stalled_source_does_not_hold_up_shutdown() {
    let pair = pair().await;
    let (stalled, _writer) = stall_snapshot(&pair.a, 1).await;
    ended(pair.a.shutdown(Duration::from_millis(50))).await;
    assert!(ended(stalled).await.unwrap().is_err());
    wait_until(|| !pair.b.is_connected(1)).await;
    assert!(pair.at_b.received().snapshots.is_empty());
}

/// A node that shuts down accepts no cancellation, and the end of the pipe must not complete the snapshot.
#[tokio::test]
async fn snapshot_that_is_dropped_during_shutdown_does_not_arrive() {
    let pair = pair().await;
    let (stalled, _writer) = stall_snapshot(&pair.a, 1).await;
    let drop_snapshot = async {
        wait_until(|| pair.a.try_send(2, 0, &heartbeat()) == Err(Refusal::Stopped)).await;
        stalled.abort();
    };
    ended(async { tokio::join!(pair.a.shutdown(Duration::from_secs(1)), drop_snapshot) }).await;
    ended(pair.b.shutdown(Duration::ZERO)).await;
    assert!(pair.at_b.received().snapshots.is_empty());
}

#[tokio::test]
async fn stalled_source_does_not_hold_up_end_of_runtime() {
    let runtime = Runtime::new().unwrap();
    let Pair { a, b, at_b, .. } = pair_on(runtime.handle()).await;
    let start = async move {
        let stalled = stall_snapshot(&a, 1).await;
        tokio::spawn(async move { a.shutdown(LONG).await });
        stalled
    };
    let _stalled = ended(runtime.spawn(start)).await.unwrap();
    let ends = std::thread::spawn(|| drop(runtime));
    wait_until(|| ends.is_finished() && !b.is_connected(1)).await;
    assert!(at_b.received().snapshots.is_empty());
}

#[tokio::test]
async fn drop_does_not_wait_for_silent_peer_and_new_node_gets_port() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    // A drop that waits for the peer takes 200 ms each time.
    let mut shortest = Duration::MAX;
    for _ in 0..3 {
        let Pair { a: _silent, b, .. } = pair_on(runtime.handle()).await;
        let ((resume, resumed), (stalls, stalled)) =
            (std::sync::mpsc::channel::<()>(), tokio::sync::oneshot::channel());
        runtime.spawn(async move { stalls.send(()).map(|()| resumed.recv()) });
        stalled.await.unwrap();
        let (address, began) = (b.address(), Instant::now());
        drop(b);
        shortest = shortest.min(began.elapsed());
        Node::new(&options(2).listen_address(&address), Server::default()).unwrap();
        drop(resume);
    }
    runtime.shutdown_background();
    assert!(shortest < Duration::from_millis(100), "{shortest:?}");
}

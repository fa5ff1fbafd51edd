//! Tests streams of appends against a plain node that plays the follower, and against a real follower.

use crate::cluster::{config, server, server_with, start, Server};
use crate::stalls::Disk;
use futures::channel::mpsc as input;
use futures::stream::{iter, BoxStream};
use futures::{FutureExt, Stream, StreamExt, TryStreamExt};
use hawser::{Handler, Lane, Message, Node, Options, Request};
use openraft::errors::RPCError;
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, StreamAppendError, StreamAppendResult, VoteRequest, VoteResponse,
};
use openraft::type_config::alias::{EntryOf, LogIdOf};
use openraft::type_config::TypeConfigExt;
use openraft::{Config, EntryPayload, RaftMetrics, RaftNetworkFactory, Vote};
use openraft_memstore::{ClientRequest, IntoMemClientRequest, TypeConfig};
use std::collections::BTreeSet;
use std::future::Future;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::mpsc::{unbounded_channel, UnboundedReceiver, UnboundedSender};

pub const PATIENCE: Duration = Duration::from_secs(30);

pub type Data = std::io::Cursor<Vec<u8>>;
pub type Network = hawser_openraft::Network<Data>;
pub type Client = hawser_openraft::Client<TypeConfig, Data>;
pub type Append = AppendEntriesRequest<TypeConfig>;
pub type Results<'a> = BoxStream<'a, Result<StreamAppendResult<TypeConfig>, RPCError<TypeConfig>>>;

pub async fn ended<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(PATIENCE, future).await.expect("the operation has not ended")
}

/// Returns the id of an entry that node 1 has proposed in term 3.
pub fn id(index: u64) -> LogIdOf<TypeConfig> {
    openraft::testing::log_id::<TypeConfig>(3, 1, index)
}

/// Returns an append of node 1 in term 3.
pub fn append(indexes: std::ops::Range<u64>, commit: Option<u64>) -> Append {
    Append {
        vote: Vote::new_committed(3, 1),
        prev_log_id: indexes.start.checked_sub(1).map(id),
        entries: indexes
            .map(|index| EntryOf::<TypeConfig> { log_id: id(index), payload: EntryPayload::Blank })
            .collect(),
        leader_commit: commit.map(id),
    }
}

pub async fn client_of(network: &Network, target: u64) -> Client {
    RaftNetworkFactory::<TypeConfig>::new_client(&mut network.clone(), target, &()).await
}

/// Returns the results of a stream, without the hints of conflicts.
async fn stream(
    client: &mut Client,
    appends: impl Stream<Item = Append> + Send + Unpin + 'static,
) -> Results<'_> {
    let results = client.stream_append(appends, RPCOption::new(PATIENCE)).await.unwrap();
    results.map_ok(|result| result.map_err(Into::into)).boxed()
}

/// Returns the results of a stream that ends after `appends`.
pub async fn send(client: &mut Client, appends: Vec<Append>) -> Results<'_> {
    stream(client, iter(appends)).await
}

/// Passes on messages, and grants votes.
struct Forward(UnboundedSender<Message>);

impl Handler for Forward {
    fn message(&self, _from: u64, _group: u64, message: Message) {
        let _ = self.0.send(message);
    }
    fn call(&self, request: Request) {
        match request.endpoint.as_str() {
            "vote" | "prevote" => {
                let asked: VoteRequest<TypeConfig> = rmp_serde::from_slice(&request.data).unwrap();
                let granted = VoteResponse::<TypeConfig>::new(asked.vote, None, true);
                request.respond(&rmp_serde::to_vec(&granted).unwrap());
            }
            _ => request.respond(&[]),
        }
    }
}

/// A peer of a network with the id 1.
pub struct Played {
    pub node: Node,
    pub messages: UnboundedReceiver<Message>,
}

impl Played {
    pub fn new(network: &Network, id: u64, endpoints: &str) -> Self {
        let (to_messages, messages) = unbounded_channel();
        let options = Options::new(id, "test").set("endpoints", endpoints);
        let node = Node::new(&options, Forward(to_messages)).unwrap();
        node.set_peer(1, "").unwrap();
        network.node().set_peer(id, &node.address()).unwrap();
        Played { node, messages }
    }

    /// Returns when the network has everything that this node has sent.
    pub async fn flush(&self) {
        self.node.call(1, "openraft.hello", b"", Lane::Normal, PATIENCE).await.unwrap();
    }

    /// Confirms appends slowly until one has the entry with this index of openraft, and returns that one.
    async fn confirm_before(&mut self, index: u64) -> Message {
        loop {
            let message = ended(self.messages.recv()).await.unwrap();
            tokio::time::sleep(Duration::from_millis(5)).await;
            if message.entries.iter().any(|entry| entry.index == index + 1) {
                return message;
            }
            self.confirm(&message);
        }
    }

    /// Polls `results`, which must have no result, until a message arrives.
    pub async fn receive(&mut self, results: &mut Results<'_>) -> Message {
        tokio::select! {
            biased;
            result = results.next() => panic!("a result without a response: {result:?}"),
            next = ended(self.messages.recv()) => next.unwrap(),
        }
    }

    pub fn confirm(&self, append: &Message) {
        let index = append.entries.last().map_or(append.index, |entry| entry.index);
        let response = Message { kind: 4, from: append.to, term: append.term, index, ..Default::default() };
        self.node.try_send(1, 0, &response).unwrap();
    }
}

async fn played_follower() -> (Client, Played) {
    let network = Network::new(Options::new(1, "test")).unwrap();
    (client_of(&network, 2).await, Played::new(&network, 2, "openraft.hello"))
}

#[tokio::test]
async fn append_is_message_that_codec_can_predict() {
    let (mut client, mut follower) = played_follower().await;
    let mut results = send(&mut client, vec![append(5..7, Some(3))]).await;
    let message = follower.receive(&mut results).await;
    assert_eq!((message.kind, message.from, message.term, message.log_term), (3, 1, 3, 3));
    assert_eq!((message.index, message.commit), (5, 4));
    assert_eq!(
        Vec::from_iter(message.entries.iter().map(|entry| (entry.term, entry.index))),
        [(3, 6), (3, 7)]
    );
    assert!(message.context.is_empty());
    follower.confirm(&message);
    assert_eq!(ended(results.next()).await, Some(Ok(Ok(Some(id(6))))));
    assert_eq!(ended(results.next()).await, None);
}

#[tokio::test]
async fn response_to_earlier_stream_confirms_nothing() {
    let (mut client, mut follower) = played_follower().await;
    let earlier = follower.receive(&mut send(&mut client, vec![append(5..7, None)]).await).await;
    let mut results = send(&mut client, vec![append(5..7, None)]).await;
    let message = follower.receive(&mut results).await;
    follower.confirm(&earlier);
    let failure = Message {
        kind: 4,
        from: message.to,
        reject: true,
        context: b"full\n\x1b[2J".into(),
        ..Default::default()
    };
    follower.node.try_send(1, 0, &failure).unwrap();
    assert!(ended(results.next()).await.unwrap().unwrap_err().to_string().contains("full??[2J"));
    assert_eq!(ended(results.next()).await, None);
}

#[tokio::test]
async fn full_window_does_not_leave_read_of_log_unfinished() {
    let (mut client, mut follower) = played_follower().await;
    let log = std::sync::Arc::new(tokio::sync::Mutex::new(()));
    let writing = log.lock().await;
    let reading = log.clone().lock_owned().map(|_| append(9000..9001, None));
    let appends = iter((0..256).map(|n| append(10 * n..10 * n + 3, None))).chain(reading.into_stream());
    let mut results = stream(&mut client, appends.boxed()).await;
    for _ in 0..256 {
        follower.receive(&mut results).await;
    }
    drop(writing);
    tokio::select! {
        result = results.next() => panic!("a result without a response: {result:?}"),
        _ = ended(log.lock()) => {}
    }
}

#[tokio::test]
async fn lost_connection_ends_stream() {
    let (mut client, mut follower) = played_follower().await;
    let mut results = send(&mut client, vec![append(5..7, None)]).await;
    follower.receive(&mut results).await;
    follower.node.shutdown(Duration::ZERO).await;
    assert!(matches!(ended(results.next()).await, Some(Err(RPCError::Network(_)))));
}

#[tokio::test]
async fn appends_are_merged_only_if_they_continue_each_other() {
    let (mut client, mut follower) = played_follower().await;
    let appends = [(0..4, None), (4..5, None), (5..5, Some(3)), (5..7, Some(4)), (9..10, Some(4))];
    let mut results = send(&mut client, appends.map(|(range, commit)| append(range, commit)).into()).await;
    let mut last = Message::default();
    for expected in [(0, 4, 0), (4, 3, 5), (9, 1, 5)] {
        last = follower.receive(&mut results).await;
        assert_eq!((last.index, last.entries.len(), last.commit), expected);
    }
    // The last response covers the others.
    follower.confirm(&last);
    assert_eq!(ended(results.collect::<Vec<_>>()).await, [Ok(Ok(Some(id(9))))]);
}

#[tokio::test]
async fn further_appends_are_sent_without_any_response() {
    let (mut client, mut follower) = played_follower().await;
    let (appends, waiting) = input::unbounded();
    let mut results = stream(&mut client, waiting).await;
    for index in 1..6 {
        appends.unbounded_send(append(index..index + 1, Some(index - 1))).unwrap();
        assert_eq!(follower.receive(&mut results).await.entries.len(), 1);
    }
}

/// openraft would take the result for a sign of life at the time of the later append.
#[tokio::test]
async fn response_does_not_confirm_later_append_without_entries() {
    let (mut client, mut follower) = played_follower().await;
    let (appends, waiting) = input::unbounded();
    let mut results = stream(&mut client, waiting).await;
    appends.unbounded_send(append(5..7, None)).unwrap();
    let mut message = follower.receive(&mut results).await;
    for commit in [4, 5] {
        appends.unbounded_send(append(7..7, Some(commit))).unwrap();
        // A full pipeline takes the append only at the next tick.
        assert!(tokio::time::timeout(Duration::from_millis(5), results.next()).await.is_err());
        assert!(results.next().now_or_never().is_none());
        follower.confirm(&message);
        follower.flush().await;
        message = follower.receive(&mut results).await;
        assert_eq!((message.entries.len(), message.commit), (0, commit + 1));
    }
    follower.confirm(&message);
    assert_eq!(ended(results.next()).await, Some(Ok(Ok(Some(id(6))))));
}

#[tokio::test]
async fn follower_that_always_responds_after_commit_makes_progress() {
    let (mut client, mut follower) = played_follower().await;
    let (appends, waiting) = input::unbounded();
    let mut results = stream(&mut client, waiting).await;
    for index in 1..5 {
        appends.unbounded_send(append(index..index + 1, Some(index - 1))).unwrap();
        let message = follower.receive(&mut results).await;
        assert_eq!(message.entries.len(), 1);
        appends.unbounded_send(append(index + 1..index + 1, Some(index))).unwrap();
        assert!(results.next().now_or_never().is_none());
        follower.confirm(&message);
        follower.flush().await;
        if index > 1 {
            assert_eq!(ended(results.next()).await, Some(Ok(Ok(Some(id(index - 1))))));
        }
    }
}

/// Reads are allowed by the time at which a quorum has last acknowledged the leader.
#[tokio::test]
async fn late_responses_commit_but_do_not_show_that_leader_still_leads() {
    let network = Network::new(Options::new(1, "test")).unwrap();
    let mut followers = [2, 3].map(|id| Played::new(&network, id, "openraft.hello,vote,prevote"));
    let leader = start(1, network, Config { enable_heartbeat: false, ..config() }).await.raft;
    leader.initialize(BTreeSet::from([1, 2, 3])).await.unwrap();
    let wait = leader.wait(Some(PATIENCE));
    let stored_by = |id, index| {
        move |metrics: &RaftMetrics<TypeConfig>| {
            metrics.replication.as_ref().and_then(|all| all[&id]).is_some_and(|last| last.index == index)
        }
    };
    for (id, follower) in (2..).zip(&mut followers) {
        let first = follower.confirm_before(1).await;
        follower.confirm(&first);
        wait.metrics(stored_by(id, 1), "the follower has the leader's first entry").await.unwrap();
    }
    leader.client_write_ff(ClientRequest::make_request("client", 1), None).await.unwrap();
    let appends = [followers[0].confirm_before(2).await, followers[1].confirm_before(2).await];
    let received = TypeConfig::now();
    followers[0].confirm(&appends[0]);
    wait.applied_index_at_least(Some(2), "the entry is committed").await.unwrap();
    followers[1].confirm(&appends[1]);
    let metrics = wait.metrics(stored_by(3, 2), "the second response has arrived").await.unwrap();
    assert!(metrics.last_quorum_acked.unwrap().into_inner() <= received);
}

/// Returns the client of a new node with this id for `follower`.
async fn client_for(follower: &Server, id: u64) -> Client {
    let network = Network::new(Options::new(id, "test")).unwrap();
    network.node().set_peer(follower.id, &follower.network.node().address()).unwrap();
    client_of(&network, follower.id).await
}

pub async fn last_result(client: &mut Client, appends: Vec<Append>) -> StreamAppendResult<TypeConfig> {
    ended(send(client, appends).await.collect::<Vec<_>>()).await.pop().unwrap().unwrap()
}

#[tokio::test]
async fn appends_fit_small_limits_of_either_member() {
    let mut large = append(0..100, None);
    for entry in &mut large.entries {
        let request = ClientRequest { client: "client".into(), serial: 0, status: "x".repeat(1500) };
        entry.payload = EntryPayload::Normal(request);
    }
    for (option, value) in [("message_entries_max", "3"), ("message_bytes_max", "65536")] {
        for strict in [1, 2] {
            let [leader, follower] = [1, 2].map(|id| {
                let options = Options::new(id, "test");
                Network::new(if id == strict { options.set(option, value) } else { options }).unwrap()
            });
            leader.node().set_peer(2, &follower.node().address()).unwrap();
            let _follower = start(2, follower, config()).await;
            let last = last_result(&mut client_of(&leader, 2).await, vec![large.clone()]).await;
            assert_eq!(last, Ok(Some(id(99))), "{option} at node {strict}");
        }
    }
}

#[tokio::test]
async fn append_that_is_larger_than_the_queue_arrives() {
    let mut large = append(0..1000, None);
    for entry in &mut large.entries {
        let request = ClientRequest { client: "client".into(), serial: 0, status: "x".repeat(10_000) };
        entry.payload = EntryPayload::Normal(request);
    }
    let small_queue = Options::new(1, "test").set("message_bytes_max", "65536");
    let leader = Network::new(small_queue.set("append_queue_bytes_max", "65536")).unwrap();
    let follower = Network::new(Options::new(2, "test")).unwrap();
    leader.node().set_peer(2, &follower.node().address()).unwrap();
    let _follower = start(2, follower, config()).await;
    assert_eq!(last_result(&mut client_of(&leader, 2).await, vec![large]).await, Ok(Some(id(999))));
}

/// Receives no further message until the sender of the channel is dropped.
struct Stalled {
    has_stalled: Arc<AtomicBool>,
    resumed: Mutex<std::sync::mpsc::Receiver<()>>,
}

impl Handler for Stalled {
    fn message(&self, _from: u64, _group: u64, _message: Message) {
        self.has_stalled.store(true, Ordering::Relaxed);
        let _ = self.resumed.lock().unwrap().recv();
    }
    fn call(&self, request: Request) {
        request.respond(&[]);
    }
}

/// Returns all results of a stream whose first append meets a full queue.
async fn results_at_full_queue(first: Append) -> Vec<Result<StreamAppendResult<TypeConfig>, String>> {
    let network = Network::new(Options::new(1, "test").set("append_queue_messages_max", "4")).unwrap();
    let ((resume, resumed), has_stalled) = (std::sync::mpsc::channel(), Arc::new(AtomicBool::new(false)));
    let handler = Stalled { has_stalled: has_stalled.clone(), resumed: resumed.into() };
    let options = Options::new(2, "test").set("endpoints", "openraft.hello");
    // The handler blocks the thread of its runtime.
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let follower = runtime.spawn(async move { Node::new(&options, handler).unwrap() });
    let runtime = std::mem::ManuallyDrop::new(runtime);
    let follower = follower.await.unwrap();
    follower.set_peer(1, "").unwrap();
    network.node().set_peer(2, &follower.address()).unwrap();
    let mut client = client_of(&network, 2).await;
    let entries = vec![hawser::Entry { data: vec![0; 1 << 20], ..Default::default() }];
    let filler = Message { kind: 3, entries, ..Default::default() };
    let results = ended(async {
        // The queue accepts further messages until the buffers of the connection are full.
        loop {
            let results = send(&mut client, vec![first.clone()]).await;
            let results = results.map(|result| result.map_err(|error| error.to_string())).collect();
            if let Ok(results) = tokio::time::timeout(Duration::from_millis(100), results).await {
                return results;
            }
            // A stream sends nothing before the follower has responded to its greeting.
            while has_stalled.load(Ordering::Relaxed) && network.node().try_send(2, 0, &filler).is_ok() {}
        }
    })
    .await;
    drop(resume);
    std::mem::ManuallyDrop::into_inner(runtime).shutdown_background();
    results
}

/// After an error, openraft would also cancel the stream that it has planned in the meantime.
#[tokio::test]
async fn full_queue_ends_stream_with_entries_without_error() {
    assert_eq!(results_at_full_queue(append(5..7, Some(4))).await, []);
}

/// Without an error, an idle replication task of openraft would repeat its last command, whose entries
/// can be purged (`ReplicationCore::select_next_payload`).
#[tokio::test]
async fn full_queue_ends_stream_without_entries_with_error() {
    let results = results_at_full_queue(append(5..5, Some(4))).await;
    assert!(matches!(&results[..], [Err(text)] if text.contains("QueueFull")), "{results:?}");
}

#[tokio::test]
async fn heartbeats_to_stalled_raft_leave_room_for_other_calls() {
    let [mut leader, follower] =
        [1, 2].map(|id| Network::new(Options::new(id, "test").set("calls_max", "8")).unwrap());
    leader.node().set_peer(2, &follower.node().address()).unwrap();
    let disk = Disk::new();
    let _server = disk.start(2, follower, config()).await;
    let _stalled = disk.stall().await;
    let mut client = RaftNetworkFactory::<TypeConfig>::new_heartbeat_client(&mut leader, 2, &()).await;
    for _ in 0..40 {
        let mut results = send(&mut client, vec![append(0..0, None)]).await;
        assert!(results.next().now_or_never().is_none());
        leader.node().call(2, "openraft.hello", b"", Lane::Urgent, PATIENCE).await.unwrap();
    }
}

#[tokio::test]
async fn deposed_leader_does_not_disturb_real_one() {
    let follower = server(3).await;
    let (mut real, mut deposed) = (client_for(&follower, 1).await, client_for(&follower, 2).await);
    let stale = Append { vote: Vote::new_committed(2, 2), ..append(0..0, None) };
    last_result(&mut real, vec![append(0..1, None)]).await.unwrap();
    for index in 1..20 {
        let (refused, stored) = tokio::join!(
            last_result(&mut deposed, vec![stale.clone()]),
            last_result(&mut real, vec![append(index..index + 1, None)])
        );
        assert_eq!(refused, Err(StreamAppendError::HigherVote(Vote::new_committed(3, 1))));
        assert_eq!(stored, Ok(Some(id(index))));
    }
}

#[tokio::test]
async fn entry_of_earlier_leader_matches_only_with_its_own_id() {
    let follower = server(3).await;
    let mut client = client_for(&follower, 1).await;
    last_result(&mut client, vec![append(0..5, None)]).await.unwrap();
    let after = |previous| Append {
        vote: Vote::new_committed(4, 1),
        prev_log_id: Some(previous),
        ..append(0..0, None)
    };
    assert_eq!(last_result(&mut client, vec![after(id(4))]).await, Ok(Some(id(4))));
    let own = openraft::testing::log_id::<TypeConfig>(4, 1, 4);
    assert_eq!(last_result(&mut client, vec![after(own)]).await, Err(StreamAppendError::Conflict(own)));
}

/// A leader panics at a conflict with an entry that the follower has confirmed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn follower_with_full_channel_reports_no_conflict() {
    let follower = server_with(3, Config { api_channel_size: Some(1), ..Default::default() }).await;
    let mut client = client_for(&follower, 1).await;
    let mut next = 0;
    let replicate = async {
        while next < 300 {
            // An append with a lower commit is not merged with the one before it.
            let appends = (next..300).map(|index| append(index..index + 1, (index % 2 == 1).then_some(0)));
            let mut results = send(&mut client, appends.collect()).await;
            while let Some(Ok(result)) = results.next().await {
                next = result.unwrap().unwrap().index + 1;
            }
        }
    };
    ended(replicate).await;
}

#[tokio::test]
async fn append_to_group_without_raft_fails_with_reason() {
    let follower = server(3).await;
    let mut client = client_for(&follower, 1).await;
    follower.network.stop_serving();
    let result = ended(send(&mut client, vec![append(0..1, None)]).await.next()).await.unwrap();
    assert!(result.unwrap_err().to_string().contains("no Raft of group 0"));
    let _next = start(3, follower.network.clone(), config()).await;
    assert_eq!(last_result(&mut client, vec![append(0..1, None)]).await, Ok(Some(id(0))));
}

/// openraft waits inside its stream before it tries again.
#[tokio::test]
async fn stream_to_unknown_node_does_not_fail_before_its_first_append() {
    let network = Network::new(Options::new(1, "test")).unwrap();
    let mut client = client_of(&network, 9).await;
    let (appends, waiting) = input::unbounded();
    let mut results = stream(&mut client, waiting).await;
    assert!(results.next().now_or_never().is_none());
    assert!(network.node().call(9, "any", b"", Lane::Urgent, PATIENCE).await.is_err());
    assert!(results.next().now_or_never().is_none());
    appends.unbounded_send(append(0..1, None)).unwrap();
    assert!(matches!(ended(results.next()).await, Some(Err(RPCError::Unreachable(_)))));
}

#[tokio::test]
async fn member_is_reachable_after_many_others() {
    let (network, member) = (Network::new(Options::new(1, "test")).unwrap(), server(500).await);
    for gone in 2..200 {
        network.node().set_peer_on_demand(gone, "").unwrap();
    }
    network.node().set_peer(500, &member.network.node().address()).unwrap();
    let request = VoteRequest::new(Vote::new(1, 1), None);
    client_of(&network, 500).await.vote(request, RPCOption::new(PATIENCE)).await.unwrap();
}

#[tokio::test]
async fn peer_without_address_of_node_reaches_it_after_other_peers_have_become_idle() {
    let options = |id| Options::new(id, "test").set("peer_idle_ms", "100").set("provisional_peer_ms", "200");
    let [dialing, dialed, unused] = [1, 2, 3].map(|id| Network::new(options(id)).unwrap());
    dialing.node().set_peer(2, &dialed.node().address()).unwrap();
    dialed.node().set_peer(1, "").unwrap();
    dialing.node().set_peer_on_demand(3, &unused.node().address()).unwrap();
    for id in [2, 3] {
        dialing.node().call(id, "openraft.hello", b"", Lane::Normal, PATIENCE).await.unwrap();
    }
    ended(async {
        while dialing.node().is_connected(3) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
    dialed.node().call(1, "openraft.hello", b"", Lane::Normal, PATIENCE).await.unwrap();
}

/// A leader with `allow_log_reversion` can purge entries that its stream still reads. A follower would store the gap.
#[tokio::test]
async fn append_with_gap_is_not_sent() {
    let (mut client, mut follower) = played_follower().await;
    let gap = Append { prev_log_id: Some(id(6)), ..append(9..10, None) };
    let mut results = send(&mut client, vec![append(5..7, None), gap]).await;
    let message = follower.receive(&mut results).await;
    follower.confirm(&message);
    assert_eq!(ended(results.collect::<Vec<_>>()).await, [Ok(Ok(Some(id(6))))]);
}

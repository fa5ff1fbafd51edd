//! Tests streams of appends against a plain node that plays the follower, and against a real follower.

use crate::cluster::{server, server_with, Server};
use futures::channel::mpsc as input;
use futures::stream::{iter, BoxStream};
use futures::{FutureExt, StreamExt};
use hawser::{Handler, Message, Node, Options, Request};
use openraft::errors::RPCError;
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::{AppendEntriesRequest, StreamAppendError, StreamAppendResult, VoteRequest};
use openraft::type_config::alias::{EntryOf, LogIdOf};
use openraft::{Config, EntryPayload, RaftNetworkFactory, Vote};
use openraft_memstore::TypeConfig;
use std::future::Future;
use std::time::Duration;
use tokio::sync::mpsc::{unbounded_channel, UnboundedReceiver, UnboundedSender};

const PATIENCE: Duration = Duration::from_secs(30);

type Data = std::io::Cursor<Vec<u8>>;
type Network = hawser_openraft::Network<Data>;
type Client = hawser_openraft::Client<TypeConfig, Data>;
type Append = AppendEntriesRequest<TypeConfig>;
type Results<'a> = BoxStream<'a, Result<StreamAppendResult<TypeConfig>, RPCError<TypeConfig>>>;

async fn ended<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(PATIENCE, future).await.expect("the operation has not ended")
}

/// Returns the id of an entry that node 1 has proposed in term 3.
fn id(index: u64) -> LogIdOf<TypeConfig> {
    openraft::testing::log_id::<TypeConfig>(3, 1, index)
}

/// Returns an append of node 1 in term 3.
fn append(indexes: std::ops::Range<u64>, commit: Option<u64>) -> Append {
    Append {
        vote: Vote::new_committed(3, 1),
        prev_log_id: indexes.start.checked_sub(1).map(id),
        entries: indexes
            .map(|index| EntryOf::<TypeConfig> { log_id: id(index), payload: EntryPayload::Blank })
            .collect(),
        leader_commit: commit.map(id),
    }
}

async fn client_of(network: &Network, target: u64) -> Client {
    RaftNetworkFactory::<TypeConfig>::new_client(&mut network.clone(), target, &()).await
}

/// Returns the results of a stream that ends after `appends`.
async fn send(client: &mut Client, appends: Vec<Append>) -> Results<'_> {
    client.stream_append(iter(appends), RPCOption::new(PATIENCE)).await.unwrap()
}

/// Passes on messages, and confirms each call.
struct Forward(UnboundedSender<Message>);

impl Handler for Forward {
    fn message(&self, _from: u64, _group: u64, message: Message) {
        self.0.send(message).unwrap();
    }
    fn call(&self, request: Request) {
        match request.endpoint.as_str() {
            "append" => {
                request.respond(&rmp_serde::to_vec(&StreamAppendResult::<TypeConfig>::Ok(None)).unwrap())
            }
            _ => request.respond(&[]),
        }
    }
}

/// Node 2, which is a peer of a network with the id 1.
struct Played {
    node: Node,
    messages: UnboundedReceiver<Message>,
}

impl Played {
    fn new(network: &Network, endpoints: &str) -> Self {
        let (forward, messages) = unbounded_channel();
        let node = Node::new(&Options::new(2, "test").set("endpoints", endpoints), Forward(forward)).unwrap();
        network.node().set_peer(2, &node.address()).unwrap();
        Played { node, messages }
    }

    /// Polls `results`, which must have no result, until a message arrives.
    async fn receive(&mut self, results: &mut Results<'_>) -> Message {
        tokio::select! {
            result = results.next() => panic!("a result without a response: {result:?}"),
            message = ended(self.messages.recv()) => message.unwrap(),
        }
    }

    fn confirm(&self, append: &Message) {
        let index = append.entries.last().map_or(append.index, |entry| entry.index);
        let response = Message { kind: 4, from: append.to, term: append.term, index, ..Default::default() };
        self.node.send(1, 0, &response).unwrap();
    }
}

async fn played_follower() -> (Client, Played) {
    let network = Network::new(Options::new(1, "test")).unwrap();
    (client_of(&network, 2).await, Played::new(&network, "openraft.hello"))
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
    let failure =
        Message { kind: 4, from: message.to, reject: true, context: b"full".into(), ..Default::default() };
    follower.node.send(1, 0, &failure).unwrap();
    assert!(ended(results.next()).await.unwrap().unwrap_err().to_string().contains("full"));
    assert_eq!(ended(results.next()).await, None);
}

#[tokio::test]
async fn full_window_does_not_leave_read_of_log_unfinished() {
    let (mut client, mut follower) = played_follower().await;
    let log = std::sync::Arc::new(tokio::sync::Mutex::new(()));
    let writing = log.lock().await;
    let reading = log.clone().lock_owned().map(|_| append(9000..9001, None));
    let appends = iter((0..256).map(|n| append(10 * n..10 * n + 3, None))).chain(reading.into_stream());
    let mut results = client.stream_append(appends.boxed(), RPCOption::new(PATIENCE)).await.unwrap();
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
async fn commit_and_further_appends_are_sent_without_any_response() {
    let (mut client, mut follower) = played_follower().await;
    let (appends, waiting) = input::unbounded();
    let mut results = client.stream_append(waiting, RPCOption::new(PATIENCE)).await.unwrap();
    for index in 1..6 {
        appends.unbounded_send(append(index..index + 1, Some(index - 1))).unwrap();
        assert_eq!(follower.receive(&mut results).await.entries.len(), 1);
        appends.unbounded_send(append(index + 1..index + 1, Some(index))).unwrap();
        assert_eq!(follower.receive(&mut results).await.commit, index + 1);
    }
}

#[tokio::test]
async fn old_follower_gets_calls_and_after_its_upgrade_messages() {
    let network = Network::new(Options::new(1, "test")).unwrap();
    let (mut client, old) = (client_of(&network, 2).await, Played::new(&network, "append"));
    let (appends, waiting) = input::unbounded();
    let mut results = client.stream_append(waiting, RPCOption::new(PATIENCE)).await.unwrap();
    appends.unbounded_send(append(0..0, None)).unwrap();
    assert_eq!(ended(results.next()).await, Some(Ok(Ok(None))));
    assert!(old.messages.is_empty());
    old.node.shutdown(Duration::ZERO).await;
    assert_eq!(ended(results.next()).await, None);
    drop(results);
    let mut upgraded = Played::new(&network, "append,openraft.hello");
    ended(async {
        // A late report of the outage can end another stream.
        loop {
            let mut results = send(&mut client, vec![append(0..1, None)]).await;
            tokio::select! {
                result = results.next() => assert!(result.unwrap().is_err()),
                _ = upgraded.messages.recv() => break,
            }
        }
    })
    .await;
}

/// Returns the client of a new node with this id for `follower`.
async fn client_for(follower: &Server, id: u64) -> Client {
    let network = Network::new(Options::new(id, "test")).unwrap();
    network.node().set_peer(follower.id, &follower.network.node().address()).unwrap();
    client_of(&network, follower.id).await
}

async fn last_result(client: &mut Client, appends: Vec<Append>) -> StreamAppendResult<TypeConfig> {
    ended(send(client, appends).await.collect::<Vec<_>>()).await.pop().unwrap().unwrap()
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
    follower.network.serve(follower.raft.clone());
    assert_eq!(last_result(&mut client, vec![append(0..1, None)]).await, Ok(Some(id(0))));
}

/// openraft waits inside its stream before it tries again.
#[tokio::test]
async fn stream_to_unknown_node_does_not_fail_before_its_first_append() {
    let network = Network::new(Options::new(1, "test")).unwrap();
    let mut client = client_of(&network, 9).await;
    let (appends, waiting) = input::unbounded();
    let mut results = client.stream_append(waiting, RPCOption::new(PATIENCE)).await.unwrap();
    assert!(results.next().now_or_never().is_none());
    assert!(network.node().call(9, "any", b"", hawser::Lane::Urgent, PATIENCE).await.is_err());
    assert!(results.next().now_or_never().is_none());
    appends.unbounded_send(append(0..1, None)).unwrap();
    assert!(matches!(ended(results.next()).await, Some(Err(RPCError::Unreachable(_)))));
}

#[tokio::test]
async fn member_is_reachable_after_many_others() {
    let (network, member) = (Network::new(Options::new(1, "test")).unwrap(), server(500).await);
    for gone in 2..200 {
        network.node().set_peer(gone, "").unwrap();
    }
    network.node().set_peer(500, &member.network.node().address()).unwrap();
    let request = VoteRequest::new(Vote::new(1, 1), None);
    client_of(&network, 500).await.vote(request, RPCOption::new(PATIENCE)).await.unwrap();
}

//! Tests what hawser-openraft does only for openraft 0.9.

use futures::future::{try_join_all, Future};
use hawser::{FastElection, Handler, Lane, Message, Node, Options, Request};
use hawser_openraft::ServeError;
use openraft::network::{RPCOption, RaftNetwork};
use openraft::raft::{AppendEntriesRequest as Append, AppendEntriesResponse as Response};
use openraft::storage::Adaptor;
use openraft::testing::{blank_ent, log_id};
use openraft::{BasicNode, Config, EntryPayload, LogId, Raft, RaftNetworkFactory, SnapshotMeta, Vote};
use openraft_memstore::{ClientRequest, MemStore, MemStoreStateMachine, TypeConfig};
use std::collections::BTreeSet;
use std::io::Cursor;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWriteExt};
use tokio::sync::mpsc::{unbounded_channel, UnboundedReceiver, UnboundedSender};
use tokio::time::timeout;

const PATIENCE: Duration = Duration::from_secs(30);

type Data = Cursor<Vec<u8>>;
type Network = hawser_openraft::Network<Data>;

async fn ended<T>(future: impl Future<Output = T>) -> T {
    timeout(PATIENCE, future).await.expect("the operation has not ended")
}

struct Server {
    raft: Raft<TypeConfig>,
    store: Arc<MemStore>,
    network: Network,
}

async fn start(options: Options) -> Result<Server, ServeError> {
    let config = Config {
        heartbeat_interval: 2000,
        election_timeout_min: 20_000,
        election_timeout_max: 30_000,
        max_in_snapshot_log_to_keep: 0,
        ..Default::default()
    };
    let network = Network::new(options).unwrap();
    let store = MemStore::new_async().await;
    let (log, state_machine) = Adaptor::new(store.clone());
    Ok(Server { raft: network.start_raft(config, log, state_machine).await?, store, network })
}

async fn server(id: u64) -> Server {
    start(Options::new(id, "test")).await.unwrap()
}

impl Server {
    async fn write(&self, serial: u64, bytes: usize) -> u64 {
        let request = ClientRequest { client: "client".into(), serial, status: "x".repeat(bytes) };
        ended(self.raft.client_write(request)).await.unwrap().log_id.index
    }

    async fn expect(&self, last: u64, bytes: usize) {
        self.raft.wait(Some(PATIENCE)).applied_index_at_least(Some(last), "all entries").await.unwrap();
        assert!(self.store.get_state_machine().await.client_status["client"] == "x".repeat(bytes));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn follower_gets_snapshot_entries_of_any_size_and_concurrent_reads() {
    let (leader, follower) = (server(1).await, server(2).await);
    leader.network.node().set_peer(2, &follower.network.node().address()).unwrap();
    leader.raft.initialize(BTreeSet::from([1])).await.unwrap();
    leader.raft.wait(Some(PATIENCE)).applied_index_at_least(Some(1), "server 1 leads").await.unwrap();
    let last = leader.write(0, 100).await;
    leader.raft.trigger().snapshot().await.unwrap();
    let wait = leader.raft.wait(Some(PATIENCE));
    wait.metrics(|now| now.purged.is_some_and(|id| id.index == last), "a purged log").await.unwrap();
    ended(leader.raft.add_learner(2, (), true)).await.unwrap();
    follower.expect(last, 100).await;
    ended(leader.raft.change_membership([1, 2], false)).await.unwrap();
    for (serial, bytes) in (1..).zip([1, 1 << 20, 33 << 20, 2]) {
        follower.expect(leader.write(serial, bytes).await, bytes).await;
    }
    try_join_all((0..64).map(|_| leader.raft.ensure_linearizable())).await.unwrap();
}

#[tokio::test]
async fn fast_election_is_refused() {
    let options = Options::new(1, "test").fast_election(FastElection::On);
    assert_eq!(start(options).await.err(), Some(ServeError::UnsupportedVersion));
}

#[tokio::test]
async fn port_is_free_when_raft_is_shut_down_and_network_is_dropped() {
    let Server { raft, network, .. } = server(1).await;
    let address = network.node().address();
    drop(network);
    raft.shutdown().await.unwrap();
    let until_free = async {
        while std::net::TcpListener::bind(&address).is_err() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    ended(until_free).await;
}

openraft::declare_raft_types!(WithAddresses: D = (), R = ());

/// openraft makes a client for each linearizable read.
#[tokio::test]
async fn reads_do_not_keep_node_from_dialing_second_address() {
    let (dials, mut dialed) = unbounded_channel();
    let fails = move |address| {
        let _ = dials.send(address);
        async {
            tokio::time::sleep(Duration::from_millis(200)).await;
            Err::<tokio::net::TcpStream, _>(std::io::Error::other("no route"))
        }
    };
    let mut network = Network::new(Options::new(1, "test").dialer(fails)).unwrap();
    let member = BasicNode::new("first,second");
    let _replication = RaftNetworkFactory::<WithAddresses>::new_client(&mut network, 2, &member).await;
    let _call = network.node().call(2, "heartbeat", b"", Lane::Urgent, PATIENCE);
    ended(async {
        while !dialed.try_recv().is_ok_and(|address| address == "second") {
            RaftNetworkFactory::<WithAddresses>::new_client(&mut network, 2, &member).await;
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    })
    .await;
}

/// Passes on messages and heartbeats.
struct Forward(UnboundedSender<Message>, UnboundedSender<Request>);

impl Handler for Forward {
    fn message(&self, _from: u64, _group: u64, message: Message) {
        self.0.send(message).unwrap();
    }
    fn call(&self, request: Request) {
        match request.endpoint.as_str() {
            "heartbeat" => drop(self.1.send(request)),
            _ => request.respond(&[]),
        }
    }
}

/// A client of the leader 1, and a plain node that plays its follower.
struct Played {
    client: hawser_openraft::Client<TypeConfig, Data>,
    follower: Node,
    messages: UnboundedReceiver<Message>,
    heartbeats: UnboundedReceiver<Request>,
}

type Last = Option<LogId<u64>>;

#[derive(serde::Serialize)]
enum Refusal {
    Conflict(LogId<u64>),
}

fn id(index: u64) -> Last {
    Some(log_id(3, 1, index))
}

/// Returns an append with the entries 5 and 6.
fn append() -> Append<TypeConfig> {
    let entries = [5, 6].map(|index| blank_ent::<TypeConfig>(3, 1, index)).into();
    Append { vote: Vote::new_committed(3, 1), prev_log_id: id(4), entries, leader_commit: id(4) }
}

fn confirm(follower: &Node, part: &Message) {
    let index = part.entries.last().unwrap().index;
    let stored = Message { kind: 4, from: part.to, term: 3, index, ..Default::default() };
    follower.try_send(1, 0, &stored).unwrap();
}

impl Played {
    async fn new() -> Self {
        let mut network = Network::new(Options::new(1, "test")).unwrap();
        let ((to_messages, messages), (to_calls, heartbeats)) = (unbounded_channel(), unbounded_channel());
        let options = Options::new(2, "test").endpoints(["openraft.hello", "heartbeat"]);
        let follower = Node::new(&options, Forward(to_messages, to_calls)).unwrap();
        follower.set_peer(1, "").unwrap();
        network.node().set_peer(2, &follower.address()).unwrap();
        let client = RaftNetworkFactory::<TypeConfig>::new_client(&mut network, 2, &()).await;
        Played { client, follower, messages, heartbeats }
    }

    /// Makes an attempt, and gives it up when its message has arrived, as openraft does at its time limit.
    async fn abandon_attempt(&mut self) -> Message {
        tokio::select! {
            result = self.client.append_entries(append(), RPCOption::new(PATIENCE)) => panic!("{result:?}"),
            message = ended(self.messages.recv()) => message.unwrap(),
        }
    }

    /// Makes an attempt whose two entries need a message each. The follower confirms the first `confirmed` of them.
    async fn attempt_in_parts(&mut self, confirmed: usize, limit: Duration) -> Response<u64> {
        let mut append = append();
        let request = ClientRequest { client: "client".into(), serial: 0, status: "x".repeat(1 << 20) };
        append.entries.iter_mut().for_each(|entry| entry.payload = EntryPayload::Normal(request.clone()));
        let respond = async {
            for _ in 0..confirmed {
                let part = self.messages.recv().await.unwrap();
                assert_eq!(part.entries.len(), 1);
                confirm(&self.follower, &part);
            }
        };
        let attempt = self.client.append_entries(append, RPCOption::new(limit));
        ended(async { tokio::join!(respond, attempt) }).await.1.unwrap()
    }

    /// Makes an attempt that must send one heartbeat and no entries. Confirms `late` meanwhile, and responds to the
    /// heartbeat. Returns the entry for which it has asked, and the result of the attempt.
    async fn attempt(&mut self, late: Option<&Message>, conflicts: bool) -> (Last, Option<Response<u64>>) {
        let respond = async {
            let heartbeat = self.heartbeats.recv().await.unwrap();
            let (_, asked, _): (Vote<u64>, Last, Last) = rmp_serde::from_slice(&heartbeat.data).unwrap();
            if let Some(late) = late {
                confirm(&self.follower, late);
            }
            let result = if conflicts { Err(Refusal::Conflict(asked.unwrap())) } else { Ok(asked) };
            heartbeat.respond(&rmp_serde::to_vec(&result).unwrap());
            asked
        };
        let attempt = self.client.append_entries(append(), RPCOption::new(PATIENCE));
        let (asked, result) = ended(async { tokio::join!(respond, attempt) }).await;
        assert!(self.messages.is_empty());
        (asked, result.ok())
    }
}

/// openraft reads the entries from its log again that an attempt does not send.
#[tokio::test]
async fn one_attempt_sends_all_parts() {
    let mut played = Played::new().await;
    assert_eq!(played.attempt_in_parts(2, PATIENCE).await, Response::PartialSuccess(id(6)));
}

#[tokio::test]
async fn attempt_with_late_second_part_reports_first_one() {
    let mut played = Played::new().await;
    assert_eq!(played.attempt_in_parts(1, Duration::from_secs(3)).await, Response::PartialSuccess(id(5)));
}

#[tokio::test]
async fn late_entries_are_sent_once_and_confirmed_by_new_heartbeat() {
    let mut played = Played::new().await;
    let late = played.abandon_attempt().await;
    assert_eq!(played.attempt(Some(&late), false).await, (id(4), Some(Response::PartialSuccess(id(4)))));
    assert_eq!(played.attempt(None, false).await, (id(6), Some(Response::PartialSuccess(id(6)))));
    // The codec predicts the number of the stream.
    assert_eq!(played.abandon_attempt().await.to, late.to);
}

#[tokio::test]
async fn late_entries_that_follower_has_lost_are_no_conflict_and_are_sent_again() {
    let mut played = Played::new().await;
    let late = played.abandon_attempt().await;
    played.attempt(Some(&late), false).await;
    assert_eq!(played.attempt(None, true).await, (id(6), None));
    assert_eq!(played.abandon_attempt().await.entries, late.entries);
}

/// Sends a snapshot as the leader 1 of `term`, and returns the vote of the follower.
async fn install(leader: &Node, term: u64, mut content: impl AsyncRead + Unpin) -> Result<Vote<u64>, String> {
    let meta = SnapshotMeta::<u64, ()> { last_log_id: id(9), ..Default::default() };
    let request = rmp_serde::to_vec_named(&(Vote::new_committed(term, 1u64), meta)).unwrap();
    let response = leader.call_with_content(2, "install", &request, &mut content, PATIENCE, PATIENCE).await;
    let response = response.map_err(|error| error.to_string())?;
    Ok(rmp_serde::from_slice::<openraft::raft::SnapshotResponse<u64>>(&response).unwrap().vote)
}

#[tokio::test]
async fn later_snapshot_replaces_stalled_one_and_former_leader_is_refused() {
    let (leader, follower) = (Network::new(Options::new(1, "test")).unwrap(), server(2).await);
    leader.node().set_peer(2, &follower.network.node().address()).unwrap();
    let client_status = [("client".into(), "xxx".into())].into();
    let state = MemStoreStateMachine { last_applied_log: id(9), client_status, ..Default::default() };
    let state = serde_json::to_vec(&state).unwrap();
    let (mut source, stalled) = tokio::io::duplex(1 << 20);
    let later = async {
        // This is more than all buffers hold, so the follower has begun to receive it.
        source.write_all(&vec![0; 64 << 20]).await.unwrap();
        install(leader.node(), 3, &state[..]).await
    };
    let (replaced, later) = ended(async { tokio::join!(install(leader.node(), 3, stalled), later) }).await;
    assert!(replaced.unwrap_err().contains("a later snapshot"));
    assert_eq!(later, Ok(Vote::new_committed(3, 1)));
    follower.expect(9, 3).await;
    assert_eq!(install(leader.node(), 2, &b"no JSON"[..]).await, Ok(Vote::new_committed(3, 1)));
}

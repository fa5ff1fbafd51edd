//! Tests the plain form of the encoding against a member that writes and reads with rmp_serde.
//! A plain node plays this "old" member.

use hawser::{CallError, Handler, Lane, Node, Options, Request, Status};
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::{AppendEntriesRequest, SnapshotResponse, StreamAppendResult, VoteRequest, VoteResponse};
use openraft::type_config::alias::{EntryOf, LogIdOf, SnapshotMetaOf, VoteOf};
use openraft::{Config, EntryPayload, Membership, Raft, RaftNetworkFactory, RaftTypeConfig};
use openraft::{Snapshot, StoredMembership, Vote};
use openraft_memstore::{new_mem_store, ClientRequest, MemStateMachine, MemStoreStateMachine, TypeConfig};
use rmp_serde::{from_read, from_slice, to_vec_named};
use serde::{de::DeserializeOwned, Deserialize, Deserializer, Serialize, Serializer};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Cursor;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::{unbounded_channel, UnboundedReceiver, UnboundedSender};

const PATIENCE: Duration = Duration::from_secs(30);

type Data = Cursor<Vec<u8>>;
type Network = hawser_openraft::Network<Data>;

/// A struct whose second field takes the place of the first one in an array.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sparse {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    delete: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    create: Option<String>,
}

impl hawser_openraft::Address for Sparse {}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Untagged {
    Delete {
        delete: String,
    },
    Create {
        create: String,
    },
    /// serde reads this as `Delete`.
    Rename {
        delete: String,
        create: String,
    },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
pub enum Tagged {
    Sparse(Sparse),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    Sparse(Sparse),
    Untagged(Untagged),
    Tagged(Tagged),
    Flattened {
        #[serde(flatten)]
        fields: BTreeMap<String, Sparse>,
    },
    Numbers(u64, i64, u128, i128),
    Update {
        #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
        value: Option<Option<u32>>,
    },
    #[serde(serialize_with = "four_gib")]
    Huge,
    Nested(Option<Option<u32>>),
}

/// Keeps `Some(None)`.
fn present<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Option<u32>>, D::Error> {
    Option::deserialize(from).map(Some)
}

/// Writes zeros that need no memory as long as nobody copies them.
fn four_gib<S: Serializer>(to: S) -> Result<S::Ok, S::Error> {
    to.serialize_bytes(&vec![0; (1 << 32) + 16])
}

impl std::fmt::Display for Command {
    fn fmt(&self, f: &mut std::fmt::Formatter) -> std::fmt::Result {
        write!(f, "{self:?}")
    }
}

openraft::declare_raft_types!(pub Types: D = Command, R = (), Node = Sparse);

fn sparse() -> Sparse {
    Sparse { delete: None, create: Some("orders".into()) }
}

fn membership() -> Membership<u64, Sparse> {
    Membership::new(vec![BTreeSet::from([1])], BTreeMap::from([(1, sparse())])).unwrap()
}

fn log_id<C: RaftTypeConfig<NodeId = u64, Term = u64>>(index: u64) -> LogIdOf<C> {
    openraft::testing::log_id::<C>(1, 1, index)
}

fn option() -> RPCOption {
    RPCOption::new(PATIENCE)
}

struct Forward(UnboundedSender<Request>);

impl Handler for Forward {
    fn call(&self, request: Request) {
        self.0.send(request).unwrap();
    }
}

/// Returns the node of an old member that is a peer of `network`, and the requests that it receives.
fn old_member(id: u64, network: &Network, network_id: u64) -> (Node, UnboundedReceiver<Request>) {
    let (forward, requests) = unbounded_channel();
    let options = Options::new(id, "test").set("endpoints", "append,vote,hawser.data");
    let node = Node::new(&options, Forward(forward)).unwrap();
    node.set_peer(network_id, "").unwrap();
    network.node().set_peer(id, &node.address()).unwrap();
    (node, requests)
}

/// A client of node 1, and the old member 2 to which it sends.
struct OldFollower {
    client: hawser_openraft::Client<Types, Data>,
    requests: UnboundedReceiver<Request>,
    _node: Node,
}

async fn old_follower() -> OldFollower {
    let mut network = Network::new(Options::new(1, "test")).unwrap();
    let (node, requests) = old_member(2, &network, 1);
    let client = RaftNetworkFactory::<Types>::new_client(&mut network, 2, &sparse()).await;
    OldFollower { client, requests, _node: node }
}

/// Responds to the next request with `response`, and returns the data of the request.
async fn respond(requests: &mut UnboundedReceiver<Request>, response: &[u8]) -> Vec<u8> {
    let request = tokio::time::timeout(PATIENCE, requests.recv()).await.unwrap().unwrap();
    let data = request.data.clone();
    request.respond(response);
    data
}

fn append(payloads: Vec<<Types as RaftTypeConfig>::Payload>) -> AppendEntriesRequest<Types> {
    let entry = |(index, payload)| EntryOf::<Types> { log_id: log_id::<Types>(index), payload };
    AppendEntriesRequest {
        vote: Vote::new_committed(1, 1),
        prev_log_id: Some(log_id::<Types>(4)),
        entries: (5..).zip(payloads).map(entry).collect(),
        leader_commit: Some(log_id::<Types>(3)),
    }
}

#[tokio::test]
async fn old_follower_gets_entries_unchanged() {
    let commands = [
        Command::Sparse(sparse()),
        Command::Untagged(Untagged::Create { create: "orders".into() }),
        Command::Tagged(Tagged::Sparse(sparse())),
        Command::Flattened { fields: BTreeMap::from([("inner".into(), sparse())]) },
        Command::Numbers(u64::MAX, i64::MIN, u128::MAX, i128::MIN),
        Command::Update { value: None },
        Command::Update { value: Some(None) },
    ];
    let others = [EntryPayload::Blank, EntryPayload::Membership(membership())];
    let sent = append(commands.into_iter().map(EntryPayload::Normal).chain(others).collect());
    let mut old = old_follower().await;
    let response = to_vec_named(&StreamAppendResult::<Types>::Ok(Some(log_id::<Types>(13)))).unwrap();
    let (result, data) = tokio::join!(
        old.client.append_entries(sent.clone(), option()),
        respond(&mut old.requests, &response)
    );
    let _ = result.unwrap();
    let mut rest = &data[..];
    let header: (VoteOf<Types>, Option<LogIdOf<Types>>, Option<LogIdOf<Types>>) =
        from_read(&mut rest).unwrap();
    assert_eq!(header, (sent.vote, sent.prev_log_id, sent.leader_commit));
    for entry in sent.entries {
        assert_eq!(from_read::<_, EntryOf<Types>>(&mut rest).unwrap(), entry);
    }
    assert!(rest.is_empty());
}

#[tokio::test]
async fn old_follower_gets_metadata_of_snapshot_unchanged() {
    let last = Some(log_id::<Types>(9));
    let meta = SnapshotMetaOf::<Types> {
        last_log_id: last,
        last_membership: StoredMembership::new(last, membership()),
    };
    let vote = Vote::new_committed(1, 1);
    let snapshot = Snapshot { meta: meta.clone(), snapshot: Cursor::new(b"data".to_vec()) };
    let mut old = old_follower().await;
    let response = to_vec_named(&SnapshotResponse::<Types>::new(vote)).unwrap();
    let sent = old.client.full_snapshot(vote, snapshot, std::future::pending(), option());
    let (result, data) = tokio::join!(sent, respond(&mut old.requests, &response));
    assert_eq!(result.unwrap().vote, vote);
    assert_eq!(from_slice::<(VoteOf<Types>, SnapshotMetaOf<Types>)>(&data).unwrap(), (vote, meta));
}

#[tokio::test]
async fn old_follower_votes_and_bytes_after_its_response_are_refused() {
    let mut old = old_follower().await;
    let request = VoteRequest::<Types>::new(Vote::new(2, 1), Some(log_id::<Types>(9)));
    let granted = VoteResponse::<Types>::new(Vote::new(2, 1), None, true);
    let mut response = to_vec_named(&granted).unwrap();
    let (result, data) =
        tokio::join!(old.client.vote(request.clone(), option()), respond(&mut old.requests, &response));
    assert_eq!(result.unwrap(), granted);
    assert_eq!(from_slice::<VoteRequest<Types>>(&data).unwrap(), request);
    assert_eq!(data, to_vec_named(&request).unwrap());
    response.push(0);
    let (result, _) = tokio::join!(old.client.vote(request, option()), respond(&mut old.requests, &response));
    assert!(result.unwrap_err().to_string().contains("1 bytes follow"));
}

#[tokio::test]
async fn huge_entry_is_refused_before_it_is_copied() {
    let mut old = old_follower().await;
    let result = old.client.append_entries(append(vec![EntryPayload::Normal(Command::Huge)]), option()).await;
    assert!(result.unwrap_err().to_string().contains("a value is too large"));
    assert!(old.requests.is_empty());
}

/// Returns an append whose second entry would arrive changed.
fn append_with_misread_entry() -> AppendEntriesRequest<Types> {
    let rename = Untagged::Rename { delete: "old".into(), create: "new".into() };
    let commands = [Command::Sparse(sparse()), Command::Untagged(rename), Command::Sparse(sparse())];
    append(commands.map(EntryPayload::Normal).into())
}

#[tokio::test]
async fn call_ends_before_entry_that_would_arrive_changed() {
    let (mut old, mut sent) = (old_follower().await, append_with_misread_entry());
    let response = to_vec_named(&StreamAppendResult::<Types>::Ok(Some(log_id::<Types>(5)))).unwrap();
    let (result, data) = tokio::join!(
        old.client.append_entries(sent.clone(), option()),
        respond(&mut old.requests, &response)
    );
    let _ = result.unwrap();
    assert!(data.ends_with(&to_vec_named(&sent.entries.remove(0)).unwrap()));
    let error = old.client.append_entries(sent, option()).await.unwrap_err().to_string();
    assert!(error.contains("would arrive changed"), "{error}");
    assert!(old.requests.is_empty());
}

#[tokio::test]
async fn old_follower_refuses_entry_that_it_would_misread() {
    let mut old = old_follower().await;
    let sent = append(vec![EntryPayload::Normal(Command::Nested(Some(None)))]);
    let (_, data) = tokio::join!(old.client.append_entries(sent, option()), respond(&mut old.requests, b""));
    let mut rest = &data[..];
    from_read::<_, serde::de::IgnoredAny>(&mut rest).unwrap();
    assert!(!rest.is_empty() && from_slice::<EntryOf<Types>>(rest).is_err());
}

/// The old member 1, and the Raft of node 2 that it calls.
struct OldLeader {
    node: Node,
    raft: Raft<TypeConfig, Arc<MemStateMachine>>,
    state_machine: Arc<MemStateMachine>,
}

async fn old_leader() -> OldLeader {
    let network = Network::new(Options::new(2, "test")).unwrap();
    let (log, state_machine) = new_mem_store();
    let raft = network.start_raft(Config::default(), log, state_machine.clone()).await.unwrap();
    OldLeader { node: old_member(1, &network, 2).0, raft, state_machine }
}

impl OldLeader {
    async fn call<R: DeserializeOwned>(&self, endpoint: &str, request: &[u8]) -> Result<R, CallError> {
        let response = self.node.call(2, endpoint, request, Lane::Normal, PATIENCE).await?;
        Ok(from_slice(&response).unwrap())
    }

    async fn expect_status(&self, index: u64, status: &str) {
        self.raft.wait(Some(PATIENCE)).applied_index_at_least(Some(index), "applied").await.unwrap();
        assert_eq!(self.state_machine.get_state_machine().await.client_status["client"], status);
    }
}

#[tokio::test]
async fn old_leader_is_elected_and_replicates() {
    let old = old_leader().await;
    let request = to_vec_named(&VoteRequest::<TypeConfig>::new(Vote::new(1, 1), None)).unwrap();
    assert!(old.call::<VoteResponse<TypeConfig>>("vote", &request).await.unwrap().vote_granted);
    let last = log_id::<TypeConfig>(0);
    let mut part = to_vec_named(&(VoteOf::<TypeConfig>::new_committed(1, 1), (), last)).unwrap();
    let request = ClientRequest { client: "client".into(), serial: 1, status: "written".into() };
    part.extend(
        to_vec_named(&EntryOf::<TypeConfig> { log_id: last, payload: EntryPayload::Normal(request) })
            .unwrap(),
    );
    let cut = old.call::<()>("append", &part[..part.len() - 1]).await.unwrap_err();
    assert!(cut.status == Status::ServerError && cut.text.contains("cannot be decoded"), "{cut}");
    assert_eq!(old.call::<StreamAppendResult<TypeConfig>>("append", &part).await, Ok(Ok(Some(last))));
    old.expect_status(0, "written").await;
}

#[tokio::test]
async fn old_leader_installs_snapshot() {
    let old = old_leader().await;
    let last_log_id = Some(log_id::<TypeConfig>(9));
    let vote = VoteOf::<TypeConfig>::new_committed(1, 1);
    let request =
        to_vec_named(&(vote, SnapshotMetaOf::<TypeConfig> { last_log_id, ..Default::default() })).unwrap();
    let client_status = [("client".into(), "installed".into())].into();
    let state = MemStoreStateMachine { last_applied_log: last_log_id, client_status, ..Default::default() };
    let data = serde_json::to_vec(&state).unwrap();
    let response =
        old.node.call_with_content(2, "install", &request, &mut &data[..], PATIENCE, PATIENCE).await.unwrap();
    assert_eq!(from_slice::<SnapshotResponse<TypeConfig>>(&response).unwrap().vote, vote);
    old.expect_status(9, "installed").await;
}

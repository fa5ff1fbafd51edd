//! Tests what a program adds to a network: calls of its own, further Rafts, and its type of snapshots.

use crate::cluster::{
    config, connect, expect_applied, purge_log, server, start, write, MemRaft, Server, PATIENCE,
};
use hawser::{Batch, EntryViews, Handler, Lane, Message, MessageView, Node, Options, Request, Status};
use hawser_openraft::{Network, SnapshotData};
use openraft_memstore::{ClientRequest, IntoMemClientRequest};
use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::sync::mpsc::{unbounded_channel, UnboundedSender};

const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Default)]
struct Writes(Arc<OnceLock<MemRaft>>);

impl Handler for Writes {
    fn call(&self, request: Request) {
        let (Some(raft), Ok(write)) = (self.0.get().cloned(), serde_json::from_slice(&request.data)) else {
            return request.fail(Status::ServerError, "the write cannot be handled");
        };
        tokio::spawn(async move {
            match raft.client_write(write).await {
                Ok(written) => request.respond(&written.log_id.index.to_le_bytes()),
                Err(error) => request.fail(Status::ServerError, &error.to_string()),
            }
        });
    }
}

/// Makes `leader` the only voter, and waits until it accepts changes of the membership.
pub async fn lead(leader: &Server) {
    leader.raft.initialize(BTreeSet::from([leader.id])).await.unwrap();
    leader.raft.wait(PATIENCE).applied_index_at_least(Some(1), "the server leads").await.unwrap();
}

type Outcome<T> = Result<T, Box<dyn std::error::Error>>;

async fn forward(Server { raft, network, .. }: &Server, write: &[u8]) -> Outcome<Vec<u8>> {
    let leader = raft.current_leader().await.ok_or("there is no leader")?;
    let wait = raft.wait(None);
    tokio::select! {
        response = network.node().call(leader, "write", write, Lane::Normal, TIMEOUT) => Ok(response?),
        _ = wait.metrics(|now| now.current_leader != Some(leader), "") => Err("the leader has changed".into()),
    }
}

#[tokio::test]
async fn forwarded_write_ends_when_leader_changes() -> Outcome<()> {
    struct Stalled(UnboundedSender<Request>);
    impl Handler for Stalled {
        fn call(&self, request: Request) {
            self.0.send(request).unwrap();
        }
    }
    let (sender, mut requests) = unbounded_channel();
    let network = Network::with_handler(Options::new(1, "test").set("endpoints", "write"), Stalled(sender))?;
    let servers = [start(1, network, config()).await, server(2).await];
    connect(&servers);
    lead(&servers[0]).await;
    servers[0].raft.add_learner(2, (), true).await?;
    servers[0].raft.change_membership([1, 2], false).await?;
    servers[1].raft.wait(PATIENCE).current_leader(1, "server 2 follows").await?;
    let replace_leader =
        async { (requests.recv().await, servers[0].raft.trigger().transfer_leader(2).await) };
    let (result, _) = tokio::join!(forward(&servers[1], b""), replace_leader);
    assert_eq!(result.unwrap_err().to_string(), "the leader has changed");
    Ok(())
}

#[tokio::test]
async fn follower_forwards_write_to_leader() -> Outcome<()> {
    let (options, writes) = (Options::new(1, "test"), Writes::default());
    let network = Network::with_handler(options.set("endpoints", "write"), writes.clone())?;
    let servers = [start(1, network, config()).await, server(2).await];
    writes.0.get_or_init(|| servers[0].raft.clone());
    connect(&servers);
    lead(&servers[0]).await;
    servers[0].raft.add_learner(2, (), true).await?;
    servers[1].raft.wait(PATIENCE).current_leader(1, "server 2 follows").await?;
    let write = serde_json::to_vec(&ClientRequest::make_request("client", 1))?;
    let response = forward(&servers[1], &write).await?;
    expect_applied(&servers[1], u64::from_le_bytes(response[..].try_into()?)).await;
    Ok(())
}

#[tokio::test]
async fn unknown_node_reaches_raft_but_not_program() -> Outcome<()> {
    let options = Options::new(2, "test").endpoints(["write", "join"]).joining_endpoints(["join"]);
    let joining = start(2, Network::with_handler(options, Writes::default())?, config()).await;
    let leader = server(1).await;
    let node = leader.network.node();
    node.set_peer(2, &joining.network.node().address())?;
    let is_denied = async |name| {
        let response = node.call(2, name, b"", Lane::Normal, TIMEOUT).await;
        response.is_err_and(|error| error.status == Status::PermissionDenied)
    };
    for name in ["write", "transfer", "openraft.transfer"] {
        assert!(is_denied(name).await, "{name}");
    }
    for name in ["join", "vote", "prevote", "heartbeat", "append", "openraft.vote"] {
        assert!(!is_denied(name).await, "{name}");
    }
    lead(&leader).await;
    let last = write(&leader, 3).await;
    purge_log(&leader, last).await;
    leader.raft.add_learner(2, (), false).await?;
    expect_applied(&joining, last + 1).await;
    tokio::time::timeout(TIMEOUT, async { while is_denied("write").await {} }).await?;
    Ok(())
}

/// Passes on the unknown fields of each message.
struct Fields(UnboundedSender<Vec<u8>>);

impl Handler for Fields {
    fn message_view(&self, _from: u64, _group: u64, message: MessageView, _entries: EntryViews) {
        self.0.send(message.unknown_fields.to_vec()).unwrap();
    }
}

#[tokio::test]
async fn program_gets_unknown_fields_of_its_own_messages() {
    let (fields, mut received) = unbounded_channel();
    let network = Network::<tokio::fs::File>::with_handler(Options::new(1, "test"), Fields(fields)).unwrap();
    let (other, mut batch) = (Node::new(&Options::new(2, "test"), Writes::default()).unwrap(), Batch::new());
    other.set_peer(1, &network.node().address()).unwrap();
    other.call(1, "openraft.hello", b"", Lane::Normal, TIMEOUT).await.unwrap();
    let message = MessageView { kind: Message::PROPOSE, unknown_fields: b"\x78\x01", ..Default::default() };
    batch.push_view(1, 0, &message, |_| {});
    other.send_batch(&mut batch).for_each(|outcome| outcome.result.unwrap());
    assert_eq!(tokio::time::timeout(TIMEOUT, received.recv()).await.unwrap().unwrap(), b"\x78\x01");
}

#[tokio::test]
async fn program_cannot_take_endpoint_of_network() {
    for name in ["vote", "install"] {
        let options = Options::new(1, "test").set("endpoints", name);
        assert!(Network::<tokio::fs::File>::with_handler(options, Writes::default()).is_err());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rafts_of_one_node_have_their_own_leaders_logs_and_snapshots() {
    let first = [server(1).await, server(2).await];
    connect(&first);
    let second = [
        start(1, first[0].network.group(7), config()).await,
        start(2, first[1].network.group(7), config()).await,
    ];
    let replicate = async |leader: &Server, follower: &Server, writes| {
        lead(leader).await;
        purge_log(leader, write(leader, writes).await).await;
        leader.raft.add_learner(follower.id, (), true).await.unwrap();
        leader.raft.change_membership([1, 2], false).await.unwrap();
        let last = write(leader, writes).await;
        expect_applied(follower, last).await;
        leader.raft.trigger().transfer_leader(follower.id).await.unwrap();
        expect_applied(follower, last + 1).await;
        assert_eq!(write(follower, 1).await, last + 2);
    };
    tokio::join!(replicate(&first[0], &first[1], 10), replicate(&second[1], &second[0], 30));
}

/// Receives the content of each call as a snapshot, and responds with its length.
struct Snapshots(std::path::PathBuf);

impl Handler for Snapshots {
    fn call(&self, mut request: Request) {
        let (content, directory) = (request.take_content().unwrap(), self.0.clone());
        tokio::spawn(async move {
            let (mut file, mut data) =
                (tokio::fs::File::from_stream(content, &directory).await.unwrap(), vec![]);
            file.read_to_end(&mut data).await.unwrap();
            request.respond(&[u8::from(data.len() == 3 << 20 && data.iter().all(|byte| *byte == 7))]);
        });
    }
}

#[tokio::test]
async fn snapshot_becomes_file_without_name_in_directory_that_was_missing() {
    let parent = tempfile::tempdir().unwrap();
    let directory = parent.path().join("snapshots");
    let options = |id| Options::new(id, "test").set("content_endpoints", "snapshot");
    let [a, b] = [1, 2].map(|id| Node::new(&options(id), Snapshots(directory.clone())).unwrap());
    b.set_peer(1, "").unwrap();
    a.set_peer(2, &b.address()).unwrap();
    let response =
        a.call_with_content(2, "snapshot", b"", &mut &vec![7; 3 << 20][..], TIMEOUT, TIMEOUT).await;
    assert_eq!(response.unwrap(), [1]);
    assert_eq!(std::fs::read_dir(directory).unwrap().count(), 0);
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
    tokio::time::timeout(TIMEOUT, until_free).await.unwrap();
}

//! Tests openraft's own types of nodes, snapshots in memory, and the addresses of a program that dials.

use crate::appends::{ended, PATIENCE};
use hawser::{Handler, Lane, Node, Options, Request};
use hawser_openraft::{Address, Network, SnapshotData};
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::SnapshotResponse;
use openraft::{EmptyNode, NodeInfo, RaftNetworkFactory, Snapshot, Vote};
use std::io::{Cursor, Write};
use tokio::fs::File;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};

openraft::declare_raft_types!(Types: D = String, R = (), Node = NodeInfo);

#[tokio::test]
async fn program_dials_address_of_member() {
    let options = |id| Options::new(id, "test").dialer(TcpStream::connect);
    let [mut one, two] = [1, 2].map(|id| Network::<Vec<u8>>::new(options(id)).unwrap());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let member = NodeInfo::new(listener.local_addr().unwrap(), "other data");
    let _client = RaftNetworkFactory::<Types>::new_client(&mut one, 2, &member).await;
    let accept = async { two.node().accept(listener.accept().await.unwrap().0).unwrap() };
    let call = one.node().call(2, "openraft.hello", b"", Lane::Normal, PATIENCE);
    ended(async { tokio::join!(accept, call) }).await.1.unwrap();
    assert!(one.node().describe().contains(&format!("app://{}", member.raft_addr)));
    assert_eq!(EmptyNode::new().address(), None);
}

/// Accepts a snapshot that has the expected bytes.
struct Installer;

impl Handler for Installer {
    fn call(&self, mut request: Request) {
        tokio::spawn(async move {
            let mut content = String::new();
            request.take_content().unwrap().read_to_string(&mut content).await.unwrap();
            assert!(content == state());
            let response = SnapshotResponse::<Types>::new(Vote::new_committed(3, 1));
            request.respond(&rmp_serde::to_vec(&response).unwrap());
        });
    }
}

fn installer() -> Node {
    let node = Node::new(&Options::new(2, "test").content_endpoints(["install"]), Installer).unwrap();
    node.set_peer(1, "").unwrap();
    node
}

fn state() -> String {
    "grüße".repeat(100_000)
}

#[tokio::test]
async fn bytes_and_text_are_sent_as_snapshots() {
    let follower = installer();
    let (member, vote) = (NodeInfo::new(follower.address(), ""), Vote::new_committed(3, 1));
    let mut bytes = Network::<Vec<u8>>::new(Options::new(1, "test")).unwrap();
    let mut client = RaftNetworkFactory::<Types>::new_client(&mut bytes, 2, &member).await;
    let snapshot = Snapshot { meta: Default::default(), snapshot: state().into_bytes() };
    ended(client.full_snapshot(vote, snapshot, std::future::pending(), RPCOption::new(PATIENCE)))
        .await
        .unwrap();
    let mut client = RaftNetworkFactory::<Types>::new_client(&mut bytes.group::<String>(0), 2, &member).await;
    let snapshot = Snapshot { meta: Default::default(), snapshot: state() };
    ended(client.full_snapshot(vote, snapshot, std::future::pending(), RPCOption::new(PATIENCE)))
        .await
        .unwrap();
}

/// Sends a snapshot to a new follower, which expects all of [`state`].
async fn send_snapshot<D: SnapshotData>(snapshot: D) {
    try_snapshot(&installer(), snapshot).await.unwrap();
}

async fn try_snapshot<D: SnapshotData>(follower: &Node, snapshot: D) -> Result<(), String> {
    let (member, vote) = (NodeInfo::new(follower.address(), ""), Vote::new_committed(3, 1));
    let mut network = Network::<D>::new(Options::new(1, "test")).unwrap();
    let mut client = RaftNetworkFactory::<Types>::new_client(&mut network, 2, &member).await;
    let snapshot = Snapshot { meta: Default::default(), snapshot };
    let sent = client.full_snapshot(vote, snapshot, std::future::pending(), RPCOption::new(PATIENCE));
    ended(sent).await.map(drop).map_err(|error| error.to_string())
}

#[tokio::test]
async fn cursor_is_sent_whole_from_any_position() {
    for position in [1, state().len()] {
        let mut cursor = Cursor::new(state().into_bytes());
        cursor.set_position(position as u64);
        send_snapshot(cursor).await;
    }
}

#[tokio::test]
async fn clones_of_written_file_are_sent_whole_at_the_same_time() {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(state().as_bytes()).unwrap();
    let send = || send_snapshot(File::from(file.try_clone().unwrap()));
    tokio::join!(send(), send(), send());
}

/// The end of a pipe looks the same if its writer has died.
#[tokio::test]
async fn file_that_is_a_pipe_is_refused() {
    let (reader, mut writer) = std::io::pipe().unwrap();
    std::thread::spawn(move || writer.write_all(state().as_bytes()));
    let pipe = File::from_std(std::os::fd::OwnedFd::from(reader).into());
    assert!(try_snapshot(&installer(), pipe).await.unwrap_err().contains("regular file"));
}

#[tokio::test]
async fn file_that_is_cut_during_transfer_is_not_installed() {
    /// Cuts the file of the leader, and accepts any content that ends.
    struct Cutter(std::fs::File);
    impl Handler for Cutter {
        fn call(&self, mut request: Request) {
            self.0.set_len(0).unwrap();
            tokio::spawn(async move {
                if request.take_content().unwrap().read_to_end(&mut Vec::new()).await.is_ok() {
                    let response = SnapshotResponse::<Types>::new(Vote::new_committed(3, 1));
                    request.respond(&rmp_serde::to_vec(&response).unwrap());
                }
            });
        }
    }
    let file = tempfile::tempfile().unwrap();
    file.set_len(1 << 30).unwrap();
    let options = Options::new(2, "test").content_endpoints(["install"]);
    let follower = Node::new(&options, Cutter(file.try_clone().unwrap())).unwrap();
    follower.set_peer(1, "").unwrap();
    assert!(try_snapshot(&follower, File::from(file)).await.unwrap_err().contains("has changed"));
}

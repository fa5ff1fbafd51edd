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
    let options = |id| Options::new(id, "test").listen_address("none").dialer(TcpStream::connect);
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

fn state() -> String {
    "grüße".repeat(100_000)
}

#[tokio::test]
async fn bytes_and_text_are_sent_as_snapshots() {
    let follower = Node::new(&Options::new(2, "test").content_endpoints(["install"]), Installer).unwrap();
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
    let follower = Node::new(&Options::new(2, "test").content_endpoints(["install"]), Installer).unwrap();
    let (member, vote) = (NodeInfo::new(follower.address(), ""), Vote::new_committed(3, 1));
    let mut network = Network::<D>::new(Options::new(1, "test")).unwrap();
    let mut client = RaftNetworkFactory::<Types>::new_client(&mut network, 2, &member).await;
    let snapshot = Snapshot { meta: Default::default(), snapshot };
    ended(client.full_snapshot(vote, snapshot, std::future::pending(), RPCOption::new(PATIENCE)))
        .await
        .unwrap();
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

#[tokio::test]
async fn file_that_is_a_pipe_is_sent() {
    let (reader, mut writer) = std::io::pipe().unwrap();
    std::thread::spawn(move || writer.write_all(state().as_bytes()));
    send_snapshot(File::from_std(std::os::fd::OwnedFd::from(reader).into())).await;
}

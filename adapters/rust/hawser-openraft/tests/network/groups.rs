//! Tests that the groups of a node do not harm each other.

use crate::appends::{client_of, ended, Network, Played, PATIENCE};
use futures::stream::{FuturesUnordered, StreamExt};
use hawser::{Handler, Lane, Node, Options, Request, Status};
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::SnapshotResponse;
use openraft::{BasicNode, RaftNetworkFactory, Snapshot, Vote};
use openraft_memstore::TypeConfig;
use std::io::Cursor;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::Arc;
use tokio::io::AsyncReadExt;

openraft::declare_raft_types!(WithAddresses: D = String, R = ());

struct Serves;

impl Handler for Serves {
    fn call(&self, request: Request) {
        request.respond(&[]);
    }
}

#[tokio::test]
async fn member_has_endpoints_of_program_only_while_a_group_uses_it() {
    let options = |id| Options::new(id, "test").endpoints(["write", "join"]).joining_endpoints(["join"]);
    let [one, two] = [1, 2].map(|id| Network::with_handler(options(id), Serves).unwrap());
    two.node().set_peer(1, &one.node().address()).unwrap();
    let member = BasicNode::new(two.node().address());
    let add = async |group| {
        let mut network: Network = one.group(group);
        RaftNetworkFactory::<WithAddresses>::new_client(&mut network, 2, &member).await
    };
    let call = async |name| two.node().call(1, name, b"", Lane::Normal, PATIENCE).await.map_err(|e| e.status);
    for _ in 0..2 {
        let (first, second) = (add(1).await, add(2).await);
        one.node().call(2, "write", b"", Lane::Normal, PATIENCE).await.unwrap();
        drop(first);
        call("write").await.unwrap();
        drop(second);
        assert_eq!(call("write").await, Err(Status::PermissionDenied));
        // It can ask to join, and can become the leader of a server that has missed its return.
        call("join").await.unwrap();
        call("openraft.hello").await.unwrap();
    }
    one.node().set_peer(2, &member.addr).unwrap();
    drop(add(1).await);
    call("write").await.unwrap();
}

#[tokio::test]
async fn old_address_of_one_group_does_not_redirect_another() {
    let [leader, moved] = [1, 2].map(|id| Network::new(Options::new(id, "test")).unwrap());
    let left = Played::new(&moved, 3, "");
    let old = BasicNode::new(left.node.address());
    left.node.shutdown(PATIENCE).await;
    let mut clients = Vec::new();
    for (group, member) in [(1, &old), (2, &BasicNode::new(moved.node().address())), (3, &old)] {
        let mut network: Network = leader.group(group);
        clients.push(RaftNetworkFactory::<WithAddresses>::new_client(&mut network, 2, member).await);
    }
    leader.node().call(2, "openraft.hello", b"", Lane::Normal, PATIENCE).await.unwrap();
    clients.swap(0, 1);
    clients.truncate(1);
    ended(async {
        while leader.node().describe().contains(&format!("\"{}\"", old.addr)) {
            tokio::task::yield_now().await;
        }
    })
    .await;
}

/// Receives snapshots. It never installs the first `HUNG` ones.
#[derive(Default)]
struct Installs {
    begun: AtomicUsize,
    open: AtomicUsize,
    most_open: AtomicUsize,
}

const HUNG: usize = 4;

struct Installer(Arc<Installs>);

impl Handler for Installer {
    fn call(&self, mut request: Request) {
        let installs = self.0.clone();
        installs.most_open.fetch_max(installs.open.fetch_add(1, SeqCst) + 1, SeqCst);
        let hangs = installs.begun.fetch_add(1, SeqCst) < HUNG;
        tokio::spawn(async move {
            assert_eq!(request.take_content().unwrap().read_to_end(&mut Vec::new()).await.unwrap(), 1000);
            if hangs {
                std::future::pending::<()>().await;
            }
            installs.open.fetch_sub(1, SeqCst);
            let response = SnapshotResponse::<TypeConfig>::new(Vote::new_committed(3, 1));
            request.respond(&rmp_serde::to_vec(&response).unwrap());
        });
    }
}

#[tokio::test]
async fn snapshots_of_many_groups_take_turns_and_pass_those_that_hang() {
    const GROUPS: usize = 300;
    let (leader, installs) = (Network::new(Options::new(1, "test")).unwrap(), Arc::new(Installs::default()));
    let options = Options::new(2, "test").set("content_endpoints", "openraft.install");
    let follower = Node::new(&options, Installer(installs.clone())).unwrap();
    follower.set_peer(1, "").unwrap();
    leader.node().set_peer(2, &follower.address()).unwrap();
    let send = async |group| {
        let mut client = client_of(&leader.group(group), 2).await;
        let snapshot = Snapshot { meta: Default::default(), snapshot: Cursor::new(vec![7; 1000]) };
        let (vote, option) = (Vote::new_committed(3, 1), RPCOption::new(PATIENCE));
        client.full_snapshot(vote, snapshot, std::future::pending(), option).await.unwrap()
    };
    let snapshots = FuturesUnordered::from_iter((1..=GROUPS as u64).map(send));
    ended(snapshots.take(GROUPS - HUNG).count()).await;
    assert_eq!(installs.begun.load(SeqCst), GROUPS);
    assert!(installs.most_open.load(SeqCst) <= 32);
}

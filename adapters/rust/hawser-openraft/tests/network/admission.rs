//! Tests that a server which the program does not accept makes no requests on a connection that the program has dialed.

use crate::appends::{append, client_of, ended, send, Network, PATIENCE};
use crate::cluster::{config, start, Server};
use crate::process::until;
use futures::StreamExt;
use hawser::Options;
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::VoteRequest;
use openraft::{Snapshot, Vote};
use std::net::Shutdown;
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};

/// What a program knows of its connections.
#[derive(Default)]
struct Port {
    refuses: AtomicBool,
    sockets: Mutex<Vec<std::net::TcpStream>>,
}

impl Port {
    fn keep(&self, stream: TcpStream) -> TcpStream {
        self.sockets.lock().unwrap().push(stream.as_fd().try_clone_to_owned().unwrap().into());
        stream
    }

    fn revoke(&self) {
        self.refuses.store(true, SeqCst);
        for socket in self.sockets.lock().unwrap().drain(..) {
            let _ = socket.shutdown(Shutdown::Both);
        }
    }
}

/// Returns a network on the connections of `port`, and its address.
async fn open(id: u64, port: Arc<Port>) -> (Network, String) {
    let dialing = port.clone();
    let options = Options::new(id, "test").listen_address("none").dialer(move |address| {
        let port = dialing.clone();
        async move { Ok(port.keep(TcpStream::connect(address).await?)) }
    });
    let network = Network::new(options).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, node) = (format!("app://{}", listener.local_addr().unwrap()), network.node().clone());
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            if !port.refuses.load(SeqCst) {
                let _ = node.accept(port.keep(stream));
            }
        }
    });
    (network, address)
}

/// Returns the network of node 1, and server 2, which has `port`.
async fn pair(port: &Arc<Port>, both_dial: bool) -> (Network, Server) {
    let (one, address_of_one) = open(1, Arc::default()).await;
    let (two, address_of_two) = open(2, port.clone()).await;
    one.node().set_peer(2, if both_dial { &address_of_two } else { "" }).unwrap();
    two.node().set_peer(1, &address_of_one).unwrap();
    until("a connection", || one.node().is_connected(2)).await;
    (one, start(2, two, config()).await)
}

async fn can_append(network: &Network) -> bool {
    let mut client = client_of(network, 2).await;
    let mut results = send(&mut client, vec![append(0..1, None)]).await;
    ended(results.next()).await.is_some_and(|result| result.is_ok())
}

async fn vote(network: &Network) -> Result<(), String> {
    let request = VoteRequest::new(Vote::new(3, 1), None);
    let response = client_of(network, 2).await.vote(request, RPCOption::new(PATIENCE)).await;
    response.map(drop).map_err(|error| error.to_string())
}

#[tokio::test]
async fn refused_server_makes_no_request_until_it_is_accepted() {
    let port = Arc::new(Port::default());
    port.revoke();
    let (one, _two) = pair(&port, true).await;
    assert!(vote(&one).await.unwrap_err().contains("does not accept"));
    assert!(!can_append(&one).await);
    let snapshot = Snapshot { meta: Default::default(), snapshot: Default::default() };
    let mut client = client_of(&one, 2).await;
    let sent = client.full_snapshot(
        Vote::new_committed(3, 1),
        snapshot,
        std::future::pending(),
        RPCOption::new(PATIENCE),
    );
    assert!(ended(sent).await.unwrap_err().to_string().contains("does not accept"));
    port.refuses.store(false, SeqCst);
    ended(async { while !can_append(&one).await {} }).await;
    vote(&one).await.unwrap();
}

#[tokio::test]
async fn server_whose_connections_are_closed_must_be_accepted_again() {
    let port = Arc::new(Port::default());
    let (one, _two) = pair(&port, true).await;
    assert!(can_append(&one).await);
    port.revoke();
    ended(async {
        while !vote(&one).await.is_err_and(|error| error.contains("does not accept")) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
    until("a connection", || one.node().is_connected(2)).await;
    assert!(!can_append(&one).await);
}

#[tokio::test]
async fn server_without_address_of_its_peer_uses_connection_of_that_peer() {
    let (one, _two) = pair(&Arc::default(), false).await;
    assert!(can_append(&one).await);
}

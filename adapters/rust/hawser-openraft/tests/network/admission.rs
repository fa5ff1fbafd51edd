//! Tests that a server which the program does not accept makes no requests on a connection that the program has dialed.

use crate::appends::{append, client_of, ended, send, Network, PATIENCE};
use crate::cluster::{config, start, Server};
use crate::process::until;
use futures::StreamExt;
use hawser::{Connection, Handler, Lane, Message, Node, Options};
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::VoteRequest;
use openraft::{Snapshot, Vote};
use std::net::Shutdown;
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::BufStream;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::{unbounded_channel, UnboundedSender};

/// What a program knows of its connections.
#[derive(Default)]
struct Port {
    refuses: AtomicBool,
    /// True if the node must copy the streams, as with TLS.
    is_layered: bool,
    /// The id that each accepted connection has proven, or 0.
    proven: AtomicU64,
    sockets: Mutex<Vec<std::net::TcpStream>>,
}

impl Port {
    fn keep(&self, stream: TcpStream) -> Connection {
        self.sockets.lock().unwrap().push(stream.as_fd().try_clone_to_owned().unwrap().into());
        if self.is_layered {
            BufStream::new(stream).into()
        } else {
            stream.into()
        }
    }

    fn revoke(&self) {
        self.refuses.store(true, SeqCst);
        for socket in self.sockets.lock().unwrap().drain(..) {
            let _ = socket.shutdown(Shutdown::Both);
        }
    }
}

/// Returns the options of a node that dials through `port`.
fn options(id: u64, port: &Arc<Port>) -> Options {
    let port = port.clone();
    Options::new(id, "test").dialer(move |address| {
        let port = port.clone();
        async move { Ok(port.keep(TcpStream::connect(address).await?)) }
    })
}

/// Passes the connections that `port` accepts to `node`, and returns its address.
async fn listen(node: Node, port: Arc<Port>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("app://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            if !port.refuses.load(SeqCst) {
                let _ = match port.proven.load(SeqCst) {
                    0 => node.accept(port.keep(stream)),
                    peer => node.accept_from(peer, port.keep(stream)),
                };
            }
        }
    });
    address
}

/// Returns server 2, which has `port`, and has dialed node 1. With `both_dial`, node 1 is a member with its address.
async fn dialing_server(one: &Node, port: &Arc<Port>, both_dial: bool) -> Server {
    let two = Network::new(options(2, port)).unwrap();
    // The nodes of the store have no addresses.
    two.node().sender().__set_can_dial(1, both_dial);
    two.node().set_peer(1, &listen(one.clone(), Arc::default()).await).unwrap();
    until("a connection", || one.is_connected(2)).await;
    // After this call, node 1 has responded to its first challenge.
    two.node().call(1, "none", b"", Lane::Urgent, PATIENCE).await.unwrap_err();
    let address = listen(two.node().clone(), port.clone()).await;
    one.set_peer(2, if both_dial { &address } else { "" }).unwrap();
    start(2, two, config()).await
}

async fn pair(port: &Arc<Port>, both_dial: bool) -> (Network, Server) {
    let one = Network::new(options(1, &Arc::default())).unwrap();
    let two = dialing_server(one.node(), port, both_dial).await;
    (one, two)
}

/// Plays a node without a dialer, which has no endpoint for tokens. Passes on the messages that it gets.
struct WithoutTokens(UnboundedSender<Message>);

impl Handler for WithoutTokens {
    fn message(&self, _from: u64, _group: u64, message: Message) {
        let _ = self.0.send(message);
    }
}

async fn is_served(node: &Node) -> bool {
    node.call(2, "openraft.hello", b"", Lane::Normal, PATIENCE).await.is_ok()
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
    assert!(vote(&one).await.unwrap_err().contains("accepted no connection"));
    assert!(!can_append(&one).await);
    let snapshot = Snapshot { meta: Default::default(), snapshot: Default::default() };
    let mut client = client_of(&one, 2).await;
    let sent = client.full_snapshot(
        Vote::new_committed(3, 1),
        snapshot,
        std::future::pending(),
        RPCOption::new(PATIENCE),
    );
    assert!(ended(sent).await.unwrap_err().to_string().contains("accepted no connection"));
    port.refuses.store(false, SeqCst);
    ended(async { while !can_append(&one).await {} }).await;
    vote(&one).await.unwrap();
}

#[tokio::test]
async fn server_whose_connections_are_closed_must_be_accepted_again() {
    let port = Arc::new(Port { is_layered: true, ..Port::default() });
    let (one, _two) = pair(&port, true).await;
    assert!(can_append(&one).await);
    port.revoke();
    ended(async {
        while !vote(&one).await.is_err_and(|error| error.contains("accepted no connection")) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
    until("a connection", || one.node().is_connected(2)).await;
    assert!(!can_append(&one).await);
}

#[tokio::test]
async fn token_counts_only_for_id_that_its_connection_has_proven() {
    let port = Arc::new(Port { proven: 3.into(), ..Port::default() });
    let (one, _two) = pair(&port, true).await;
    assert!(vote(&one).await.unwrap_err().contains("accepted no connection"));
    port.proven.store(1, SeqCst);
    ended(async { while vote(&one).await.is_err() {} }).await;
}

#[tokio::test]
async fn peer_that_library_has_dialed_needs_no_token() {
    let one = Network::new(Options::new(1, "test")).unwrap();
    let two = Network::new(options(2, &Arc::default())).unwrap();
    two.node().sender().__set_can_dial(1, true);
    two.node().set_peer(1, &one.node().address()).unwrap();
    until("a connection", || one.node().is_connected(2)).await;
    assert!(is_served(one.node()).await);
}

#[tokio::test]
async fn server_without_address_of_its_peer_uses_connection_of_that_peer() {
    let (one, _two) = pair(&Arc::default(), false).await;
    assert!(can_append(&one).await);
}

/// A new member can forward a write before the membership has arrived, for which it needs the link.
#[tokio::test]
async fn call_of_member_that_has_no_address_yet_does_not_end_link() {
    let port = Arc::new(Port::default());
    let (one, two) =
        (Network::new(options(1, &Arc::default())).unwrap(), Network::new(options(2, &port)).unwrap());
    two.node().sender().__set_can_dial(1, true);
    two.node().set_peer(1, &listen(one.node().clone(), Arc::default()).await).unwrap();
    until("a connection", || one.node().is_connected(2)).await;
    let dials = port.sockets.lock().unwrap().len();
    for _ in 0..3 {
        assert!(!is_served(one.node()).await);
        two.node().call(1, "openraft.hello", b"", Lane::Normal, PATIENCE).await.unwrap();
    }
    assert_eq!(port.sockets.lock().unwrap().len(), dials);
    one.node().set_peer(2, &listen(two.node().clone(), port).await).unwrap();
    assert!(is_served(one.node()).await);
}

#[tokio::test]
async fn node_without_tokens_is_served_only_on_link_that_it_has_dialed() {
    for is_layered in [false, true] {
        let port = Arc::new(Port { is_layered, ..Port::default() });
        port.revoke();
        let (sender, mut responses) = unbounded_channel();
        let one = Node::new(&options(1, &Arc::default()), WithoutTokens(sender)).unwrap();
        let _two = dialing_server(&one, &port, true).await;
        let append = Message { kind: 3, to: 7, term: 3, ..Default::default() };
        one.try_send(2, 0, &append).unwrap();
        let response = ended(responses.recv()).await.unwrap();
        assert!(String::from_utf8_lossy(&response.context).contains("accepted no connection"));
        assert!(!is_served(&one).await);
        port.refuses.store(false, SeqCst);
        ended(async { while !is_served(&one).await {} }).await;
    }
}

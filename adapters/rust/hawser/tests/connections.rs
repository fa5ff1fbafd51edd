//! Tests nodes on the connections of their program.

use hawser::{Connection, ErrorKind, Evidence, FastElection, Handler, Lane, Node, Options, Request};
use std::io;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, BufStream};
use tokio::net::{TcpListener, TcpStream, UnixStream};
use tokio::runtime::Handle;
use tokio::sync::mpsc::unbounded_channel;
use tokio::time::timeout;

const PATIENCE: Duration = Duration::from_secs(60);

#[derive(Clone, Default)]
struct Echo(Arc<Mutex<Vec<Evidence>>>);

impl Handler for Echo {
    fn call(&self, request: Request) {
        let response = request.data.clone();
        request.respond(&response);
    }
    fn evidence(&self, _node: u64, evidence: Evidence, _incarnation: u64) {
        self.0.lock().unwrap().push(evidence);
    }
}

fn options(id: u64) -> Options {
    Options::new(id, "test").listen_address("none").endpoints(["echo"])
}

#[tokio::test]
async fn node_with_dialer_opens_port_only_on_request() {
    let dialing = Options::new(1, "test").dialer(TcpStream::connect);
    let address = |options: &Options| Node::new(options, Echo::default()).unwrap().address();
    assert_eq!(address(&dialing), "none");
    assert!(address(&dialing.listen_address("127.0.0.1:0")).starts_with("127.0.0.1:"));
}

async fn until(condition: impl Fn() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !condition() {
        assert!(Instant::now() < deadline, "the condition is not met");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

fn tasks() -> usize {
    Handle::current().metrics().num_alive_tasks()
}

async fn tcp_pair() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let dialed = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    (dialed, listener.accept().await.unwrap().0)
}

/// Like TLS, this layer passes nothing on until it is flushed.
fn layered(socket: TcpStream) -> Connection {
    Connection::over_tcp(BufStream::new(socket), BufStream::get_ref).unwrap()
}

/// Sends bytes in both directions over this connection, and checks how many tasks copy them.
async fn exchange(dialed: impl Into<Connection>, accepted: impl Into<Connection>, copying: usize) {
    let dialed = Mutex::new(Some(dialed.into()));
    let dial = move |address| {
        assert_eq!(address, "any text");
        std::future::ready(dialed.lock().unwrap().take().ok_or(io::ErrorKind::AddrInUse.into()))
    };
    let [one, two] = [options(1).dialer(dial), options(2)].map(|it| Node::new(&it, Echo::default()).unwrap());
    assert_eq!(one.address(), "none");
    two.set_peer(1, "").unwrap();
    two.accept(accepted).unwrap();
    one.set_peer(2, "app://any text").unwrap();
    let request = Vec::from_iter((0..=250).cycle().take(3 << 20));
    assert!(one.call(2, "echo", &request, Lane::Normal, PATIENCE).await.unwrap() == request);
    until(|| tasks() == 2 + copying).await;
    one.shutdown(PATIENCE).await;
    until(|| !two.is_connected(1) && tasks() == 1).await;
    two.shutdown(PATIENCE).await;
}

#[tokio::test]
async fn sockets_are_taken_over() {
    let (dialed, accepted) = tcp_pair().await;
    exchange(dialed, accepted, 0).await;
    let (dialed, accepted) = UnixStream::pair().unwrap();
    exchange(dialed, accepted, 0).await;
}

#[tokio::test]
async fn other_streams_are_copied_until_a_node_stops() {
    let (dialed, accepted) = tcp_pair().await;
    exchange(layered(dialed), layered(accepted), 2).await;
    let (dialed, accepted) = tokio::io::duplex(1000);
    exchange(dialed, accepted, 2).await;
}

#[tokio::test]
async fn status_has_reason_of_failed_dial() {
    let fails = |_| async { Err::<TcpStream, _>(io::Error::other("the certificate has expired")) };
    for (options, reason) in [(options(1).dialer(fails), "has expired"), (options(1), "Options::dialer")] {
        let node = Node::new(&options, Echo::default()).unwrap();
        node.set_peer(2, "app://two").unwrap();
        until(|| node.describe().contains(reason)).await;
    }
}

#[tokio::test]
async fn stopped_node_drops_its_dials_and_closes_connections() {
    let (begun, mut dials) = unbounded_channel();
    let hangs = move |_| {
        let (open, dropped) = tokio::sync::oneshot::channel::<()>();
        let _ = begun.send(dropped);
        async move {
            let _open = open;
            std::future::pending::<io::Result<TcpStream>>().await
        }
    };
    let node = Node::new(&options(1).dialer(hangs), Echo::default()).unwrap();
    node.set_peer(2, "app://two").unwrap();
    let mut dial = timeout(PATIENCE, dials.recv()).await.unwrap().unwrap();
    node.shutdown(Duration::ZERO).await;
    tokio::task::yield_now().await;
    assert_eq!(dial.try_recv(), Err(tokio::sync::oneshot::error::TryRecvError::Closed));
    let (mut dialed, accepted) = tcp_pair().await;
    assert_eq!(node.accept(layered(accepted)).unwrap_err().kind(), ErrorKind::Connection);
    assert_eq!(timeout(PATIENCE, dialed.read(&mut [0])).await.unwrap().unwrap(), 0);
}

#[tokio::test]
async fn refused_dial_is_evidence() {
    let direct = |id| options(id).fast_election(FastElection::Direct).peer_suspect(2 * PATIENCE);
    let witness = Echo::default();
    let one = Node::new(&direct(1).dialer(TcpStream::connect), witness.clone()).unwrap();
    let two = Node::new(&direct(2), Echo::default()).unwrap();
    let listener = TcpListener::bind("127.0.51.3:0").await.unwrap();
    one.set_peer(2, &format!("app://{}", listener.local_addr().unwrap())).unwrap();
    let accepted = timeout(PATIENCE, listener.accept()).await.unwrap().unwrap().0.into_std().unwrap();
    two.accept(TcpStream::from_std(accepted.try_clone().unwrap()).unwrap()).unwrap();
    until(|| witness.0.lock().unwrap().contains(&Evidence::Heard)).await;
    // The port and the connection end without a goodbye, as in a crash.
    drop(listener);
    accepted.shutdown(std::net::Shutdown::Both).unwrap();
    until(|| witness.0.lock().unwrap().contains(&Evidence::Refused)).await;
}

#[tokio::test]
async fn proven_connection_serves_only_its_id() {
    let two = Node::new(&options(2), Echo::default()).unwrap();
    let accepting = two.clone();
    let dial = move |_| {
        let (dialed, accepted) = UnixStream::pair().unwrap();
        std::future::ready(accepting.accept_from(1, accepted).map(|()| dialed).map_err(io::Error::other))
    };
    let [one, three] = [1, 3].map(|id| {
        two.set_peer(id, "").unwrap();
        let node = Node::new(&options(id).dialer(dial.clone()), Echo::default()).unwrap();
        node.set_peer(2, "app://two").unwrap();
        node
    });
    assert_eq!(one.call(2, "echo", b"hello", Lane::Normal, PATIENCE).await.unwrap(), b"hello");
    until(|| three.describe().contains("unauthenticated")).await;
    assert!(!two.is_connected(3));
    assert_eq!(two.accept_from(0, tcp_pair().await.0).unwrap_err().kind(), ErrorKind::Connection);
}

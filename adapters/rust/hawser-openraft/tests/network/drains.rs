//! Tests a follower whose stream an operator drains.

use crate::appends::{append, client_of, ended, send, Network, PATIENCE};
use crate::cluster::config;
use crate::stalls::Disk;
use futures::StreamExt;
use hawser::{Handler, Lane, Options, Request};
use std::io::Write;
use std::net::TcpListener;
use std::process::Command;
use std::time::Duration;
use tokio::sync::mpsc::{unbounded_channel, UnboundedSender};

struct KeepCalls(UnboundedSender<Request>);

impl Handler for KeepCalls {
    fn call(&self, request: Request) {
        let _ = self.0.send(request);
    }
}

/// Repeats a command until the admin server has noticed the peer.
async fn hawserctl(arguments: &str) {
    let command = format!("\"$(pkg-config --variable=prefix hawser-c)/bin/hawserctl\" {arguments}");
    while !Command::new("sh").args(["-c", &command]).status().unwrap().success() {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

async fn until_status_has(network: &Network, text: &str) {
    while !network.node().describe().contains(text) {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stream_ends_if_resumed_drain_has_refused_its_response() {
    let admin = TcpListener::bind("127.0.51.3:0").unwrap().local_addr().unwrap();
    let mut token = tempfile::NamedTempFile::new().unwrap();
    token.write_all(b"0123456789abcdef").unwrap();
    let token = token.path().to_str().unwrap();
    let options = Options::new(2, "test").set("admin_address", &admin.to_string());
    let options = options.set("change_token_file", token).set("endpoints", "kept");
    let (keep, mut kept) = unbounded_channel();
    let follower = Network::with_handler(options, KeepCalls(keep)).unwrap();
    let (disk, leader) = (Disk::new(), Network::new(Options::new(1, "test")).unwrap());
    let _server = disk.start(2, follower.clone(), config()).await;
    leader.node().set_peer(2, &follower.node().address()).unwrap();
    follower.node().set_peer(1, "").unwrap();

    let (mut client, stalled) = (client_of(&leader, 2).await, disk.stall().await);
    let mut results = send(&mut client, vec![append(0..2, None)]).await;
    tokio::select! {
        result = results.next() => panic!("a result without a response: {result:?}"),
        () = ended(until_status_has(&follower, "MsgApp")) => {}
    }
    // This call keeps the drain from completing.
    let _call = leader.node().call(2, "kept", b"", Lane::Normal, 4 * PATIENCE);
    let _request = ended(kept.recv()).await;
    let flags = format!("--address={admin} --token_file={token}");
    ended(hawserctl(&format!("{flags} drain 1"))).await;
    drop(stalled);
    ended(until_status_has(&follower, r#""reason":"draining""#)).await;
    ended(hawserctl(&format!("{flags} resume 1"))).await;
    assert!(ended(results.next()).await.unwrap().is_err());
    assert!(leader.node().is_connected(2));
}

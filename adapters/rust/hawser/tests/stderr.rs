//! Tests a node in a process whose stderr does not accept its log.

use hawser::{Handler, Lane, Node, Options, Request};
use std::io::{self, BufRead, BufReader, Read};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(20);

/// Has the default log, and responds to each call after it has logged more than a pipe and the queue hold.
struct Talkative;

impl Handler for Talkative {
    fn call(&self, request: Request) {
        for _ in 0..3000 {
            self.log(1, &"x".repeat(200));
        }
        request.respond(b"ok");
    }
}

/// Runs a node until stdin ends, and prints its address.
#[tokio::test]
#[ignore = "the tests of stderr run it in a process of its own"]
async fn talkative_node() {
    let node = Node::new(&Options::new(2, "test").set("endpoints", "ok"), Talkative).unwrap();
    node.set_peer(1, "").unwrap();
    println!("\naddress {}", node.address());
    tokio::task::spawn_blocking(|| io::stdin().read_to_end(&mut Vec::new())).await.unwrap().unwrap();
    node.shutdown(Duration::ZERO).await;
}

/// Kills its process when it is dropped.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Checks that a node with this stderr responds to calls, and that its process ends normally.
async fn expect_node_works_with(stderr: impl Into<Stdio>) {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["talkative_node", "--exact", "--ignored", "--nocapture"]);
    let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(stderr).spawn();
    let mut process = Process(child.unwrap());
    let mut lines = BufReader::new(process.0.stdout.take().unwrap()).lines();
    let address = lines.find_map(|line| Some(line.ok()?.strip_prefix("address ")?.to_owned()));
    let node = Node::new(&Options::new(1, "test"), Talkative).unwrap();
    node.set_peer(2, &address.unwrap()).unwrap();
    for _ in 0..2 {
        node.call(2, "ok", b"", Lane::Normal, PATIENCE).await.unwrap();
    }
    drop(process.0.stdin.take());
    let deadline = Instant::now() + PATIENCE;
    while process.0.try_wait().unwrap().is_none() {
        assert!(Instant::now() < deadline, "the process has not ended");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    assert!(process.0.wait().unwrap().success());
}

#[tokio::test]
async fn node_works_with_full_stderr() {
    expect_node_works_with(std::fs::File::options().write(true).open("/dev/full").unwrap()).await;
}

#[tokio::test]
async fn node_works_with_closed_stderr() {
    let (reader, writer) = io::pipe().unwrap();
    drop(reader);
    expect_node_works_with(writer).await;
}

#[tokio::test]
async fn node_works_with_blocked_stderr() {
    let (_reader, writer) = io::pipe().unwrap();
    expect_node_works_with(writer).await;
}

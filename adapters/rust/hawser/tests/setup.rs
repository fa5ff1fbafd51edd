//! Tests the options, the errors and the log of a node.

use hawser::{Certificates, ErrorKind, Handler, Lane, Message, Node, Options, Refusal, SendError, Status};
use std::ffi::OsStr;
use std::fs::Permissions;
use std::net::TcpListener;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Mutex;
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(60);

struct Quiet;
impl Handler for Quiet {}

fn options(id: u64) -> Options {
    Options::new(id, "test")
}

fn expect_error<T>(result: Result<T, hawser::Error>, kind: ErrorKind, text: &str) {
    let error = result.err().expect("there is no error");
    assert!(error.kind() == kind && error.to_string().contains(text), "{error:?}");
}

/// Makes `to` a peer of `from`, and waits until it responds.
async fn connect(from: &Node, id: u64, to: &Node) {
    from.set_peer(id, &to.address()).unwrap();
    let error = from.call(id, "none", b"", Lane::Normal, PATIENCE).await.unwrap_err();
    assert_eq!(error.status, Status::UnknownEndpoint, "{error}");
}

/// Runs a program, and returns its output.
async fn run(program: &str, arguments: &str) -> String {
    let mut command = Command::new(program);
    command.args(arguments.split(' '));
    let output = tokio::task::spawn_blocking(move || command.output()).await.unwrap().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// A directory that is removed when it is dropped.
struct Directory(PathBuf);

impl Directory {
    fn new(test: &str) -> Self {
        let path = std::env::temp_dir().join(format!("hawser-{test}-{}", std::process::id()));
        std::fs::create_dir_all(&path).unwrap();
        Directory(path)
    }

    fn file(&self, name: &str) -> String {
        self.0.join(name).to_str().unwrap().into()
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

#[tokio::test]
async fn errors_have_kinds() {
    let node = Node::new(&options(1), Quiet).unwrap();
    let same_port = options(2).set("listen_address", &node.address());
    expect_error(Node::new(&same_port, Quiet), ErrorKind::Listen, &node.address());
    expect_error(Node::new(&Options::new(2, "no spaces"), Quiet), ErrorKind::Options, "cluster_id");
    expect_error(node.set_peer(2, "no port"), ErrorKind::Peer, "no port");
}

#[tokio::test]
async fn drained_peer_has_refusal_of_its_own() {
    let admin = TcpListener::bind("127.0.51.2:0").unwrap().local_addr().unwrap().to_string();
    let directory = Directory::new("drained");
    let token = directory.file("token");
    std::fs::write(&token, "0123456789abcdef").unwrap();
    std::fs::set_permissions(&token, Permissions::from_mode(0o600)).unwrap();
    let with_admin = options(1).set("admin_address", &admin).set("change_token_file", &token);
    let (from, to) = (Node::new(&with_admin, Quiet).unwrap(), Node::new(&options(2), Quiet).unwrap());
    connect(&from, 2, &to).await;
    let hawserctl = format!("{}/bin/hawserctl", run("pkg-config", "--variable=prefix hawser-c").await.trim());
    run(&hawserctl, &format!("--address={admin} --token_file={token} --timeout_seconds=60 drain 2")).await;
    let heartbeat = Message { kind: Message::HEARTBEAT, ..Default::default() };
    assert_eq!(from.try_send(2, 0, &heartbeat), Err(Refusal::Drained));
    assert_eq!(from.sender().send(2, 0, heartbeat), Err(SendError::Stopped));
}

#[tokio::test]
async fn node_that_is_no_peer_may_call_only_joining_endpoints() {
    struct Responds;
    impl Handler for Responds {
        fn call(&self, request: hawser::Request) {
            request.respond(&[]);
        }
    }
    let served = options(2).endpoints(["join", "write"]).content_endpoints(["install", "upload"]);
    let to = Node::new(&served.joining_endpoints(["join", "install"]), Responds).unwrap();
    let from = Node::new(&options(1), Quiet).unwrap();
    from.set_peer(2, &to.address()).unwrap();
    let call = async |name| from.call(2, name, b"", Lane::Normal, PATIENCE).await;
    let upload = async |name| from.call_with_content(2, name, b"", &mut &b""[..], PATIENCE, PATIENCE).await;
    assert_eq!([call("join").await, upload("install").await], [Ok(vec![]), Ok(vec![])]);
    for refused in [call("write").await, upload("upload").await] {
        assert_eq!(refused.unwrap_err().status, Status::PermissionDenied);
    }
    to.set_peer(1, "").unwrap();
    assert_eq!([call("write").await, upload("upload").await], [Ok(vec![]), Ok(vec![])]);
}

#[tokio::test]
async fn line_break_sets_no_other_option() {
    for hostile in [
        options(1).set("endpoints", "echo\nallow_insecure_network=true"),
        options(1).set("endpoints", "\rallow_insecure_network=true"),
        options(1).set("allow_insecure_network=true\nendpoints", "echo"),
        Options::new(1, "test\nallow_insecure_network=true"),
    ] {
        assert_eq!(hostile.get("allow_insecure_network"), None);
        expect_error(Node::new(&hostile, Quiet), ErrorKind::Options, "line break");
    }
    // A value that was read from a file can end with a line break.
    Node::new(&Options::new(1, "test\n").set("peers_max", "3\r\n"), Quiet).unwrap();
}

#[tokio::test]
async fn typed_options_are_accepted() {
    let typed = options(1)
        .peers_max(3)
        .checksums(true)
        .rdma_security(hawser::RdmaSecurity::TrustFabric)
        .peer_silent(Duration::new(3, 1))
        .queue_delay(Duration::from_millis(1))
        .endpoints(["a", "b"]);
    let names = ["peers_max", "checksums", "rdma_security", "peer_silent_ms", "queue_delay_us", "endpoints"];
    let values = ["3", "true", "trust_fabric", "3001", "1000", "a,b"];
    assert_eq!(names.map(|name| typed.get(name)), values.map(Some));
    Node::new(&typed, Quiet).unwrap();
    let identities = typed.tls_identities([("a", 1), ("spiffe://b", 2)]);
    assert_eq!(identities.get("tls_identities"), Some("a:1,spiffe://b:2"));
}

#[tokio::test]
async fn typed_option_that_has_no_text_is_refused() {
    for (wrong, text) in [
        (options(1).peer_idle(Duration::MAX), "peer_idle_ms"),
        (options(1).endpoints(["a,b"]), "comma"),
        (options(1).snapshot_directory(OsStr::from_bytes(b"\xff")), "UTF-8"),
    ] {
        expect_error(Node::new(&wrong, Quiet), ErrorKind::Options, text);
    }
}

/// Returns certificates of a new CA for the nodes 1 and 2.
async fn issue_certificates(test: &str) -> [Certificates; 2] {
    let directory = Directory::new(test);
    let [ca, ca_key, key] = ["ca", "ca_key", "key"].map(|name| directory.file(name));
    let request = "req -x509 -newkey ed25519 -nodes -days 30";
    run("openssl", &format!("{request} -subj /CN=CA -keyout {ca_key} -out {ca}")).await;
    let mut issued = Vec::new();
    for id in 1..=2 {
        let names = format!("-subj /CN=node -addext subjectAltName=URI:hawser://test/{id}");
        let signed = format!("-addext basicConstraints=CA:FALSE -CA {ca} -CAkey {ca_key}");
        let certificate = run("openssl", &format!("{request} {names} {signed} -keyout {key}")).await;
        let [key, ca] = [&key, &ca].map(|path| std::fs::read(path).unwrap());
        issued.push(Certificates::from_pem(certificate, key, ca));
    }
    issued.try_into().unwrap()
}

async fn wait_until(condition: impl Fn() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !condition() {
        assert!(Instant::now() < deadline, "the condition is not met");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

#[tokio::test]
async fn certificates_come_from_memory_and_can_be_replaced() {
    let ([old_1, old_2], [current_1, current_2]) =
        (issue_certificates("old").await, issue_certificates("current").await);
    let with = |id, certificates| {
        options(id).set("tls_reload_ms", "10").set("redial_delay_ms_max", "50").certificates(certificates)
    };
    assert!(format!("{:?}", with(1, old_1.clone())).contains("Certificates { .. }"));
    expect_error(Node::new(&with(1, old_2), Quiet), ErrorKind::Options, "it is of node 2");
    let error = Node::new(&with(1, Certificates::from_pem("a", "b", "c")), Quiet).unwrap_err().to_string();
    assert!(error.contains("Options::certificates") && !error.contains("_file"), "{error}");
    let one = Node::new(&with(1, old_1), Quiet).unwrap();
    let two = Node::new(&with(2, current_2), Quiet).unwrap();
    // The nodes can connect only when they have the same CA.
    one.set_certificates(&current_1).unwrap();
    one.set_peer(2, &two.address()).unwrap();
    wait_until(|| one.is_connected(2)).await;
    let plain = Node::new(&options(1), Quiet).unwrap();
    expect_error(plain.set_certificates(&current_1), ErrorKind::Options, "Options::certificates");
}

#[tokio::test]
async fn typed_options_choose_plain_text_versions_and_suites_of_tls() {
    let [first, second] = issue_certificates("choices").await;
    let (first, second) = (options(1).certificates(first), options(2).certificates(second));
    expect_error(Node::new(&first.clone().tls_versions(["1.1"]), Quiet), ErrorKind::Options, "tls_versions");
    let unknown = first.clone().tls_cipher_suites(["NONE"]);
    expect_error(Node::new(&unknown, Quiet), ErrorKind::Options, "tls_cipher_suites");
    let chosen =
        first.tls_optional(true).tls_versions(["1.2", "1.3"]).tls_cipher_suites(["TLS_AES_256_GCM_SHA384"]);
    let node = Node::new(&chosen, Quiet).unwrap();
    for other in [second, options(3)] {
        connect(&Node::new(&other, Quiet).unwrap(), 1, &node).await;
    }
}

/// Keeps the lines with the target `hawser`, and panics at the line "panic".
struct Logger(Mutex<Vec<(log::Level, String)>>);

impl log::Log for Logger {
    fn enabled(&self, metadata: &log::Metadata) -> bool {
        metadata.target() == "hawser"
    }
    fn log(&self, record: &log::Record) {
        let text = record.args().to_string();
        assert_ne!(text, "panic");
        if self.enabled(record.metadata()) {
            self.0.lock().unwrap().push((record.level(), text));
        }
    }
    fn flush(&self) {}
}

#[tokio::test]
async fn logger_of_program_gets_lines_also_after_its_panic() {
    static LOGGER: Logger = Logger(Mutex::new(Vec::new()));
    log::set_logger(&LOGGER).unwrap();
    log::set_max_level(log::LevelFilter::Info);
    for (level, text) in [(0, "news\n\x1b\u{9b}\u{202e}ü"), (2, "panic"), (2, "failure")] {
        Quiet.log(level, text);
    }
    use log::Level::{Error, Info, Warn};
    for (level, text) in [(Info, "news????ü"), (Warn, "1 log lines were dropped"), (Error, "failure")] {
        wait_until(|| LOGGER.0.lock().unwrap().contains(&(level, text.into()))).await;
    }
}

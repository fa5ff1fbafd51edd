//! The network of openraft over Hawser. Votes and heartbeats overtake entries, and entries overtake
//! snapshots. The node ids of openraft are those of Hawser. examples/ has a complete program.

// With the feature `alpha`, some results need no conversion.
#![cfg_attr(feature = "alpha", allow(clippy::needless_question_mark, clippy::useless_conversion))]
// These macros block or panic if their file does not accept a line.
#![deny(clippy::print_stderr, clippy::print_stdout)]

mod client;
mod encoding;
mod server;

pub use client::Client;
use openraft::{storage::RaftStateMachine, Raft, RaftNetworkFactory, RaftTypeConfig};
use std::sync::{Arc, OnceLock};
use std::{fs::File, io, marker::PhantomData};

/// A node of openraft, which can have an address.
pub trait Address {
    /// Returns `host:port`, or several with commas. With None, call [`hawser::Node::set_peer`] yourself.
    fn address(&self) -> Option<&str> {
        None
    }
}

impl Address for () {}
impl Address for openraft::BasicNode {
    fn address(&self) -> Option<&str> {
        Some(&self.addr)
    }
}

/// The data of a snapshot, which is sent from its current position to its end.
pub trait SnapshotData: tokio::io::AsyncRead + Unpin + Send + Sized + 'static {
    /// Takes a complete snapshot that was received. The file has no name. This function can block.
    fn from_file(file: File) -> io::Result<Self>;
}

impl SnapshotData for tokio::fs::File {
    fn from_file(file: File) -> io::Result<Self> {
        Ok(file.into())
    }
}

impl SnapshotData for io::Cursor<Vec<u8>> {
    fn from_file(mut file: File) -> io::Result<Self> {
        let mut data = Vec::new();
        io::Read::read_to_end(&mut file, &mut data).map(|_| io::Cursor::new(data))
    }
}

/// The network of one node, whose snapshots have the type `D`. Clones are the same node.
pub struct Network<D>(hawser::Node, Arc<OnceLock<server::Serve>>, PhantomData<fn(D)>);

impl<D> Clone for Network<D> {
    fn clone(&self) -> Self {
        Network(self.0.clone(), self.1.clone(), PhantomData)
    }
}

impl<D: SnapshotData> Network<D> {
    /// Creates a node, which starts to listen. Requests fail until [`Network::serve`] is called.
    pub fn new(options: hawser::Options) -> Result<Self, hawser::Error> {
        let (serve, options) = (Arc::new(OnceLock::new()), options.set("endpoints", server::ENDPOINTS));
        Ok(Network(hawser::Node::new(&options, server::Server(serve.clone()))?, serve, PhantomData))
    }

    /// Passes the requests of other nodes to `raft`. Only the first call has an effect.
    pub fn serve<C: RaftTypeConfig, M: RaftStateMachine<C, SnapshotData = D>>(&self, raft: Raft<C, M>) {
        self.1.get_or_init(|| server::serve(raft));
    }

    /// Returns the node, for example to shut it down.
    pub fn node(&self) -> &hawser::Node {
        &self.0
    }
}

impl<C: RaftTypeConfig<NodeId = u64, Node: Address>, D: SnapshotData> RaftNetworkFactory<C> for Network<D> {
    type Network = Client<C, D>;

    async fn new_client(&mut self, target: u64, node: &C::Node) -> Client<C, D> {
        // With a wrong address, calls fail.
        if let Some(Err(error)) = node.address().map(|address| self.0.set_peer(target, address)) {
            warn(&format!("node {target}: {error}"));
        }
        Client { node: self.0.clone(), target, appends: "append", types: PhantomData }
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &C::Node) -> Client<C, D> {
        Client { appends: "heartbeat", ..self.new_client(target, node).await }
    }
}

/// Writes a warning to the log of the nodes. Never blocks.
fn warn(text: &str) {
    struct DefaultHandler;
    impl hawser::Handler for DefaultHandler {}
    hawser::Handler::log(&DefaultHandler, 1, text);
}

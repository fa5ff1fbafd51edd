//! The network of openraft over Hawser. Votes and heartbeats overtake entries, and entries overtake
//! snapshots. The node ids of openraft are those of Hawser. examples/ has a complete program.

// With the feature `alpha`, some results need no conversion.
#![cfg_attr(feature = "alpha", allow(clippy::needless_question_mark, clippy::useless_conversion))]
// These macros block or panic if their file does not accept a line.
#![deny(clippy::print_stderr, clippy::print_stdout)]

mod addresses;
mod backlog;
mod client;
mod encoding;
mod endpoint;
mod entry_check;
mod follower;
mod handles;
mod handover;
mod inbox;
mod large_entry;
mod limits;
mod members;
mod memory;
mod message;
mod name_check;
mod network;
mod outlet;
mod pace;
mod peer;
mod pipeline;
mod precedence;
mod promise;
mod router;
mod server;
mod settings;
mod snapshot_data;
mod source;
mod task;
mod transfer;
mod voter;
mod window;

pub use client::Client;
pub use network::Network;
pub use settings::ServeError;
pub use snapshot_data::SnapshotData;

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

/// Refuses calls, and writes the log to stderr.
struct DefaultHandler;
impl hawser::Handler for DefaultHandler {}

/// Writes a warning to stderr. Never blocks.
fn warn(text: &str) {
    hawser::Handler::log(&DefaultHandler, 1, text);
}

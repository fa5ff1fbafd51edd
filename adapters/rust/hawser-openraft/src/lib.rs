//! The network of openraft over Hawser. Votes and heartbeats overtake entries, and entries overtake
//! snapshots. The node ids of openraft are those of Hawser. examples/ has a complete program.
//!
//! | openraft | features of this crate |
//! |---|---|
//! | 0.10 | the default |
//! | 0.9 | `v0_9`, without the default |
//! | 0.10.0-alpha.37 | `alpha` |

// With the feature `alpha`, some results need no conversion.
#![cfg_attr(feature = "alpha", allow(clippy::needless_question_mark, clippy::useless_conversion))]
// Some shared modules also have what a stream of appends needs, which openraft 0.9 lacks.
#![cfg_attr(feature = "v0_9", allow(dead_code))]
// These macros block or panic if their file does not accept a line.
#![deny(clippy::print_stderr, clippy::print_stdout)]

#[cfg(not(any(feature = "v0_9", feature = "v0_10")))]
compile_error!("choose the version of openraft with the feature v0_10, v0_9 or alpha");

#[cfg(feature = "v0_9")]
extern crate openraft_0_9 as openraft;

mod addresses;
mod backlog;
mod client;
mod encoding;
mod endpoint;
mod entry_check;
mod error;
mod follower;
mod handles;
mod inbox;
mod large_entry;
mod limits;
mod members;
mod memory;
mod message;
mod name_check;
mod network;
mod outlet;
#[cfg(not(feature = "v0_9"))]
mod pace;
mod peer;
mod precedence;
mod replica;
mod router;
mod server;
mod task;
mod transfer;
// The same names for each version of openraft, and the code that only one of them needs.
#[cfg_attr(feature = "v0_9", path = "v0_9/mod.rs")]
#[cfg_attr(not(feature = "v0_9"), path = "v0_10/mod.rs")]
mod version;
mod window;

pub use client::Client;
pub use error::ServeError;
pub use network::Network;
#[cfg(not(feature = "v0_9"))]
pub use version::SnapshotData;

/// A node of openraft, which can have an address.
pub trait Address {
    /// Returns `host:port`, or several with commas. With None, call [`hawser::Node::set_peer`] yourself.
    fn address(&self) -> Option<&str> {
        None
    }
}

impl Address for () {}
impl Address for openraft::EmptyNode {}
impl Address for openraft::BasicNode {
    fn address(&self) -> Option<&str> {
        Some(&self.addr)
    }
}
#[cfg(not(feature = "v0_9"))]
impl Address for openraft::NodeInfo {
    fn address(&self) -> Option<&str> {
        Some(&self.raft_addr)
    }
}

/// Refuses calls, and writes the log to stderr.
struct DefaultHandler;
impl hawser::Handler for DefaultHandler {}

/// Writes a warning to stderr. Never blocks.
fn warn(text: &str) {
    hawser::Handler::log(&DefaultHandler, 1, text);
}

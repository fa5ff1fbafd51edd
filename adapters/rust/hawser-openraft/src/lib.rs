//! The network of openraft over Hawser. Votes and heartbeats overtake entries, and entries overtake
//! snapshots. The node ids of openraft are those of Hawser. examples/ has a complete program.
//!
//! Most programs need only [`Network::new`], [`Network::start_raft`] and [`Network::shutdown`].
//!
//! | openraft | features of this crate |
//! |---|---|
//! | 0.10 | the default |
//! | 0.9 | `v0_9`, without the default |

// Some shared modules also have what a stream of appends needs, which openraft 0.9 lacks.
#![cfg_attr(feature = "v0_9", allow(dead_code))]
// These macros block or panic if their file does not accept a line.
#![deny(clippy::print_stderr, clippy::print_stdout)]

#[cfg(not(any(feature = "v0_9", feature = "v0_10")))]
compile_error!("choose the version of openraft with the feature v0_10 or v0_9");

#[cfg(feature = "v0_9")]
extern crate openraft_0_9 as openraft;

mod addresses;
mod backlog;
mod client;
mod encoding;
mod endpoint;
mod error;
mod follower;
mod inbox;
mod limits;
mod logging;
mod members;
mod memory;
mod message;
mod network;
mod outlet;
#[cfg(not(feature = "v0_9"))]
mod pace;
mod part;
mod peer;
#[cfg(not(feature = "v0_9"))]
mod promise;
mod replica;
#[cfg(feature = "v0_9")]
mod replication;
mod router;
mod server;
mod snapshot_reader;
#[cfg(not(feature = "v0_9"))]
mod stalls;
mod task;
mod transfer;
// The same names for the types of each version of openraft.
#[cfg_attr(feature = "v0_9", path = "version/v0_9.rs")]
#[cfg_attr(not(feature = "v0_9"), path = "version/v0_10.rs")]
mod version;
mod window;

// The traits of each version of openraft. No other module imports from these two.
#[cfg(not(feature = "v0_9"))]
mod v0_10;
#[cfg(feature = "v0_9")]
mod v0_9;

pub use addresses::Address;
pub use client::Client;
pub use error::ServeError;
pub use network::Network;
#[cfg(not(feature = "v0_9"))]
pub use version::SnapshotData;

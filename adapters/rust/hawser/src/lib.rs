//! Sends the messages of Raft implementations over gRPC or RDMA.
//!
//! A [`Node`] runs its event loop on tokio, and passes messages and events to a [`Handler`]:
//!
//! ```no_run
//! struct MyRaft;
//! impl hawser::Handler for MyRaft {
//!     fn message(&self, from: u64, _group: u64, message: hawser::Message) {
//!         println!("{from}: {message:?}");
//!     }
//! }
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let options = hawser::Options::new(1, "orders").listen_address("127.0.0.1:7001");
//! let node = hawser::Node::new(&options, MyRaft)?;
//! node.set_peer(2, "127.0.0.1:7002")?;
//! let kind = hawser::Message::HEARTBEAT;
//! node.try_send(2, 0, &hawser::Message { kind, to: 2, from: 1, term: 3, ..Default::default() })?;
//! # Ok(()) }
//! ```
//!
//! Most programs need only these functions:
//!
//! | to | call | the other node gets it in |
//! |---|---|---|
//! | start a node, and name its peers | [`Node::new`], [`Node::set_peer`] | |
//! | send a message, or many | [`Node::try_send`], [`Node::send_batch`] | [`Handler::message`] |
//! | make a request | [`Node::call`] | [`Handler::call`] |
//! | send a snapshot | [`Node::call_with_content`] | [`Handler::call`], with [`Request::take_content`] |
//! | stop | [`Node::shutdown`] | |
//!
//! What only the adapter of a Raft library needs is under the heading [For adapters](Node#for-adapters).
//!
//! The crate `hawser-sys` links an installed Hawser, or builds it from the sources.

// These macros block or panic if their file does not accept a line.
#![deny(clippy::print_stderr, clippy::print_stdout)]
#![warn(missing_debug_implementations)]

// No module imports from a later group. `cargo doc` shows the methods of a type in this order, too.

// Plain values, and the records of the C interface.
mod entry_data;
mod error;
mod evidence;
mod kinds;
mod message;
mod reason;
mod record;
mod refusal;
mod status;
mod text;
mod view;

// What a node is made from.
mod certificates;
mod connection;
mod logging;
mod options;
mod relay;
mod typed_options;

// The node of the library, and what it receives.
mod admission;
mod challenge;
mod content;
mod dialed;
mod dialer;
mod event_loop;
mod handler;
mod node_core;
mod request;
mod sender;
mod token;

mod node;

// What a program does with its node.
mod batch;
mod call;
mod members;
#[cfg(feature = "raft-rs")]
pub mod raft_rs;
mod snapshot;

mod election;
mod for_adapters;

pub use batch::{Batch, Outcome, Outcomes};
pub use call::Call;
pub use certificates::Certificates;
pub use connection::Connection;
pub use content::Content;
pub use election::VoterState;
pub use entry_data::EntryData;
pub use error::{Error, ErrorKind};
pub use evidence::{Evidence, LeaderLoss};
pub use for_adapters::Charge;
pub use handler::Handler;
pub use members::Member;
pub use message::{Entry, Message};
pub use node::{id_of, Node};
pub use options::Options;
pub use reason::{LossReason, Reason};
pub use refusal::{Refusal, SendError};
pub use request::Request;
pub use sender::Sender;
pub use status::{CallError, Lane, Status};
#[doc(hidden)]
pub use text::clean as __clean_text;
pub use typed_options::*;
pub use view::{EntryView, EntryViews, EntryWriter, MessageView};

use hawser_sys as ffi;

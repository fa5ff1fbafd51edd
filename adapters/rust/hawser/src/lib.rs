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
//! Most programs need only [`Node::new`], [`Node::set_peer`], [`Node::try_send`], [`Node::send_batch`],
//! [`Node::call`] and [`Node::call_with_content`].
//!
//! The crate `hawser-sys` links an installed Hawser, or builds it from the sources.

// These macros block or panic if their file does not accept a line.
#![deny(clippy::print_stderr, clippy::print_stdout)]
#![warn(missing_debug_implementations)]

mod batch;
mod call;
mod certificates;
mod connection;
mod content;
mod dialer;
mod election;
mod error;
mod event_loop;
mod kinds;
mod library;
mod logging;
mod members;
mod message;
mod node;
mod options;
#[cfg(feature = "raft-rs")]
pub mod raft_rs;
mod reason;
mod record;
mod refusal;
mod relay;
mod sender;
mod snapshot;
mod typed_options;
mod view;

pub use batch::{Batch, Outcome, Outcomes};
pub use call::{Call, CallError, Lane, Request, Status};
pub use certificates::Certificates;
pub use connection::Connection;
pub use content::Content;
pub use election::{Evidence, LeaderLoss, LostLeader, VoterState};
pub use error::{Error, ErrorKind};
pub use members::Member;
pub use message::{BorrowedEntry, Entries, Entry, Message};
pub use node::{id_of, Node};
pub use options::Options;
pub use reason::{LossReason, Reason};
pub use refusal::{Refusal, SendError};
pub use sender::Sender;
pub use typed_options::*;
pub use view::{EntryView, EntryViews, EntryWriter, MessageView};

use hawser_sys as ffi;
use std::path::PathBuf;

/// Receives what happens at a node. One task calls the functions, one at a time, so they must not
/// block. A panic in a function other than [`Handler::log`] stops the node. Rust's panic hook runs first, and
/// the default hook waits if stderr is blocked.
pub trait Handler: Send + Sync + 'static {
    /// Handles a message.
    fn message(&self, _from: u64, _group: u64, _message: Message) {}
    /// Handles a message whose entries are not in `message`, but still in the memory of the node. By
    /// default, copies them into the message and calls [`Handler::message`].
    fn borrowed_message(&self, from: u64, group: u64, message: Message, entries: Entries) {
        self.message(from, group, Message { entries: entries.map(Entry::from).collect(), ..message });
    }
    /// Handles a message with all its fields, for which nothing was allocated or copied. By default, drops
    /// the unknown fields, logs the first such loss, and calls [`Handler::borrowed_message`].
    fn message_view(&self, from: u64, group: u64, message: MessageView, entries: EntryViews) {
        event_loop::warn_of_dropped_fields(self, from, &entries);
        self.borrowed_message(from, group, Message::from_view(&message), Entries(entries));
    }
    /// Handles a complete snapshot. The file belongs to the handler.
    fn snapshot(&self, _from: u64, _group: u64, _message: Message, path: PathBuf) {
        let _ = std::fs::remove_file(path);
    }
    /// Handles a complete snapshot with all fields of its message. The file belongs to the handler. By
    /// default, drops the unknown fields, logs the first such loss, and calls [`Handler::snapshot`].
    fn snapshot_view(&self, from: u64, group: u64, message: MessageView, entries: EntryViews, path: PathBuf) {
        event_loop::warn_of_dropped_fields(self, from, &entries);
        let entries = Entries(entries).map(Entry::from).collect();
        self.snapshot(from, group, Message { entries, ..Message::from_view(&message) }, path);
    }
    /// Handles a call of another node.
    fn call(&self, request: Request) {
        request.fail(Status::UnknownEndpoint, "this node handles no calls");
    }
    /// Reports that messages to a node were lost, once for each group that has lost some. Raft should probe
    /// the node.
    fn unreachable(&self, _node: u64, _group: u64) {}
    /// Precedes [`Handler::unreachable`] if messages of a group were lost, with their number and the reason.
    fn lost(&self, _node: u64, _group: u64, _messages: u64, _reason: LossReason) {}
    /// Reports that a node accepts messages again after [`Refusal::QueueFull`].
    fn writable(&self, _node: u64) {}
    /// Reports that a node is connected or disconnected, and its link or the reason.
    fn connected(&self, _node: u64, _connected: bool, _text: &str) {}
    /// Reports that a node is disconnected. By default, calls [`Handler::connected`].
    fn disconnected(&self, node: u64, _reason: Reason, text: &str) {
        self.connected(node, false, text);
    }
    /// Reports that a node does not accept this node, with the reason as text.
    #[deprecated(note = "implement `refused_because`, which also gets the reason as a `Reason`")]
    fn refused(&self, _node: u64, _reason: &str) {}
    /// Reports that a node does not accept this node. With [`Reason::PeerRemoved`], this node should shut
    /// down. By default, calls [`Handler::refused`].
    fn refused_because(&self, node: u64, _reason: Reason, text: &str) {
        #[allow(deprecated)] // Programs that implement only `refused` must still be notified.
        self.refused(node, text);
    }
    /// Reports evidence about the process `incarnation` of a node, if both nodes have the option
    /// `fast_election`. Evidence follows the last message of that process. Each process that was heard ends
    /// in evidence against it, or in [`Handler::unwatched`]. Elections need only [`Handler::leader_lost`]
    /// and [`Handler::campaign`].
    fn evidence(&self, _node: u64, _evidence: Evidence, _incarnation: u64) {}
    /// Reports that no evidence will come about the process `incarnation` of a node. It lacks the option
    /// `fast_election`, or another process has taken its place while it led no group.
    fn unwatched(&self, _node: u64, _incarnation: u64) {}
    /// Reports evidence against the leader that [`Sender::report_leader`] has named, in a group in which
    /// this node votes. Follows the last message of that leader. When the Raft has handled these messages,
    /// and is still in that term, it calls [`Sender::confirm_loss`].
    fn leader_lost(&self, _loss: LeaderLoss) {}
    /// Reports that a majority of a group has lost the leader of `term`. The Raft should start an election
    /// now, unless it has a later term or has heard a leader since [`Sender::confirm_loss`].
    fn campaign(&self, _group: u64, _term: u64) {}
    /// Handles a log line. The levels are 0 for information, 1 for warnings and 2 for errors. By default,
    /// another thread passes the line to the crate [`log`] with the target `hawser`, or writes it to stderr if
    /// the program has no logger or its level is `Off`. `tracing-subscriber` shows such lines too. Lines are
    /// dropped and counted if a write fails or 1000 lines wait, and those that wait when the process ends are
    /// lost. A panic in this function loses only the line.
    fn log(&self, level: u8, text: &str) {
        logging::enqueue_line(level, text);
    }
}

//! The trait through which a program receives what happens at its node.

use crate::{
    logging, EntryViews, Evidence, LeaderLoss, LossReason, Message, MessageView, Reason, Request, Status,
};
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::path::PathBuf;

/// The highest level of log lines.
pub(crate) const ERROR: u8 = 2;

/// Receives what happens at a node. One task calls the functions, one at a time, so they must not
/// block. A panic in a function other than [`Handler::log`] stops the node. Rust's panic hook runs first, and
/// the default hook waits if stderr is blocked.
///
/// Each function has a default, so implement only those that you need:
///
/// | for | implement |
/// |---|---|
/// | messages | [`message`](Self::message), or [`message_view`](Self::message_view) if they can have unknown fields |
/// | probing a follower that has missed messages | [`unreachable`](Self::unreachable) |
/// | requests and snapshots | [`call`](Self::call) |
/// | fast elections | [`leader_lost`](Self::leader_lost) and [`campaign`](Self::campaign) |
pub trait Handler: Send + Sync + 'static {
    /// Handles a message that has no unknown fields. The event loop has copied it, and has handled no heartbeat
    /// meanwhile. If entries can have hundreds of MiB, use [`Handler::message_view`] and [`EntryViews::keep`].
    fn message(&self, _from: u64, _group: u64, _message: Message) {}
    /// Handles a message with all its fields, for which nothing was allocated or copied. By default, passes a copy
    /// to [`Handler::message`]. A [`Message`] cannot hold unknown fields, so the default refuses a message that has
    /// some, and logs an error.
    fn message_view(&self, from: u64, group: u64, message: MessageView, entries: EntryViews) {
        if !entries.has_unknown_fields() {
            return self.message(from, group, Message::from_view(&message, entries));
        }
        if entries.count_refusal() {
            let text = format!(
                "a message of node {from} is refused, because Handler::message cannot get its unknown fields, \
                 such as the context of an entry; implement Handler::message_view"
            );
            log(self, ERROR, &text);
        }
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
    /// Reports that a node accepts messages again after [`crate::Refusal::QueueFull`].
    fn writable(&self, _node: u64) {}
    /// Reports that a node is connected or disconnected, and its link or the reason.
    fn connected(&self, _node: u64, _connected: bool, _text: &str) {}
    /// Reports that a node is disconnected. By default, calls [`Handler::connected`].
    fn disconnected(&self, node: u64, _reason: Reason, text: &str) {
        self.connected(node, false, text);
    }
    /// Reports that a node does not accept this node. With [`Reason::PeerRemoved`], this node should shut
    /// down.
    fn refused_because(&self, _node: u64, _reason: Reason, _text: &str) {}
    /// Reports evidence about the process `incarnation` of a node, if both nodes have the option
    /// `fast_election`. Evidence follows the last message of that process. Each process that was heard ends
    /// in evidence against it, or in [`Handler::unwatched`]. Elections need only [`Handler::leader_lost`]
    /// and [`Handler::campaign`].
    fn evidence(&self, _node: u64, _evidence: Evidence, _incarnation: u64) {}
    /// Reports that no evidence will come about the process `incarnation` of a node. It lacks the option
    /// `fast_election`, or another process has taken its place while it led no group.
    fn unwatched(&self, _node: u64, _incarnation: u64) {}
    /// Reports evidence against the leader that [`crate::Sender::report_leader`] has named, in a group in which
    /// this node votes. Follows the last message of that leader. When the Raft has handled these messages,
    /// and is still in that term, it calls [`crate::Sender::confirm_loss`].
    fn leader_lost(&self, _loss: LeaderLoss) {}
    /// Reports that a majority of a group has lost the leader of `term`. The Raft should start an election
    /// now, unless it has a later term or has heard a leader since [`crate::Sender::confirm_loss`].
    fn campaign(&self, _group: u64, _term: u64) {}
    /// Handles a log line. The levels are 0 for information, 1 for warnings and 2 for errors. By default,
    /// another thread passes the line to the crate [`::log`] with the target `hawser`, or writes it to stderr if
    /// the program has no logger or its level is `Off`. `tracing-subscriber` shows such lines too. Lines are
    /// dropped and counted if a write fails or 1000 lines wait, and those that wait when the process ends are
    /// lost. A panic in this function loses only the line.
    fn log(&self, level: u8, text: &str) {
        logging::enqueue_line(level, text);
    }
    /// Handles a complete snapshot of [`crate::Node::send_snapshot_view`]. The file belongs to the handler. By
    /// default, deletes the file and logs an error.
    fn snapshot_view(
        &self,
        from: u64,
        _group: u64,
        _message: MessageView,
        entries: EntryViews,
        path: PathBuf,
    ) {
        let _ = std::fs::remove_file(path);
        if entries.count_refusal() {
            log(
                self,
                ERROR,
                &format!("a snapshot of node {from} is refused; implement Handler::snapshot_view"),
            );
        }
    }
}

/// Passes a line to the handler. A panic loses only the line, because `eprintln!` panics if a disk is full.
pub(crate) fn log(handler: &(impl Handler + ?Sized), level: u8, text: &str) {
    let _ = catch_unwind(AssertUnwindSafe(|| handler.log(level, text)));
}

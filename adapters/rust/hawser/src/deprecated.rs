//! The functions that have a better replacement. Released programs use them, so they keep working.

#![allow(deprecated)]

use crate::status::Response;
use crate::{ffi, CallError, Message, Node, SendError, Sender};
use std::time::Duration;
use tokio::io::AsyncRead;

/// The argument of [`Sender::report_lost_leader`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[deprecated(since = "0.3.0", note = "use `LeaderLoss` and `VoterState` with `Sender::confirm_loss`")]
pub struct LostLeader {
    pub group: u64,
    /// The node that the evidence was about.
    pub leader: u64,
    /// The process that the evidence was about.
    pub incarnation: u64,
    /// The term in which `leader` has led.
    pub term: u64,
    /// The term of the last entry in the log of this voter.
    pub last_log_term: u64,
    /// The index of the last entry in the log of this voter.
    pub last_log_index: u64,
    /// All voters of the group, including this node and a leader that votes.
    pub voters: Vec<u64>,
}

/// # Deprecated
impl Node {
    /// Calls [`Node::try_send`], and reports a drained peer as [`SendError::Stopped`].
    #[deprecated(
        since = "0.2.1",
        note = "use `try_send`, which tells a drained peer from a node that has stopped"
    )]
    pub fn send(&self, node: u64, group: u64, message: &Message) -> Result<(), SendError> {
        Ok(self.try_send(node, group, message)?)
    }

    /// Calls [`Node::send_snapshot_view`] for a [`Message`].
    #[deprecated(
        since = "0.3.0",
        note = "use `call_with_content`, or `send_snapshot_view` if the peer expects a MsgSnap"
    )]
    pub async fn send_snapshot(
        &self,
        node: u64,
        group: u64,
        message: &Message,
        data: &mut (impl AsyncRead + Unpin),
    ) -> Result<(), CallError> {
        self.send_snapshot_with(node, group, &message.view(), &message.entries, data).await
    }

    /// Calls [`Node::call_with_content`] with `timeout` as both limits.
    #[deprecated(since = "0.2.1", note = "use `call_with_content`, and pass the timeout as both limits")]
    pub async fn call_with_data(
        &self,
        node: u64,
        endpoint: &str,
        request: &[u8],
        data: &mut (impl AsyncRead + Unpin),
        timeout: Duration,
    ) -> Response {
        self.call_with_content(node, endpoint, request, data, timeout, timeout).await
    }
}

/// # Deprecated
impl Sender {
    /// Notifies the other voters, which must be connected peers, that this voter has forgotten its leader
    /// after [`crate::Handler::evidence`]. The report ends with [`Sender::report_leader`].
    #[deprecated(since = "0.2.2", note = "use `set_members`, `report_leader` and `confirm_loss`")]
    pub fn report_lost_leader(&self, lost: &LostLeader) {
        let LostLeader { group, leader, incarnation, term, last_log_term, last_log_index, ref voters } =
            *lost;
        let lost = ffi::LostLeader { group, leader, incarnation, term, last_log_term, last_log_index };
        // SAFETY: the vector has this length.
        unsafe { ffi::hawser_report_lost_leader(self.0.pointer(), &lost, voters.as_ptr(), voters.len()) }
    }
}

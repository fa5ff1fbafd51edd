//! The functions that have a better replacement. Released programs use them, so they keep working.

#![allow(deprecated)]

use crate::status::Response;
use crate::{CallError, Message, Node, SendError};
use std::time::Duration;
use tokio::io::AsyncRead;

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

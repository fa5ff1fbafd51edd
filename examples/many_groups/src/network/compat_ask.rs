//! Finds the nodes of earlier releases, which accept no append as content.
//!
//! Such a node would store all content in a file before it refuses the call, so the leader asks first.

use crate::Result;
use hawser::{Lane, Node, Status};
use std::time::Duration;

/// Exists at each node that accepts appends as content.
pub const ENDPOINT: &str = "raft.large.ask";

/// Fails unless the node `to` accepts appends as content.
pub async fn ask(node: &Node, to: u64, timeout: Duration) -> Result<()> {
    match node.call(to, ENDPOINT, &[], Lane::Urgent, timeout).await {
        Ok(_) => Ok(()),
        Err(error) if error.status == Status::UnknownEndpoint => {
            Err("the node is too old; upgrade it, or raise message_bytes_max at both nodes".into())
        }
        Err(error) => Err(error.into()),
    }
}

//! Sends and receives an append above `message_bytes_max` as the content of a call.

use crate::Result;
use hawser::{Node, Request};
use protobuf::Message as _;
use raft::prelude::{Message, MessageType};
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;

/// Takes a MsgAppend in protobuf as content. The request is the number of the group.
pub const ENDPOINT: &str = "raft.large";
/// A leader of 0.3.5 sends no content without a response to this call.
pub const ASK_ENDPOINT: &str = "raft.large.ask";
/// The most transfers to one node. Each needs a copy of its append, descriptors and a thread.
pub const TRANSFERS_MAX: usize = 4;
/// The time after which a call fails that makes no progress.
const STALL: Duration = Duration::from_secs(60);
/// The largest message of protobuf.
const BYTES_MAX: usize = i32::MAX as usize;

/// Sends an append of about this size when one of the `turns` of its node is free. Returns when that node has it.
pub async fn send(node: &Node, turns: &Semaphore, group: u64, append: Message, bytes: usize) -> Result<()> {
    let to = append.to;
    if bytes > BYTES_MAX {
        return Err("protobuf holds less than 2 GiB".into());
    }
    let _turn = turns.acquire().await?;
    let content = spawn_blocking(move || append.write_to_bytes()).await??;
    node.call_with_content(to, ENDPOINT, &group.to_le_bytes(), &mut &content[..], STALL, STALL).await?;
    Ok(())
}

/// Returns the group and the append of a call of [`ENDPOINT`], when the content is complete.
pub async fn receive(request: &mut Request) -> Result<(u64, Message)> {
    let group = u64::from_le_bytes(request.data[..].try_into()?);
    let mut content = Vec::new();
    if request.take_content()?.take(BYTES_MAX as u64 + 1).read_to_end(&mut content).await? > BYTES_MAX {
        return Err("the content is too large".into());
    }
    let append = spawn_blocking(move || Message::parse_from_bytes(&content)).await??;
    if append.msg_type != MessageType::MsgAppend {
        return Err("the content is not a MsgAppend".into());
    }
    Ok((group, append))
}

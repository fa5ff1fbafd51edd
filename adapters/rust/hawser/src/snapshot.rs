//! Sends snapshots, and calls with content. Hawser reads both from a pipe.
//!
//! The end of the pipe proves nothing. Content is complete only after [`copy`] has seen the end of its source
//! and has confirmed the size, so a source that fails, panics or is dropped needs no care.

use crate::call::timeout_ms;
use crate::node_core::{Core, OpenSnapshot};
use crate::record::Writer;
use crate::status::Response;
use crate::{ffi, Call, CallError, Lane, MessageView, Node, Refusal, Status};
use std::io;
use std::os::fd::{IntoRawFd, OwnedFd};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::net::unix::pipe;
use tokio::sync::oneshot;

/// The bytes that are read from the source of a transfer at a time.
const COPY_BYTES: usize = 256 << 10;
/// The longest name of an endpoint for content that goes through a file.
const ENDPOINT_BYTES_MAX: usize = 255;
/// The largest MsgSnap that can have content.
const MESSAGE_BYTES_MAX: usize = 3 << 10;

/// Returns the end of a pipe for this crate, and the end for Hawser.
fn open_pipe() -> Result<(pipe::Sender, OwnedFd), CallError> {
    let not_sent = |error| CallError::new(Status::NotSent, error);
    let (sender, receiver) = pipe::pipe().map_err(not_sent)?;
    Ok((sender, receiver.into_blocking_fd().map_err(not_sent)?))
}

/// Returns the record of a MsgSnap.
fn snapshot_record(node: u64, group: u64, message: &MessageView) -> Result<Writer, CallError> {
    if message.snapshot.len() > MESSAGE_BYTES_MAX {
        return Err(CallError::new(
            Status::NotSent,
            "the MsgSnap is too large; pass its data as the content",
        ));
    }
    let mut record = Writer::default();
    message.write(node, group, |_| {}, &mut record, &mut Writer::default()).map_err(CallError::refused)?;
    Ok(record)
}

/// Provides `data` as the content of `transfer` until that has a result, and returns the result.
async fn provide(
    core: &Core,
    mut transfer: Call,
    mut pipe: pipe::Sender,
    data: &mut (impl AsyncRead + Unpin),
) -> Response {
    let id = transfer.id;
    // A transfer that was refused must not consume its source.
    if id == 0 {
        return transfer.await;
    }
    tokio::select! {
        biased;
        result = &mut transfer => result,
        copied = copy(core, id, data, &mut pipe) => {
            copied.map_err(|error| CallError::new(Status::RequestError, error))?;
            drop(pipe);
            transfer.await
        }
    }
}

/// Copies `data` into the pipe of the transfer `id`, and confirms its size. Returns Ok without a confirmation
/// if Hawser has closed the pipe, because the result of the transfer then has the reason.
async fn copy(
    core: &Core,
    id: u64,
    data: &mut (impl AsyncRead + Unpin),
    pipe: &mut pipe::Sender,
) -> io::Result<()> {
    let mut buffer = vec![0; COPY_BYTES];
    let mut total = 0;
    loop {
        let bytes = data.read(&mut buffer).await?;
        if bytes == 0 {
            // SAFETY: the node exists as long as its core. The call fails only if the transfer has ended.
            unsafe { ffi::hawser_finish_content(core.pointer(), id, total) };
            return Ok(());
        }
        match pipe.write_all(&buffer[..bytes]).await {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(()),
            written => written?,
        }
        total += bytes as u64;
    }
}

impl Node {
    /// Sends a MsgSnap with `data` as its content.
    pub(crate) async fn transfer_snapshot(
        &self,
        node: u64,
        group: u64,
        message: &MessageView<'_>,
        data: &mut (impl AsyncRead + Unpin),
    ) -> Result<(), CallError> {
        let record = snapshot_record(node, group, message)?;
        let (pipe, receiver) = open_pipe()?;
        let transfer = self.start_snapshot((node, group), record, receiver)?;
        provide(&self.core, transfer, pipe, data).await.map(drop)
    }

    fn start_snapshot(&self, to: (u64, u64), record: Writer, content: OwnedFd) -> Result<Call, CallError> {
        // The lock keeps the event loop from handling the result before the id is registered.
        let mut state = self.core.state.lock().unwrap();
        state.check_running()?;
        let id = self.core.start_content(record, content, 0).map_err(|refusal| match refusal {
            Refusal::Malformed => {
                CallError::new(Status::NotSent, "the message is not a MsgSnap, or is malformed")
            }
            other => CallError::refused(other),
        })?;
        let (ends, ended) = oneshot::channel();
        state.snapshots.insert(id, OpenSnapshot { to, ends });
        Ok(Call::new(self.core.clone(), id, ended))
    }

    /// Sends a request and content of any size, such as a snapshot, and waits for the response. Other messages
    /// overtake the content, and it continues after a lost link. The peer gets its end only after `content` has
    /// reported it. If the future is dropped, the call is cancelled.
    ///
    /// The call fails if no content has moved for `stall`, or if there is no response `timeout` after the
    /// peer has all of it.
    ///
    /// If the endpoint is among the peer's `content_endpoints`, the peer reads the content while it arrives
    /// ([`crate::Request::take_content`]). If it is among its `endpoints`, the content first goes to a file
    /// in its `snapshot_directory`, and only one such call to the peer can be made at a time.
    pub async fn call_with_content(
        &self,
        node: u64,
        endpoint: &str,
        request: &[u8],
        content: &mut (impl AsyncRead + Unpin),
        stall: Duration,
        timeout: Duration,
    ) -> Response {
        if endpoint.len() > ENDPOINT_BYTES_MAX {
            return Err(CallError::new(Status::NotSent, "the name of the endpoint has more than 255 bytes"));
        }
        let (pipe, receiver) = open_pipe()?;
        let call = self.start_call(node, Lane::Bulk, timeout, |header| {
            self.core.start_content(Writer::call(header, endpoint, request)?, receiver, timeout_ms(stall))
        });
        provide(&self.core, call, pipe, content).await
    }
}

impl Core {
    /// Starts the transfer of a call or a MsgSnap, and returns its id.
    fn start_content(&self, mut record: Writer, content: OwnedFd, stall_ms: u32) -> Result<u64, Refusal> {
        let (first, _) = record.finish()?;
        let mut id = 0;
        // SAFETY: the record is complete, and Hawser closes the descriptor.
        unsafe {
            ffi::hawser_start_content(self.pointer(), first.cast(), content.into_raw_fd(), stall_ms, &mut id)
        };
        record.result().map(|()| id)
    }
}

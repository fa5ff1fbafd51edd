//! Sends snapshots, and calls with content. Hawser reads both from a pipe.

use crate::call::{timeout_ms, CallError, Lane, Status};
use crate::node::{Core, Node, Response, STOPPED};
use crate::record::Writer;
use crate::{ffi, Message, MessageView};
use std::future::Future;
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

/// What a `Sending` cancels.
enum Transfer {
    Snapshot { node: u64, group: u64 },
    Call { id: u64 },
}

/// The pipe of a transfer. Dropping it cancels the transfer, unless it has ended.
struct Sending<'a> {
    core: &'a Core,
    transfer: Option<Transfer>, // None after its end.
    pipe: Option<pipe::Sender>, // None after all data.
}

/// Returns the end of a pipe for this crate, and the end for Hawser.
fn open_pipe() -> Result<(pipe::Sender, OwnedFd), CallError> {
    let not_sent = |error| CallError::new(Status::NotSent, error);
    let (sender, receiver) = pipe::pipe().map_err(not_sent)?;
    Ok((sender, receiver.into_blocking_fd().map_err(not_sent)?))
}

impl Sending<'_> {
    /// Provides `data` until the transfer has a result, and returns it.
    async fn run(
        mut self,
        data: &mut (impl AsyncRead + Unpin),
        mut result: impl Future<Output = Response> + Unpin,
    ) -> Response {
        let result = tokio::select! {
            // A transfer that was refused must not consume its source.
            biased;
            result = &mut result => result,
            copied = self.copy(data) => {
                copied.map_err(|error| CallError::new(Status::RequestError, error))?;
                result.await
            }
        };
        // A node that has failed reports the result before Hawser ends the transfer, so it needs the
        // cancellation. Otherwise, a cancellation could end the next snapshot of the group.
        if self.core.state.lock().unwrap().check_running().is_ok() {
            self.transfer = None;
        }
        result
    }

    /// Copies `data` into the pipe, and closes the pipe at the end of the data. Returns Ok without closing
    /// it if Hawser has closed the other end, because the result of the transfer then has the reason.
    async fn copy(&mut self, data: &mut (impl AsyncRead + Unpin)) -> io::Result<()> {
        let mut buffer = vec![0; COPY_BYTES];
        while let Some(pipe) = &mut self.pipe {
            let bytes = data.read(&mut buffer).await?;
            if bytes == 0 {
                self.pipe = None;
                break;
            }
            match pipe.write_all(&buffer[..bytes]).await {
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => break,
                written => written?,
            }
        }
        Ok(())
    }
}

impl Drop for Sending<'_> {
    // Runs before the pipe is closed, whose end would otherwise look like the end of the content. A
    // snapshot stays in `State::snapshots` until its result arrives, so that no later one gets this result.
    fn drop(&mut self) {
        match self.transfer {
            Some(Transfer::Snapshot { node, group }) => self.core.cancel(node, group, 0),
            Some(Transfer::Call { id }) => self.core.cancel(0, 0, id),
            None => {}
        }
    }
}

impl Node {
    /// Sends a MsgSnap, and everything that can be read from `data` as its content. Returns when the
    /// peer has all of it. One snapshot of each group can be sent to a node at a time. The peer needs
    /// the option `snapshot_directory`. If the future is dropped, the snapshot is cancelled.
    pub async fn send_snapshot(
        &self,
        node: u64,
        group: u64,
        message: &Message,
        data: &mut (impl AsyncRead + Unpin),
    ) -> Result<(), CallError> {
        let record = message.write(node, group, None).map_err(CallError::refused)?;
        self.send_snapshot_record(node, group, record, data).await
    }

    /// Like [`Node::send_snapshot`], for a MsgSnap that can have unknown fields.
    pub async fn send_snapshot_view(
        &self,
        node: u64,
        group: u64,
        message: &MessageView<'_>,
        data: &mut (impl AsyncRead + Unpin),
    ) -> Result<(), CallError> {
        let mut record = Writer::default();
        message
            .write(node, group, |_| {}, &mut record, &mut Writer::default())
            .map_err(CallError::refused)?;
        self.send_snapshot_record(node, group, record, data).await
    }

    async fn send_snapshot_record(
        &self,
        node: u64,
        group: u64,
        record: Writer,
        data: &mut (impl AsyncRead + Unpin),
    ) -> Result<(), CallError> {
        let ended = self.core.add_snapshot((node, group)).await?;
        let pipe = self.start_snapshot(record).inspect_err(|_| {
            self.core.state.lock().unwrap().snapshots.remove(&(node, group));
        })?;
        let transfer = Some(Transfer::Snapshot { node, group });
        let result =
            async { ended.await.unwrap_or_else(|_| Err(CallError::new(Status::Unavailable, STOPPED))) };
        Sending { core: &self.core, transfer, pipe: Some(pipe) }
            .run(data, std::pin::pin!(result))
            .await
            .map(drop)
    }

    fn start_snapshot(&self, mut record: Writer) -> Result<pipe::Sender, CallError> {
        let (first, _) = record.finish().map_err(CallError::refused)?;
        let (sender, receiver) = open_pipe()?;
        let fd = receiver.into_raw_fd();
        // SAFETY: the record is complete, and Hawser closes the descriptor.
        match unsafe { ffi::hawser_send_snapshot(self.core.pointer(), first.cast_const().cast(), fd) } {
            0 => Ok(sender),
            _ => Err(CallError::new(Status::NotSent, "the message is not a MsgSnap, or is malformed")),
        }
    }

    /// Sends a request and content of any size, and waits for the response. Other messages overtake the
    /// content, and it continues after a lost link. If the future is dropped, the call is cancelled.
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
            let mut record = Writer::call(header, endpoint, request)?;
            let (first, _) = record.finish()?;
            let (node, fd) = (self.core.pointer(), receiver.into_raw_fd());
            // SAFETY: the record is complete, and Hawser closes the descriptor.
            unsafe { ffi::hawser_call_with_content(node, first.cast(), fd, -1, timeout_ms(stall)) };
            record.result().map(|()| record.first())
        });
        let transfer = (call.id != 0).then_some(Transfer::Call { id: call.id });
        Sending { core: &self.core, transfer, pipe: Some(pipe) }.run(content, call).await
    }

    /// Calls [`Node::call_with_content`] with `timeout` as both limits.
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

impl Core {
    /// Registers a snapshot for a node and a group, and returns the receiver of its result. First waits
    /// for the result of an earlier snapshot whose future was dropped.
    async fn add_snapshot(&self, to: (u64, u64)) -> Result<oneshot::Receiver<Response>, CallError> {
        loop {
            let (ends, ended) = oneshot::channel();
            let earlier = {
                let mut state = self.state.lock().unwrap();
                state.check_running()?;
                if state.snapshots.get(&to).is_some_and(|earlier| !earlier.is_closed()) {
                    return Err(CallError::new(
                        Status::NotSent,
                        "the node sends another snapshot of this group",
                    ));
                }
                state.snapshots.insert(to, ends)
            };
            if earlier.is_none() {
                return Ok(ended);
            }
            let _ = ended.await;
        }
    }
}

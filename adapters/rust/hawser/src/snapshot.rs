//! Sends snapshots, and calls with data.

use crate::call::{CallError, Lane, Request, Status};
use crate::ffi;
use crate::node::{Core, Node, Response, STOPPED};
use crate::record::total_bytes;
use crate::Message;
use std::fs::{remove_file, File};
use std::io;
use std::os::fd::IntoRawFd;
use std::path::PathBuf;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::net::unix::pipe;
use tokio::sync::oneshot;

/// A call with data consists of a snapshot of this group, whose index is a number, and a call of
/// `DATA_ENDPOINT`. The request has the number (8 bytes), the length of the name of the endpoint
/// (1 byte), the name, and the request.
pub(crate) const DATA_GROUP: u64 = u64::MAX;
const DATA_ENDPOINT: &str = "hawser.data";

/// The bytes that are read from the source of a snapshot at a time.
const COPY_BYTES: usize = 256 << 10;

/// The pipe of a snapshot. Dropping it cancels the snapshot, unless it has ended.
struct Sending<'a> {
    core: &'a Core,
    to: (u64, u64),
    pipe: Option<pipe::Sender>, // None after all data.
    ended: bool,
}

impl Sending<'_> {
    /// Copies `data` into the pipe, and closes the pipe at the end of the data. Returns Ok without closing
    /// it if Hawser has closed the other end, because the result of the snapshot then has the reason.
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
    // Runs before the pipe is closed, whose end would otherwise look like the end of the snapshot. The
    // snapshot stays in `State::snapshots` until its result arrives, so that no later one gets this result.
    fn drop(&mut self) {
        if !self.ended {
            self.core.cancel(self.to.0, self.to.1, 0);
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
        let mut ended = self.core.add_snapshot((node, group)).await?;
        let pipe = self.start_snapshot(node, group, message).inspect_err(|_| {
            self.core.state.lock().unwrap().snapshots.remove(&(node, group));
        })?;
        let mut sending = Sending { core: &self.core, to: (node, group), pipe: Some(pipe), ended: false };
        let result = tokio::select! {
            result = &mut ended => result,
            copied = sending.copy(data) => {
                copied.map_err(|error| CallError::new(Status::RequestError, error))?;
                ended.await
            }
        };
        let result = result.unwrap_or_else(|_| Err(CallError::new(Status::Unavailable, STOPPED)));
        // A node that has failed reports the result before Hawser ends the transfer, so it needs the
        // cancellation. Otherwise, a cancellation could end the next snapshot of the group.
        sending.ended = self.core.state.lock().unwrap().check_running().is_ok();
        result.map(drop)
    }

    fn start_snapshot(&self, node: u64, group: u64, message: &Message) -> Result<pipe::Sender, CallError> {
        let not_sent = |error| CallError::new(Status::NotSent, error);
        let mut record = message.write(node, group).map_err(CallError::refused)?;
        let (first, _) = record.finish().map_err(CallError::refused)?;
        let (sender, receiver) = pipe::pipe().map_err(not_sent)?;
        let fd = receiver.into_blocking_fd().map_err(not_sent)?.into_raw_fd();
        // SAFETY: the record is complete, and Hawser closes the descriptor.
        match unsafe { ffi::hawser_send_snapshot(self.core.pointer(), first.cast_const().cast(), fd) } {
            0 => Ok(sender),
            _ => Err(CallError::new(Status::NotSent, "the message is not a MsgSnap")),
        }
    }

    /// Sends data and a request, and waits for the response. The data can have any size, and arrive as
    /// [`Request::file`]. The peer needs the option `snapshot_directory`, and `hawser.data` among its
    /// `endpoints`. One call of this kind can be made to a node at a time. The timeout begins when the
    /// peer has all data.
    pub async fn call_with_data(
        &self,
        node: u64,
        endpoint: &str,
        request: &[u8],
        data: &mut (impl AsyncRead + Unpin),
        timeout: Duration,
    ) -> Response {
        let Ok(length) = u8::try_from(endpoint.len()) else {
            return Err(CallError::new(Status::NotSent, "the name of the endpoint has more than 255 bytes"));
        };
        let number = {
            let mut state = self.core.state.lock().unwrap();
            state.last_tag += 1;
            state.last_tag
        };
        let parts = [&number.to_le_bytes()[..], &[length], endpoint.as_bytes(), request];
        total_bytes(parts).map_err(CallError::refused)?;
        // A node receives one snapshot for each group and `to` at a time, so each caller has its own `to`.
        let message = Message { kind: 7, to: self.core.id, index: number, ..Default::default() };
        self.send_snapshot(node, DATA_GROUP, &message, data).await?;
        self.call(node, DATA_ENDPOINT, &parts.concat(), Lane::Normal, timeout).await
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

    /// Keeps the file for the next call of a node.
    pub(crate) fn keep_data(&self, from: u64, number: u64, path: PathBuf) {
        let earlier = self.state.lock().unwrap().data.insert(from, (number, path));
        if let Some((_, path)) = earlier {
            let _ = remove_file(path);
        }
    }

    /// Returns the data for a call of a node.
    fn take_data(&self, from: u64, number: u64) -> Option<File> {
        let (kept, path) = self.state.lock().unwrap().data.remove(&from)?;
        let file = File::open(&path);
        let _ = remove_file(path); // The file exists until it is closed.
        file.ok().filter(|_| kept == number)
    }
}

impl Request {
    /// Finds the data, the endpoint and the request of a call with data. Returns None after it has
    /// refused a malformed call. Does not change other calls.
    pub(crate) fn with_data(mut self) -> Option<Self> {
        if self.endpoint != DATA_ENDPOINT {
            return Some(self);
        }
        let parts = self.data.split_first_chunk::<8>().and_then(|(number, rest)| {
            let (length, rest) = rest.split_first()?;
            let (name, request) = rest.split_at_checked(usize::from(*length))?;
            let name = String::from_utf8_lossy(name).into_owned();
            Some((u64::from_le_bytes(*number), name, request.to_vec()))
        });
        if let Some((number, name, request)) = parts {
            self.file = self.core().take_data(self.from, number);
            (self.endpoint, self.data) = (name, request);
        }
        if self.file.is_some() {
            return Some(self);
        }
        self.fail(Status::RequestError, "the data of the call is missing");
        None
    }
}

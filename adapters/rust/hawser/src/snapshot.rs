//! Sends snapshots, and calls with data.

use crate::call::{CallError, Lane, Request, Status};
use crate::ffi;
use crate::node::{Core, Node, Response};
use crate::Message;
use std::fs::{remove_file, File};
use std::io;
use std::os::fd::IntoRawFd;
use std::path::PathBuf;
use std::time::Duration;
use tokio::io::{AsyncRead, BufReader};
use tokio::net::unix::pipe;
use tokio::sync::oneshot;

/// A call with data consists of a snapshot of this group, whose index is a number, and a call of
/// `DATA_ENDPOINT`. The request has the number (8 bytes), the length of the name of the endpoint
/// (1 byte), the name, and the request.
pub(crate) const DATA_GROUP: u64 = u64::MAX;
const DATA_ENDPOINT: &str = "hawser.data";

/// The bytes that are read from the source of a snapshot at a time.
const COPY_BYTES: usize = 256 << 10;

fn failed(status: Status, text: impl ToString) -> CallError {
    CallError { status, text: text.to_string() }
}

/// The pipe of a snapshot. Dropping it cancels the snapshot, unless it has ended.
struct Sending<'a> {
    core: &'a Core,
    to: (u64, u64),
    pipe: Option<pipe::Sender>, // None after all data.
    ended: bool,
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
        let (ends, mut ended) = oneshot::channel();
        {
            let mut state = self.core.state.lock().unwrap();
            if state.stopped || state.snapshots.contains_key(&(node, group)) {
                return Err(failed(Status::NotSent, "the node has stopped, or sends another snapshot"));
            }
            state.snapshots.insert((node, group), ends);
        }
        let pipe = self.start_snapshot(node, group, message).map_err(|error| {
            self.core.state.lock().unwrap().snapshots.remove(&(node, group));
            failed(Status::NotSent, error)
        })?;
        let mut sending = Sending { core: &self.core, to: (node, group), pipe: None, ended: false };
        let mut data = BufReader::with_capacity(COPY_BYTES, data);
        let result = tokio::select! {
            result = &mut ended => result,
            copied = tokio::io::copy_buf(&mut data, sending.pipe.insert(pipe)) => match copied {
                // If the transfer has failed, Hawser closes the pipe, and the result has the reason.
                Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                    return Err(failed(Status::RequestError, error));
                }
                _ => {
                    sending.pipe = None;
                    ended.await
                }
            },
        };
        sending.ended = true;
        result.map_or_else(|_| Err(failed(Status::NotSent, "stopped")), |result| result.map(drop))
    }

    fn start_snapshot(&self, node: u64, group: u64, message: &Message) -> io::Result<pipe::Sender> {
        let (sender, receiver) = pipe::pipe()?;
        let fd = receiver.into_blocking_fd()?.into_raw_fd();
        let mut record = message.write(node, group);
        let (first, _) = record.finish();
        // SAFETY: the record is complete, and Hawser closes the descriptor.
        match unsafe { ffi::hawser_send_snapshot(self.core.pointer(), first.cast_const().cast(), fd) } {
            0 => Ok(sender),
            _ => Err(io::Error::new(io::ErrorKind::InvalidInput, "the message is not a MsgSnap")),
        }
    }

    /// Sends data and a request, and waits for the response. The data can have any size, and arrive as
    /// [`Request::file`]. The peer needs the option `snapshot_directory`, and `hawser.data` among its
    /// `endpoints`. One call of this kind can be made to a node at a time.
    pub async fn call_with_data(
        &self,
        node: u64,
        endpoint: &str,
        request: &[u8],
        data: &mut (impl AsyncRead + Unpin),
        timeout: Duration,
    ) -> Response {
        let number = {
            let mut state = self.core.state.lock().unwrap();
            state.last_tag += 1;
            state.last_tag
        };
        let message = Message { kind: 7, index: number, ..Default::default() };
        self.send_snapshot(node, DATA_GROUP, &message, data).await?;
        let length = [endpoint.len() as u8];
        let call = [&number.to_le_bytes()[..], &length, endpoint.as_bytes(), request].concat();
        self.call(node, DATA_ENDPOINT, &call, Lane::Normal, timeout).await
    }
}

impl Core {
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

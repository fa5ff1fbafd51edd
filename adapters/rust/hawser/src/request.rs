//! The calls that a node receives.

use crate::node_core::Core;
use crate::{ffi, Status};
use std::fmt;
use std::fs::File;
use std::os::unix::net::UnixStream;
use std::sync::Arc;

/// The size to which the text of an error is cut.
const TEXT_BYTES_MAX: usize = 256;

/// A call of another node. Fails if it is dropped without a response.
pub struct Request {
    pub from: u64,
    pub endpoint: String,
    pub data: Vec<u8>,
    /// The content of the call, if it has gone through a file: see [`crate::Node::call_with_content`].
    pub(crate) file: Option<File>,
    /// The content of the call, if it arrives as a stream.
    pub(crate) socket: Option<UnixStream>,
    pub(crate) core: Arc<Core>,
    pub(crate) id: u64, // 0 if there was a response.
}

impl Request {
    pub(crate) fn new(core: Arc<Core>, header: &ffi::CallHeader, endpoint: String, data: Vec<u8>) -> Self {
        Request { from: header.record.node, endpoint, data, file: None, socket: None, core, id: header.id }
    }

    /// Sends the response. If it is too large, the caller gets [`Status::ServerError`].
    pub fn respond(mut self, response: &[u8]) {
        self.end(0, response);
    }

    /// Responds with an error, whose text is cut to 256 bytes. Only the caller's own node reports
    /// `Unavailable`, `DeadlineExceeded`, `Cancelled`, `NotSent` and `Superseded`, so these arrive as
    /// `ServerError`.
    pub fn fail(mut self, status: Status, text: &str) {
        let mut bytes = text.len().min(TEXT_BYTES_MAX);
        while !text.is_char_boundary(bytes) {
            bytes -= 1;
        }
        self.end(status as u32, &text.as_bytes()[..bytes]);
    }

    fn end(&mut self, status: u32, data: &[u8]) {
        let mut header = ffi::CallHeader {
            record: ffi::Record { kind: ffi::RESPONSE, ..Default::default() },
            id: std::mem::take(&mut self.id),
            status,
            ..Default::default()
        };
        if let Err(error) = self.core.send_call(header, "", data) {
            // A call whose response was refused is still open, and its caller waits.
            header.status = Status::ServerError as u32;
            let text = format!("the response of {} bytes cannot be sent: {error:?}", data.len());
            let _ = self.core.send_call(header, "", text.as_bytes());
        }
    }
}

impl fmt::Debug for Request {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_struct("Request")
            .field("from", &self.from)
            .field("endpoint", &self.endpoint)
            .field("bytes", &self.data.len())
            .finish_non_exhaustive()
    }
}

impl Drop for Request {
    fn drop(&mut self) {
        if self.id == 0 {
            return;
        }
        let text = if std::thread::panicking() { "the handler has panicked" } else { "the call was dropped" };
        self.end(Status::ServerError as u32, text.as_bytes());
    }
}

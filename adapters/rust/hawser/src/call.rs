use crate::node::{Core, Node, Response, STOPPED};
use crate::record::Writer;
use crate::{ffi, Refusal, SendError};
use std::fmt;
use std::fs::File;
use std::future::Future;
use std::os::unix::net::UnixStream;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::sync::oneshot;

/// The size to which the text of an error is cut.
const TEXT_BYTES_MAX: usize = 256;

/// The priority of a call. Calls of one lane to one node arrive in order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Lane {
    #[default]
    Normal = 0,
    /// Overtakes the other lanes.
    Urgent = 1,
    /// For large requests that are not urgent.
    Bulk = 2,
}

/// The reason for which a call has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    RequestError = 1,
    ServerError = 2,
    UnknownEndpoint = 3,
    PermissionDenied = 4,
    /// The link was lost. The call may have been executed.
    Unavailable = 5,
    DeadlineExceeded = 6,
    Cancelled = 7,
    NotSent = 8,
}

impl From<u32> for Status {
    fn from(number: u32) -> Self {
        match number {
            1 => Status::RequestError,
            3 => Status::UnknownEndpoint,
            4 => Status::PermissionDenied,
            5 => Status::Unavailable,
            6 => Status::DeadlineExceeded,
            7 => Status::Cancelled,
            8 => Status::NotSent,
            _ => Status::ServerError,
        }
    }
}

/// The error of a call that has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CallError {
    pub status: Status,
    pub text: String,
}

impl CallError {
    pub(crate) fn new(status: Status, text: impl ToString) -> Self {
        CallError { status, text: text.to_string() }
    }

    /// Returns the error of a call or a snapshot whose record was refused.
    pub(crate) fn refused(error: Refusal) -> Self {
        let text = match error {
            Refusal::TooLarge => "the request is too large for message_bytes_max or for the memory",
            Refusal::Stopped => STOPPED,
            _ => return CallError::new(Status::NotSent, SendError::from(error)),
        };
        CallError::new(Status::NotSent, text)
    }
}

impl fmt::Display for CallError {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "the call has failed ({:?}): {}", self.status, self.text)
    }
}
impl std::error::Error for CallError {}

/// The future response to a call. Cancels the call if it is dropped.
#[must_use = "dropping a call cancels it"]
pub struct Call {
    core: Arc<Core>,
    pub(crate) id: u64, // 0 if the call has ended.
    response: oneshot::Receiver<Response>,
}

impl Call {
    pub(crate) fn new(core: Arc<Core>, id: u64, response: oneshot::Receiver<Response>) -> Self {
        Call { core, id, response }
    }
}

impl fmt::Debug for Call {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_struct("Call").field("id", &self.id).finish_non_exhaustive()
    }
}

impl Future for Call {
    type Output = Response;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context) -> Poll<Response> {
        Pin::new(&mut self.response).poll(context).map(|response| {
            self.id = 0;
            response.unwrap_or_else(|_| Err(CallError::new(Status::Unavailable, STOPPED)))
        })
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        if self.id != 0 {
            self.core.cancel(self.id);
        }
    }
}

impl Core {
    /// Cancels a call or a transfer.
    fn cancel(&self, id: u64) {
        let record = ffi::Record { kind: ffi::CANCEL, ..Default::default() };
        let header = ffi::CallHeader { record, id, ..Default::default() };
        let _ = self.send_call(header, "", &[]);
    }

    /// Sends a call, a response or a cancellation, and returns the header that Hawser has completed.
    fn send_call(
        &self,
        header: ffi::CallHeader,
        endpoint: &str,
        data: &[u8],
    ) -> Result<ffi::CallHeader, Refusal> {
        self.send(Writer::call(header, endpoint, data)?)
    }

    /// Passes its result to a call, unless the call has ended.
    pub(crate) fn end_call(&self, tag: u64, response: Response) {
        let call = self.state.lock().unwrap().calls.remove(&tag);
        if let Some(call) = call {
            let _ = call.send(response);
        }
    }
}

/// Converts a timeout for the C interface, in which 0 means that there is no limit.
pub(crate) fn timeout_ms(timeout: Duration) -> u32 {
    let rounded_up = timeout.as_nanos().div_ceil(1_000_000).max(1);
    u32::try_from(rounded_up).unwrap_or(0)
}

impl Node {
    /// Sends a request at once, and returns the future response. A timeout of 2^32 ms (49.7 days) or
    /// more, such as [`Duration::MAX`], means that the call has no deadline. Others are rounded up to
    /// milliseconds. A request above `message_bytes_max` fails with [`Status::NotSent`].
    ///
    /// ```no_run
    /// # async fn example(node: hawser::Node) {
    /// use hawser::{Lane, Status};
    ///
    /// match node.call(2, "write", b"key=value", Lane::Normal, std::time::Duration::from_secs(5)).await {
    ///     Ok(response) => println!("{response:?}"),
    ///     Err(error) if error.status == Status::NotSent => println!("nothing was written: {error}"),
    ///     Err(error) => println!("the value may have been written: {error}"),
    /// }
    /// # }
    /// ```
    pub fn call(&self, node: u64, endpoint: &str, request: &[u8], lane: Lane, timeout: Duration) -> Call {
        self.start_call(node, lane, timeout, |header| Ok(self.core.send_call(header, endpoint, request)?.id))
    }

    /// Registers a call, and passes its header to `send`, which returns the id of the call.
    pub(crate) fn start_call(
        &self,
        node: u64,
        lane: Lane,
        timeout: Duration,
        send: impl FnOnce(ffi::CallHeader) -> Result<u64, Refusal>,
    ) -> Call {
        let (ends, response) = oneshot::channel();
        let mut call = Call::new(self.core.clone(), 0, response);
        let tag = {
            let mut state = self.core.state.lock().unwrap();
            if let Err(error) = state.check_running() {
                let _ = ends.send(Err(error));
                return call;
            }
            let tag = state.new_tag();
            state.calls.insert(tag, ends);
            tag
        };
        let header = ffi::CallHeader {
            record: ffi::Record { kind: ffi::CALL, node, ..Default::default() },
            tag,
            timeout_ms: timeout_ms(timeout),
            lane: lane as u32,
            ..Default::default()
        };
        match send(header) {
            Ok(id) => call.id = id,
            Err(error) => self.core.end_call(tag, Err(CallError::refused(error))),
        }
        call
    }
}

/// A call of another node. Fails if it is dropped without a response.
pub struct Request {
    pub from: u64,
    pub endpoint: String,
    pub data: Vec<u8>,
    /// The content of the call, if it has gone through a file: see [`Node::call_with_content`].
    pub file: Option<File>,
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
    /// `Unavailable`, `DeadlineExceeded`, `Cancelled` and `NotSent`, so these arrive as `ServerError`.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeout_is_never_shortened() {
        let longest = Duration::from_millis(u32::MAX.into());
        assert_eq!(timeout_ms(Duration::ZERO), 1);
        assert_eq!(timeout_ms(Duration::from_micros(1900)), 2);
        assert_eq!(timeout_ms(longest), u32::MAX);
        assert_eq!(timeout_ms(longest + Duration::from_millis(5)), 0);
        assert_eq!(timeout_ms(Duration::MAX), 0);
    }
}

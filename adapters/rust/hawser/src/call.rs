//! The calls that a node makes.

use crate::node_core::Core;
use crate::status::{Response, STOPPED};
use crate::{ffi, CallError, Lane, Node, Refusal, Status};
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::sync::oneshot;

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
    /// Unless this node is a peer of the other one, the endpoint must be among that node's `joining_endpoints`.
    /// Otherwise, the call fails with [`Status::PermissionDenied`].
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

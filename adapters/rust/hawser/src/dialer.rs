//! Lets the program dial the addresses that begin with `app://`.

use crate::node::{terminated, Core};
use crate::{ffi, Connection, Options};
use std::future::Future;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io, ptr};

type Dialing = Pin<Box<dyn Future<Output = io::Result<Connection>> + Send>>;

#[derive(Clone)]
pub(crate) struct Dialer(Arc<dyn Fn(String) -> Dialing + Send + Sync>);

// `Options` can cross `catch_unwind`. The node keeps no state of a dialer that a panic could leave half changed.
impl std::panic::UnwindSafe for Dialer {}
impl std::panic::RefUnwindSafe for Dialer {}

impl fmt::Debug for Dialer {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_struct("Dialer").finish_non_exhaustive()
    }
}

impl Options {
    /// Sets the function that connects to a peer with the address `app://TEXT`. It gets TEXT, which has no comma and
    /// at most 249 bytes. The program at that address passes the connection to [`crate::Node::accept`]. With the
    /// `listen_address` `none`, the node opens no port of its own.
    ///
    /// Each dial is a task, which needs a runtime with timers. It is dropped at its time limit, or when the node
    /// stops. Several dials to one address can be open, and the first that succeeds is used. `dial` must not own
    /// the node, which would then never be dropped.
    ///
    /// If TEXT is `IP:port`, the error [`io::ErrorKind::ConnectionRefused`] means that nothing listens there, which
    /// is evidence for [`crate::FastElection::Direct`]. Return another kind if a proxy has refused.
    ///
    /// ```
    /// let options = hawser::Options::new(1, "orders").listen_address("none").dialer(tokio::net::TcpStream::connect);
    /// assert!(options.has_dialer());
    /// ```
    #[must_use]
    pub fn dialer<F, S>(mut self, dial: impl Fn(String) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = io::Result<S>> + Send + 'static,
        S: Into<Connection>,
    {
        self.dialer = Some(Dialer(Arc::new(move |address| {
            let dialing = dial(address);
            Box::pin(async { dialing.await.map(S::into) })
        })));
        self
    }

    /// Returns true if [`Options::dialer`] was called. An adapter then puts `app://` before its Raft's addresses.
    #[must_use]
    pub fn has_dialer(&self) -> bool {
        self.dialer.is_some()
    }
}

impl Core {
    /// Starts the dial that the library has asked for.
    pub(crate) fn dial(self: &Arc<Self>, id: u64, address: String, limit: Duration) {
        let Some(Dialer(dial)) = self.dialer.clone() else {
            return self.fail_dial(id, "the program has not called Options::dialer", None);
        };
        let (core, mut ended) = (self.clone(), self.ended.clone());
        self.runtime.spawn(async move {
            let target = address.parse().ok();
            let dialed = tokio::select! {
                dialed = tokio::time::timeout(limit, dial(address)) => dialed,
                _ = ended.changed() => return,
            };
            match dialed.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())) {
                Ok(connection) => {
                    if let Err(error) = core.add_connection(id, connection) {
                        core.fail_dial(id, &error.to_string(), None);
                    }
                }
                Err(error) => {
                    let refused_by = target.filter(|_| error.kind() == io::ErrorKind::ConnectionRefused);
                    core.fail_dial(id, &error.to_string(), refused_by);
                }
            }
        });
    }

    fn fail_dial(&self, id: u64, reason: &str, refused_by: Option<SocketAddr>) {
        let (reason, address) = (terminated(reason), refused_by.map(|it| terminated(&it.to_string())));
        let refused_by = address.as_ref().map_or(ptr::null(), |text| text.as_ptr().cast());
        // SAFETY: the texts end with a 0.
        unsafe { ffi::hawser_fail_dial(self.pointer(), id, reason.as_ptr().cast(), refused_by) }
    }
}

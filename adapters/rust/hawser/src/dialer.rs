//! Lets the program dial the addresses that begin with `app://`.

use crate::connection::Dialer;
use crate::node_core::Core;
use crate::record::terminated;
use crate::{ffi, Connection, Error, ErrorKind, Options};
use std::future::Future;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use std::{io, ptr};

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
}

impl Core {
    /// Hands over the result of a dial, or with `dial` 0 an accepted connection.
    pub(crate) fn add_connection(&self, dial: u64, connection: Connection) -> Result<(), Error> {
        let (fd, network_fd) = connection
            .into_descriptors(&self.runtime)
            .map_err(|error| Error::new(ErrorKind::System, error))?;
        let mut reason = [0; 512];
        let (error, bytes) = (reason.as_mut_ptr(), reason.len());
        // SAFETY: the library takes both descriptors, and the buffer has this size.
        match unsafe {
            ffi::hawser_add_connection(self.pointer(), dial, fd, network_fd, ptr::null(), error, bytes)
        } {
            0 => Ok(()),
            _ => Err(Error::from_c(ErrorKind::Connection, &reason)),
        }
    }

    /// Starts the dial that the library has asked for.
    pub(crate) fn dial(self: &Arc<Self>, id: u64, address: String, limit: Duration) {
        let Some(Dialer(dial)) = self.dialer.clone() else {
            return self.fail_dial(id, "the program has not called Options::dialer", None);
        };
        self.admissions.on_dial(&address);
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

//! Lets the program dial the addresses that begin with `app://`.

use crate::admission::Admission;
use crate::connection::Dialer;
use crate::node_core::Core;
use crate::record::terminated;
use crate::{ffi, token, Connection, Error, ErrorKind, Options};
use std::future::Future;
use std::net::SocketAddr;
use std::os::fd::{IntoRawFd, OwnedFd};
use std::sync::Arc;
use std::time::Duration;
use std::{io, ptr};

impl Options {
    /// Sets the function that connects to a peer with the address `app://TEXT`. It gets TEXT, which has no comma and
    /// at most 249 bytes. The program at that address passes the connection to [`crate::Node::accept`]. The node
    /// then opens no port of its own, unless you set `listen_address`.
    ///
    /// Each dial is a task, which needs a runtime with timers. It is dropped at its time limit, or when the node
    /// stops. Several dials to one address can be open, and the first that succeeds is used. `dial` must not own
    /// the node, which would then never be dropped.
    ///
    /// If TEXT is `IP:port`, the error [`io::ErrorKind::ConnectionRefused`] means that nothing listens there, which
    /// is evidence for [`crate::FastElection::Direct`]. Return another kind if a proxy has refused.
    ///
    /// ```
    /// let options = hawser::Options::new(1, "orders").dialer(tokio::net::TcpStream::connect);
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

/// How the program has got a connection.
#[derive(Clone, Copy)]
enum Origin {
    /// Has the id of the dial.
    Dialed(u64),
    /// Has the id that the peer has proven to the program, if any.
    Accepted(Option<u64>),
}

impl Core {
    /// Hands over an accepted connection, unless it has a token. `proven` is the only id that the peer may have.
    pub(crate) fn accept(self: &Arc<Self>, connection: Connection, proven: Option<u64>) -> Result<(), Error> {
        let (socket, network) = self.descriptors_of(connection)?;
        if !self.admission.as_ref().is_some_and(Admission::expects_token) {
            return self.add_connection(Origin::Accepted(proven), socket, network);
        }
        let core = self.clone();
        self.runtime.spawn(async move {
            let redeem =
                |token| core.admission.as_ref().is_some_and(|admission| admission.redeem(token, proven));
            let received = tokio::time::timeout(token::TIME_LIMIT, token::receive(socket, redeem)).await;
            if let Ok(Ok(Some(link))) = received {
                // An error closes the connection, and the peer dials again.
                let _ = core.add_connection(Origin::Accepted(proven), link, network);
            }
        });
        Ok(())
    }

    fn add_dialed(&self, dial: u64, address: &String, connection: Connection) -> Result<(), Error> {
        let (socket, network) = self.descriptors_of(connection)?;
        if let Some(admission) = &self.admission {
            admission.dialed.add_socket(address, &socket);
        }
        self.add_connection(Origin::Dialed(dial), socket, network)
    }

    fn descriptors_of(&self, connection: Connection) -> Result<(OwnedFd, Option<OwnedFd>), Error> {
        connection.into_descriptors(&self.runtime).map_err(|error| Error::new(ErrorKind::System, error))
    }

    fn add_connection(&self, origin: Origin, socket: OwnedFd, network: Option<OwnedFd>) -> Result<(), Error> {
        let (fd, network_fd) = (socket.into_raw_fd(), network.map_or(-1, IntoRawFd::into_raw_fd));
        let mut reason = [0; 512];
        let (node, address, error, bytes) = (self.pointer(), ptr::null(), reason.as_mut_ptr(), reason.len());
        // SAFETY: the library takes both descriptors, and the buffer has this size.
        let result = unsafe {
            match origin {
                Origin::Dialed(dial) => {
                    ffi::hawser_add_connection(node, dial, fd, network_fd, address, error, bytes)
                }
                Origin::Accepted(None) => {
                    ffi::hawser_add_connection(node, 0, fd, network_fd, address, error, bytes)
                }
                Origin::Accepted(Some(peer)) => ffi::hawser_add_proven_connection(
                    node,
                    peer,
                    fd,
                    network_fd,
                    address,
                    ptr::null(),
                    error,
                    bytes,
                ),
            }
        };
        match result {
            0 => Ok(()),
            _ => Err(Error::from_c(ErrorKind::Connection, &reason)),
        }
    }

    /// Starts the dial that the library has asked for.
    pub(crate) fn dial(self: &Arc<Self>, id: u64, address: String, limit: Duration) {
        let Some(Dialer(dial)) = self.dialer.clone() else {
            return self.fail_dial(id, "the program has not called Options::dialer", None);
        };
        if self.admission.as_ref().is_some_and(|admission| admission.dialed.is_paused(&address)) {
            return self.fail_dial(id, "the peer must dial, so that the program can accept it", None);
        }
        let (core, mut ended) = (self.clone(), self.ended.clone());
        self.runtime.spawn(async move {
            let target = address.parse().ok();
            let dialed = tokio::select! {
                dialed = tokio::time::timeout(limit, dial(address.clone())) => dialed,
                _ = ended.changed() => return,
            };
            match dialed.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())) {
                Ok(connection) => {
                    if let Err(error) = core.add_dialed(id, &address, connection) {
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

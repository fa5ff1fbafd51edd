//! Connections that the program has made for a node (docs/connections.md).

use crate::relay::{self, Stream};
use std::any::Any;
use std::future::Future;
use std::os::fd::{AsFd, OwnedFd};
use std::pin::Pin;
use std::sync::Arc;
use std::{fmt, io};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, UnixStream};
use tokio::runtime::Handle;

/// A connection for [`crate::Node::accept`], or from [`crate::Options::dialer`]. Any stream of tokio converts into one.
///
/// The node takes over the socket of a [`TcpStream`] or a [`UnixStream`], which costs nothing afterwards. A task
/// copies the bytes of any other stream, and needs a runtime with timers. For TLS, use [`Connection::over_tcp`].
pub struct Connection {
    kind: Kind,
    /// A duplicate of the TCP socket below a copied stream.
    network: Option<OwnedFd>,
}

enum Kind {
    Socket(io::Result<OwnedFd>),
    Copied(Box<dyn Stream>),
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_struct("Connection").field("is_copied", &matches!(self.kind, Kind::Copied(_))).finish()
    }
}

impl<S: AsyncRead + AsyncWrite + Send + 'static> From<S> for Connection {
    fn from(stream: S) -> Self {
        let mut stream = Some(stream);
        let any: &mut dyn Any = &mut stream;
        let kind = if let Some(tcp) = any.downcast_mut().and_then(Option::<TcpStream>::take) {
            Kind::Socket(tcp.into_std().map(OwnedFd::from))
        } else if let Some(unix) = any.downcast_mut().and_then(Option::<UnixStream>::take) {
            Kind::Socket(unix.into_std().map(OwnedFd::from))
        } else {
            Kind::Copied(Box::new(Box::pin(stream.expect("the stream was not taken"))))
        };
        Connection { kind, network: None }
    }
}

impl Connection {
    /// Returns the connection for a stream on top of the TCP socket that `socket` returns. With tokio-rustls, that is
    /// `|tls| tls.get_ref().0`. From the socket, the node learns the address of the peer, and sees gaps and queues
    /// in the network. It also turns on `TCP_NODELAY`, and limits the unsent bytes.
    ///
    /// # Errors
    ///
    /// Fails if the process has no free descriptor.
    pub fn over_tcp<S>(stream: S, socket: impl FnOnce(&S) -> &TcpStream) -> io::Result<Self>
    where
        S: AsyncRead + AsyncWrite + Send + 'static,
    {
        let socket = socket(&stream);
        socket.set_nodelay(true)?;
        let network = socket.as_fd().try_clone_to_owned()?;
        let connection = Connection::from(stream);
        Ok(Connection {
            network: matches!(connection.kind, Kind::Copied(_)).then_some(network),
            ..connection
        })
    }

    /// Returns the stream of a connection that the library does not get.
    pub(crate) fn into_stream(self) -> io::Result<Box<dyn Stream>> {
        match self.kind {
            // Reading and writing are the same for each kind of stream socket.
            Kind::Socket(socket) => Ok(Box::new(UnixStream::from_std(socket?.into())?)),
            Kind::Copied(stream) => Ok(stream),
        }
    }

    /// Returns the socket for the library, and the TCP socket below it.
    pub(crate) fn into_descriptors(self, runtime: &Handle) -> io::Result<(OwnedFd, Option<OwnedFd>)> {
        let socket = match self.kind {
            Kind::Socket(socket) => socket,
            Kind::Copied(stream) => relay::start(runtime, stream),
        };
        Ok((socket?, self.network))
    }
}

pub(crate) type Dialing = Pin<Box<dyn Future<Output = io::Result<Connection>> + Send>>;

/// The function of [`crate::Options::dialer`].
#[derive(Clone)]
pub(crate) struct Dialer(pub(crate) Arc<dyn Fn(String) -> Dialing + Send + Sync>);

// `Options` can cross `catch_unwind`. The node keeps no state of a dialer that a panic could leave half changed.
impl std::panic::UnwindSafe for Dialer {}
impl std::panic::RefUnwindSafe for Dialer {}

impl fmt::Debug for Dialer {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_struct("Dialer").finish_non_exhaustive()
    }
}

//! Connections that the program has made for a node (docs/connections.md).

use crate::node::Core;
use crate::relay::{self, Stream};
use crate::{ffi, Error, ErrorKind, Node};
use std::any::Any;
use std::os::fd::{AsFd, IntoRawFd, OwnedFd};
use std::{fmt, io, ptr};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, UnixStream};

/// A connection for [`Node::accept`], or from [`crate::Options::dialer`]. Any stream of tokio converts into one.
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
}

impl Core {
    /// Hands over the result of a dial, or with `dial` 0 an accepted connection.
    pub(crate) fn add_connection(&self, dial: u64, connection: Connection) -> Result<(), Error> {
        let socket = match connection.kind {
            Kind::Socket(socket) => socket,
            Kind::Copied(stream) => relay::start(&self.runtime, stream),
        };
        let fd = socket.map_err(|error| Error::new(ErrorKind::System, error))?.into_raw_fd();
        let network_fd = connection.network.map_or(-1, IntoRawFd::into_raw_fd);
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
}

impl Node {
    /// Gives the node a connection that the program has accepted from another node. That node sends first, and
    /// begins with the byte `P`, so [`TcpStream::peek`] tells it from other protocols on the same port.
    ///
    /// The node adds no TLS, and **believes the node id that the other side states**. Pass only connections of
    /// peers that you trust.
    ///
    /// # Errors
    ///
    /// Closes the connection, and fails, if the node has stopped, if the connection has ended, or if 1024
    /// connections wait for the event loop.
    pub fn accept(&self, connection: impl Into<Connection>) -> Result<(), Error> {
        self.core.add_connection(0, connection.into())
    }
}

//! Receives the content of calls.

use crate::{ffi, Request};
use std::fs::File;
use std::io;
use std::os::fd::{FromRawFd, OwnedFd};
use std::os::unix::net;
use std::pin::Pin;
use std::task::{ready, Context, Poll};
use tokio::io::{AsyncRead, ReadBuf};
use tokio::net::UnixStream;

/// The content of a call, which can be read while it arrives. It ends only after all bytes have arrived
/// with the right checksum. If the call is cancelled or its caller has gone, reading fails.
#[derive(Debug)]
pub struct Content(Source);

#[derive(Debug)]
enum Source {
    Socket(UnixStream),
    File(tokio::fs::File),
    /// A socket reports its error once, and afterwards an end that would look like complete content.
    Broken,
}

impl AsyncRead for Content {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context, to: &mut ReadBuf) -> Poll<io::Result<()>> {
        match &mut self.0 {
            Source::File(file) => return Pin::new(file).poll_read(context, to),
            Source::Socket(socket) => match ready!(Pin::new(socket).poll_read(context, to)) {
                Ok(()) => return Poll::Ready(Ok(())),
                Err(_) => self.0 = Source::Broken,
            },
            Source::Broken => {}
        }
        let text = "the content is incomplete: the call was cancelled, or its caller has gone";
        Poll::Ready(Err(io::Error::new(io::ErrorKind::ConnectionReset, text)))
    }
}

impl Request {
    /// Takes the content of a call of [`crate::Node::call_with_content`], whether it arrives as a stream or
    /// has arrived as [`Request::file`]. Fails if there is none. Must be called inside a tokio runtime.
    pub fn take_content(&mut self) -> io::Result<Content> {
        if let Some(file) = self.file.take() {
            return Ok(Content(Source::File(file.into())));
        }
        let socket = self.socket.take().ok_or_else(|| io::Error::other("the call has no content"))?;
        socket.set_nonblocking(true)?;
        Ok(Content(Source::Socket(UnixStream::from_std(socket)?)))
    }

    /// Sets `file` or `socket` for a call with content.
    pub(crate) fn open_content(&mut self) -> io::Result<()> {
        // SAFETY: the node exists as long as its core.
        let fd = unsafe { ffi::hawser_open_content(self.core.pointer(), self.id) };
        if fd < 0 {
            return Err(io::Error::other("the content of the call is missing"));
        }
        // SAFETY: Hawser has handed over the descriptor.
        let file = unsafe { File::from_raw_fd(fd) };
        if file.metadata()?.is_file() {
            self.file = Some(file);
        } else {
            self.socket = Some(net::UnixStream::from(OwnedFd::from(file)));
        }
        Ok(())
    }
}

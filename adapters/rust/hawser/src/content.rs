//! Receives the content of calls.

use crate::node_core::Core;
use crate::{ffi, Request, Sender};
use std::fs::File;
use std::io;
use std::os::fd::{FromRawFd, OwnedFd};
use std::os::unix::net;
use std::pin::Pin;
use std::task::{ready, Context, Poll};
use tokio::io::{AsyncRead, ReadBuf};
use tokio::net::UnixStream;

const INCOMPLETE: &str = "the content is incomplete: the call has ended, or its caller has gone";

/// The content of a call, which can be read while it arrives. It ends only after its source has finished,
/// and all bytes have arrived with the right checksum. Otherwise, reading fails. A response ends the call, and with
/// it content that has not arrived yet.
#[derive(Debug)]
pub struct Content(Source);

#[derive(Debug)]
enum Source {
    Stream(Stream),
    File(tokio::fs::File),
    Complete,
    Broken,
}

#[derive(Debug)]
struct Stream {
    socket: UnixStream,
    node: Sender,
    call: u64,
    read_bytes: u64,
}

impl Stream {
    /// Reads into a buffer that has room. Returns what replaces the stream if it has ended.
    fn poll_read(&mut self, context: &mut Context, to: &mut ReadBuf) -> Poll<Option<Source>> {
        let room = to.remaining();
        let result = ready!(Pin::new(&mut self.socket).poll_read(context, to));
        let bytes = room - to.remaining();
        self.read_bytes += bytes as u64;
        Poll::Ready(match result {
            Ok(()) if bytes > 0 => None,
            Ok(()) if self.node.0.is_complete(self.call, self.read_bytes) => Some(Source::Complete),
            _ => Some(Source::Broken),
        })
    }
}

impl AsyncRead for Content {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context, to: &mut ReadBuf) -> Poll<io::Result<()>> {
        match &mut self.0 {
            Source::File(file) => return Pin::new(file).poll_read(context, to),
            Source::Stream(stream) if to.remaining() > 0 => {
                if let Some(end) = ready!(stream.poll_read(context, to)) {
                    self.0 = end;
                }
            }
            _ => {}
        }
        Poll::Ready(match self.0 {
            Source::Broken => Err(io::Error::new(io::ErrorKind::ConnectionReset, INCOMPLETE)),
            _ => Ok(()),
        })
    }
}

impl Core {
    /// Returns true if the source of a received call has finished with this size, and the checksum is right.
    fn is_complete(&self, call: u64, bytes: u64) -> bool {
        // SAFETY: the node exists as long as its core.
        unsafe { ffi::hawser_content_complete(self.pointer(), call, bytes) == 1 }
    }
}

impl Request {
    /// Takes the content of a call of [`crate::Node::call_with_content`], whether it arrives as a stream or
    /// has gone through a file. Fails if there is none. Must be called inside a tokio runtime.
    pub fn take_content(&mut self) -> io::Result<Content> {
        if let Some(file) = self.file.take() {
            return Ok(Content(Source::File(file.into())));
        }
        let socket = self.socket.take().ok_or_else(|| io::Error::other("the call has no content"))?;
        socket.set_nonblocking(true)?;
        let (socket, node) = (UnixStream::from_std(socket)?, Sender(self.core.clone()));
        Ok(Content(Source::Stream(Stream { socket, node, call: self.id, read_bytes: 0 })))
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
        let metadata = file.metadata()?;
        if !metadata.is_file() {
            self.socket = Some(net::UnixStream::from(OwnedFd::from(file)));
        } else if self.core.is_complete(self.id, metadata.len()) {
            self.file = Some(file);
        } else {
            return Err(io::Error::other(INCOMPLETE));
        }
        Ok(())
    }
}

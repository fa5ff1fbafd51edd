//! Copies between a stream of the program and a pair of sockets, whose other end the library has.

use std::ffi::c_int;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::net;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, Interest};
use tokio::net::UnixStream;
use tokio::runtime::Handle;

/// The size of the buffer of each direction, and half of what the pair of sockets holds for the network. It is
/// small, because heartbeats wait behind these bytes.
const BUFFER_BYTES: u16 = 32 << 10;
/// How long the last bytes of the library can take, after it has closed its socket or the stream has failed.
const LINGER: Duration = Duration::from_secs(1);

pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// Starts to copy, and returns the socket for the library. Closing that socket ends the copying.
pub(crate) fn start(runtime: &Handle, stream: Box<dyn Stream>) -> io::Result<OwnedFd> {
    let (own, library) = net::UnixStream::pair()?;
    own.set_nonblocking(true)?;
    let (bytes, size) = (c_int::from(BUFFER_BYTES), c_int::BITS / 8);
    // SAFETY: the value has this size. After a failure, the socket only holds more.
    unsafe {
        libc::setsockopt(
            library.as_raw_fd(),
            libc::SOL_SOCKET,
            libc::SO_SNDBUF,
            (&raw const bytes).cast(),
            size,
        )
    };
    let _inside = runtime.enter();
    runtime.spawn(copy(stream, UnixStream::from_std(own)?));
    Ok(library.into())
}

/// Copies until the stream ends, or until `LINGER` after the other direction has ended.
async fn copy(stream: Box<dyn Stream>, library: UnixStream) {
    let (from_peer, to_peer) = tokio::io::split(stream);
    let sent = async {
        let _ = send(&library, to_peer).await;
        tokio::time::sleep(LINGER).await;
    };
    // `send` does not see the end of its socket while the peer takes no bytes.
    let closed = async {
        // The socket has no priority data, so only its end is ready.
        let _ = library.ready(Interest::PRIORITY).await;
        tokio::time::sleep(LINGER).await;
    };
    tokio::select! {
        () = receive(from_peer, &library) => {}
        () = sent => {}
        () = closed => {}
    }
}

/// Passes the bytes of the library to the peer, and then their end.
async fn send(library: &UnixStream, mut peer: impl AsyncWrite + Unpin) -> io::Result<()> {
    let mut buffer = vec![0; BUFFER_BYTES.into()];
    while let Ok(bytes @ 1..) = read(library, &mut buffer).await {
        peer.write_all(&buffer[..bytes]).await?;
        peer.flush().await?;
    }
    peer.shutdown().await
}

/// Passes the bytes of the peer to the library. Keeps reading after the library has closed its socket, because
/// closing a TCP socket with unread bytes would discard the unsent ones.
async fn receive(mut peer: impl AsyncRead + Unpin, library: &UnixStream) {
    let mut buffer = vec![0; BUFFER_BYTES.into()];
    while let Ok(bytes @ 1..) = peer.read(&mut buffer).await {
        let _ = write_all(library, &buffer[..bytes]).await;
    }
}

// The traits of tokio would need the socket for themselves, but `copy` also waits for its end.

async fn read(socket: &UnixStream, buffer: &mut [u8]) -> io::Result<usize> {
    loop {
        socket.readable().await?;
        match socket.try_read(buffer) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            result => return result,
        }
    }
}

async fn write_all(socket: &UnixStream, mut bytes: &[u8]) -> io::Result<()> {
    while !bytes.is_empty() {
        socket.writable().await?;
        match socket.try_write(bytes) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            written => bytes = &bytes[written?..],
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::DuplexStream;
    use tokio::time::timeout;

    const PATIENCE: Duration = Duration::from_secs(30);

    /// Returns the two ends of a relay whose stream holds 1000 bytes.
    fn relay() -> (UnixStream, DuplexStream) {
        let (stream, peer) = tokio::io::duplex(1000);
        let library = net::UnixStream::from(start(&Handle::current(), Box::new(stream)).unwrap());
        library.set_nonblocking(true).unwrap();
        (UnixStream::from_std(library).unwrap(), peer)
    }

    async fn expect_last_bytes(mut from: impl Stream, mut to: impl Stream) {
        let sent = Vec::from_iter((0..=250).cycle().take(300_000));
        let mut received = Vec::new();
        let write = async {
            from.write_all(&sent).await.unwrap();
            drop(from);
        };
        timeout(PATIENCE, async { tokio::join!(write, to.read_to_end(&mut received)) })
            .await
            .unwrap()
            .1
            .unwrap();
        assert!(received == sent);
    }

    #[tokio::test]
    async fn last_bytes_of_each_side_arrive_before_its_end() {
        let (library, peer) = relay();
        expect_last_bytes(library, peer).await;
        let (library, peer) = relay();
        expect_last_bytes(peer, library).await;
    }

    #[tokio::test]
    async fn relay_to_stalled_peer_holds_little_and_ends_with_library() {
        let (mut library, mut peer) = relay();
        let mut held = 0;
        while let Ok(written) = timeout(Duration::from_millis(100), library.write(&[0; 4096])).await {
            held += written.unwrap();
        }
        assert!(held <= 4 * usize::from(BUFFER_BYTES), "{held}");
        drop(library);
        let until_closed = async {
            while peer.write_all(b"x").await.is_ok() {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        timeout(PATIENCE, until_closed).await.unwrap();
    }
}

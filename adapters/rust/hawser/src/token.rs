//! The connection on which a peer presents the token of a challenge (admission.rs).
//!
//! It has `MARK` and the token, and one byte as the response to a valid token.

use crate::connection::Dialer;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::net;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, Interest};
use tokio::net::UnixStream;
use tokio::task::JoinSet;

/// Begins with the preface of HTTP/2, so that a program takes the connection for a link. A link continues with a 0.
const MARK: &[u8; 25] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\nT";
const VALID: u8 = b'T';
pub(crate) const TIME_LIMIT: Duration = Duration::from_secs(10);

pub(crate) type Token = [u8; 16];

pub(crate) fn random() -> Option<Token> {
    let mut token = Token::default();
    // SAFETY: the buffer has this size.
    let bytes = unsafe { libc::getrandom(token.as_mut_ptr().cast(), token.len(), 0) };
    (bytes.try_into() == Ok(token.len())).then_some(token)
}

/// Returns when the node at one of the addresses has taken `token`, or when all have failed.
pub(crate) async fn present(token: Token, dialer: Dialer, addresses: Vec<String>) {
    let limited = |address| tokio::time::timeout(TIME_LIMIT, present_at(token, dialer.clone(), address));
    let mut attempts = JoinSet::from_iter(addresses.into_iter().map(limited));
    while let Some(response) = attempts.join_next().await {
        if matches!(response, Ok(Ok(Ok(VALID)))) {
            return;
        }
    }
}

async fn present_at(token: Token, Dialer(dial): Dialer, address: String) -> io::Result<u8> {
    let mut stream = dial(address).await?.into_stream()?;
    stream.write_all(&[&MARK[..], &token].concat()).await?;
    stream.flush().await?;
    stream.read_u8().await
}

/// Passes the token of an accepted connection to `redeem`. Returns any other connection with all its bytes.
pub(crate) async fn receive(
    socket: OwnedFd,
    redeem: impl FnOnce(Token) -> bool,
) -> io::Result<Option<OwnedFd>> {
    // Reading and writing are the same for each kind of stream socket.
    let socket = net::UnixStream::from(socket);
    socket.set_nonblocking(true)?;
    let mut stream = UnixStream::from_std(socket)?;
    if !begins_with_mark(&stream).await? {
        return Ok(Some(stream.into_std()?.into()));
    }
    let mut token = Token::default();
    stream.read_exact(&mut [0; MARK.len()]).await?;
    stream.read_exact(&mut token).await?;
    if redeem(token) {
        stream.write_u8(VALID).await?;
    }
    stream.shutdown().await?;
    Ok(None)
}

async fn begins_with_mark(stream: &UnixStream) -> io::Result<bool> {
    let peek = || {
        let mut first = [0; MARK.len()];
        // SAFETY: the buffer has this size.
        let bytes =
            unsafe { libc::recv(stream.as_raw_fd(), first.as_mut_ptr().cast(), first.len(), libc::MSG_PEEK) };
        match usize::try_from(bytes) {
            Ok(bytes) if bytes == first.len() => Ok(first == *MARK),
            Ok(_) => Err(io::ErrorKind::WouldBlock.into()),
            Err(_) => Err(io::Error::last_os_error()),
        }
    };
    loop {
        let has_ended = stream.ready(Interest::READABLE).await?.is_read_closed();
        match stream.try_io(Interest::READABLE, peek) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock && !has_ended => {}
            result => return result,
        }
    }
}

//! The types in which snapshots are sent and received.

use hawser::{Content, Request};
use std::fs::File;
use std::future::Future;
use std::io::{self, Cursor, Seek};
use std::path::Path;
use tokio::io::{AsyncRead, AsyncReadExt, BufReader};
use tokio::task::spawn_blocking;

/// The most bytes that are written to a file at a time.
const COPY_BYTES: usize = 1 << 20;

/// The data of a snapshot. A `Cursor` or a `File` is sent from its first byte, whatever its position is. A type of
/// your own is a stream: reading it must give the whole snapshot.
///
/// A snapshot can also be a `Vec<u8>` or a `String`, which need no implementation of this trait.
pub trait SnapshotData: AsyncRead + Unpin + Send + Sized + 'static {
    /// Takes a complete snapshot that was received. The file has no name. This function can block.
    fn from_file(file: File) -> io::Result<Self>;

    /// Reads a snapshot while it arrives, for example straight into the store. The snapshot is complete
    /// only when `content` has reported its end.
    ///
    /// By default, writes it to a file in `directory`, which is the node's `snapshot_directory`, and calls
    /// [`SnapshotData::from_file`]. The file is not synced.
    fn from_stream(content: Content, directory: &Path) -> impl Future<Output = io::Result<Self>> + Send {
        async move {
            // Programs that clean up old files remove an empty directory, too.
            tokio::fs::create_dir_all(directory).await?;
            let directory = directory.to_owned();
            let mut file = tokio::fs::File::from(spawn_blocking(|| tempfile::tempfile_in(directory)).await??);
            tokio::io::copy_buf(&mut BufReader::with_capacity(COPY_BYTES, content), &mut file).await?;
            let mut file = file.into_std().await;
            spawn_blocking(move || file.rewind().and_then(|()| Self::from_file(file))).await?
        }
    }
}

impl SnapshotData for tokio::fs::File {
    fn from_file(file: File) -> io::Result<Self> {
        Ok(file.into())
    }
}

impl SnapshotData for Cursor<Vec<u8>> {
    fn from_file(mut file: File) -> io::Result<Self> {
        let mut data = Vec::new();
        io::Read::read_to_end(&mut file, &mut data).map(|_| Cursor::new(data))
    }

    async fn from_stream(mut content: Content, _directory: &Path) -> io::Result<Self> {
        let mut data = Vec::new();
        content.read_to_end(&mut data).await.map(|_| Cursor::new(data))
    }
}

/// A [`SnapshotData`], a `Vec<u8>` or a `String`. Programs cannot name this trait.
pub trait AnySnapshot: Send + Sized + 'static {
    fn into_reader(self) -> impl AsyncRead + Unpin + Send + 'static;

    /// Receives the content of `request`.
    fn receive(request: &mut Request, directory: &Path) -> impl Future<Output = io::Result<Self>> + Send;
}

impl<D: SnapshotData> AnySnapshot for D {
    fn into_reader(self) -> impl AsyncRead + Unpin + Send + 'static {
        self
    }

    async fn receive(request: &mut Request, directory: &Path) -> io::Result<Self> {
        D::from_stream(request.take_content()?, directory).await
    }
}

impl AnySnapshot for Vec<u8> {
    fn into_reader(self) -> impl AsyncRead + Unpin + Send + 'static {
        Cursor::new(self)
    }

    async fn receive(request: &mut Request, directory: &Path) -> io::Result<Self> {
        Cursor::<Self>::receive(request, directory).await.map(Cursor::into_inner)
    }
}

impl AnySnapshot for String {
    fn into_reader(self) -> impl AsyncRead + Unpin + Send + 'static {
        Cursor::new(self)
    }

    async fn receive(request: &mut Request, directory: &Path) -> io::Result<Self> {
        String::from_utf8(Vec::receive(request, directory).await?).map_err(io::Error::other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hawser::{Handler, Node, Options, Status};
    use std::time::Duration;

    /// Responds with the text that it has received as a snapshot.
    struct Texts;

    impl Handler for Texts {
        fn call(&self, mut request: Request) {
            tokio::spawn(async move {
                match String::receive(&mut request, Path::new("/nonexistent")).await {
                    Ok(text) => request.respond(text.as_bytes()),
                    Err(error) => request.fail(Status::ServerError, &error.to_string()),
                }
            });
        }
    }

    #[tokio::test]
    async fn text_arrives_in_memory_unless_it_is_not_utf_8() {
        let [one, two] =
            [1, 2].map(|id| Node::new(&Options::new(id, "test").content_endpoints(["text"]), Texts).unwrap());
        two.set_peer(1, "").unwrap();
        one.set_peer(2, &two.address()).unwrap();
        let limit = Duration::from_secs(30);
        let send =
            async |mut data: &[u8]| one.call_with_content(2, "text", b"", &mut data, limit, limit).await;
        let text = "grüße".repeat(100_000);
        assert!(send(text.as_bytes()).await.unwrap() == text.as_bytes());
        assert_eq!(send(b"\xff").await.unwrap_err().status, Status::ServerError);
    }
}

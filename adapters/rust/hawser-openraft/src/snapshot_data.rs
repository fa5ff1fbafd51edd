//! The types in which snapshots are sent and received.

use hawser::Content;
use std::fs::File;
use std::future::Future;
use std::io::{self, Cursor, Seek};
use std::path::Path;
use tokio::io::{AsyncRead, AsyncReadExt, BufReader};
use tokio::task::spawn_blocking;

/// The most bytes that are written to a file at a time.
const COPY_BYTES: usize = 1 << 20;

/// The data of a snapshot, which is sent from its current position to its end.
pub trait SnapshotData: AsyncRead + Unpin + Send + Sized + 'static {
    /// Takes a complete snapshot that was received. The file has no name. This function can block.
    fn from_file(file: File) -> io::Result<Self>;

    /// Reads a snapshot while it arrives, for example straight into the store. The snapshot is complete
    /// only when `content` has reported its end.
    ///
    /// By default, writes it to a file in `directory`, which is the node's `snapshot_directory`, and calls
    /// [`SnapshotData::from_file`]. The file is not synced. Snapshots of members that do not send streams always
    /// go to `from_file`.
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

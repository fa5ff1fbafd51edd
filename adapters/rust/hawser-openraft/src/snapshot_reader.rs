//! Reads a snapshot from its first byte, wherever the store has left its position.

use std::any::Any;
use std::fs::Metadata;
use std::future::Future;
use std::io::{self, Cursor};
use std::os::unix::fs::FileExt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{ready, Context, Poll};
use tokio::fs::File;
use tokio::io::{AsyncRead, AsyncWriteExt, ReadBuf};
use tokio::task::{spawn_blocking, JoinHandle};

/// Returns a reader for all bytes of a `Cursor<Vec<u8>>` or a `File`. Returns any other `data` as it is. Fails
/// for a `File` that is not regular, because the end of a pipe looks the same if its writer has died.
pub(crate) async fn from_start(
    mut data: impl AsyncRead + Unpin + Send + 'static,
) -> io::Result<Box<dyn AsyncRead + Unpin + Send>> {
    let any: &mut (dyn Any + Send) = &mut data;
    if let Some(cursor) = any.downcast_mut::<Cursor<Vec<u8>>>() {
        cursor.set_position(0);
    } else if let Some(file) = any.downcast_mut::<File>() {
        file.flush().await?;
        let initial = file.metadata().await?;
        if !initial.is_file() {
            return Err(io::Error::other("the File of a snapshot must be a regular file"));
        }
        let file = Arc::new(file.try_clone().await?.into_std().await);
        return Ok(Box::new(FileReader { file, initial, offset: 0, reading: None }));
    }
    Ok(Box::new(data))
}

/// Reads a file without using its position, which the clones that a store returns for several followers share.
struct FileReader {
    file: Arc<std::fs::File>,
    /// The state of the file before the first read.
    initial: Metadata,
    offset: u64,
    reading: Option<JoinHandle<io::Result<Vec<u8>>>>,
}

impl AsyncRead for FileReader {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context,
        buffer: &mut ReadBuf,
    ) -> Poll<io::Result<()>> {
        let (offset, room) = (self.offset, buffer.remaining());
        if room == 0 {
            return Poll::Ready(Ok(()));
        }
        let (file, initial) = (self.file.clone(), self.initial.clone());
        let read = move || read_at(&file, &initial, offset, room);
        let reading = self.reading.get_or_insert_with(|| spawn_blocking(read));
        let read = ready!(Pin::new(reading).poll(context));
        self.reading = None;
        let mut bytes = read??;
        // The read can have begun with a larger buffer.
        bytes.truncate(room);
        buffer.put_slice(&bytes);
        self.offset += bytes.len() as u64;
        Poll::Ready(Ok(()))
    }
}

/// Fails at the end of a file that has changed, because the bytes could be a part or a mix of snapshots.
fn read_at(file: &std::fs::File, initial: &Metadata, offset: u64, bytes_max: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; bytes_max];
    let count = file.read_at(&mut bytes, offset)?;
    if count == 0 && (offset != initial.len() || file.metadata()?.modified()? != initial.modified()?) {
        return Err(io::Error::other("the file of the snapshot has changed while it was read"));
    }
    bytes.truncate(count);
    Ok(bytes)
}

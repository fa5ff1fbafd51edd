//! Receives the snapshots of leaders of earlier releases, which arrive in a file instead of a stream.

use hawser::Request;
use std::fs::File;

/// Takes the file of a request, if it has one. The store can keep it, while `take_content` would need a copy.
#[allow(deprecated)]
pub(super) fn take_file(request: &mut Request) -> Option<File> {
    request.file.take()
}

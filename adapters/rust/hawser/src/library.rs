//! Checks that the library is recent enough for this crate.

use crate::node::Core;
use crate::record::Writer;
use crate::{ffi, Error, ErrorKind, Message, MessageView, Refusal};

/// The first version of the library that has all that this crate uses.
const VERSION_MIN: &str = "0.2.0";

/// Fails if the library does not know unknown fields, which it would drop from received messages. All
/// versions have the same SONAME, so the loader accepts such a library.
pub(crate) fn check(core: &Core) -> Result<(), Error> {
    let probe = MessageView { kind: Message::HEARTBEAT, unknown_fields: b"\x78\x01", ..Default::default() };
    let mut record = Writer::default();
    // No node has the id 0. A library that can read the record therefore reports an unknown peer.
    let written = probe.write(0, 0, |_| {}, &mut record, &mut Writer::default());
    if written.and_then(|()| core.send::<ffi::Record>(record)).err() != Some(Refusal::Malformed) {
        return Ok(());
    }
    let text =
        format!("the library {} is too old for this crate; install Hawser {VERSION_MIN} or later", path());
    Err(Error::new(ErrorKind::LibraryTooOld, text))
}

/// Is `check` for a library that has refused to create a node. An old one does that if it does not know an
/// option.
pub(crate) fn check_without_node() -> Result<(), Error> {
    Core::new(c"node_id=1\ncluster_id=probe\nlink_policy=grpc", None).map_or(Ok(()), |core| check(&core))
}

/// Returns the file of the library that the process has loaded.
fn path() -> String {
    let mappings = std::fs::read_to_string("/proc/self/maps").unwrap_or_default();
    let line = mappings.lines().find(|line| line.contains("libhawser_c.so"));
    line.and_then(|line| Some(&line[line.find('/')?..])).unwrap_or("libhawser_c").into()
}

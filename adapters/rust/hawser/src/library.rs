//! Checks that the library is recent enough for this crate.

use crate::{ffi, Error, ErrorKind};

/// A function of the first version of the library that has all that this crate uses.
const NEWEST_FUNCTION: &str = "hawser_charge";

/// Fails if the library is too old. All versions have the same SONAME, so the loader accepts such a library.
pub(crate) fn check() -> Result<(), Error> {
    if ffi::library_has(NEWEST_FUNCTION) {
        return Ok(());
    }
    let text = format!("the library {} is too old for this crate; install Hawser 0.3.1 or later", path());
    Err(Error::new(ErrorKind::LibraryTooOld, text))
}

/// Returns the file of the library that the process has loaded.
fn path() -> String {
    let mappings = std::fs::read_to_string("/proc/self/maps").unwrap_or_default();
    let line = mappings.lines().find(|line| line.contains("libhawser_c.so"));
    line.and_then(|line| Some(&line[line.find('/')?..])).unwrap_or("libhawser_c").into()
}

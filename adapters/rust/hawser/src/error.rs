//! The error of creating or configuring a node.

use std::ffi::{c_char, CStr};
use std::fmt;

/// Explains why an option or an address cannot be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    kind: ErrorKind,
    text: String,
}

/// What has failed. The text of an [`Error`] says what to change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ErrorKind {
    /// The node cannot work with these options.
    Options,
    /// The node or its admin server cannot listen, for example because the port is in use.
    Listen,
    /// The id or an address of a peer is invalid, or there are too many peers.
    Peer,
    /// The system has refused a resource, such as a file descriptor.
    System,
    /// The node cannot take a connection of the program, for example because it has stopped.
    Connection,
}

impl Error {
    /// Returns what has failed.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    pub(crate) fn new(kind: ErrorKind, text: impl ToString) -> Self {
        Error { kind, text: text.to_string() }
    }

    /// Returns an error with the reason that a function of the C interface has written.
    pub(crate) fn from_c(kind: ErrorKind, reason: &[c_char]) -> Self {
        // SAFETY: Hawser ends each text with a 0.
        Error::new(kind, unsafe { CStr::from_ptr(reason.as_ptr()) }.to_string_lossy())
    }

    /// Returns the error for the reason that `hawser_create` has written.
    pub(crate) fn of_creation(reason: &[c_char]) -> Self {
        let mut error = Error::from_c(ErrorKind::Options, reason);
        if error.text.contains("cannot listen on ") {
            error.kind = ErrorKind::Listen;
        }
        error
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(&self.text)
    }
}
impl std::error::Error for Error {}

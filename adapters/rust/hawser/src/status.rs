//! The lane of a call, and the ways in which it can fail.

use crate::Refusal;
use std::fmt;

/// The reason for which calls fail after a shutdown or a drop.
pub(crate) const STOPPED: &str = "the node has stopped";

pub(crate) type Response = Result<Vec<u8>, CallError>;

/// The priority of a call. Calls of one lane to one node arrive in order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Lane {
    #[default]
    Normal = 0,
    /// Overtakes the other lanes.
    Urgent = 1,
    /// For large requests that are not urgent.
    Bulk = 2,
}

/// The reason for which a call has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    RequestError = 1,
    ServerError = 2,
    UnknownEndpoint = 3,
    PermissionDenied = 4,
    /// The link was lost. The call may have been executed.
    Unavailable = 5,
    DeadlineExceeded = 6,
    Cancelled = 7,
    NotSent = 8,
    /// A later snapshot for the same replica has replaced this one. The Raft must not get this result.
    Superseded = 9,
}

impl From<u32> for Status {
    fn from(number: u32) -> Self {
        match number {
            1 => Status::RequestError,
            3 => Status::UnknownEndpoint,
            4 => Status::PermissionDenied,
            5 => Status::Unavailable,
            6 => Status::DeadlineExceeded,
            7 => Status::Cancelled,
            8 => Status::NotSent,
            9 => Status::Superseded,
            _ => Status::ServerError,
        }
    }
}

/// The error of a call that has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CallError {
    pub status: Status,
    pub text: String,
}

impl CallError {
    pub(crate) fn new(status: Status, text: impl ToString) -> Self {
        CallError { status, text: text.to_string() }
    }

    /// Returns the error of a call or a snapshot whose record was refused.
    pub(crate) fn refused(error: Refusal) -> Self {
        let text = match error {
            Refusal::TooLarge => "the request is too large for message_bytes_max or for the memory",
            Refusal::Stopped => STOPPED,
            _ => return CallError::new(Status::NotSent, error),
        };
        CallError::new(Status::NotSent, text)
    }
}

impl fmt::Display for CallError {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "the call has failed ({:?}): {}", self.status, self.text)
    }
}
impl std::error::Error for CallError {}

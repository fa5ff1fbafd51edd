//! The reasons for which a message is not sent.

use std::fmt;

/// The reason for which a message was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Refusal {
    /// The node is not a peer.
    UnknownPeer,
    /// The peer is not connected.
    NotConnected,
    /// The queue to the peer is full. [`crate::Handler::writable`] follows.
    QueueFull,
    /// An operator has drained the stream to the peer. Other peers are not affected.
    Drained,
    /// This node has stopped.
    Stopped,
    /// The message exceeds `message_bytes_max` or `message_entries_max` of either node, or there is no memory for it.
    TooLarge,
    /// The message has an invalid kind or invalid unknown fields, or a kind that never leaves a node.
    Malformed,
}

impl Refusal {
    /// Converts the result that Hawser has written into a record.
    pub(crate) fn check(result: u16) -> Result<(), Refusal> {
        match result {
            0 => Ok(()),
            1 => Err(Refusal::UnknownPeer),
            2 => Err(Refusal::NotConnected),
            3 | 4 => Err(Refusal::QueueFull),
            5 => Err(Refusal::Drained),
            6 => Err(Refusal::Stopped),
            8 => Err(Refusal::TooLarge),
            _ => Err(Refusal::Malformed),
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(match self {
            Refusal::UnknownPeer => "the node is not a peer",
            Refusal::NotConnected => "the peer is not connected",
            Refusal::QueueFull => "the queue to the peer is full",
            Refusal::Drained => "the stream to the peer is drained",
            Refusal::Stopped => "the node has stopped",
            Refusal::TooLarge => "the message is too large",
            Refusal::Malformed => "the message is malformed",
        })
    }
}
impl std::error::Error for Refusal {}

/// A [`Refusal`] in which [`Refusal::Drained`] counts as `Stopped`. Programs can match it exhaustively.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SendError {
    UnknownPeer,
    NotConnected,
    /// [`crate::Handler::writable`] follows.
    QueueFull,
    Stopped,
    TooLarge,
    Malformed,
}

impl From<Refusal> for SendError {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::UnknownPeer => SendError::UnknownPeer,
            Refusal::NotConnected => SendError::NotConnected,
            Refusal::QueueFull => SendError::QueueFull,
            Refusal::Drained | Refusal::Stopped => SendError::Stopped,
            Refusal::TooLarge => SendError::TooLarge,
            Refusal::Malformed => SendError::Malformed,
        }
    }
}

impl fmt::Display for SendError {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let other = if *self == SendError::Stopped { ", or the stream to the peer is drained" } else { "" };
        write!(f, "the message was refused: {self:?}{other}")
    }
}
impl std::error::Error for SendError {}

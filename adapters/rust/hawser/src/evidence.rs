//! The evidence with which a Raft replaces its leader early (docs/elections.md).

/// What a node has found out about a process of a peer. Every value except [`Evidence::Heard`] allows a
/// voter to forget a leader in that process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Evidence {
    /// The process has connected for the first time, or responds again.
    Heard,
    /// Nothing has arrived for `peer_suspect_ms`.
    Silent,
    /// All addresses of the peer refuse connections. Only with `fast_election=direct`.
    Refused,
    /// The process has stopped after [`crate::Node::resign`].
    Stopped,
    /// The process has gone, and another one has connected in its place.
    Restarted,
}

impl Evidence {
    /// Returns None for evidence that only a later version of the library knows.
    pub(crate) fn from_number(number: u16) -> Option<Self> {
        match number {
            0 => Some(Self::Heard),
            1 => Some(Self::Silent),
            2 => Some(Self::Refused),
            3 => Some(Self::Stopped),
            4 => Some(Self::Restarted),
            _ => None,
        }
    }
}

/// A leader against whose process there is evidence. See [`crate::Handler::leader_lost`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderLoss {
    pub group: u64,
    pub leader: u64,
    pub term: u64,
    pub evidence: Evidence,
}

/// The reason for which a node is disconnected or refuses to connect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reason {
    /// This node has stopped.
    LocalStop,
    /// The peer has stopped.
    PeerStop,
    /// This node was permanently removed from the cluster.
    PeerRemoved,
    /// The two nodes have different cluster ids.
    WrongCluster,
    /// Another node responds at the address.
    WrongNode,
    /// One node is not a peer of the other one.
    UnknownPeer,
    /// The two nodes have the same id.
    OwnId,
    /// Another process with the same node id is running.
    DuplicateNode,
    /// A wire version or a required feature is missing.
    VersionMismatch,
    /// The network or the other process has failed.
    LinkError,
    /// Nothing has arrived for too long.
    PeerSilent,
    /// A node has not proven its identity.
    Unauthenticated,
    /// The peer was restarted.
    Restarted,
    /// The stream was drained, or was idle for `peer_idle_ms`.
    Drained,
    /// Another number of `transport/close_reason.h`.
    Other(u16),
}

impl From<u16> for Reason {
    fn from(number: u16) -> Self {
        match number {
            1 => Reason::LocalStop,
            2 => Reason::PeerStop,
            3 => Reason::PeerRemoved,
            4 => Reason::WrongCluster,
            5 => Reason::WrongNode,
            6 => Reason::UnknownPeer,
            7 => Reason::OwnId,
            8 => Reason::DuplicateNode,
            9 => Reason::VersionMismatch,
            21 => Reason::LinkError,
            22 => Reason::PeerSilent,
            27 => Reason::Unauthenticated,
            30 => Reason::Restarted,
            31 => Reason::Drained,
            other => Reason::Other(other),
        }
    }
}

/// The reason for which messages were lost. If there are several, it is [`LossReason::OverPeerLimit`] if
/// that is among them, and otherwise the first one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LossReason {
    /// The link has failed. The messages may have arrived.
    LinkLost,
    /// The peer was restarted before it acknowledged the messages.
    PeerRestarted,
    /// An earlier message of the group was lost.
    BehindGap,
    /// The messages have waited too long for a link.
    Expired,
    /// A message is larger than the peer accepts, or has memory for.
    OverPeerLimit,
}

impl LossReason {
    pub(crate) fn from_number(number: u16) -> Option<Self> {
        match number {
            32 => Some(LossReason::LinkLost),
            33 => Some(LossReason::PeerRestarted),
            34 => Some(LossReason::BehindGap),
            35 => Some(LossReason::Expired),
            38 => Some(LossReason::OverPeerLimit),
            _ => None,
        }
    }
}

//! The requests of clients and their responses: frames of four numbers on a TCP connection.
//!
//! Every request can be repeated without harm.

use std::io::{self, Read};
use std::net::SocketAddr;

pub type Frame = [u64; 4];
const FRAME_BYTES: usize = size_of::<Frame>();

/// The highest node id, so that a set of nodes fits into one number.
pub const NODE_MAX: u64 = 63;

/// Returns the address at which the node with this address for peers accepts clients.
pub fn client_address(node: SocketAddr) -> SocketAddr {
    SocketAddr::new(node.ip(), node.port().wrapping_add(1))
}

/// What a client wants from a node, or from the leader of a group.
#[derive(Clone, Copy, Debug)]
pub enum Request {
    /// Creates a replica on the node. Bit n is set if node n votes. A replica without voters waits for
    /// a snapshot.
    Create { voters: u64 },
    /// Makes the node the leader.
    Lead,
    /// Drops the replica of the node after [`Request::Remove`].
    Leave,
    /// Drops the replica of the node, because the group has ended.
    Delete,
    /// Returns the number of groups that are awake on the node.
    CountAwake,
    /// Returns the number of peers that the node hears.
    CountHeard,
    /// Returns the index of the last entry that the replica of the node has.
    LastIndex,
    /// Raises the counter to this value if it is one less, and returns the counter.
    Write(u64),
    /// Adds a node to the group as a learner.
    AddLearner(u64),
    /// Makes a learner a voter when it has caught up.
    Promote(u64),
    /// Removes a node from the group.
    Remove(u64),
}

#[derive(Clone, Copy, Debug)]
pub enum Response {
    Done(u64),
    /// The request has not succeeded yet. `leader` is 0 if the node knows none.
    Retry {
        leader: u64,
    },
    /// The group was deleted.
    Deleted,
    /// The request can never succeed.
    Invalid,
}

impl Request {
    pub fn to_frame(self, id: u64, group: u64) -> Frame {
        let (kind, argument) = match self {
            Self::Create { voters } => (0, voters),
            Self::Lead => (1, 0),
            Self::Leave => (2, 0),
            Self::Delete => (3, 0),
            Self::CountAwake => (4, 0),
            Self::Write(value) => (5, value),
            Self::AddLearner(node) => (6, node),
            Self::Promote(node) => (7, node),
            Self::Remove(node) => (8, node),
            Self::CountHeard => (9, 0),
            Self::LastIndex => (10, 0),
        };
        [id, group, kind, argument]
    }

    /// Returns the id, the group and the request.
    pub fn from_frame([id, group, kind, argument]: Frame) -> io::Result<(u64, u64, Self)> {
        let request = match (kind, argument) {
            (0, voters) if voters & 1 == 0 => Self::Create { voters },
            (1, _) => Self::Lead,
            (2, _) => Self::Leave,
            (3, _) => Self::Delete,
            (4, _) => Self::CountAwake,
            (5, value) => Self::Write(value),
            (6, node @ 1..=NODE_MAX) => Self::AddLearner(node),
            (7, node @ 1..=NODE_MAX) => Self::Promote(node),
            (8, node @ 1..=NODE_MAX) => Self::Remove(node),
            (9, _) => Self::CountHeard,
            (10, _) => Self::LastIndex,
            _ => return Err(io::Error::other(format!("invalid request {kind} with argument {argument}"))),
        };
        Ok((id, group, request))
    }
}

impl Response {
    pub fn to_frame(self, id: u64) -> Frame {
        match self {
            Self::Done(value) => [id, 0, value, 0],
            Self::Retry { leader } => [id, 1, leader, 0],
            Self::Deleted => [id, 2, 0, 0],
            Self::Invalid => [id, 3, 0, 0],
        }
    }

    /// Returns the id of the request and the response.
    pub fn from_frame([id, kind, value, _]: Frame) -> (u64, Self) {
        match kind {
            0 => (id, Self::Done(value)),
            1 => (id, Self::Retry { leader: value }),
            2 => (id, Self::Deleted),
            _ => (id, Self::Invalid),
        }
    }
}

pub fn append_frame(output: &mut Vec<u8>, frame: Frame) {
    for number in frame {
        output.extend_from_slice(&number.to_le_bytes());
    }
}

/// Passes the frames of each read to `handle`, until the input ends or there is an error.
pub fn read_frames(
    mut input: impl Read,
    mut handle: impl FnMut(Vec<Frame>) -> io::Result<()>,
) -> io::Result<()> {
    let mut buffer = vec![0; 2048 * FRAME_BYTES];
    loop {
        let read = match input.read(&mut buffer) {
            Ok(0) => return Ok(()),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            result => result?,
        };
        let whole = read.next_multiple_of(FRAME_BYTES);
        input.read_exact(&mut buffer[read..whole])?;
        let (numbers, _) = buffer[..whole].as_chunks();
        let (frames, _) = numbers.as_chunks();
        handle(frames.iter().map(|frame: &[[u8; 8]; 4]| frame.map(u64::from_le_bytes)).collect())?;
    }
}

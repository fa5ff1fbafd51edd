//! Connects a node with the other nodes. The id of a replica is the id of its node.

mod grpc;
mod grpc_codec;
mod grpc_evidence;
mod hawser;
#[cfg(test)]
mod hawser_test;

use crate::server::{Inbox, Options};
use ::hawser::{LeaderLoss, VoterState};
use raft::prelude::{ConfState, Message, SnapshotStatus};
use std::fmt;
use std::str::FromStr;

/// The sending side of a network. The receiving side puts events into the inbox of the server.
pub trait Network {
    /// Queues a message until the next flush.
    fn send(&mut self, group: u64, message: Message);
    /// Sends a MsgSnapshot. Returns its result, or None if `Event::SnapshotEnded` will report that.
    fn send_snapshot(&mut self, group: u64, message: Message) -> Option<SnapshotStatus> {
        self.send(group, message);
        Some(SnapshotStatus::Finish)
    }
    /// Sends the queued messages without blocking. Returns the node and the group of each refused one that
    /// Raft must be notified of.
    fn flush(&mut self) -> Vec<(u64, u64)>;
    /// Sets the members of a group. There are none if this node has left it.
    fn set_members(&mut self, group: u64, members: &ConfState);
    /// Names the leader whose loss the network reports.
    fn report_leader(&mut self, group: u64, leader: u64, term: u64);
    /// Responds to the loss of a leader. Returns true if the voter must forget it.
    fn confirm_loss(&mut self, loss: &LeaderLoss, state: &VoterState) -> bool;
}

#[derive(Clone, Copy, Default)]
pub enum Kind {
    #[default]
    Hawser,
    Grpc,
}

/// Listens and connects. Must be called inside a tokio runtime.
pub fn start(options: &Options, inbox: Inbox) -> crate::Result<Box<dyn Network>> {
    Ok(match options.network {
        Kind::Hawser => Box::new(hawser::Hawser::start(options, inbox)?),
        Kind::Grpc => Box::new(grpc::Grpc::start(options, inbox)?),
    })
}

impl FromStr for Kind {
    type Err = &'static str;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        match name {
            "hawser" => Ok(Self::Hawser),
            "grpc" => Ok(Self::Grpc),
            _ => Err("the network is hawser or grpc"),
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(match self {
            Self::Hawser => "hawser",
            Self::Grpc => "grpc",
        })
    }
}

//! The members of a Raft group.

use crate::{ffi, Error, ErrorKind, Sender};
use std::ffi::CString;

/// A node with a replica of a Raft group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    pub node: u64,
    pub votes: bool,
    /// The name by which the operator of the Raft knows the node. Logs, pages and commands use the id of a
    /// node without a name.
    pub name: String,
}

impl Sender {
    /// Sets the members of a group, including this node. Call it at the start and after each change of the
    /// configuration, and without members when this node leaves the group. The status then judges the
    /// cluster by its voters, and uses their names. A voter and the other members stay connected even if
    /// they are peers on demand.
    ///
    /// # Errors
    ///
    /// Fails if a node is 0 or appears twice, or if this node has stopped.
    pub fn set_members(&self, group: u64, members: &[Member]) -> Result<(), Error> {
        let names: Vec<_> = members
            .iter()
            .map(|member| CString::new(member.name.replace('\0', "?")).unwrap_or_default())
            .collect();
        let list: Vec<_> = members
            .iter()
            .zip(&names)
            .map(|(member, name)| ffi::Member {
                node: member.node,
                name: name.as_ptr(),
                votes: member.votes.into(),
            })
            .collect();
        let node = self.0.pointer();
        let mut reason = [0; 512];
        // SAFETY: the list and the buffer have these sizes, and the names outlive the call.
        match unsafe {
            ffi::hawser_set_members(node, group, list.as_ptr(), list.len(), reason.as_mut_ptr(), reason.len())
        } {
            0 => Ok(()),
            _ => Err(Error::from_c(ErrorKind::Peer, &reason)),
        }
    }
}

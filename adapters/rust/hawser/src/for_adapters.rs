//! The functions that only the adapter of a Raft library needs.

use crate::node_core::Core;
use crate::{
    admission, challenge, ffi, CallError, Entry, Error, Message, MessageView, Node, Options, SendError,
    Sender,
};
use std::sync::{Arc, Weak};
use tokio::io::AsyncRead;

/// # For adapters
///
/// An adapter connects an existing Raft library with Hawser. Other programs rarely need these functions.
impl Node {
    /// Like [`Node::set_peer`], for a peer that becomes idle while nothing uses it (the option
    /// `peer_idle_ms`), unless `set_peer` is called for it as well.
    pub fn set_peer_on_demand(&self, peer: u64, addresses: &str) -> Result<(), Error> {
        self.set_own_peer(ffi::hawser_set_peer_on_demand, peer, addresses)
    }

    /// Like [`Node::set_peer_on_demand`], for a peer that only the adapter needs.
    #[doc(hidden)]
    pub fn __set_member(&self, peer: u64, addresses: &str) -> Result<(), Error> {
        self.set_peer_with(ffi::hawser_set_peer_on_demand, peer, addresses)?;
        self.core.state.lock().unwrap().former_members.remove(&peer);
        Ok(())
    }

    /// Records that the adapter no longer needs a peer.
    #[doc(hidden)]
    pub fn __release_member(&self, peer: u64) {
        self.core.state.lock().unwrap().former_members.insert(peer);
    }

    /// Returns the option `memory_bytes_max`, or the value that applies if it is not set.
    pub fn memory_bytes_max(&self) -> u64 {
        // SAFETY: the handle stays valid as long as the core.
        unsafe { ffi::hawser_memory_bytes_max(self.core.pointer()) }
    }

    /// Sends a MsgSnap, and everything that can be read from `data` as its content. Returns when the
    /// peer has all of it. The peer needs the option `snapshot_directory`. If the future is dropped, the
    /// snapshot is cancelled.
    ///
    /// Success does not mean that the peer has installed the snapshot. Prefer [`Node::call_with_content`], whose
    /// response can mean that, unless the peer expects a MsgSnap in [`crate::Handler::snapshot_view`].
    ///
    /// The peer gets the snapshot only after `data` has reported its end; an error or a panic of `data` cancels
    /// it. A source that stalls holds up only its own snapshot, which has no time limit while the peer is
    /// connected. To set one, use `tokio::time::timeout`.
    ///
    /// A later snapshot with the same `node`, `group` and `message.to` replaces this one, which then ends with
    /// [`crate::Status::Superseded`]. Report every other result to the Raft.
    ///
    /// The message has at most 3 KiB. `data` takes the place of its field `snapshot`.
    pub async fn send_snapshot_view(
        &self,
        node: u64,
        group: u64,
        message: &MessageView<'_>,
        data: &mut (impl AsyncRead + Unpin),
    ) -> Result<(), CallError> {
        self.transfer_snapshot(node, group, message, data).await
    }
}

/// # For adapters
impl Sender {
    /// Sends a message like [`Node::try_send`], but does not copy entries of 32 KiB or more. Reports a
    /// drained peer as [`SendError::Stopped`].
    pub fn send(&self, node: u64, group: u64, message: Message) -> Result<(), SendError> {
        let core = &self.0;
        if !message.entries.iter().any(Entry::is_large) {
            return Ok(core.send_copy(node, group, &message)?);
        }
        let tag = core.state.lock().unwrap().new_tag();
        let record = message.write(node, group, Some(tag))?;
        // Moving the entries does not move their data, whose addresses are in the record.
        core.state.lock().unwrap().held.insert(tag, Arc::new(message.entries));
        core.send::<ffi::Record>(record).inspect_err(|_| core.release(tag))?;
        Ok(())
    }

    /// Returns how many bytes of payload fit into a message with so many entries to `peer`, or None if that
    /// is too many entries. The payload is all data, contexts and unknown fields. A call or response is one
    /// entry, whose payload includes the name of the endpoint. The limits of this node apply, and those that
    /// `peer` has announced when it last connected, which are lower while it lacks memory.
    #[must_use]
    pub fn payload_bytes_max(&self, peer: u64, entries: usize) -> Option<usize> {
        // SAFETY: the handle stays valid as long as the core.
        unsafe { ffi::hawser_payload_bytes_max(self.0.pointer(), peer, entries) }.try_into().ok()
    }

    /// Counts bytes that the program keeps for a group and a peer, such as appends that wait for a disk, for
    /// `memory_bytes_max`. Returns None if the group has used up its share (docs/reference/options.md): then
    /// refuse or drop the message, which Raft repeats.
    #[must_use]
    pub fn charge(&self, peer: u64, group: u64, bytes: usize) -> Option<Charge> {
        // SAFETY: the handle stays valid as long as the core.
        let id = unsafe { ffi::hawser_charge(self.0.pointer(), peer, group, bytes as u64) };
        (id != 0).then(|| Charge { core: Arc::downgrade(&self.0), id })
    }
}

/// Memory of the program that counts for `memory_bytes_max` until this is dropped. See [`Sender::charge`].
#[derive(Debug)]
pub struct Charge {
    core: Weak<Core>,
    id: u64,
}

impl Drop for Charge {
    fn drop(&mut self) {
        if let Some(core) = self.core.upgrade() {
            // SAFETY: the handle stays valid as long as the core.
            unsafe { ffi::hawser_uncharge(core.pointer(), self.id) }
        }
    }
}

/// # For adapters
impl Options {
    /// Returns true if [`Options::dialer`] was called. An adapter then puts `app://` before its Raft's addresses.
    #[must_use]
    pub fn has_dialer(&self) -> bool {
        self.dialer.is_some()
    }
}

/// Only for hawser-openraft of the same release. These items can change at any time.
#[doc(hidden)]
impl Sender {
    /// With this name among its `endpoints`, a node gets calls only from peers that the program has accepted.
    pub const __ADMISSION_ENDPOINT: &str = admission::ENDPOINT;

    /// Fails if a message of `peer` must not be served. Only the handler may call this function.
    pub fn __admit(&self, peer: u64) -> Result<(), &'static str> {
        match &self.0.admission {
            Some(admission) if !admission.check(&self.0, peer) => Err(challenge::NOT_ADMITTED),
            _ => Ok(()),
        }
    }

    /// Implements [`Node::is_connected`].
    #[must_use]
    pub fn __is_connected(&self, peer: u64) -> bool {
        let state = self.0.state.lock().unwrap();
        state.stopped.is_none() && state.connected.contains(&peer)
    }

    /// Returns true if the adapter has released `peer`, and the program has not set it.
    #[must_use]
    pub fn __is_former_member(&self, peer: u64) -> bool {
        let state = self.0.state.lock().unwrap();
        state.former_members.contains(&peer) && !state.own_peers.contains(&peer)
    }

    /// Sets whether `peer` is known to have an address of this node. Otherwise it is believed if it denies that.
    pub fn __set_can_dial(&self, peer: u64, can_dial: bool) {
        if let Some(admission) = &self.0.admission {
            admission.set_can_dial(peer, can_dial);
        }
    }
}

//! What a node knows about the other nodes, once for all groups.
//!
//! The evidence of the network is about a process. It says nothing about the thread of the Rafts, which can
//! hang on its disk. That thread therefore sends a pulse to each peer at each tick.

use crate::network::Network;
use fxhash::FxHashMap;
use raft::prelude::{Message, MessageType};

/// The group of pulses. No replica can have it.
pub const PULSE_GROUP: u64 = u64::MAX;
/// The Rafts of a peer count as hung when they have sent nothing for this many ticks.
const HUNG_TICKS: u32 = 5;

#[derive(Default)]
struct Peer {
    /// True if the network hears the process, and will report its end.
    is_heard: bool,
    /// True if there is evidence against the process. A peer that is only unwatched can get messages.
    is_gone: bool,
    quiet_ticks: u32,
}

#[derive(Default)]
pub struct Peers(FxHashMap<u64, Peer>);

impl Peers {
    pub fn is_heard(&self, node: u64) -> bool {
        self.0.get(&node).is_some_and(|peer| peer.is_heard)
    }

    pub fn heard_count(&self) -> usize {
        self.0.values().filter(|peer| peer.is_heard).count()
    }

    pub fn is_gone(&self, node: u64) -> bool {
        self.0.get(&node).is_some_and(|peer| peer.is_gone)
    }

    /// Returns true if the Rafts of `node` run, and their end will be noticed.
    pub fn is_watched(&self, node: u64) -> bool {
        self.0.get(&node).is_some_and(|peer| peer.is_heard && peer.quiet_ticks < HUNG_TICKS)
    }

    pub fn set_heard(&mut self, node: u64) {
        let peer = self.0.entry(node).or_default();
        (peer.is_heard, peer.is_gone) = (true, false);
    }

    pub fn set_unheard(&mut self, node: u64, is_gone: bool) {
        let peer = self.0.entry(node).or_default();
        (peer.is_heard, peer.is_gone) = (false, is_gone);
    }

    /// Records a message of the Rafts of `node`, which can be a pulse.
    pub fn on_message(&mut self, node: u64) {
        if let Some(peer) = self.0.get_mut(&node) {
            peer.quiet_ticks = 0;
        }
    }

    /// Sends the pulses of the node `from`. Returns the peers that count as hung since this tick.
    pub fn tick(&mut self, from: u64, network: &mut dyn Network) -> Vec<u64> {
        let mut hung = Vec::new();
        for (&to, peer) in &mut self.0 {
            if peer.is_heard {
                // Hawser sends this type as urgent, and takes it for no sign of a leader or a follower.
                network.send(
                    PULSE_GROUP,
                    Message { msg_type: MessageType::MsgReadIndex, from, to, ..Default::default() },
                );
            }
            peer.quiet_ticks = peer.quiet_ticks.saturating_add(1);
            hung.extend((peer.quiet_ticks == HUNG_TICKS).then_some(to));
        }
        hung
    }
}

//! Dials a peer at all addresses that the groups have for it, because a move changes them one by one.

use crate::peer::Peer;
use crate::warn;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// How long an unchanged list of several addresses is not set again. Setting it makes the node begin with the
/// first address, so the others would never be tried.
const SETTLED: Duration = Duration::from_secs(30);

/// The beginning of an address that the program dials.
const APP: &str = "app://";

pub(crate) struct Addresses(Mutex<State>);

impl Addresses {
    pub(crate) fn new(has_dialer: bool) -> Self {
        Addresses(Mutex::new(State { has_dialer, ..Default::default() }))
    }
}

#[derive(Default)]
struct State {
    /// Each address and the number of its users, the oldest first.
    used: Vec<(String, usize)>,
    last_set: Option<Instant>,
    /// True if the program dials all addresses, which thus stay as they are in the membership.
    has_dialer: bool,
}

impl State {
    fn set(&mut self, peer: &Peer) -> Result<(), hawser::Error> {
        let dialed = |address: &str| match address.trim() {
            own if self.has_dialer && !own.is_empty() && !own.starts_with(APP) => format!("{APP}{own}"),
            _ => address.into(),
        };
        let list = Vec::from_iter(self.used.iter().flat_map(|(address, _)| address.split(',')).map(dialed));
        self.last_set = Some(Instant::now());
        peer.node.set_peer_on_demand(peer.id, &list.join(","))
    }
}

/// Keeps an address among those of a peer. The last address stays after the end of its use.
pub(crate) struct AddressUse {
    peer: Arc<Peer>,
    address: String,
}

impl AddressUse {
    /// Passes the address of a member to the node. Returns None if the address is wrong.
    pub(crate) fn new(peer: &Arc<Peer>, address: &str) -> Option<Self> {
        let mut state = peer.addresses.0.lock().unwrap();
        if let Some((_, users)) = state.used.iter_mut().find(|(known, _)| known == address) {
            *users += 1;
            // The program can have removed the peer. openraft 0.9 makes a client for each read, though, and setting
            // an address also ends the pause between two dials.
            let is_harmless = state.used.len() == 1 && !cfg!(feature = "v0_9");
            if is_harmless || state.last_set.is_none_or(|time| time.elapsed() >= SETTLED) {
                let _ = state.set(peer);
            }
        } else {
            state.used.push((address.into(), 1));
            if let Err(error) = state.set(peer) {
                state.used.pop();
                warn(&format!("node {}: {error}", peer.id));
                return None;
            }
        }
        Some(AddressUse { peer: peer.clone(), address: address.into() })
    }
}

impl Drop for AddressUse {
    fn drop(&mut self) {
        let mut state = self.peer.addresses.0.lock().unwrap();
        let before = state.used.len();
        state.used.retain_mut(|(address, users)| {
            *users -= usize::from(*address == self.address);
            *users > 0
        });
        if (1..before).contains(&state.used.len()) {
            // The addresses were accepted before, so an error means that the node has stopped.
            let _ = state.set(&self.peer);
        }
    }
}

//! Dials a peer at all addresses that the groups have for it, because a move changes them one by one.

use crate::logging::warn;
use hawser::Node;
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// How long an unchanged list of several addresses is not set again. Setting it makes the node begin with the
/// first address, so the others would never be tried.
const SETTLED: Duration = Duration::from_secs(30);

/// The beginning of an address that the program dials.
const APP: &str = "app://";

/// A node of openraft, which can have an address.
pub trait Address {
    /// Returns `host:port`, or several with commas. With None, call [`hawser::Node::set_peer`] yourself.
    fn address(&self) -> Option<&str> {
        None
    }
}

impl Address for () {}
impl Address for openraft::EmptyNode {}
impl Address for openraft::BasicNode {
    fn address(&self) -> Option<&str> {
        Some(&self.addr)
    }
}
#[cfg(not(feature = "v0_9"))]
impl Address for openraft::NodeInfo {
    fn address(&self) -> Option<&str> {
        Some(&self.raft_addr)
    }
}

/// The addresses of one peer.
pub(crate) struct Addresses {
    node: Node,
    peer: u64,
    /// True if the program dials all addresses, which thus stay as they are in the membership.
    has_dialer: bool,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Each address and the number of its users, the oldest first.
    used: Vec<(String, usize)>,
    last_set: Option<Instant>,
}

impl Addresses {
    pub(crate) fn new(node: Node, peer: u64, has_dialer: bool) -> Self {
        Addresses { node, peer, has_dialer, state: Mutex::default() }
    }

    /// Adds a user of an address, and passes the address to the node. Returns false if the address is wrong.
    pub(crate) fn add(&self, address: &str) -> bool {
        let mut state = self.state.lock().unwrap();
        if let Some((_, users)) = state.used.iter_mut().find(|(known, _)| known == address) {
            *users += 1;
            // The program can have removed the peer. openraft 0.9 makes a client for each read, though, and setting
            // an address also ends the pause between two dials.
            let is_harmless = state.used.len() == 1 && !cfg!(feature = "v0_9");
            if is_harmless || state.last_set.is_none_or(|time| time.elapsed() >= SETTLED) {
                let _ = self.set(&mut state);
            }
        } else {
            state.used.push((address.into(), 1));
            if let Err(error) = self.set(&mut state) {
                state.used.pop();
                warn(&format!("node {}: {error}", self.peer));
                return false;
            }
        }
        true
    }

    /// Removes a user of an address. After the last one, the peer loses the program's endpoints.
    ///
    /// It stays an idle peer, because a node refuses all connections of a removed one. A server that has missed
    /// the return of that id would then never hear it as a candidate or as its leader.
    pub(crate) fn remove(&self, address: &str) {
        let mut state = self.state.lock().unwrap();
        let before = state.used.len();
        state.used.retain_mut(|(known, users)| {
            *users -= usize::from(known == address);
            *users > 0
        });
        if state.used.is_empty() {
            self.node.__release_member(self.peer);
        } else if state.used.len() < before {
            // The addresses were accepted before, so an error means that the node has stopped.
            let _ = self.set(&mut state);
        }
    }

    fn set(&self, state: &mut State) -> Result<(), hawser::Error> {
        let dialed = |address: &str| match address.trim() {
            own if self.has_dialer && !own.is_empty() && !own.starts_with(APP) => format!("{APP}{own}"),
            _ => address.into(),
        };
        let list = Vec::from_iter(state.used.iter().flat_map(|(address, _)| address.split(',')).map(dialed));
        state.last_set = Some(Instant::now());
        self.node.__set_member(self.peer, &list.join(","))
    }
}

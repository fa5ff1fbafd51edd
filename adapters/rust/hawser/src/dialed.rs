//! The addresses and connections that the program dials, for a node that checks the admission of its peers.

use std::collections::HashMap;
use std::os::fd::{AsRawFd, OwnedFd};
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// How long a peer that must dial the link is not dialed.
const PAUSE: Duration = Duration::from_secs(3);

#[derive(Default)]
struct Peer {
    /// Without `app://`.
    addresses: Vec<String>,
    /// Duplicates of the sockets that the library has.
    sockets: Vec<OwnedFd>,
    paused_at: Option<Instant>,
    /// True if the peer has ever had an address for the program, whose dial can still be open.
    may_be_dialed: bool,
}

#[derive(Default)]
pub(crate) struct Dialed(Mutex<HashMap<u64, Peer>>);

impl Dialed {
    /// Records that the program may dial a peer. Call it before the library gets these addresses.
    pub(crate) fn announce(&self, peer: u64, list: &str) {
        self.0.lock().unwrap().entry(peer).or_default().may_be_dialed |= list.contains("app://");
    }

    pub(crate) fn may_be_dialed(&self, peer: u64) -> bool {
        self.0.lock().unwrap().get(&peer).is_some_and(|peer| peer.may_be_dialed)
    }

    /// Sets the addresses of a peer, with commas between them.
    pub(crate) fn set_addresses(&self, peer: u64, list: &str) {
        let addresses = list.split(',').filter_map(|address| address.trim().strip_prefix("app://"));
        self.0.lock().unwrap().entry(peer).or_default().addresses = addresses.map(String::from).collect();
    }

    pub(crate) fn remove(&self, peer: u64) {
        if let Some(peer) = self.0.lock().unwrap().get_mut(&peer) {
            *peer = Peer { may_be_dialed: peer.may_be_dialed, ..Peer::default() };
        }
    }

    pub(crate) fn addresses_of(&self, peer: u64) -> Vec<String> {
        self.0.lock().unwrap().get(&peer).map(|peer| peer.addresses.clone()).unwrap_or_default()
    }

    pub(crate) fn add_socket(&self, address: &String, socket: &OwnedFd) {
        self.release_ended();
        for peer in self.0.lock().unwrap().values_mut().filter(|peer| peer.addresses.contains(address)) {
            peer.sockets.extend(socket.try_clone());
        }
    }

    pub(crate) fn release_ended(&self) {
        self.0.lock().unwrap().values_mut().for_each(|peer| peer.sockets.retain(is_open));
    }

    /// Ends the dialed connections to a peer, and gives that peer time to dial. After `remove_peer` instead, the
    /// peer would wait for its longest delay.
    pub(crate) fn let_dial(&self, peer: u64) {
        if let Some(peer) = self.0.lock().unwrap().get_mut(&peer) {
            peer.paused_at = Some(Instant::now());
            for socket in peer.sockets.drain(..) {
                // SAFETY: the descriptor is open.
                unsafe { libc::shutdown(socket.as_raw_fd(), libc::SHUT_RDWR) };
            }
        }
    }

    pub(crate) fn resume(&self, peer: u64) {
        self.0.lock().unwrap().entry(peer).and_modify(|peer| peer.paused_at = None);
    }

    pub(crate) fn is_paused(&self, address: &String) -> bool {
        let is_paused = |peer: &Peer| peer.paused_at.is_some_and(|time| time.elapsed() < PAUSE);
        self.0.lock().unwrap().values().any(|peer| is_paused(peer) && peer.addresses.contains(address))
    }
}

fn is_open(socket: &OwnedFd) -> bool {
    let mut watched = libc::pollfd { fd: socket.as_raw_fd(), events: libc::POLLRDHUP, revents: 0 };
    // SAFETY: the list has one element.
    unsafe { libc::poll(&mut watched, 1, 0) <= 0 }
}

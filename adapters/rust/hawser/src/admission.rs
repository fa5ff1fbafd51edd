//! Serves a peer only after the program has accepted a connection from it.
//!
//! A link carries requests in both directions, but a program checks its callers only when it accepts a connection.
//! So a peer that the program has dialed gets a challenge: a call with a random token, which the peer presents on a
//! connection of its own before it responds. Its calls wait for that response. An admission ends with the link.
//!
//! A peer without a dialer has no endpoint for challenges, and must dial the link itself.

use crate::dialed::Dialed;
use crate::token::Token;
use crate::Options;
use std::collections::{HashMap, HashSet};
use std::sync::{Mutex, MutexGuard};
use tokio::task::AbortHandle;

/// The endpoint for challenges. A node that has it checks its own peers too.
pub(crate) const ENDPOINT: &str = "hawser.admission";

pub(crate) struct Challenge {
    pub(crate) token: Token,
    /// The tag of the call that has the token.
    pub(crate) tag: u64,
    /// False while the peer only responds, as a new member does that has no address to dial yet.
    pub(crate) has_request: bool,
}

pub(crate) enum Standing {
    Accepted,
    /// The peer says that it cannot present a token.
    Unable,
}

/// All keys are node ids.
#[derive(Default)]
pub(crate) struct Peers {
    pub(crate) standings: HashMap<u64, Standing>,
    pub(crate) challenges: HashMap<u64, Challenge>,
    /// The peers that are known to have an address of this node. With the others, a program may dial in only one
    /// direction.
    can_dial: HashSet<u64>,
    /// The tasks that present the tokens of peers.
    pub(crate) presenting: HashMap<u64, AbortHandle>,
}

impl Peers {
    pub(crate) fn admits(&self, peer: u64) -> bool {
        match self.standings.get(&peer) {
            Some(Standing::Accepted) => true,
            Some(Standing::Unable) => !self.can_dial.contains(&peer),
            None => false,
        }
    }
}

/// Knows which peers may make requests. challenge.rs has the methods that make and handle calls.
#[derive(Default)]
pub(crate) struct Admission {
    peers: Mutex<Peers>,
    pub(crate) dialed: Dialed,
}

impl Admission {
    /// Returns None for a node that serves all peers.
    pub(crate) fn of(options: &Options) -> Option<Self> {
        options.get("endpoints")?.split(',').any(|name| name == ENDPOINT).then(Self::default)
    }

    pub(crate) fn peers(&self) -> MutexGuard<'_, Peers> {
        self.peers.lock().unwrap()
    }

    pub(crate) fn set_can_dial(&self, peer: u64, can_dial: bool) {
        if can_dial {
            self.peers().can_dial.insert(peer);
        } else {
            self.peers().can_dial.remove(&peer);
        }
    }

    pub(crate) fn expects_token(&self) -> bool {
        !self.peers().challenges.is_empty()
    }

    /// Admits the peer that has got `token`. Returns false if there is none, or if another id was `proven`.
    pub(crate) fn redeem(&self, token: Token, proven: Option<u64>) -> bool {
        let Peers { challenges, standings, .. } = &mut *self.peers();
        let found = challenges.iter().find(|(_, challenge)| challenge.token == token);
        let found = found.filter(|(peer, _)| proven.is_none_or(|proven| proven == **peer));
        found.map(|(peer, _)| standings.insert(*peer, Standing::Accepted)).is_some()
    }

    /// Ends the admission of a peer whose link has ended.
    pub(crate) fn forget(&self, peer: u64) {
        let mut peers = self.peers();
        peers.standings.remove(&peer);
        peers.challenges.remove(&peer);
        if let Some(task) = peers.presenting.remove(&peer) {
            task.abort();
        }
        self.dialed.release_ended();
    }

    /// Drops the open calls, which would keep a stopped node alive.
    pub(crate) fn close(&self) {
        std::mem::take(&mut *self.peers()).presenting.values().for_each(AbortHandle::abort);
        self.dialed.release_ended();
    }
}

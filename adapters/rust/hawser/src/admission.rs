//! Serves a peer only after the program has accepted a connection from it.
//!
//! A link carries requests in both directions, but a program checks its callers only when it accepts a connection.
//! So a peer that the program has dialed gets a challenge: a call with a random token, which the peer presents on a
//! connection of its own before it responds. Its calls wait for that response. An admission ends with the link.
//!
//! An earlier release knows no challenge, and must dial the link itself.

use crate::call::timeout_ms;
use crate::dialed::Dialed;
use crate::node_core::Core;
use crate::status::Response;
use crate::token::{self, Token};
use crate::{ffi, Lane, Options, Request, Status};
use std::collections::{HashMap, HashSet};
use std::sync::{Mutex, MutexGuard};
use tokio::task::AbortHandle;

/// The endpoint for challenges. A node that has it checks its own peers too.
pub(crate) const ENDPOINT: &str = "hawser.admission";
pub(crate) const NOT_ADMITTED: &str = "the program has accepted no connection from the sender";
/// The response of a peer that cannot dial. Its link stays, because the address may have to arrive on it.
const NO_ADDRESS: &[u8] = b"no address";
/// With this many bytes in the waiting calls of a peer, further ones fail.
const WAITING_BYTES_MAX: usize = 16 << 20;

struct Challenge {
    token: Token,
    /// The tag of the call that has the token.
    tag: u64,
    /// False while the peer only responds, as a new member does that has no address to dial yet.
    has_request: bool,
    waiting: Vec<Request>,
    waiting_bytes: usize,
}

enum Standing {
    Accepted,
    /// The peer says that it cannot present a token.
    Unable,
}

/// All keys are node ids.
#[derive(Default)]
struct Peers {
    standings: HashMap<u64, Standing>,
    challenges: HashMap<u64, Challenge>,
    /// The peers that are known to have an address of this node. With the others, a program may dial in only one
    /// direction.
    can_dial: HashSet<u64>,
    /// The tasks that present the tokens of peers.
    presenting: HashMap<u64, AbortHandle>,
}

impl Peers {
    fn admits(&self, peer: u64) -> bool {
        match self.standings.get(&peer) {
            Some(Standing::Accepted) => true,
            Some(Standing::Unable) => !self.can_dial.contains(&peer),
            None => false,
        }
    }

    /// Like `admits`, but also finds out who has dialed the link.
    fn admits_now(&mut self, core: &Core, peer: u64) -> bool {
        if !self.admits(peer) && has_accepted_link(&core.describe(), peer) {
            self.standings.insert(peer, Standing::Accepted);
        }
        self.admits(peer)
    }

    fn challenge_unless_admitted(&mut self, core: &Core, peer: u64) {
        if !self.challenges.contains_key(&peer) && !self.admits_now(core, peer) {
            self.challenges.extend(send_challenge(core, peer).map(|challenge| (peer, challenge)));
        }
    }

    fn check_request(&mut self, core: &Core, peer: u64) -> bool {
        self.challenge_unless_admitted(core, peer);
        self.challenges.entry(peer).and_modify(|challenge| challenge.has_request = true);
        self.admits(peer)
    }
}

/// Knows which peers may make requests. Only the event loop calls the methods that take the core.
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

    fn peers(&self) -> MutexGuard<'_, Peers> {
        self.peers.lock().unwrap()
    }

    pub(crate) fn set_can_dial(&self, peer: u64, can_dial: bool) {
        if can_dial {
            self.peers().can_dial.insert(peer);
        } else {
            self.peers().can_dial.remove(&peer);
        }
    }

    /// Returns true if a message of a peer may be served, and challenges the peer otherwise.
    pub(crate) fn check(&self, core: &Core, peer: u64) -> bool {
        self.peers().check_request(core, peer)
    }

    /// Checks a peer before its first request, so that no election waits for that.
    pub(crate) fn on_connected(&self, core: &Core, peer: u64) {
        let mut peers = self.peers();
        peers.challenge_unless_admitted(core, peer);
        if peers.admits(peer) {
            self.dialed.resume(peer);
        }
    }

    /// Returns `request` if the handler may have it now.
    pub(crate) fn on_call(&self, core: &Core, request: Request) -> Option<Request> {
        if request.endpoint == ENDPOINT {
            self.on_challenge(core, request);
            return None;
        }
        let mut peers = self.peers();
        let is_admitted = peers.check_request(core, request.from);
        match peers.challenges.get_mut(&request.from) {
            None if is_admitted => return Some(request),
            // Also after the token has arrived, so that the calls stay in order.
            Some(challenge) if challenge.waiting_bytes < WAITING_BYTES_MAX => {
                challenge.waiting_bytes += size_of::<Request>() + request.data.len();
                challenge.waiting.push(request);
            }
            _ => refuse(request),
        }
        None
    }

    /// Ends the challenge with this tag, if there is one. Returns the calls that the handler may have now.
    pub(crate) fn on_response(&self, core: &Core, tag: u64, response: &Response) -> Vec<Request> {
        let mut peers = self.peers();
        let peer = peers.challenges.iter().find(|(_, challenge)| challenge.tag == tag).map(|(peer, _)| *peer);
        let Some((peer, challenge)) = peer.and_then(|peer| peers.challenges.remove_entry(&peer)) else {
            return Vec::new();
        };
        let lacks_endpoint = response.as_ref().is_err_and(|error| error.status == Status::UnknownEndpoint);
        let lacks_address = response.as_ref().is_ok_and(|data| data == NO_ADDRESS);
        let is_unable = challenge.has_request && (lacks_endpoint || lacks_address);
        if is_unable {
            peers.standings.entry(peer).or_insert(Standing::Unable);
        }
        if peers.admits_now(core, peer) {
            return challenge.waiting;
        }
        challenge.waiting.into_iter().for_each(refuse);
        if is_unable && lacks_endpoint {
            self.dialed.let_dial(peer);
        }
        Vec::new()
    }

    fn on_challenge(&self, core: &Core, request: Request) {
        let (peer, addresses) = (request.from, self.dialed.addresses_of(request.from));
        let Ok(token) = Token::try_from(&request.data[..]) else {
            return request.fail(Status::RequestError, "the request is no token");
        };
        let Some(dialer) = core.dialer.clone().filter(|_| !addresses.is_empty()) else {
            return request.respond(NO_ADDRESS);
        };
        let task = core.runtime.spawn(async move {
            token::present(token, dialer, addresses).await;
            request.respond(&[]);
        });
        if let Some(earlier) = self.peers().presenting.insert(peer, task.abort_handle()) {
            earlier.abort();
        }
    }

    pub(crate) fn expects_token(&self) -> bool {
        !self.peers().challenges.is_empty()
    }

    /// Admits the peer that has got `token`. Returns false if there is none.
    pub(crate) fn redeem(&self, token: Token) -> bool {
        let Peers { challenges, standings, .. } = &mut *self.peers();
        let found = challenges.iter().find(|(_, challenge)| challenge.token == token);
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

fn refuse(request: Request) {
    request.fail(Status::PermissionDenied, NOT_ADMITTED);
}

fn send_challenge(core: &Core, node: u64) -> Option<Challenge> {
    let (token, tag) = (token::random()?, core.state.lock().unwrap().new_tag());
    let header = ffi::CallHeader {
        record: ffi::Record { kind: ffi::CALL, node, ..Default::default() },
        tag,
        timeout_ms: timeout_ms(token::TIME_LIMIT),
        lane: Lane::Urgent as u32,
        ..Default::default()
    };
    core.send_call(header, ENDPOINT, &token).ok()?;
    Some(Challenge { token, tag, has_request: false, waiting: Vec::new(), waiting_bytes: 0 })
}

/// Returns true if `status` has a gRPC link to `peer` that the program has not dialed.
///
/// The JSON has no spaces, and its fields are in the order of admin/stream.proto. No text of a peer can imitate a
/// field, because its quotes are escaped.
fn has_accepted_link(status: &str, peer: u64) -> bool {
    let id = format!("{peer}\"");
    let streams = status.split(r#"{"node":""#).filter(|stream| stream.starts_with(&id));
    streams
        .flat_map(|stream| stream.split(r#"{"kind":"LINK_GRPC""#).skip(1))
        .filter_map(|link| link.split(['{', '}']).next()?.split_once(r#""remote_address":""#))
        .any(|(_, address)| !address.starts_with("app://"))
}

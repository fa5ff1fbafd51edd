//! Sends and answers the challenges of admission.rs, and holds back the calls of a challenged peer.
//!
//! Only the event loop calls these functions.

use crate::admission::{Admission, Challenge, Peers, Standing, ENDPOINT};
use crate::node_core::Core;
use crate::status::Response;
use crate::token::{self, Token};
use crate::{ffi, Lane, Request, Status};
use std::collections::HashMap;

pub(crate) const NOT_ADMITTED: &str = "the program has accepted no connection from the sender";
/// The response of a peer that cannot dial. Its link stays, because the address may have to arrive on it.
const NO_ADDRESS: &[u8] = b"no address";
/// With this many bytes in the waiting calls of a peer, further ones fail.
const WAITING_BYTES_MAX: usize = 16 << 20;

/// The calls that wait for the response to a challenge, by its tag. The event loop owns them.
#[derive(Default)]
pub(crate) struct WaitingCalls(HashMap<u64, Queue>);

#[derive(Default)]
struct Queue {
    requests: Vec<Request>,
    bytes: usize,
}

impl WaitingCalls {
    fn add(&mut self, tag: u64, request: Request) {
        let queue = self.0.entry(tag).or_default();
        if queue.bytes >= WAITING_BYTES_MAX {
            return refuse(request);
        }
        queue.bytes += size_of::<Request>() + request.data.len();
        queue.requests.push(request);
    }

    fn take(&mut self, tag: u64) -> Vec<Request> {
        self.0.remove(&tag).unwrap_or_default().requests
    }
}

impl Peers {
    fn challenge_unless_admitted(&mut self, core: &Core, peer: u64) {
        if !self.challenges.contains_key(&peer) && !self.admits(peer) {
            self.challenges.extend(send_challenge(core, peer).map(|challenge| (peer, challenge)));
        }
    }

    fn check_request(&mut self, core: &Core, peer: u64) -> bool {
        self.challenge_unless_admitted(core, peer);
        self.challenges.entry(peer).and_modify(|challenge| challenge.has_request = true);
        self.admits(peer)
    }
}

impl Admission {
    /// Returns true if a message of a peer may be served, and challenges the peer otherwise.
    pub(crate) fn check(&self, core: &Core, peer: u64) -> bool {
        self.peers().check_request(core, peer)
    }

    /// Checks a peer before its first request, so that no election waits for that.
    pub(crate) fn on_connected(&self, core: &Core, peer: u64, has_peer_dialed: bool) {
        let mut peers = self.peers();
        // A link that the library has dialed itself has passed the checks of the node's options.
        if has_peer_dialed || !self.dialed.may_be_dialed(peer) {
            peers.standings.insert(peer, Standing::Accepted);
        }
        peers.challenge_unless_admitted(core, peer);
        if peers.admits(peer) {
            self.dialed.resume(peer);
        }
    }

    /// Returns `request` if the handler may have it now.
    pub(crate) fn on_call(
        &self,
        core: &Core,
        waiting: &mut WaitingCalls,
        request: Request,
    ) -> Option<Request> {
        if request.endpoint == ENDPOINT {
            self.on_challenge(core, request);
            return None;
        }
        let mut peers = self.peers();
        let is_admitted = peers.check_request(core, request.from);
        match peers.challenges.get(&request.from) {
            None if is_admitted => return Some(request),
            // Also after the token has arrived, so that the calls stay in order.
            Some(challenge) => waiting.add(challenge.tag, request),
            None => refuse(request),
        }
        None
    }

    /// Ends the challenge with this tag, if there is one. Returns the calls that the handler may have now.
    pub(crate) fn on_response(
        &self,
        waiting: &mut WaitingCalls,
        tag: u64,
        response: &Response,
    ) -> Vec<Request> {
        let requests = waiting.take(tag);
        let mut peers = self.peers();
        let peer = peers.challenges.iter().find(|(_, challenge)| challenge.tag == tag).map(|(peer, _)| *peer);
        let Some((peer, challenge)) = peer.and_then(|peer| peers.challenges.remove_entry(&peer)) else {
            // The link of these calls has ended.
            requests.into_iter().for_each(refuse);
            return Vec::new();
        };
        let lacks_endpoint = response.as_ref().is_err_and(|error| error.status == Status::UnknownEndpoint);
        let lacks_address = response.as_ref().is_ok_and(|data| data == NO_ADDRESS);
        let is_unable = challenge.has_request && (lacks_endpoint || lacks_address);
        if is_unable {
            peers.standings.entry(peer).or_insert(Standing::Unable);
        }
        if peers.admits(peer) {
            return requests;
        }
        requests.into_iter().for_each(refuse);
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
}

fn refuse(request: Request) {
    request.fail(Status::PermissionDenied, NOT_ADMITTED);
}

fn send_challenge(core: &Core, node: u64) -> Option<Challenge> {
    let (token, tag) = (token::random()?, core.state.lock().unwrap().new_tag());
    let header = ffi::CallHeader {
        record: ffi::Record { kind: ffi::CALL, node, ..Default::default() },
        tag,
        timeout_ms: token::TIME_LIMIT.as_millis().try_into().ok()?,
        lane: Lane::Urgent as u32,
        ..Default::default()
    };
    core.send_call(header, ENDPOINT, &token).ok()?;
    Some(Challenge { token, tag, has_request: false })
}

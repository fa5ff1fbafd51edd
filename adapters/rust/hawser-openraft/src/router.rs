//! Passes what a node receives to the Raft of its group, to a stream of appends, or to the program.

use crate::endpoint::{Endpoint, HELLO};
use crate::inbox::Inboxes;
use crate::message::{Origin, Outcome, MSG_APP, MSG_APP_RESP};
use crate::server::Serve;
use hawser::{Entries, Handler, Message, Reason, Request, Status};
use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock};

/// What the networks of a node share with its handler.
pub(crate) struct Shared {
    /// The Raft of each group.
    pub(crate) servers: Mutex<HashMap<u64, Arc<dyn Serve>>>,
    pub(crate) inboxes: Inboxes,
    /// Set as soon as the node exists.
    pub(crate) sender: OnceLock<hawser::Sender>,
    pub(crate) snapshot_directory: PathBuf,
}

/// The handler of a node.
pub(crate) struct Router<H> {
    shared: Arc<Shared>,
    program: H,
    /// The last stream that this node has received from each connected node, by node and group.
    received: Mutex<HashMap<(u64, u64), Origin>>,
}

impl<H> Router<H> {
    pub(crate) fn new(shared: Arc<Shared>, program: H) -> Self {
        Router { shared, program, received: Mutex::default() }
    }

    fn server(&self, group: u64) -> Result<Arc<dyn Serve>, String> {
        let server = self.shared.servers.lock().unwrap().get(&group).cloned();
        server.ok_or_else(|| format!("the node serves no Raft of group {group}"))
    }

    fn end_stream(&self, origin: Origin, outcome: Outcome) {
        if let Some(sender) = self.shared.sender.get() {
            let _ = origin.respond(sender, &outcome);
        }
    }

    fn on_append(&self, origin: Origin, message: &Message, entries: Entries) {
        self.received.lock().unwrap().insert((origin.node, origin.group), origin);
        match self.server(origin.group) {
            Ok(server) => server.message(origin, message, entries),
            Err(text) => self.end_stream(origin, Outcome::Failed(text)),
        }
    }
}

impl<H: Handler> Handler for Router<H> {
    fn borrowed_message(&self, from: u64, group: u64, message: Message, entries: Entries) {
        match message.kind {
            MSG_APP => {
                let origin = Origin { node: from, group, stream: message.to, term: message.term };
                self.on_append(origin, &message, entries);
            }
            MSG_APP_RESP => self.shared.inboxes.deliver(from, message.from, Outcome::read(message)),
            _ => self.program.borrowed_message(from, group, message, entries),
        }
    }

    fn call(&self, mut request: Request) {
        if request.endpoint == HELLO {
            return match self.shared.sender.get() {
                Some(_) => request.respond(&[]),
                None => request.fail(Status::ServerError, "the node is starting"),
            };
        }
        let Some(endpoint) = Endpoint::named(&request.endpoint) else {
            return self.program.call(request);
        };
        match endpoint.take_group(&mut request).map(|group| self.server(group)) {
            Some(Ok(server)) => server.call(endpoint, request),
            Some(Err(text)) => request.fail(Status::ServerError, &text),
            None => request.fail(Status::RequestError, "the request has no group"),
        }
    }

    fn unreachable(&self, node: u64, group: u64) {
        // The streams of the other groups can have lost responses, which only the other node is told.
        self.shared.inboxes.lose(|each| each == node);
        // If another link has taken over, the leader does not know that responses to it were lost.
        let received = self.received.lock().unwrap().remove(&(node, group));
        if let Some(origin) = received {
            self.end_stream(origin, Outcome::Lost);
        }
        self.program.unreachable(node, group);
    }

    fn disconnected(&self, node: u64, reason: Reason, text: &str) {
        self.shared.inboxes.lose(|each| each == node);
        self.received.lock().unwrap().retain(|(each, _), _| *each != node);
        self.program.disconnected(node, reason, text);
    }

    fn snapshot(&self, from: u64, group: u64, message: Message, path: PathBuf) {
        self.program.snapshot(from, group, message, path);
    }

    fn writable(&self, node: u64) {
        self.program.writable(node);
    }

    fn connected(&self, node: u64, connected: bool, text: &str) {
        self.program.connected(node, connected, text);
    }

    fn refused_because(&self, node: u64, reason: Reason, text: &str) {
        self.program.refused_because(node, reason, text);
    }

    fn log(&self, level: u8, text: &str) {
        self.program.log(level, text);
    }
}

impl<H> Drop for Router<H> {
    // The node has stopped, so no response can come.
    fn drop(&mut self) {
        self.shared.inboxes.lose(|_| true);
    }
}

//! Passes what a node receives to the Raft of its group, to a stream of appends, or to the program.

use crate::endpoint::{Endpoint, HELLO};
use crate::inbox::Inboxes;
use crate::limits::QueueLimits;
use crate::message::{Origin, Outcome, MSG_APP, MSG_APP_RESP};
use crate::server::Serve;
use hawser::{EntryViews, Evidence, Handler, LeaderLoss, LossReason, MessageView, Reason, Request, Status};
use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock};

/// What the networks of a node share with its handler.
pub(crate) struct Shared {
    /// The Raft of each group.
    pub(crate) servers: Mutex<HashMap<u64, Arc<dyn Serve>>>,
    pub(crate) inboxes: Inboxes,
    pub(crate) queue: QueueLimits,
    /// Set as soon as the node exists.
    pub(crate) sender: OnceLock<hawser::Sender>,
    pub(crate) snapshot_directory: PathBuf,
    /// The endpoints that a former member may call.
    pub(crate) joining_endpoints: Vec<String>,
}

impl Shared {
    pub(crate) fn server(&self, group: u64) -> Result<Arc<dyn Serve>, String> {
        let server = self.servers.lock().unwrap().get(&group).cloned();
        server.ok_or_else(|| format!("the node serves no Raft of group {group}"))
    }

    /// Returns the Raft of each group.
    pub(crate) fn all_servers(&self) -> HashMap<u64, Arc<dyn Serve>> {
        self.servers.lock().unwrap().clone()
    }

    /// Returns true if a former member calls an endpoint that is only for peers.
    fn forbids(&self, request: &Request) -> bool {
        self.sender.get().is_some_and(|sender| sender.__is_former_member(request.from))
            && !self.joining_endpoints.contains(&request.endpoint)
    }

    /// Returns true if Hawser has accepted the response.
    fn respond(&self, origin: Origin, outcome: &Outcome) -> bool {
        self.sender.get().is_some_and(|sender| origin.respond(sender, outcome).is_ok())
    }
}

/// With this many known streams, a refused notice to a group without a Raft is not repeated.
const STREAMS_MAX: usize = 1 << 17;

/// The last stream of appends that a group has received from a node.
struct Received {
    origin: Origin,
    /// True if the leader may wait for a response that does not come, and has not been notified.
    is_broken: bool,
}

/// The handler of a node.
pub(crate) struct Router<H> {
    shared: Arc<Shared>,
    program: H,
    /// By node and group.
    received: Mutex<HashMap<(u64, u64), Received>>,
}

impl<H> Router<H> {
    pub(crate) fn new(shared: Arc<Shared>, program: H) -> Self {
        Router { shared, program, received: Mutex::default() }
    }

    fn on_append(&self, origin: Origin, message: &MessageView, entries: EntryViews) {
        let admitted = self.shared.sender.get().map_or(Ok(()), |sender| sender.__admit(origin.node));
        let server = match admitted.map_err(String::from).and_then(|()| self.shared.server(origin.group)) {
            Ok(server) => server,
            // The other node chooses the group, so only a limited number is remembered.
            Err(text) if self.received.lock().unwrap().len() >= STREAMS_MAX => {
                self.shared.respond(origin, &Outcome::Failed(text));
                return;
            }
            Err(text) => return self.fail_stream(origin, text),
        };
        let mut received = self.received.lock().unwrap();
        received.entry((origin.node, origin.group)).or_insert(Received { origin, is_broken: false }).origin =
            origin;
        drop(received);
        if let Err(text) = server.message(origin, message, entries) {
            self.fail_stream(origin, text);
        }
    }

    fn fail_stream(&self, origin: Origin, text: String) {
        if !self.shared.respond(origin, &Outcome::Failed(text)) {
            self.mark_broken(origin);
        }
    }

    fn mark_broken(&self, origin: Origin) {
        let received = Received { origin, is_broken: true };
        self.received.lock().unwrap().insert((origin.node, origin.group), received);
    }

    /// Marks all streams from a node as broken.
    fn lose_responses(&self, node: u64) {
        let mut received = self.received.lock().unwrap();
        received.values_mut().filter(|each| each.origin.node == node).for_each(|each| each.is_broken = true);
    }

    /// Notifies a node of its broken streams. Those whose notice is refused stay broken.
    fn notify_broken(&self, node: u64) {
        let mut broken = Vec::new();
        for each in self.received.lock().unwrap().values_mut().filter(|each| each.origin.node == node) {
            broken.extend(std::mem::take(&mut each.is_broken).then_some(each.origin));
        }
        for origin in broken {
            if !self.shared.respond(origin, &Outcome::Lost) {
                self.mark_broken(origin);
            }
        }
    }
}

impl<H: Handler> Handler for Router<H> {
    fn message_view(&self, from: u64, group: u64, message: MessageView, entries: EntryViews) {
        match message.kind {
            MSG_APP => {
                let origin = Origin { node: from, group, stream: message.to, term: message.term };
                self.on_append(origin, &message, entries);
            }
            MSG_APP_RESP => self.shared.inboxes.deliver(from, message.from, Outcome::read(&message)),
            _ => self.program.message_view(from, group, message, entries),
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
            if self.shared.forbids(&request) {
                return request.fail(Status::PermissionDenied, "only peers may call this endpoint");
            }
            return self.program.call(request);
        };
        match endpoint.take_group(&mut request).map(|group| self.shared.server(group)) {
            Some(Ok(server)) => server.call(endpoint, request),
            Some(Err(text)) => request.fail(Status::ServerError, &text),
            None => request.fail(Status::RequestError, "the request has no group"),
        }
    }

    fn unreachable(&self, node: u64, group: u64) {
        // The streams of the other groups can have lost responses, which only the other node is told.
        self.shared.inboxes.lose(node);
        // If another link has taken over, the leader does not know that responses to it were lost.
        let origin = self.received.lock().unwrap().get(&(node, group)).map(|last| last.origin);
        if let Some(origin) = origin.filter(|origin| !self.shared.respond(*origin, &Outcome::Lost)) {
            self.mark_broken(origin);
        }
        self.program.unreachable(node, group);
    }

    fn lost(&self, node: u64, group: u64, messages: u64, reason: LossReason) {
        self.program.lost(node, group, messages, reason);
    }

    fn disconnected(&self, node: u64, reason: Reason, text: &str) {
        self.shared.inboxes.lose(node);
        // The leader can replace its connection without having seen that the last one has ended.
        self.lose_responses(node);
        self.program.disconnected(node, reason, text);
    }

    fn snapshot_view(&self, from: u64, group: u64, message: MessageView, entries: EntryViews, path: PathBuf) {
        self.program.snapshot_view(from, group, message, entries, path);
    }

    fn writable(&self, node: u64) {
        self.notify_broken(node);
        self.program.writable(node);
    }

    fn connected(&self, node: u64, connected: bool, text: &str) {
        self.notify_broken(node);
        self.program.connected(node, connected, text);
    }

    fn refused_because(&self, node: u64, reason: Reason, text: &str) {
        self.program.refused_because(node, reason, text);
    }

    fn evidence(&self, node: u64, evidence: Evidence, incarnation: u64) {
        self.program.evidence(node, evidence, incarnation);
    }

    fn unwatched(&self, node: u64, incarnation: u64) {
        self.program.unwatched(node, incarnation);
    }

    fn leader_lost(&self, loss: LeaderLoss) {
        match self.shared.server(loss.group) {
            Ok(server) => server.raft().leader_lost(loss),
            Err(_) => self.program.leader_lost(loss),
        }
    }

    fn campaign(&self, group: u64, term: u64) {
        match self.shared.server(group) {
            Ok(server) => server.raft().campaign(term),
            Err(_) => self.program.campaign(group, term),
        }
    }

    fn log(&self, level: u8, text: &str) {
        self.program.log(level, text);
    }
}

impl<H> Drop for Router<H> {
    // The node has stopped, so no response can come.
    fn drop(&mut self) {
        self.shared.inboxes.lose_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::logging::DefaultHandler;
    use hawser::{Node, Options};
    use std::time::Duration;
    use tokio::sync::mpsc::{unbounded_channel, UnboundedSender};

    struct Leader(UnboundedSender<(u64, Outcome)>);

    impl Handler for Leader {
        fn message_view(&self, _from: u64, _group: u64, message: MessageView, _entries: EntryViews) {
            self.0.send((message.from, Outcome::read(&message))).unwrap();
        }
    }

    #[tokio::test]
    async fn notice_of_lost_responses_is_repeated_if_it_is_refused_or_lost() {
        let (sender, mut notices) = unbounded_channel();
        let leader = Node::new(&Options::new(1, "test"), Leader(sender)).unwrap();
        let follower = Node::new(&Options::new(2, "test"), DefaultHandler).unwrap();
        let shared = Shared {
            servers: Mutex::default(),
            inboxes: Inboxes::new(),
            queue: QueueLimits { messages: usize::MAX, bytes: usize::MAX },
            sender: follower.sender().into(),
            snapshot_directory: PathBuf::new(),
            joining_endpoints: Vec::new(),
        };
        let router = Router::new(shared.into(), DefaultHandler);
        let origin = Origin { node: 1, group: 0, stream: 7, term: 1 };
        router.received.lock().unwrap().insert((1, 0), Received { origin, is_broken: false });
        router.unreachable(1, 0); // The leader is no peer yet.
        let patience = Duration::from_secs(30);
        follower.set_peer(1, &leader.address()).unwrap();
        follower.call(1, "none", b"", hawser::Lane::Normal, patience).await.unwrap_err();
        router.connected(1, true, "");
        router.unreachable(1, 0);
        for _ in 0..2 {
            assert_eq!(tokio::time::timeout(patience, notices.recv()).await, Ok(Some((7, Outcome::Lost))));
        }
    }
}

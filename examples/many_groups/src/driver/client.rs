//! Sends many requests at a time, finds the leaders, and repeats each request until it succeeds.

use super::connection::{Arrival, Connection};
use crate::protocol::{Request, Response};
use crate::Result;
use fxhash::FxHashMap;
use std::net::SocketAddr;
use std::sync::mpsc::{channel, Receiver};
use std::time::{Duration, Instant};

/// The most requests that are open at a time.
const WINDOW: usize = 1000;
/// How often the client looks for requests to repeat.
const RETRY_INTERVAL: Duration = Duration::from_millis(10);
/// A request without a response is repeated after this time.
const TIMEOUT: Duration = Duration::from_secs(1);
/// The client gives up if no request has succeeded for this time.
pub const PATIENCE: Duration = Duration::from_secs(120);

#[derive(Clone, Copy, Debug)]
pub struct Call {
    /// None stands for the leader of the group.
    pub node: Option<u64>,
    pub group: u64,
    pub request: Request,
}

/// A call that has not succeeded yet.
struct Open {
    call: Call,
    /// The node that has got the request last.
    node: u64,
    /// When the request was sent, or None if it must be repeated.
    sent_at: Option<Instant>,
}

pub struct Client {
    /// The connections, beginning with node 1.
    connections: Vec<Connection>,
    arrivals: Receiver<Arrival>,
    /// The node that is asked first, by group.
    leaders: FxHashMap<u64, u64>,
    open: FxHashMap<u64, Open>,
    next_id: u64,
    /// A node that is not asked even if it may lead.
    pub avoided: Option<u64>,
}

impl Client {
    pub fn new(nodes: &[SocketAddr]) -> Self {
        let (sender, arrivals) = channel();
        let connections = (1..).zip(nodes).map(|(id, &at)| Connection::new(id, at, sender.clone())).collect();
        Client {
            connections,
            arrivals,
            leaders: Default::default(),
            open: Default::default(),
            next_id: 0,
            avoided: None,
        }
    }

    /// Makes all calls, and returns their results in the same order: None if the group was deleted.
    pub fn call_all(&mut self, calls: impl IntoIterator<Item = Call>) -> Result<Vec<Option<u64>>> {
        let mut calls = calls.into_iter().fuse();
        let first_id = self.next_id;
        let mut results = Vec::new();
        let (mut progress_at, mut retried_at) = (Instant::now(), Instant::now());
        loop {
            let now = Instant::now();
            for call in calls.by_ref().take(WINDOW - self.open.len()) {
                self.send(self.next_id, call, now);
                self.next_id += 1;
                results.push(None);
            }
            let Some(waiting) = self.open.values().next() else { return Ok(results) };
            if now - progress_at > PATIENCE {
                return Err(format!("{:?} has not succeeded within {PATIENCE:?}", waiting.call).into());
            }
            if now - retried_at >= RETRY_INTERVAL {
                self.retry(now);
                retried_at = now;
            }
            self.connections.iter_mut().for_each(Connection::flush);
            for (id, result) in self.receive()? {
                results[(id - first_id) as usize] = result;
                progress_at = now;
            }
        }
    }

    fn connection(&mut self, node: u64) -> &mut Connection {
        &mut self.connections[node as usize - 1]
    }

    fn node_after(&self, node: u64) -> u64 {
        node % self.connections.len() as u64 + 1
    }

    fn send(&mut self, id: u64, call: Call, now: Instant) {
        let node = call.node.unwrap_or_else(|| self.likely_leader(call.group));
        self.connection(node).send(call.request.to_frame(id, call.group));
        self.open.insert(id, Open { call, node, sent_at: Some(now) });
    }

    fn likely_leader(&mut self, group: u64) -> u64 {
        let mut node = self.leaders.get(&group).copied().unwrap_or(1);
        for _ in 0..self.connections.len() {
            if self.avoided != Some(node) && !self.connection(node).has_failed_recently() {
                break;
            }
            node = self.node_after(node);
        }
        node
    }

    /// Repeats the requests that have failed or have no response in time.
    fn retry(&mut self, now: Instant) {
        let is_due = |open: &Open| open.sent_at.is_none_or(|sent_at| now - sent_at > TIMEOUT);
        let due = Vec::from_iter(self.open.iter().filter(|(_, open)| is_due(open)).map(|(&id, _)| id));
        for id in due {
            let Open { call, node, sent_at } = self.open[&id];
            if sent_at.is_some() {
                self.connection(node).fail();
            }
            self.send(id, call, now);
        }
    }

    /// Waits for responses, and returns the ids and the results of the calls that have ended.
    fn receive(&mut self) -> Result<Vec<(u64, Option<u64>)>> {
        let first = self.arrivals.recv_timeout(RETRY_INTERVAL);
        let mut ended = Vec::new();
        for arrival in Vec::from_iter(first.into_iter().chain(self.arrivals.try_iter())) {
            match arrival {
                Arrival::Responses(frames) => {
                    for (id, response) in frames.into_iter().map(Response::from_frame) {
                        ended.extend(self.on_response(id, response)?.map(|result| (id, result)));
                    }
                }
                Arrival::Closed { node } => self.on_closed(node),
            }
        }
        Ok(ended)
    }

    /// Returns the result if the response ends its call.
    fn on_response(&mut self, id: u64, response: Response) -> Result<Option<Option<u64>>> {
        let Some(Open { call, node, .. }) = self.open.remove(&id) else { return Ok(None) };
        match response {
            Response::Done(value) => {
                if call.node.is_none() || matches!(call.request, Request::Lead) {
                    self.leaders.insert(call.group, node);
                }
                Ok(Some(Some(value)))
            }
            Response::Deleted => Ok(Some(None)),
            Response::Invalid => Err(format!("node {node} has refused {call:?}").into()),
            Response::Retry { leader } => {
                let is_known = (1..=self.connections.len() as u64).contains(&leader);
                self.leaders.insert(call.group, if is_known { leader } else { self.node_after(node) });
                self.open.insert(id, Open { call, node, sent_at: None });
                Ok(None)
            }
        }
    }

    fn on_closed(&mut self, node: u64) {
        self.connection(node).close();
        self.connection(node).fail();
        for open in self.open.values_mut().filter(|open| open.node == node) {
            open.sent_at = None;
        }
    }
}

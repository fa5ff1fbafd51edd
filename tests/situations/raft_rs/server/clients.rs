//! Connects the node with the requests of the driver, in the place of the example's TCP clients.

use super::{Event, Inbox};
use crate::protocol::Response;
use crate::state::SUBMIT;
use fxhash::FxHashMap;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::Sender;
use std::sync::{Arc, Mutex};

const GROUP: u64 = 1;

/// Identifies a request that waits for its response.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Ticket(u64);

#[derive(Default)]
pub struct Clients {
    waiting: Arc<Mutex<FxHashMap<Ticket, Sender<Response>>>>,
    unsent: Vec<(Ticket, Response)>,
}

impl Clients {
    pub fn listen(_address: SocketAddr, inbox: Inbox) -> io::Result<Self> {
        let clients = Clients::default();
        let (waiting, next_ticket) = (clients.waiting.clone(), AtomicU64::new(0));
        let submit = move |request, client| {
            let ticket = Ticket(next_ticket.fetch_add(1, Relaxed));
            waiting.lock().unwrap().insert(ticket, client);
            // If the node has stopped, the process is about to end.
            let _ = inbox.send(vec![Event::Request { ticket, group: GROUP, request }]);
        };
        SUBMIT.set(Box::new(submit)).map_err(|_| io::Error::other("the process has a node already"))?;
        Ok(clients)
    }

    /// Queues a response until the next flush.
    pub fn respond(&mut self, ticket: Ticket, response: Response) {
        self.unsent.push((ticket, response));
    }

    pub fn flush(&mut self) {
        let mut waiting = self.waiting.lock().unwrap();
        for (ticket, response) in self.unsent.drain(..) {
            // The client may have stopped waiting.
            let _ = waiting.remove(&ticket).expect("a request has one response").send(response);
        }
    }
}

//! The connections of a node with its clients.

use super::{Event, Inbox};
use crate::protocol::{append_frame, read_frames, Request, Response};
use fxhash::FxHashMap;
use std::io::{self, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

/// A client that reads no responses for this long is disconnected.
const WRITE_TIMEOUT: Duration = Duration::from_millis(100);

/// Identifies a request that waits for its response.
#[derive(Clone, Copy, Default)]
pub struct Ticket {
    connection: u64,
    id: u64,
}

type Connections = Arc<Mutex<FxHashMap<u64, TcpStream>>>;

pub struct Clients {
    connections: Connections,
    /// The encoded responses, by connection.
    unsent: FxHashMap<u64, Vec<u8>>,
}

impl Clients {
    /// Accepts clients, and puts their requests into the inbox. Each client has a thread.
    pub fn listen(address: SocketAddr, inbox: Inbox) -> io::Result<Self> {
        let listener = TcpListener::bind(address)?;
        let clients = Clients { connections: Connections::default(), unsent: FxHashMap::default() };
        let connections = clients.connections.clone();
        thread::spawn(move || {
            for (connection, stream) in (0..).zip(listener.incoming().flatten()) {
                let (connections, inbox) = (connections.clone(), inbox.clone());
                thread::spawn(move || {
                    // An error only ends this connection.
                    let _ = serve(connection, stream, &connections, &inbox);
                    connections.lock().unwrap().remove(&connection);
                });
            }
        });
        Ok(clients)
    }

    /// Queues a response until the next flush.
    pub fn respond(&mut self, ticket: Ticket, response: Response) {
        append_frame(self.unsent.entry(ticket.connection).or_default(), response.to_frame(ticket.id));
    }

    pub fn flush(&mut self) {
        let connections = self.connections.lock().unwrap();
        for (connection, responses) in self.unsent.drain() {
            let Some(mut stream) = connections.get(&connection) else { continue };
            if stream.write_all(&responses).is_err() {
                let _ = stream.shutdown(Shutdown::Both);
            }
        }
    }
}

fn serve(connection: u64, stream: TcpStream, connections: &Connections, inbox: &Inbox) -> io::Result<()> {
    stream.set_nodelay(true)?;
    stream.set_write_timeout(Some(WRITE_TIMEOUT))?;
    connections.lock().unwrap().insert(connection, stream.try_clone()?);
    read_frames(stream, |frames| {
        let mut events = Vec::with_capacity(frames.len());
        for frame in frames {
            let (id, group, request) = Request::from_frame(frame)?;
            events.push(Event::Request { ticket: Ticket { connection, id }, group, request });
        }
        inbox.send(events).map_err(|_| io::Error::other("the node has stopped"))
    })
}

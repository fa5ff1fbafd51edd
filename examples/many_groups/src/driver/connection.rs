//! The connection of a client with one node.

use crate::protocol::{append_frame, client_address, read_frames, Frame};
use std::io::{self, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};

/// How long a connection or a write can take, and how long a node is avoided after a failure.
const PATIENCE: Duration = Duration::from_millis(500);

/// What the thread that reads a connection reports.
pub enum Arrival {
    Responses(Vec<Frame>),
    Closed { node: u64 },
}

pub struct Connection {
    node: u64,
    address: SocketAddr,
    arrivals: Sender<Arrival>,
    stream: Option<TcpStream>,
    unsent: Vec<u8>,
    failed_at: Option<Instant>,
}

impl Connection {
    pub fn new(node: u64, address: SocketAddr, arrivals: Sender<Arrival>) -> Self {
        let address = client_address(address);
        Connection { node, address, arrivals, stream: None, unsent: Vec::new(), failed_at: None }
    }

    /// Queues a request until the next flush.
    pub fn send(&mut self, frame: Frame) {
        append_frame(&mut self.unsent, frame);
    }

    /// Sends the queued requests, and connects first if necessary. A failure arrives as `Closed`.
    pub fn flush(&mut self) {
        if !self.unsent.is_empty() && self.write().is_err() {
            let _ = self.arrivals.send(Arrival::Closed { node: self.node });
        }
        self.unsent.clear();
    }

    pub fn has_failed_recently(&self) -> bool {
        self.failed_at.is_some_and(|time| time.elapsed() < PATIENCE)
    }

    pub fn fail(&mut self) {
        self.failed_at = Some(Instant::now());
    }

    pub fn close(&mut self) {
        if let Some(stream) = self.stream.take() {
            let _ = stream.shutdown(Shutdown::Both);
        }
    }

    fn write(&mut self) -> io::Result<()> {
        let mut stream = match self.stream.take() {
            Some(stream) => stream,
            None => self.connect()?,
        };
        let written = stream.write_all(&self.unsent);
        self.stream = Some(stream);
        written
    }

    fn connect(&self) -> io::Result<TcpStream> {
        let stream = TcpStream::connect_timeout(&self.address, PATIENCE)?;
        stream.set_nodelay(true)?;
        stream.set_write_timeout(Some(PATIENCE))?;
        let (input, arrivals, node) = (stream.try_clone()?, self.arrivals.clone(), self.node);
        std::thread::spawn(move || {
            let forward = |frames| arrivals.send(Arrival::Responses(frames)).map_err(io::Error::other);
            let _ = read_frames(input, forward);
            let _ = arrivals.send(Arrival::Closed { node });
        });
        Ok(stream)
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.close();
    }
}

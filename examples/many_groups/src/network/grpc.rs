//! The baseline: one gRPC stream of batches to each peer, with tonic.
//!
//! It has no evidence about peers, so its groups never sleep, and Raft's timers replace a leader.

use super::grpc_codec::Batch;
use super::Network;
use crate::server::{Event, Inbox, Options};
use fxhash::FxHashMap;
use raft::prelude::Message;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::{server::TcpIncoming, Endpoint, Server};
use tonic::{Request, Response, Status, Streaming};

mod service {
    include!(concat!(env!("OUT_DIR"), "/many_groups.Raft.rs"));
}

/// The most messages in a batch, and the most batches that wait for a peer.
const BATCH_MESSAGES: usize = 1024;
const QUEUED_BATCHES: usize = 4096;
const WINDOW_BYTES: u32 = 8 << 20;
const FRAME_BYTES: u32 = 1 << 20;
const RECONNECT_DELAY: Duration = Duration::from_millis(100);

/// The queue of the current stream to a peer. It is closed when that stream has ended.
type Queue = Arc<Mutex<Option<mpsc::Sender<Batch>>>>;

pub struct Grpc {
    peers: FxHashMap<u64, (Queue, Batch)>,
    refused: Vec<(u64, u64)>,
}

impl Grpc {
    pub fn start(options: &Options, inbox: Inbox) -> crate::Result<Self> {
        let incoming = TcpIncoming::bind(options.address())?.with_nodelay(Some(true));
        let server = Server::builder()
            .initial_stream_window_size(WINDOW_BYTES)
            .initial_connection_window_size(WINDOW_BYTES)
            .max_frame_size(FRAME_BYTES);
        let service = service::raft_server::RaftServer::new(Receiver(inbox));
        tokio::spawn(server.serve_with_incoming(service, incoming));
        let mut peers = FxHashMap::default();
        for (peer, address) in options.peers() {
            let queue = Queue::default();
            tokio::spawn(keep_connected(address, queue.clone()));
            peers.insert(peer, (queue, Batch::new()));
        }
        Ok(Grpc { peers, refused: Vec::new() })
    }
}

impl Network for Grpc {
    fn send(&mut self, group: u64, message: Message) {
        let node = message.to;
        let Some((queue, batch)) = self.peers.get_mut(&node) else {
            return self.refused.push((node, group));
        };
        batch.push((group, message));
        if batch.len() == BATCH_MESSAGES {
            enqueue(node, queue, batch, &mut self.refused);
        }
    }

    fn flush(&mut self) -> Vec<(u64, u64)> {
        for (&node, (queue, batch)) in &mut self.peers {
            if !batch.is_empty() {
                enqueue(node, queue, batch, &mut self.refused);
            }
        }
        std::mem::take(&mut self.refused)
    }
}

fn enqueue(node: u64, queue: &Queue, batch: &mut Batch, refused: &mut Vec<(u64, u64)>) {
    match queue.lock().unwrap().as_ref().map(mpsc::Sender::try_reserve) {
        Some(Ok(place)) => place.send(std::mem::replace(batch, Batch::with_capacity(batch.len()))),
        _ => refused.extend(batch.drain(..).map(|(group, _)| (node, group))),
    }
}

async fn keep_connected(address: SocketAddr, queue: Queue) {
    loop {
        // Raft finds the messages that were lost with a stream when it next probes the peer.
        let _ = stream_batches(address, &queue).await;
        *queue.lock().unwrap() = None;
        tokio::time::sleep(RECONNECT_DELAY).await;
    }
}

async fn stream_batches(address: SocketAddr, queue: &Queue) -> crate::Result<()> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"))?
        .http2_keep_alive_interval(Duration::from_secs(10))
        .keep_alive_timeout(Duration::from_secs(3));
    let mut client = service::raft_client::RaftClient::new(endpoint.connect().await?);
    let (sender, batches) = mpsc::channel(QUEUED_BATCHES);
    *queue.lock().unwrap() = Some(sender);
    client.batches(ReceiverStream::new(batches)).await?;
    Ok(())
}

struct Receiver(Inbox);

#[tonic::async_trait]
impl service::raft_server::Raft for Receiver {
    async fn batches(&self, request: Request<Streaming<Batch>>) -> Result<Response<Batch>, Status> {
        let mut batches = request.into_inner();
        while let Some(batch) = batches.message().await? {
            let events = batch.into_iter().map(|(group, message)| Event::Message { group, message });
            self.0.send(events.collect()).map_err(|_| Status::unavailable("the node has stopped"))?;
        }
        Ok(Response::new(Batch::new()))
    }
}

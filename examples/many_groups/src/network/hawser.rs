//! The network over Hawser.

use super::Network;
use crate::server::{Event, Inbox, Options};
use bytes::{Bytes, BytesMut};
use hawser::{raft_rs, Batch, EntryViews, Evidence, LostLeader, MessageView};
use raft::prelude::Message;
use std::sync::{Arc, Mutex};
use tokio::sync::Notify;

/// Received entries share blocks of this size. A block is freed with its last entry.
const BLOCK_BYTES: usize = 16 << 10;

pub struct Hawser {
    node: hawser::Node,
    encoder: raft_rs::Encoder,
    batch: Batch,
}

impl Hawser {
    pub fn start(options: &Options, inbox: Inbox) -> crate::Result<Self> {
        // `direct` is safe behind a proxy too, because no leader of this program reads from a lease.
        let settings = hawser::Options::new(options.id, "many-groups")
            .set("listen_address", &options.address().to_string())
            .set("fast_election", "direct");
        let settings = options.settings.iter().fold(settings, |all, (name, value)| all.set(name, value));
        let received = Arc::new(Received::default());
        let node =
            hawser::Node::new(&settings, Handler { received: received.clone(), block: Mutex::default() })?;
        for (peer, address) in options.peers() {
            node.set_peer(peer, &address.to_string())?;
        }
        tokio::spawn(async move { received.forward(inbox).await });
        Ok(Hawser { node, encoder: raft_rs::Encoder::default(), batch: Batch::new() })
    }
}

impl Network for Hawser {
    fn send(&mut self, group: u64, message: Message) {
        self.encoder.push(&mut self.batch, message.to, group, &message);
    }

    fn flush(&mut self) -> Vec<(u64, u64)> {
        let outcomes = self.node.send_batch(&mut self.batch);
        outcomes.filter(|each| each.result.is_err()).map(|each| (each.node, each.group)).collect()
    }

    fn report_lost_leader(&mut self, lost: &LostLeader) {
        self.node.sender().report_lost_leader(lost);
    }

    fn report_leader(&mut self, group: u64, leader: Option<u64>, term: u64) {
        self.node.sender().report_leader(group, leader, term);
    }
}

/// Collects the events of a turn of the event loop, so that the server wakes up once for all of them.
#[derive(Default)]
struct Received {
    events: Mutex<Vec<Event>>,
    has_events: Notify,
}

impl Received {
    fn push(&self, event: Event) {
        let mut events = self.events.lock().unwrap();
        if events.is_empty() {
            self.has_events.notify_one();
        }
        events.push(event);
    }

    fn take(&self) -> Vec<Event> {
        let mut events = self.events.lock().unwrap();
        let next = Vec::with_capacity(events.len());
        std::mem::replace(&mut events, next)
    }

    async fn forward(&self, inbox: Inbox) {
        loop {
            self.has_events.notified().await;
            if inbox.send(self.take()).is_err() {
                return;
            }
        }
    }
}

/// Puts messages and evidence into the same queue, so that no old heartbeat restores a lost leader.
struct Handler {
    received: Arc<Received>,
    /// The free part of the current block.
    block: Mutex<BytesMut>,
}

impl Handler {
    fn copy_into_block(&self, data: &[u8]) -> Bytes {
        let mut block = self.block.lock().unwrap();
        if block.capacity() < data.len() {
            *block = BytesMut::with_capacity(BLOCK_BYTES.max(data.len()));
        }
        block.extend_from_slice(data);
        block.split().freeze()
    }
}

impl hawser::Handler for Handler {
    fn message_view(&self, from: u64, group: u64, message: MessageView, entries: EntryViews) {
        match raft_rs::decode_with(message, entries, |data| self.copy_into_block(data)) {
            Ok(message) => self.received.push(Event::Message { group, message }),
            Err(error) => self.log(2, &format!("node {from}, group {group}: {error}")),
        }
    }

    fn unreachable(&self, node: u64, group: u64) {
        self.received.push(Event::Unreachable { node, group });
    }

    fn evidence(&self, node: u64, evidence: Evidence, incarnation: u64) {
        self.received.push(match evidence {
            Evidence::Heard => Event::Heard { node },
            _ => Event::Gone { node, incarnation },
        });
    }

    fn campaign(&self, group: u64, term: u64) {
        self.received.push(Event::Campaign { group, term });
    }
}

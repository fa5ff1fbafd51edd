//! Compares what arrives, and makes random calls from each function of the handler.

use crate::actions::{act, confirm_loss};
use crate::ledger::Item;
use crate::plan::Way;
use crate::world::World;
use hawser::{EntryViews, Evidence, Handler, LeaderLoss, MessageView, Reason, Request};
use std::path::PathBuf;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::Arc;
use tokio::io::AsyncReadExt;

pub struct Member {
    pub world: Arc<World>,
    pub id: u64,
}

impl Member {
    /// Makes a random call in one of `cases` cases.
    fn act(&self, cases: u8) {
        if self.world.is_running() && self.world.rng().u8(..cases) == 0 {
            act(&self.world, self.id);
        }
    }

    fn arrive(&self, from: u64, group: u64, message: MessageView, entries: EntryViews, file: Option<&[u8]>) {
        // The borrowed bytes must survive whatever the handler does.
        self.act(5);
        let Some(item) = self.world.ledger.find(message.index, from, self.id) else { return };
        let plan = &item.plan;
        let is_equal = (group, message, file.is_none()) == (plan.group, plan.message, plan.way.is_message())
            && entries.eq(plan.entries.iter().copied());
        self.world.ledger.arrive(&item, is_equal, file.unwrap_or_default());
    }
}

/// Reads the content of a call, and responds if it is complete.
async fn read_content(world: Arc<World>, item: Arc<Item>, is_equal: bool, mut request: Request) {
    let (mut content, mut read) = (request.take_content().unwrap(), Vec::new());
    // A reader that tries again must not find an end after an error.
    for _ in 0..2 {
        if content.read_to_end(&mut read).await.is_ok() {
            world.ledger.arrive(&item, is_equal, &read);
            return request.respond(item.plan.response);
        }
    }
    if !item.plan.content.starts_with(&read) {
        world.ledger.fail(format!("the beginning of {} has arrived changed", item.plan));
    }
}

impl Handler for Member {
    fn message_view(&self, from: u64, group: u64, message: MessageView, entries: EntryViews) {
        self.arrive(from, group, message, entries, None);
    }

    fn snapshot_view(&self, from: u64, group: u64, message: MessageView, entries: EntryViews, path: PathBuf) {
        self.arrive(from, group, message, entries, Some(&std::fs::read(&path).unwrap()));
        std::fs::remove_file(path).unwrap();
    }

    fn call(&self, request: Request) {
        self.act(5);
        let (number, data) = request.data.split_first_chunk().unwrap();
        let world = &self.world;
        let Some(item) = world.ledger.find(u64::from_le_bytes(*number), request.from, self.id) else {
            return;
        };
        let is_equal = data == item.plan.request;
        if item.plan.way != Way::Call {
            return world
                .spawn(|world| &world.receiving, read_content(world.clone(), item, is_equal, request));
        }
        world.ledger.arrive(&item, is_equal, &[]);
        if world.rng().bool() {
            request.respond(item.plan.response);
        } else {
            world.spawn(|world| &world.receiving, async move { request.respond(item.plan.response) });
        }
    }

    fn unreachable(&self, _node: u64, _group: u64) {
        self.act(3);
    }

    fn writable(&self, _node: u64) {
        self.act(1);
    }

    fn connected(&self, _node: u64, _connected: bool, _text: &str) {
        self.act(1);
    }

    fn disconnected(&self, _node: u64, _reason: Reason, _text: &str) {
        self.world.is_disturbed.store(true, SeqCst);
        self.act(1);
    }

    fn refused_because(&self, _node: u64, _reason: Reason, _text: &str) {
        self.act(1);
    }

    fn evidence(&self, _node: u64, _evidence: Evidence, _incarnation: u64) {
        self.act(1);
    }

    fn unwatched(&self, _node: u64, _incarnation: u64) {
        self.act(1);
    }

    fn leader_lost(&self, loss: LeaderLoss) {
        self.act(2);
        if let Some(node) = self.world.node(self.id) {
            confirm_loss(&self.world, &node, &loss);
        }
    }

    fn campaign(&self, _group: u64, _term: u64) {
        self.act(1);
    }

    fn log(&self, level: u8, text: &str) {
        println!("node {}, level {level}: {text}", self.id);
        if text.contains("panicked") {
            self.world.ledger.fail(text.into());
        }
        self.act(3);
    }
}

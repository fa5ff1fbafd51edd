//! Records what is sent and what arrives, and finds the contradictions.

use crate::plan::{Plan, Way};
use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex};

/// A plan, and what has become of it.
pub struct Item {
    pub plan: Plan,
    /// The times of [`Ledger::now`] before and after the function that has sent it. A batch has one for all.
    began: AtomicU64,
    returned: AtomicU64,
    /// True if it was accepted as a message, or has succeeded as a call or a snapshot.
    pub is_promised: AtomicBool,
    /// True if the sender was told that nothing was sent.
    pub is_refused: AtomicBool,
    /// True if the source of the content has reported its end.
    pub has_finished: AtomicBool,
    has_arrived: AtomicBool,
}

#[derive(Default)]
pub struct Ledger {
    clock: AtomicU64,
    items: Mutex<HashMap<u64, Arc<Item>>>,
    arrivals: Mutex<Vec<Arc<Item>>>,
    failures: Mutex<Vec<String>>,
    /// The errors that only a lost connection excuses. A handler can learn of that after the error.
    errors: Mutex<Vec<String>>,
}

impl Ledger {
    /// Returns a number that is higher than all earlier ones.
    pub fn now(&self) -> u64 {
        self.clock.fetch_add(1, SeqCst) + 1
    }

    pub fn fail(&self, text: String) {
        self.failures.lock().unwrap().push(text);
    }

    pub fn fail_unless_disturbed(&self, text: String) {
        self.errors.lock().unwrap().push(text);
    }

    /// Records that no connection was lost.
    pub fn excuse_nothing(&self) {
        self.failures.lock().unwrap().append(&mut self.errors.lock().unwrap());
    }

    /// Returns the first failures.
    pub fn failures(&self) -> Vec<String> {
        self.failures.lock().unwrap().iter().take(10).cloned().collect()
    }

    pub fn add(&self, plan: Plan) -> Arc<Item> {
        let (began, returned, is_promised, is_refused, has_finished, has_arrived) = Default::default();
        let item =
            Arc::new(Item { plan, began, returned, is_promised, is_refused, has_finished, has_arrived });
        self.items.lock().unwrap().insert(item.plan.number, item.clone());
        item
    }

    /// Runs the function that sends `items`, and records when.
    pub fn send<T>(&self, items: &[Arc<Item>], send: impl FnOnce() -> T) -> T {
        let began = self.now();
        let result = send();
        let returned = self.now();
        for item in items {
            item.began.store(began, SeqCst);
            item.returned.store(returned, SeqCst);
        }
        result
    }

    /// Returns the item with this number, which must have been sent between these nodes.
    pub fn find(&self, number: u64, from: u64, to: u64) -> Option<Arc<Item>> {
        let item = self.items.lock().unwrap().get(&number).cloned();
        let item = item.filter(|item| (item.plan.from, item.plan.to) == (from, to));
        if item.is_none() {
            self.fail(format!("node {to} has received {number}, which node {from} has not sent to it"));
        }
        item
    }

    /// Records that an item has arrived as complete, with this content.
    pub fn arrive(&self, item: &Arc<Item>, is_equal: bool, content: &[u8]) {
        let plan = &item.plan;
        if !is_equal {
            self.fail(format!("{plan} has arrived changed"));
        }
        if content != plan.content {
            self.fail(format!(
                "{plan} has other content: {} bytes for {}",
                content.len(),
                plan.content.len()
            ));
        }
        if plan.way.has_content() && !item.has_finished.load(SeqCst) {
            self.fail(format!("{plan} looks complete, but its source has not finished"));
        }
        if item.has_arrived.swap(true, SeqCst) {
            self.fail(format!("{plan} has arrived twice"));
        }
        self.arrivals.lock().unwrap().push(item.clone());
    }

    /// Returns an item that was promised and has not arrived.
    pub fn missing(&self) -> Option<Arc<Item>> {
        let is_missing = |item: &&Arc<Item>| item.is_promised.load(SeqCst) && !item.has_arrived.load(SeqCst);
        self.items.lock().unwrap().values().find(is_missing).cloned()
    }

    /// Checks that nothing refused has arrived, and that nothing has overtaken what was sent before it.
    pub fn check_arrivals(&self) {
        let arrivals = self.arrivals.lock().unwrap();
        let order = |item: &Item| (item.began.load(SeqCst), item.plan.number);
        // For each queue, the item that was sent last among those that have arrived so far.
        let mut latest: Vec<&Item> = Vec::new();
        for item in arrivals.iter() {
            if item.is_refused.load(SeqCst) {
                self.fail(format!("{} was refused, and has arrived", item.plan));
            }
            let Some(queue) = item.plan.queue() else { continue };
            match latest.iter_mut().find(|other| other.plan.queue() == Some(queue)) {
                None => latest.push(item),
                Some(other) if order(other) < order(item) => *other = item,
                Some(other) => {
                    let began = other.began.load(SeqCst);
                    if item.returned.load(SeqCst) < began || item.began.load(SeqCst) == began {
                        self.fail(format!("{} has overtaken {}", other.plan, item.plan));
                    }
                }
            }
        }
    }

    pub fn count_arrivals(&self, counts: &mut BTreeMap<Way, usize>) {
        for item in self.arrivals.lock().unwrap().iter() {
            *counts.entry(item.plan.way).or_default() += 1;
        }
    }
}

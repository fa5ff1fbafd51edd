//! Creates, moves and deletes groups, and writes to them.

use super::client::{Call, Client, PATIENCE};
use crate::protocol::Request;
use crate::Result;
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::{Duration, Instant};

impl Client {
    /// Creates groups, and spreads their leaders over the voters.
    pub fn create(&mut self, groups: Range<u64>, voters: &[u64]) -> Result<()> {
        let create = Request::Create { voters: voters.iter().map(|voter| 1 << voter).sum() };
        let on_voters = |group| voters.iter().map(move |&node| call(Some(node), group, create));
        // In portions, so that no timer starts an election while the other groups are created.
        for first in groups.clone().step_by(2000) {
            let portion = first..groups.end.min(first + 2000);
            self.call_all(portion.clone().flat_map(on_voters))?;
            let leader = |group| voters[group as usize % voters.len()];
            self.call_all(portion.map(|group| call(Some(leader(group)), group, Request::Lead)))?;
        }
        Ok(())
    }

    pub fn move_leaders(&mut self, groups: Range<u64>, to: u64) -> Result<()> {
        self.ask(Some(to), groups, Request::Lead)
    }

    pub fn move_replicas(&mut self, groups: Range<u64>, from: u64, to: u64) -> Result<()> {
        self.ask(Some(to), groups.clone(), Request::Create { voters: 0 })?;
        self.ask(None, groups.clone(), Request::AddLearner(to))?;
        self.ask(None, groups.clone(), Request::Promote(to))?;
        self.ask(None, groups.clone(), Request::Remove(from))?;
        self.ask(Some(from), groups, Request::Leave)
    }

    pub fn delete(&mut self, groups: Range<u64>, members: &[u64]) -> Result<()> {
        members.iter().try_for_each(|&node| self.ask(Some(node), groups.clone(), Request::Delete))
    }

    /// Waits until no group is awake on these nodes.
    pub fn wait_for_sleep(&mut self, nodes: &[u64]) -> Result<()> {
        self.wait_for_count(nodes, Request::CountAwake, 0)
    }

    /// Waits until these nodes hear each other.
    pub fn wait_for_streams(&mut self, nodes: &[u64]) -> Result<()> {
        self.wait_for_count(nodes, Request::CountHeard, nodes.len() as u64 - 1)
    }

    /// Returns the number of groups in which the replica on one of these nodes lacks entries.
    pub fn count_behind(&mut self, groups: Range<u64>, nodes: &[u64]) -> Result<usize> {
        let on_nodes = |group| nodes.iter().map(move |&node| call(Some(node), group, Request::LastIndex));
        let indexes = self.call_all(groups.flat_map(on_nodes))?;
        Ok(indexes.chunks(nodes.len()).filter(|all| all.iter().any(|index| *index != all[0])).count())
    }

    fn wait_for_count(&mut self, nodes: &[u64], request: Request, wanted: u64) -> Result<()> {
        let started = Instant::now();
        loop {
            let counts = self.call_all(nodes.iter().map(|&node| call(Some(node), 0, request)))?;
            if counts.iter().all(|&count| count == Some(wanted)) {
                return Ok(());
            }
            if started.elapsed() > PATIENCE {
                return Err(
                    format!("{request:?} gives {counts:?} on the nodes {nodes:?}, not {wanted}").into()
                );
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    fn ask(&mut self, node: Option<u64>, groups: Range<u64>, request: Request) -> Result<()> {
        self.call_all(groups.map(|group| call(node, group, request))).map(drop)
    }
}

fn call(node: Option<u64>, group: u64, request: Request) -> Call {
    Call { node, group, request }
}

/// The only writer of some groups. It knows the last acknowledged value of each counter.
#[derive(Default)]
pub struct Writer {
    counters: BTreeMap<u64, u64>,
    pub acknowledged: u64,
}

impl Writer {
    pub fn add(&mut self, groups: Range<u64>) {
        self.counters.extend(groups.map(|group| (group, 0)));
    }

    pub fn groups(&self) -> usize {
        self.counters.len()
    }

    /// Commits one write in each group, and forgets deleted groups.
    ///
    /// Fails if an acknowledged write was lost, because a counter only takes its next value.
    pub fn write_all(&mut self, client: &mut Client) -> Result<()> {
        let writes = self.counters.iter().map(|(&group, value)| call(None, group, Request::Write(value + 1)));
        let results = client.call_all(writes)?;
        let mut deleted = Vec::new();
        for ((&group, value), result) in self.counters.iter_mut().zip(results) {
            match result {
                None => deleted.push(group),
                Some(counter) if counter == *value + 1 => {
                    *value = counter;
                    self.acknowledged += 1;
                }
                Some(counter) => {
                    return Err(format!("group {group} has acknowledged {value}, but has {counter}").into())
                }
            }
        }
        for group in deleted {
            self.counters.remove(&group);
        }
        Ok(())
    }
}

//! The replicas of a node. Keeps track of those that need work, so that the others cost no time.

use super::replica::Replica;
use super::Outputs;
use crate::Result;
use fxhash::{FxHashMap, FxHashSet};

#[derive(Default)]
pub struct Groups {
    replicas: FxHashMap<u64, Box<Replica>>,
    /// The groups that tick.
    awake: FxHashSet<u64>,
    /// The groups by the last leader that their replicas have known.
    by_leader: FxHashMap<u64, FxHashSet<u64>>,
    /// The groups whose Raft may have output.
    touched: Vec<u64>,
}

impl Groups {
    pub fn insert(&mut self, replica: Replica) {
        let group = replica.group;
        self.replicas.insert(group, Box::new(replica));
        self.awake.insert(group);
        self.with(group, |_| ());
    }

    pub fn remove(&mut self, group: u64) -> Option<Box<Replica>> {
        self.awake.remove(&group);
        let replica = self.replicas.remove(&group)?;
        self.by_leader.entry(replica.reported.leader).or_default().remove(&group);
        Some(replica)
    }

    pub fn contains(&self, group: u64) -> bool {
        self.replicas.contains_key(&group)
    }

    pub fn awake_count(&self) -> usize {
        self.awake.len()
    }

    pub fn has_output(&self) -> bool {
        !self.touched.is_empty()
    }

    /// Calls `action` for the replica of a group, if there is one.
    pub fn with<T>(&mut self, group: u64, action: impl FnOnce(&mut Replica) -> T) -> Option<T> {
        let replica = self.replicas.get_mut(&group)?;
        let was_asleep = replica.is_asleep();
        let result = action(replica);
        if was_asleep && !replica.is_asleep() {
            self.awake.insert(group);
        } else if !was_asleep && replica.is_asleep() {
            self.awake.remove(&group);
        }
        if !std::mem::replace(&mut replica.touched, true) {
            self.touched.push(group);
        }
        Some(result)
    }

    pub fn with_awake(&mut self, mut action: impl FnMut(&mut Replica)) {
        for group in Vec::from_iter(self.awake.iter().copied()) {
            self.with(group, &mut action);
        }
    }

    /// Calls `action` for the replica of each group whose last known leader is `node`.
    pub fn with_leader(&mut self, node: u64, mut action: impl FnMut(&mut Replica)) {
        for group in Vec::from_iter(self.by_leader.get(&node).into_iter().flatten().copied()) {
            self.with(group, &mut action);
        }
    }

    pub fn before_sync(&mut self, outputs: &mut Outputs) -> Result<()> {
        for group in &self.touched {
            let Some(replica) = self.replicas.get_mut(group) else { continue };
            replica.before_sync(outputs)?;
            let earlier = replica.reported.leader;
            replica.report(outputs.network.as_mut());
            if replica.reported.leader != earlier {
                self.by_leader.entry(earlier).or_default().remove(group);
                self.by_leader.entry(replica.reported.leader).or_default().insert(*group);
            }
        }
        Ok(())
    }

    pub fn after_sync(&mut self) {
        self.touched.retain(|group| {
            let Some(replica) = self.replicas.get_mut(group) else { return false };
            replica.touched = replica.after_sync();
            replica.touched
        });
    }
}

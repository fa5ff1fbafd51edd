//! One member of one group: a Raft, and the writes that wait for it.

use super::clients::Ticket;
use super::machine::Machine;
use super::store::Store;
use super::Outputs;
use crate::protocol::Response;
use crate::Result;
use protobuf::Message as _;
use raft::prelude::*;
use raft::StateRole;
use std::collections::VecDeque;

pub const HEARTBEAT_TICKS: usize = 2;
const ELECTION_TICKS: usize = 10;

pub struct Replica {
    pub group: u64,
    pub node: RawNode<Store>,
    /// The proposed writes of this leader, with the indexes of their entries.
    writes: VecDeque<(u64, Ticket)>,
    /// The term in which `writes` were proposed.
    writes_term: u64,
    /// The number of the `Ready` that waits for the disk.
    unsynced: Option<u64>,
    /// True if the server has this replica in its list of those with work.
    pub touched: bool,
    pub sleep: super::sleep::State,
    pub reported: super::election::Reported,
}

impl Replica {
    pub fn new(id: u64, group: u64, store: Store, logger: &slog::Logger) -> Result<Self> {
        let config = Config {
            id,
            heartbeat_tick: HEARTBEAT_TICKS,
            election_tick: ELECTION_TICKS,
            pre_vote: true,
            check_quorum: true,
            // Followers learn of a commit with the next append or heartbeat.
            skip_bcast_commit: true,
            max_size_per_msg: 1 << 20,
            // raft-rs reserves 8 bytes for each of these, in each group and for each member.
            max_inflight_msgs: 8,
            ..Default::default()
        };
        Ok(Replica {
            group,
            node: RawNode::new(&config, store, logger)?,
            writes: VecDeque::new(),
            writes_term: 0,
            unsynced: None,
            touched: false,
            sleep: Default::default(),
            reported: Default::default(),
        })
    }

    pub fn leads(&self) -> bool {
        self.node.raft.state == StateRole::Leader
    }

    /// Returns the response that sends a client to the leader, which can be this replica.
    pub fn retry(&self) -> Response {
        Response::Retry { leader: self.node.raft.leader_id }
    }

    /// Proposes a write. The client gets its response when the entry is applied.
    pub fn write(&mut self, ticket: Ticket, value: u64, outputs: &mut Outputs) {
        self.fail_writes_of_lost_term(outputs);
        // The client may ask a follower because the leader does not respond.
        self.wake();
        if !self.leads() || self.node.propose(Vec::new(), Machine::command(value)).is_err() {
            return outputs.clients.respond(ticket, self.retry());
        }
        self.writes_term = self.node.raft.term;
        self.writes.push_back((self.node.raft.raft_log.last_index(), ticket));
    }

    /// Makes the clients repeat the writes whose entries another leader may replace.
    fn fail_writes_of_lost_term(&mut self, outputs: &mut Outputs) {
        if !self.leads() || self.node.raft.term != self.writes_term {
            self.fail_writes(self.retry(), outputs);
        }
    }

    pub fn fail_writes(&mut self, response: Response, outputs: &mut Outputs) {
        while let Some((_, ticket)) = self.writes.pop_front() {
            outputs.clients.respond(ticket, response);
        }
    }

    /// Passes the output of the Raft to the network, the log and the counter.
    pub fn before_sync(&mut self, outputs: &mut Outputs) -> Result<()> {
        if !self.node.has_ready() {
            return Ok(());
        }
        self.fail_writes_of_lost_term(outputs);
        let mut ready = self.node.ready();
        let mut snapshot_results = Vec::new();
        // The messages of a leader need not wait for its disk.
        for message in ready.take_messages() {
            if message.msg_type == MessageType::MsgSnapshot {
                let to = message.to;
                let result = outputs.network.send_snapshot(self.group, message);
                snapshot_results.extend(result.map(|status| (to, status)));
            } else {
                outputs.network.send(self.group, message);
            }
        }
        let group = self.group;
        outputs.after_sync.extend(ready.take_persisted_messages().into_iter().map(|each| (group, each)));
        self.store(&mut ready, outputs);
        let committed = ready.take_committed_entries();
        self.unsynced = Some(ready.number());
        self.node.advance_append_async(ready);
        for entry in committed {
            self.apply(&entry, outputs)?;
        }
        for (to, status) in snapshot_results {
            self.node.report_snapshot(to, status);
        }
        Ok(())
    }

    /// Notifies the Raft that its log is on the disk. Returns true if it has more output.
    pub fn after_sync(&mut self) -> bool {
        let Some(number) = self.unsynced.take() else { return false };
        self.node.on_persist_ready(number);
        self.node.advance_apply();
        self.node.has_ready()
    }

    fn store(&mut self, ready: &mut Ready, outputs: &mut Outputs) {
        let store = self.node.mut_store();
        if !ready.snapshot().is_empty() {
            outputs.wal.add_snapshot(self.group, ready.snapshot());
            store.restore(ready.snapshot());
            self.reported.has_members = false;
        }
        for entry in ready.take_entries() {
            outputs.wal.add_entry(self.group, &entry);
            store.append(entry);
        }
        if let Some(state) = ready.hs() {
            outputs.wal.add_hard_state(self.group, state, ready.must_sync());
            store.hard_state = state.clone();
        }
    }

    fn apply(&mut self, entry: &Entry, outputs: &mut Outputs) -> Result<()> {
        if entry.entry_type == EntryType::EntryConfChange {
            let members = self.node.apply_conf_change(&ConfChange::parse_from_bytes(&entry.data)?)?;
            self.node.mut_store().conf_state = members;
            self.reported.has_members = false;
        }
        // apply_conf_change can make a snapshot, which must not have this index with the old members.
        self.node.mut_store().apply(entry);
        if let Some(&(_, ticket)) = self.writes.front().filter(|(index, _)| *index == entry.index) {
            self.writes.pop_front();
            outputs.clients.respond(ticket, Response::Done(self.node.store().machine.value()));
        }
        Ok(())
    }
}

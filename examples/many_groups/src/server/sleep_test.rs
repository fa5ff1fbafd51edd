//! Tests sleeping groups with three nodes in one thread, whose network reports no lost leader.

use super::*;
use hawser::{LeaderLoss, VoterState};
use raft::prelude::{ConfState, MessageType};
use std::cell::RefCell;
use std::rc::Rc;

const GROUP: u64 = 7;
/// The time for a hang to be noticed, and for several elections, in ticks.
const PATIENCE: u32 = 200;

#[derive(Clone, Default)]
struct Wire(Rc<RefCell<Vec<(u64, Message)>>>);

impl Network for Wire {
    fn send(&mut self, group: u64, message: Message) {
        self.0.borrow_mut().push((group, message));
    }
    fn flush(&mut self) -> Vec<(u64, u64)> {
        Vec::new()
    }
    fn set_members(&mut self, _group: u64, _members: &ConfState) {}
    fn report_leader(&mut self, _group: u64, _leader: u64, _term: u64) {}
    fn confirm_loss(&mut self, _loss: &LeaderLoss, _state: &VoterState) -> bool {
        true
    }
}

struct Cluster {
    servers: Vec<Server>,
    wire: Wire,
    /// The pairs of nodes between which messages are dropped.
    cuts: Vec<[u64; 2]>,
    /// The types of the messages of the group that have arrived.
    arrived: Vec<MessageType>,
}

impl Cluster {
    /// Returns a cluster whose group sleeps under node 1.
    fn asleep() -> Self {
        let wire = Wire::default();
        let server = |id| {
            let clients = Clients::listen(([127, 0, 0, 1], 0).into(), mpsc::channel().0).unwrap();
            let network = Box::new(wire.clone());
            let outputs = Outputs { network, wal: Wal::default(), clients, after_sync: Vec::new() };
            let mut server = Server::new(id, Default::default(), outputs).unwrap();
            server.create(GROUP, 0b1110).unwrap();
            (1..=3).filter(|node| *node != id).for_each(|node| server.handle(Event::Heard { node }).unwrap());
            server
        };
        let servers = Vec::from([1, 2, 3].map(server));
        let mut cluster = Cluster { servers, wire, cuts: Vec::new(), arrived: Vec::new() };
        cluster.request(1, Request::Lead);
        cluster.run(5);
        assert_eq!((cluster.leaders(), cluster.awake()), (vec![1], 0));
        cluster.arrived.clear();
        cluster
    }

    fn handle(&mut self, node: u64, event: Event) {
        self.servers[node as usize - 1].handle(event).unwrap();
    }

    fn request(&mut self, node: u64, request: Request) {
        self.handle(node, Event::Request { ticket: Ticket::default(), group: GROUP, request });
    }

    fn run(&mut self, ticks: u32) {
        for _ in 0..ticks {
            self.servers.iter_mut().for_each(Server::tick);
            self.settle();
        }
    }

    fn settle(&mut self) {
        while self.servers.iter().any(|server| server.groups.has_output()) || !self.wire.0.borrow().is_empty()
        {
            self.servers.iter_mut().for_each(|server| server.finish_round().unwrap());
            self.deliver();
        }
    }

    fn deliver(&mut self) {
        for (group, message) in self.wire.0.take() {
            if !self.cuts.iter().any(|cut| cut.contains(&message.from) && cut.contains(&message.to)) {
                self.arrived.extend((group == GROUP).then_some(message.msg_type));
                self.handle(message.to, Event::Message { group, message });
            }
        }
    }

    fn leaders(&mut self) -> Vec<u64> {
        let leads =
            |server: &mut Server| server.groups.with(GROUP, |each| each.leads())?.then_some(server.id);
        self.servers.iter_mut().filter_map(leads).collect()
    }

    fn awake(&self) -> usize {
        self.servers.iter().map(|server| server.groups.awake_count()).sum()
    }
}

#[test]
fn idle_group_sends_nothing() {
    let mut cluster = Cluster::asleep();
    cluster.run(PATIENCE);
    assert_eq!((cluster.awake(), cluster.arrived), (0, vec![]));
}

#[test]
fn leader_whose_rafts_are_quiet_is_replaced_without_evidence_or_request() {
    let mut cluster = Cluster::asleep();
    cluster.cuts = vec![[1, 2], [1, 3]];
    cluster.run(PATIENCE);
    assert!(cluster.leaders().iter().any(|leader| *leader != 1));
}

#[test]
fn write_wakes_follower_which_wakes_its_leader_and_sleeps_again() {
    let mut cluster = Cluster::asleep();
    cluster.request(2, Request::Write(1));
    assert_eq!(cluster.awake(), 1);
    cluster.run(PATIENCE);
    assert!(!cluster.arrived.contains(&MessageType::MsgRequestPreVote));
    assert_eq!((cluster.leaders(), cluster.awake()), (vec![1], 0));
}

#[test]
fn leader_that_has_lost_its_replica_is_replaced_after_write_at_follower() {
    let mut cluster = Cluster::asleep();
    cluster.request(1, Request::Leave);
    cluster.request(2, Request::Write(1));
    cluster.run(PATIENCE);
    assert_eq!(cluster.leaders().len(), 1);
}

#[test]
fn follower_stays_awake_under_unwatched_leader_without_election() {
    let mut cluster = Cluster::asleep();
    cluster.handle(2, Event::Unwatched { node: 1 });
    for _ in 0..PATIENCE {
        assert_eq!(cluster.servers[1].groups.awake_count(), 1);
        cluster.run(1);
    }
    assert!(!cluster.arrived.contains(&MessageType::MsgRequestPreVote));
}

#[test]
fn cut_between_leader_and_one_follower_causes_no_election() {
    let mut cluster = Cluster::asleep();
    cluster.cuts = vec![[1, 2]];
    cluster.handle(1, Event::Gone { node: 2 });
    cluster.handle(2, Event::Gone { node: 1 });
    cluster.run(PATIENCE);
    assert!(cluster.arrived.contains(&MessageType::MsgRequestPreVote));
    assert!(!cluster.arrived.contains(&MessageType::MsgRequestVote));
}

#[test]
fn leader_wakes_and_steps_down_only_without_majority() {
    let mut cluster = Cluster::asleep();
    cluster.handle(1, Event::Gone { node: 2 });
    assert_eq!(cluster.awake(), 0);
    cluster.cuts = vec![[1, 2], [1, 3]];
    cluster.handle(1, Event::Gone { node: 3 });
    cluster.run(PATIENCE);
    assert!(!cluster.leaders().contains(&1));
}

#[test]
fn write_costs_one_heartbeat_for_each_follower_that_is_not_gone() {
    let mut cluster = Cluster::asleep();
    cluster.request(3, Request::Leave);
    cluster.handle(1, Event::Gone { node: 3 });
    for value in 1..=4 {
        cluster.request(1, Request::Write(value));
        cluster.settle();
        cluster.run(2);
        assert_eq!(cluster.servers[0].groups.awake_count(), 0);
    }
    assert_eq!(cluster.arrived.iter().filter(|kind| **kind == MessageType::MsgHeartbeat).count(), 4);
}

#[test]
fn unwatched_follower_gets_heartbeats_and_does_not_campaign() {
    let mut cluster = Cluster::asleep();
    cluster.handle(1, Event::Gone { node: 3 });
    cluster.handle(1, Event::Unwatched { node: 3 });
    cluster.request(1, Request::Write(1));
    cluster.run(PATIENCE);
    assert!(!cluster.arrived.contains(&MessageType::MsgRequestPreVote));
}

#[test]
fn removed_replica_lets_group_sleep() {
    let mut cluster = Cluster::asleep();
    cluster.request(1, Request::Remove(3));
    cluster.run(5);
    cluster.arrived.clear();
    cluster.run(PATIENCE);
    assert_eq!(cluster.arrived, []);
}

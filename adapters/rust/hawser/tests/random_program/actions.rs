//! Calls a random function of a node. Nothing here blocks, so handlers can do the same as threads.

use crate::ledger::Item;
use crate::plan::{Way, WAYS};
use crate::source::{End, Source};
use crate::world::{World, PATIENCE};
use hawser::{Batch, CallError, Evidence, LeaderLoss, Member, Node, Status, VoterState};
use std::future::{poll_fn, Future};
use std::panic::{catch_unwind, resume_unwind, AssertUnwindSafe};
use std::pin::Pin;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

/// The most calls and snapshots without a result.
const SENDING_MAX: usize = 24;
/// A node that is never a member.
const STRANGER: u64 = 99;

type Response = Result<Vec<u8>, CallError>;
type Pending = Pin<Box<dyn Future<Output = Response> + Send>>;

pub fn act(world: &Arc<World>, id: u64) {
    let Some(node) = world.node(id) else { return };
    let mut rng = world.rng();
    match WAYS.get(rng.usize(..=WAYS.len())).copied() {
        None => manage(world, id, &node),
        Some(Way::Batch | Way::BatchOfViews) => send_batch(world, id, &node),
        Some(way) if way.is_message() => send_message(world, world.plan(way, id), &node),
        Some(way) if world.sending.load(SeqCst) < SENDING_MAX => start(world, world.plan(way, id), node),
        Some(_) => {}
    }
}

/// Calls a function that sends nothing of the program.
fn manage(world: &Arc<World>, id: u64, node: &Node) {
    let (mut rng, peer) = (world.rng(), world.other_than(id));
    match rng.u8(..13) {
        0 => assert!(node.describe().starts_with('{') || world.is_disturbed.load(SeqCst)),
        1 => node.set_status("leader, term 3"),
        2 => world.with_address(peer, |address| drop(node.set_peer(peer, address))),
        3 => world.with_address(peer, |address| drop(node.set_peer_on_demand(peer, address))),
        4 => node.set_removed(&[STRANGER]),
        5 => node.remove_peer(STRANGER),
        6 => drop(node.check_fast_election(Duration::ZERO)),
        7 | 8 => node.sender().report_leader(1, node.is_connected(peer).then_some(peer), 4),
        9 | 10 => {
            let member = |node| Member { node, votes: rng.u8(..4) > 0, name: format!("node\0{node}") };
            let members = Vec::from_iter((1..=world.rng().u64(..=world.nodes)).map(member));
            assert!(node.sender().set_members(1, &members).is_ok() || world.is_disturbed.load(SeqCst));
        }
        11 => confirm_loss(
            world,
            node,
            &LeaderLoss { group: 1, leader: peer, term: 4, evidence: Evidence::Silent },
        ),
        _ if world.has_restarts => world.restart(id, Duration::from_millis(rng.u64(..20))),
        _ => {}
    }
}

/// Confirms a loss, which only a recent response to a silent leader can delay.
pub fn confirm_loss(world: &World, node: &Node, loss: &LeaderLoss) {
    let mut rng = world.rng();
    let responded = rng.bool().then(Instant::now);
    let state = VoterState { last_log_term: rng.u64(..5), last_log_index: rng.u64(..), responded };
    let may_wait = responded.is_some() && loss.evidence == Evidence::Silent;
    assert!(node.sender().confirm_loss(loss, &state) || may_wait || world.is_disturbed.load(SeqCst));
}

fn record_acceptance(item: &Item, is_accepted: bool) {
    item.is_promised.store(is_accepted, SeqCst);
    item.is_refused.store(!is_accepted, SeqCst);
}

fn send_message(world: &World, item: Arc<Item>, node: &Node) {
    let (plan, message) = (&item.plan, item.plan.owned_message());
    let is_accepted = world.ledger.send(std::slice::from_ref(&item), || match plan.way {
        Way::Held => node.sender().send(plan.to, plan.group, message).is_ok(),
        _ => node.try_send(plan.to, plan.group, &message).is_ok(),
    });
    record_acceptance(&item, is_accepted);
}

fn send_batch(world: &World, id: u64, node: &Node) {
    let (mut rng, mut batch) = (world.rng(), Batch::new());
    // The second round overwrites the memory of the first one.
    for _ in 0..rng.u8(1..=2) {
        let ways = (0..rng.u8(..6)).map(|_| if rng.bool() { Way::Batch } else { Way::BatchOfViews });
        let items = Vec::from_iter(ways.map(|way| world.plan(way, id)));
        for plan in items.iter().map(|item| &item.plan) {
            if plan.way == Way::Batch {
                batch.push(plan.to, plan.group, &plan.owned_message());
            } else {
                batch.push_view(plan.to, plan.group, &plan.message, |entries| {
                    plan.entries.iter().for_each(|entry| entries.push(*entry));
                });
            }
        }
        let outcomes = world.ledger.send(&items, || Vec::from_iter(node.send_batch(&mut batch)));
        assert_eq!(outcomes.len(), items.len());
        for (item, outcome) in items.iter().zip(outcomes) {
            assert_eq!((outcome.node, outcome.group), (item.plan.to, item.plan.group));
            record_acceptance(item, outcome.result.is_ok());
        }
    }
}

/// Makes a call or sends a snapshot. The response to a snapshot is the one of the plan.
async fn transfer(node: Node, item: Arc<Item>, mut source: Source) -> Response {
    let (plan, source) = (&item.plan, &mut source);
    let (to, request) = (plan.to, plan.numbered_request());
    let sent = match plan.way {
        Way::SnapshotView => node.send_snapshot_view(to, plan.group, &plan.message, source).await,
        Way::ContentAsFile => {
            return node.call_with_content(to, "file", &request, source, PATIENCE, PATIENCE).await
        }
        Way::Call => return node.call(to, "call", &request, plan.lane, PATIENCE).await,
        _ => return node.call_with_content(to, "stream", &request, source, PATIENCE, PATIENCE).await,
    };
    sent.map(|()| plan.response.to_vec())
}

/// Polls a transfer. Returns None as its result if its source has panicked.
fn poll(pending: &mut Pending, context: &mut Context) -> Poll<Option<Response>> {
    match catch_unwind(AssertUnwindSafe(|| pending.as_mut().poll(context))) {
        Ok(result) => result.map(Some),
        Err(panic) if panic.is::<End>() => Poll::Ready(None),
        Err(panic) => resume_unwind(panic),
    }
}

/// Starts a call or a snapshot on this thread, and lets a task wait for it or drop it.
fn start(world: &Arc<World>, item: Arc<Item>, node: Node) {
    let (mut rng, source) = (world.rng(), Source::new(item.clone(), world.rng()));
    let is_sound = source.end == End::Finish || item.plan.way == Way::Call;
    let is_dropped = source.end == End::Stall || rng.u8(..8) == 0;
    let limit = is_dropped.then(|| Duration::from_micros(1 << rng.u8(..17)));
    let mut pending: Pending = Box::pin(transfer(node, item.clone(), source));
    let first_poll = || poll(&mut pending, &mut Context::from_waker(Waker::noop()));
    let first = world.ledger.send(std::slice::from_ref(&item), first_poll);
    if is_dropped && rng.u8(..4) == 0 {
        return;
    }
    let shared = world.clone();
    world.spawn(|world| &world.sending, async move {
        let rest = poll_fn(|context| poll(&mut pending, context));
        let response = match (first, limit) {
            (Poll::Ready(response), _) => response,
            (Poll::Pending, Some(limit)) => tokio::time::timeout(limit, rest).await.ok().flatten(),
            (Poll::Pending, None) => rest.await,
        };
        if let Some(response) = response {
            check_response(&shared, &item, is_sound, response);
        }
    });
}

fn check_response(world: &World, item: &Item, is_sound: bool, response: Response) {
    let (plan, ledger) = (&item.plan, &world.ledger);
    match response {
        Ok(_) if plan.way.has_content() && !item.has_finished.load(SeqCst) => {
            ledger.fail(format!("{plan} has succeeded, but its source has not finished"));
        }
        Ok(response) if response != plan.response => ledger.fail(format!("{plan} has a wrong response")),
        Ok(_) => item.is_promised.store(true, SeqCst),
        Err(error) if error.status == Status::NotSent => item.is_refused.store(true, SeqCst),
        Err(error) if error.status == Status::Superseded && plan.way == Way::SnapshotView => {}
        Err(error) if is_sound => ledger.fail_unless_disturbed(format!("{plan}: {error}")),
        Err(_) => {}
    }
}

"""The faults in a storm that aim at the Raft: at its disk, its snapshots and its leader."""

import random
import threading
import time
from contextlib import ExitStack, contextmanager, suppress
from typing import Iterator

from driver import drops, faults
from driver.member import Member
from soak.network_faults import limited
from soak.plan import MIB, log_uniform
from soak.storm import Kind, Storm
from waiting import NotYet

STALL_MS = 1000000
SNAPSHOT_TIMEOUT_S = 3
MISSED_COMMANDS = 32  # More than the Rafts of the members keep behind a snapshot.
SUCCESSOR_TIMEOUT_S = 15  # More than an outage may last.


def _has(member: Member, commands: int) -> bool:
    """True if the member reports that it has applied this many commands."""
    try:
        _, _, applied = member.request("status", timeout_s=0.5)
        return applied >= commands
    except NotYet:
        return False


@contextmanager
def _slow_disk(member: Member, ms_per_entry: int) -> Iterator[None]:
    is_over = threading.Event()

    def end_if_over() -> None:
        if is_over.is_set():
            member.send("disk", 0, on_success=lambda _: None)

    # A member that starts or thaws executes its waiting requests in any order.
    member.send("disk", ms_per_entry, on_success=lambda _: end_if_over())
    yield
    is_over.set()
    end_if_over()


def disk(storm: Storm, rng: random.Random, member: Member, seconds: float) -> None:
    ms_per_entry = rng.choice((STALL_MS, int(log_uniform(rng, 1, 40))))
    fault = "stalled disk" if ms_per_entry == STALL_MS else f"disk with {ms_per_entry} ms"
    with storm.noted(member, fault), _slow_disk(member, ms_per_entry):
        storm.ending.wait(seconds)


def isolate_leader(storm: Storm, rng: random.Random, _: Member, seconds: float) -> None:
    """Cuts off the leader until `seconds` after it has a successor.

    A stalled disk or a freeze keeps it from noticing that, so only its lease prevents stale reads.
    """
    leader, cluster = storm.watcher.leader, storm.cluster
    state = rng.choice(("stalled", "stalled", "frozen", "running"))
    if storm.plan.has_lease_of_adapter:
        # NuRaft's leader steps down by itself in the other states, before it serves a read.
        state = "stalled"
    with storm.claimed(leader) as is_in_time, ExitStack() as stack:
        if not is_in_time:
            return
        stack.enter_context(storm.noted(leader, f"isolation, {state}", silences=True))
        stack.enter_context(drops.dropped(drops.both_directions(leader.host.ip)))
        if cluster.program.card:
            stack.enter_context(cluster.program.card.cut())
        if state == "frozen":
            stack.enter_context(faults.frozen(cluster, leader))
        elif state == "stalled":
            stack.enter_context(_slow_disk(leader, STALL_MS))
        storm.wait_for(lambda: storm.watcher.leader is not leader, SUCCESSOR_TIMEOUT_S)
        storm.ending.wait(seconds)


def slow_snapshot(others: list[Kind], storm: Storm, rng: random.Random, member: Member,
                  seconds: float) -> None:
    """Sends a snapshot over a slow link, and lets `others` hit its sender and its receiver.

    The victim is the receiver, unless it leads. The faults go on until the snapshot has
    arrived, but none begins later than `seconds` after the receiver's restart.
    """
    own = random.Random(rng.random())
    receiver = storm.follower(own, member)
    with limited(storm, receiver, own.uniform(6, 20)):
        with storm.claimed(receiver) as is_in_time:
            if not is_in_time or receiver is storm.watcher.leader:
                return
            with storm.noted(receiver, "absence during a snapshot"):
                storm.kill(receiver)
                dropped = _drop_missed_entries(storm)
                storm.restart(receiver)
        end = time.monotonic() + seconds
        while True:
            goal = receiver.host.received_bytes() + log_uniform(own, 0.1, 2) * MIB
            storm.wait_for(lambda: receiver.host.received_bytes() >= goal, SNAPSHOT_TIMEOUT_S)
            if storm.ending.is_set() or time.monotonic() > end or _has(receiver, dropped):
                return
            other, victim = own.choice(others), own.choice((storm.watcher.leader, receiver))
            other.hit(storm, own, victim)


def _drop_missed_entries(storm: Storm) -> int:
    """Makes the running members replace further commands by large snapshots.

    Returns how many commands were applied before these snapshots.
    """
    writes = storm.cluster.writes
    goal = writes.acknowledged_count() + MISSED_COMMANDS
    storm.wait_for(lambda: writes.acknowledged_count() >= goal, SNAPSHOT_TIMEOUT_S)
    dropped = writes.acknowledged_count()
    with suppress(NotYet):  # Commands without an acknowledgement can be applied, too.
        dropped = max(dropped, storm.watcher.leader.request("status", timeout_s=0.5)[2])
    done: list[object] = []
    running = storm.cluster.running()  # Each of them can become the sender.
    for member in running:
        member.send("snapshot", faults.SNAPSHOT_MIB, on_success=done.append)
    storm.wait_for(lambda: len(done) == len(running), SNAPSHOT_TIMEOUT_S)
    for member in running:
        storm.watcher.snapshots.record_snapshot(member)
    return dropped


def snapshot(storm: Storm, rng: random.Random, member: Member, seconds: float) -> None:
    """Makes a member and the leader drop their logs."""
    ballast_mib = rng.choice((0, 0, 1, 3, 8))
    for each in dict.fromkeys((storm.watcher.leader, member)):
        storm.note(f"{each}: snapshot with {ballast_mib} MiB")
        with suppress(NotYet):
            each.request("snapshot", ballast_mib, timeout_s=seconds)
        storm.watcher.snapshots.record_snapshot(each)  # It can succeed after the timeout.

"""Chooses the faults of a storm. They overlap by chance, or pile up around one moment."""

import random
from functools import partial
from typing import Callable

from soak import card_faults, disk_faults, network_faults, operator_faults, raft_faults
from soak.plan import Plan, log_uniform
from soak.storm import Kind, Storm
from waiting import until

MOVE_PAUSE_S = 5
FAILING_DISK_PAUSE_S = 8

DISK = Kind(raft_faults.disk, lambda rng: rng.uniform(0.5, 10))
SHORT_DISK = Kind(raft_faults.disk, lambda rng: rng.uniform(0.2, 2))
FULL_DISK = Kind(disk_faults.full_disk, lambda rng: rng.uniform(3, 12))
FAILING_WRITES = Kind(disk_faults.failing_writes, lambda rng: log_uniform(rng, 0.02, 2))
PROCESS = Kind(Storm.stop_process, lambda rng: log_uniform(rng, 0.05, 4))
SHUTDOWN = Kind(Storm.shut_down, lambda _: 0)
MOVE = Kind(Storm.move, lambda rng: log_uniform(rng, 0.05, 1))
CUT = Kind(network_faults.cut, lambda rng: rng.uniform(0.5, 6))
GAP = Kind(network_faults.cut, lambda rng: log_uniform(rng, 0.02, 3))
GAPS = Kind(network_faults.gaps, lambda rng: rng.uniform(0.5, 3))
LARGE_ENTRY_GAP = Kind(partial(network_faults.in_large_entry, [GAP, GAPS]), lambda _: 3)
SLOW_LINK = Kind(network_faults.slow_link, lambda rng: rng.uniform(0.5, 6))
CARD = Kind(card_faults.disturb, lambda rng: log_uniform(rng, 0.05, 3))
RESETS = Kind(network_faults.resets, lambda rng: log_uniform(rng, 0.02, 2))
SNAPSHOT = Kind(raft_faults.snapshot, lambda _: raft_faults.SNAPSHOT_TIMEOUT_S)
TRANSFER = Kind(
    partial(raft_faults.slow_snapshot, [SHORT_DISK, GAP, GAP, GAPS, CUT, *3 * [PROCESS]]),
    lambda rng: rng.uniform(5, 20))
LOST_LEADER = Kind(raft_faults.isolate_leader, lambda rng: rng.uniform(0.3, 1))
CERTIFICATES = Kind(operator_faults.renew_certificates, lambda rng: log_uniform(rng, 0.01, 1))
DRAIN = Kind(operator_faults.drain, lambda rng: log_uniform(rng, 0.05, 3))
PIN = Kind(operator_faults.pin, lambda rng: log_uniform(rng, 0.05, 3))
OF_MEMBERS = [DISK, CUT, SLOW_LINK, PROCESS]


def _repeat(storm: Storm, kind: Kind, name: str, pause_s: float | None = None) -> None:
    rng = storm.generator(name)
    pause_s = pause_s or log_uniform(rng, 2, 24)
    while not storm.ending.wait(rng.uniform(0, pause_s)):
        kind.hit(storm, rng, storm.victim(rng))


def _pile_up(storm: Storm) -> None:
    """Centers several faults on one moment. Each hits the member that leads when it begins."""
    def hit(kind: Kind, own: random.Random, delay_s: float, seconds: float) -> None:
        if not storm.ending.wait(delay_s):
            kind.disturb(storm, own, storm.watcher.leader, seconds)

    rng = storm.generator("piles")
    while not storm.ending.wait(rng.uniform(0.5, 2)):
        pile = [(kind, kind.duration(rng)) for kind in OF_MEMBERS if rng.random() < 0.8]
        longest = max((seconds for _, seconds in pile), default=0)
        threads = [storm.watcher.start_thread(partial(
            hit, kind, random.Random(rng.random()), (longest - seconds) / 2, seconds))
            for kind, seconds in pile]
        for thread in threads:
            thread.join()


def _background(plan: Plan) -> list[Kind]:
    """Returns the kinds that any storm of a cluster can have."""
    possible = {GAP: True, GAPS: True, SHUTDOWN: True, CARD: plan.card, RESETS: plan.proxies,
                CERTIFICATES: plan.tls, DRAIN: True, PIN: True}
    return [kind for kind, is_possible in possible.items() if is_possible]


def _choose(storm: Storm, seconds: float) -> list[Callable[[], None]]:
    """Returns the work of each thread. Leaves out some kinds, because one can hide others."""
    plan, rng = storm.plan, storm.generator("kinds")
    kinds, snapshots = _background(plan), [SNAPSHOT]
    work: list[Callable[[], None]] = []
    if rng.random() < 1 / 3 and plan.has_snapshots:
        # A transfer needs a leader that commits, and a snapshot that no small one replaces.
        work.append(partial(_repeat, storm, TRANSFER, "transfers", 0.5))
        snapshots = []
    elif rng.random() < 0.5:
        work.append(partial(_pile_up, storm))
        kinds.append(LARGE_ENTRY_GAP)
    else:
        kinds += [*OF_MEMBERS, PROCESS, LARGE_ENTRY_GAP, LOST_LEADER]  # Two processes can be away.
        snapshots += [TRANSFER] if rng.random() < 0.5 else []
    if plan.has_snapshots:
        kinds += snapshots
    work += [partial(_repeat, storm, kind, f"kind {number}")
             for number, kind in enumerate(kinds) if rng.random() < 0.7]
    if plan.moves:
        work.append(partial(_repeat, storm, MOVE, "moves", MOVE_PAUSE_S))
    if plan.disks_fail:
        work.append(partial(_repeat, storm, FULL_DISK, "full disks", FAILING_DISK_PAUSE_S))
        work.append(partial(_repeat, storm, FAILING_WRITES, "failing writes", FAILING_DISK_PAUSE_S))
    lacks_joint_change = plan.raft.has_shards and len(storm.cluster.created) == plan.members
    if (rng.random() < 0.4 or lacks_joint_change) and plan.changes_members:
        work.append(partial(operator_faults.replace_member, storm, storm.generator("members"),
                            seconds, is_required=lacks_joint_change))
    return work


def run(storm: Storm, seconds: float) -> None:
    """Returns when all faults have ended, all members run, and none joins or leaves."""
    watcher, rng = storm.watcher, storm.generator("opening")
    if storm.plan.moves:
        storm.move(rng, storm.follower(rng, watcher.leader), 0)
    timer = watcher.start_thread(partial(_end_after, storm, seconds))
    # Among the other faults, the followers are seldom well enough to replace a leader unnoticed.
    LOST_LEADER.hit(storm, rng, watcher.leader)
    if storm.plan.names:
        operator_faults.exchange_addresses(storm, rng)
    for thread in [timer, *map(watcher.start_thread, _choose(storm, seconds))]:
        thread.join()
    watcher.raise_failure()
    # A fault can have undone or reordered these requests.
    for member in storm.cluster.members:
        until(f"a fast disk of {member}", lambda: member.request("disk", 0))
    for member in storm.removed:
        storm.cluster.ask_leader("remove", member.number)


def _end_after(storm: Storm, seconds: float) -> None:
    storm.watcher.ending.wait(seconds)
    storm.ending.set()

"""Faults that overlap, by chance or because they pile up around one moment."""

import random
import signal
import threading
import time
from collections import Counter, defaultdict
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Callable, Iterator, NamedTuple

import drops
import faults
from cluster import LONG_TIMEOUT_S, Cluster
from member import Member
from soak.plan import MIB, Plan, log_uniform
from soak.watcher import Watcher
from waiting import NotYet, expect, until

STALL_MS = 1000000
SNAPSHOT_TIMEOUT_S = 3
MISSED_COMMANDS = 32  # More than the Rafts of the members keep behind a snapshot.
CONNECTION_WAIT_S = 0.15
CONNECTION_POLL_S = 0.0002
LARGE_ENTRY_WAIT_S = 3
LARGE_ENTRY_POLL_S = 0.02
MOVE_PAUSE_S = 5
OWN_TRANSPORT_SHARE = 0.4  # Of the restarts, if members move in and out.


class Kind(NamedTuple):
    """A kind of fault."""
    disturb: Callable[[random.Random, Member, float], None]  # Returns after so many seconds.
    duration: Callable[[random.Random], float]


def _has(member: Member, commands: int) -> bool:
    """True if the member reports that it has applied this many commands."""
    try:
        _, _, applied = member.request("status", timeout_s=0.5)
        return applied >= commands
    except NotYet:
        return False


def _await_connection(member: Member) -> None:
    """Returns as soon as TCP has opened a connection of the member, or after a short time."""
    host = faults.namespace(member)
    end = time.monotonic() + CONNECTION_WAIT_S
    fewest = host.tcp_counters()["CurrEstab"]
    while time.monotonic() < end and (count := host.tcp_counters()["CurrEstab"]) <= fewest:
        fewest = count
        time.sleep(CONNECTION_POLL_S)


class Storm:
    """Disturbs a cluster for a time."""

    def __init__(self, cluster: Cluster, watcher: Watcher, plan: Plan, name: str,
                 note: Callable[[str], None], own: Path | None) -> None:
        """Unless `own` is None, members can restart with that program, and without Hawser."""
        self._own = own
        self._cluster = cluster
        self._watcher = watcher
        self._plan = plan
        self._name = name
        self._note = note
        self._ending = threading.Event()
        self._disturbed: Counter[Member] = Counter()
        # A thread holds the lock of a member while it stops or removes its process.
        self._claims: dict[Member, threading.Lock] = defaultdict(threading.Lock)
        self._link_claims: dict[Member, threading.Lock] = defaultdict(threading.Lock)
        self._threads: list[threading.Thread] = []
        self._changes: list[tuple[object, ...]] = []
        self._transports = self._generator("transports")

    def run(self, seconds: float) -> None:
        """Leaves out some kinds of faults, because a fault of one kind can hide others."""
        rng = self._generator("kinds")
        disk = Kind(self._disk, lambda rng: rng.uniform(0.5, 10))
        cut = Kind(self._cut, lambda rng: rng.uniform(0.5, 6))
        process = Kind(self._process, lambda rng: log_uniform(rng, 0.05, 4))
        gap = Kind(self._gap, lambda rng: log_uniform(rng, 0.02, 3))
        gaps = Kind(self._gaps, lambda rng: rng.uniform(0.5, 3))
        large_entry_gap = Kind(partial(self._in_large_entry, [gap, gaps]),
                               lambda _: LARGE_ENTRY_WAIT_S)
        of_members = [disk, cut, Kind(self._slow_link, lambda rng: rng.uniform(0.5, 6)), process]
        kinds = [gap, gaps, Kind(self._cut_card, lambda rng: log_uniform(rng, 0.05, 3))]
        short_disk = Kind(self._disk, lambda rng: rng.uniform(0.2, 2))
        in_transfer = [short_disk, gap, gap, gaps, cut, process, process, process]
        transfer = Kind(partial(self._slow_snapshot, in_transfer), lambda rng: rng.uniform(5, 20))
        snapshots = [Kind(self._snapshot, lambda _: SNAPSHOT_TIMEOUT_S)]
        work: list[Callable[[], None]] = []
        if rng.random() < 1 / 3 and self._plan.has_snapshots:
            # A transfer needs a leader that commits, and a snapshot that no small one replaces.
            work.append(partial(self._repeat, transfer, self._generator("transfers"), 0.5))
            snapshots = []
        elif rng.random() < 0.5:
            work.append(partial(self._pile_up, of_members, self._generator("piles")))
            kinds.append(large_entry_gap)
        else:
            # Two processes can be away at a time.
            kinds += [*of_members, process, large_entry_gap]
            snapshots += [transfer] if rng.random() < 0.5 else []
        if self._plan.has_snapshots:
            kinds += snapshots
        work += [partial(self._repeat, kind, self._generator(f"kind {number}"))
                 for number, kind in enumerate(kinds) if rng.random() < 0.7]
        if self._own:
            move = Kind(self._move, lambda rng: log_uniform(rng, 0.05, 1))
            work.append(partial(self._repeat, move, self._generator("moves"), MOVE_PAUSE_S))
        if rng.random() < 0.4 and self._plan.changes_members:
            work.append(partial(self._replace_member, self._generator("members"), seconds))
        self._threads = [self._watcher.start_thread(each) for each in work]
        self._watcher.ending.wait(seconds)
        self._ending.set()

    def repair(self) -> None:
        """Waits until all members run with their first transport and links, and none changes."""
        for thread in self._threads:
            thread.join()
        self._watcher.raise_failure()
        # A fault can have undone or reordered these requests.
        for member in self._cluster.members:
            until(f"a fast disk of {member}", lambda: member.request("disk", 0))
        for change in self._changes:
            self._cluster.ask_leader(*change)
        for member in self._cluster.members:
            if member.program.transport != self._cluster.program.transport:
                self._cluster.check_histories()  # Also of the members without Hawser.
                self._terminate(member, 0)

    def _generator(self, purpose: str) -> random.Random:
        return self._plan.generator(f"{self._name} {purpose}")

    def _repeat(self, kind: Kind, rng: random.Random, pause_s: float | None = None) -> None:
        pause_s = pause_s or log_uniform(rng, 2, 24)
        while not self._ending.wait(rng.uniform(0, pause_s)):
            kind.disturb(rng, self._victim(rng), kind.duration(rng))

    def _pile_up(self, kinds: list[Kind], rng: random.Random) -> None:
        """Centers several faults on one moment. Each hits the member that leads when it begins."""
        def hit(kind: Kind, own: random.Random, delay_s: float, seconds: float) -> None:
            if not self._ending.wait(delay_s):
                kind.disturb(own, self._watcher.leader, seconds)

        while not self._ending.wait(rng.uniform(0.5, 2)):
            pile = [(kind, kind.duration(rng)) for kind in kinds if rng.random() < 0.8]
            longest = max((seconds for _, seconds in pile), default=0)
            threads = [self._watcher.start_thread(partial(
                hit, kind, random.Random(rng.random()), (longest - seconds) / 2, seconds))
                for kind, seconds in pile]
            for thread in threads:
                thread.join()

    def _is_fragile(self, member: Member) -> bool:
        is_earlier = member.program.prefix != self._cluster.program.prefix
        return is_earlier and self._plan.raft.earlier_release_is_fragile

    def _victim(self, rng: random.Random) -> Member:
        """Prefers the leader, and members that have another fault at this time."""
        members = list(self._cluster.members)
        kind, position = rng.random(), rng.random()
        if kind < 0.4 and self._watcher.leader in members:
            return self._watcher.leader
        if kind < 0.8:
            members = [member for member in members if self._disturbed[member]] or members
        return members[int(position * len(members))]

    def _follower(self, rng: random.Random, preferred: Member) -> Member:
        followers = [each for each in self._cluster.members if each is not self._watcher.leader]
        return preferred if preferred in followers else rng.choice(followers)

    @contextmanager
    def _noted(self, member: Member, fault: str) -> Iterator[None]:
        role = "leader" if member is self._watcher.leader else "follower"
        self._note(f"{member} ({role}): {fault}")
        self._watcher.faults += 1
        self._disturbed[member] += 1
        yield
        self._disturbed[member] -= 1
        self._note(f"{member}: end of {fault}")

    def _disk(self, rng: random.Random, member: Member, seconds: float) -> None:
        if self._is_fragile(member):
            return
        ms_per_entry = rng.choice((STALL_MS, int(log_uniform(rng, 1, 40))))
        fault = "stalled disk" if ms_per_entry == STALL_MS else f"disk with {ms_per_entry} ms"
        with self._noted(member, fault):
            member.send("disk", ms_per_entry, on_success=lambda _: None)
            self._ending.wait(seconds)
            member.send("disk", 0, on_success=lambda _: None)

    def _cut(self, rng: random.Random, member: Member, seconds: float) -> None:
        other = self._victim(rng)
        cuts: list[faults.Fault | None] = [*3 * [faults.cut], faults.deaf, faults.mute, None]
        fault = rng.choice(cuts)
        if fault or other is member:
            fault = fault or faults.cut
            with self._noted(member, fault.__name__), fault(self._cluster, member):
                self._ending.wait(seconds)
        else:
            with self._noted(member, f"cut to {other}"), faults.cut_between(member, other):
                self._ending.wait(seconds)

    def _flows(self, rng: random.Random, member: Member) -> tuple[str, list[drops.Flow]]:
        """Chooses the packets that a gap drops. Returns their description, and their flows."""
        other, is_for_one = self._victim(rng), rng.random() < 0.3
        peers, ip = "all", drops.ALL_HOSTS
        if is_for_one and other is not member:
            peers, ip = str(other), other.host.ip
        sent, received = drops.both_directions(member.host.ip, ip)
        directions, flows = rng.choice([*2 * [("to and from", [sent, received])],
                                        ("to", [sent]), ("from", [received])])
        return f"{directions} {peers}", flows

    def _gap(self, rng: random.Random, member: Member, seconds: float) -> None:
        packets, flows = self._flows(rng, member)
        with self._noted(member, f"gap {packets}"), drops.dropped(flows):
            self._ending.wait(seconds)

    def _gaps(self, rng: random.Random, member: Member, seconds: float) -> None:
        """Causes gaps in quick succession. Most aim at the handshake of a new connection."""
        own = random.Random(rng.random())
        end = time.monotonic() + seconds
        with self._noted(member, "series of gaps"):
            while time.monotonic() < end and not self._ending.is_set():
                with drops.dropped(self._flows(own, member)[1]):
                    self._ending.wait(log_uniform(own, 0.05, 0.6))
                if own.random() < 0.7:
                    _await_connection(member)
                    time.sleep(own.choice((0, log_uniform(own, 0.0001, 0.01))))
                else:
                    time.sleep(log_uniform(own, 0.001, 0.1))

    def _in_large_entry(self, others: list[Kind], rng: random.Random, member: Member,
                        seconds: float) -> None:
        """Lets one of `others` hit while the link of a follower is full, if it is within `seconds`.

        Without a slow link, a large entry is under way for too short a time to be hit.
        """
        own = random.Random(rng.random())
        receiver = self._follower(own, member)
        mbit = own.uniform(10, 50)
        full_bytes = mbit * 1e6 / 8 * LARGE_ENTRY_POLL_S
        with self._limited(receiver, mbit):
            end = time.monotonic() + seconds
            received = receiver.host.received_bytes()
            while not self._ending.wait(LARGE_ENTRY_POLL_S) and time.monotonic() < end:
                before, received = received, receiver.host.received_bytes()
                if received - before > full_bytes / 2:
                    other, victim = own.choice(others), own.choice((self._watcher.leader, receiver))
                    other.disturb(own, victim, other.duration(own))
                    return

    def _slow_link(self, rng: random.Random, member: Member, seconds: float) -> None:
        with self._limited(member, log_uniform(rng, 2, 200)):
            self._ending.wait(seconds)

    @contextmanager
    def _limited(self, member: Member, mbit: float) -> Iterator[None]:
        rate = f"{int(mbit)}mbit"
        with self._link_claims[member], self._noted(member, f"link of {rate}"):
            with faults.slow_link(self._cluster, member, rate):
                yield

    def _slow_snapshot(self, others: list[Kind], rng: random.Random, member: Member,
                       seconds: float) -> None:
        """Sends a snapshot over a slow link, and lets `others` hit its sender and its receiver.

        The victim is the receiver, unless it leads. The faults go on until the snapshot has
        arrived, but none begins later than `seconds` after the receiver's restart.
        """
        own = random.Random(rng.random())
        receiver = self._follower(own, member)
        if self._is_fragile(receiver):
            return
        with self._limited(receiver, own.uniform(6, 20)):
            with self._claims[receiver]:
                # The cluster can have changed during the wait for the claims.
                if (receiver not in self._cluster.members or receiver is self._watcher.leader
                        or self._ending.is_set()):
                    return
                with self._noted(receiver, "absence during a snapshot"), self._killed(receiver):
                    dropped = self._drop_missed_entries()
            end = time.monotonic() + seconds
            while True:
                goal = receiver.host.received_bytes() + log_uniform(own, 0.1, 2) * MIB
                self._await(lambda: receiver.host.received_bytes() >= goal)
                if self._ending.is_set() or time.monotonic() > end or _has(receiver, dropped):
                    return
                other, victim = own.choice(others), own.choice((self._watcher.leader, receiver))
                other.disturb(own, victim, other.duration(own))

    def _drop_missed_entries(self) -> int:
        """Makes the running members replace further commands by large snapshots.

        Returns how many commands were applied before these snapshots.
        """
        writes = self._cluster.writes
        goal = writes.acknowledged_count() + MISSED_COMMANDS
        self._await(lambda: writes.acknowledged_count() >= goal)
        dropped = writes.acknowledged_count()
        with suppress(NotYet):  # Commands without an acknowledgement can be applied, too.
            dropped = max(dropped, self._watcher.leader.request("status", timeout_s=0.5)[2])
        done: list[object] = []
        running = self._cluster.running()  # Each of them can become the sender.
        for member in running:
            member.send("snapshot", faults.SNAPSHOT_MIB, on_success=done.append)
        self._await(lambda: len(done) == len(running))
        return dropped

    def _await(self, is_done: Callable[[], bool]) -> None:
        """Waits for a step of a slow snapshot, but not for long: other faults can prevent it."""
        end = time.monotonic() + SNAPSHOT_TIMEOUT_S
        while not is_done() and time.monotonic() < end and not self._ending.wait(0.02):
            pass

    def _cut_card(self, _: random.Random, member: Member, seconds: float) -> None:
        if card := self._cluster.program.card:
            with self._noted(member, "cut card, for all members"), card.cut():
                self._ending.wait(seconds)

    def _snapshot(self, rng: random.Random, member: Member, seconds: float) -> None:
        """Makes a member and the leader drop their logs."""
        ballast_mib = rng.choice((0, 0, 1, 3, 8))
        for each in dict.fromkeys((self._watcher.leader, member)):
            self._note(f"{each}: snapshot with {ballast_mib} MiB")
            with suppress(NotYet):
                each.request("snapshot", ballast_mib, timeout_s=seconds)

    def _process(self, rng: random.Random, member: Member, seconds: float) -> None:
        fault = rng.choice((self._kill, self._terminate, self._freeze))
        if self._is_fragile(member):
            fault = self._freeze
        with self._claims[member]:
            if member in self._cluster.members and not self._ending.is_set():
                with self._noted(member, fault.__name__.strip("_")):
                    fault(member, seconds)

    @contextmanager
    def _killed(self, member: Member) -> Iterator[None]:
        self._watcher.check_exit(member)
        self._watcher.raise_failure()
        member.kill()
        yield
        self._watcher.raise_failure()
        if self._own:
            self._choose_transport(member, self._own)
        self._cluster.restart(member)
        until(f"the start of {member}", member.status)

    def _choose_transport(self, member: Member, own: Path) -> None:
        """Chooses the program for the next start. After the storm, that is the one with Hawser."""
        usual = self._cluster.program
        leaves = not self._ending.is_set() and self._transports.random() < OWN_TRANSPORT_SHARE
        path, transport = (own, "own") if leaves else (usual.path, usual.transport)
        if transport != member.program.transport:
            self._note(f"{member}: moves {'out of' if leaves else 'to'} Hawser")
            self._watcher.moves += 1
        member.program = replace(member.program, path=path, transport=transport)

    def _move(self, _: random.Random, member: Member, seconds: float) -> None:
        """Restarts a member as an operator does. _killed chooses its transport."""
        with self._claims[member]:
            if member in self._cluster.members and not self._ending.is_set():
                with self._noted(member, "restart"):
                    self._terminate(member, seconds)

    def _kill(self, member: Member, seconds: float) -> None:
        with self._killed(member):
            self._ending.wait(seconds)

    def _terminate(self, member: Member, seconds: float) -> None:
        """Lets a member shut down. The other faults can delay that, so it is killed in the end."""
        assert member.process
        self._watcher.may_exit.add(member.process)
        member.send_signal(signal.SIGTERM)
        self._ending.wait(seconds)
        self._kill(member, 0)

    def _freeze(self, member: Member, seconds: float) -> None:
        with faults.frozen(self._cluster, member):
            self._ending.wait(seconds)

    def _replace_member(self, rng: random.Random, seconds: float) -> None:
        """Adds a member and removes another one. This can go on after the other faults."""
        if self._ending.wait(rng.uniform(0, seconds / 2)):
            return
        cluster = self._cluster
        new = cluster.new_member(cluster.new_host())

        def add() -> None:
            # The watcher does not know a leader that is not among the members yet.
            with suppress(NotYet):
                if new.status().leads and new.status().applied:
                    return
            self._change("add", new.number, new.host.address)
            expect(new.status().applied, "it has applied nothing")

        with self._noted(new, "joining"):
            new.start("join", [*cluster.members, new])
            until(f"{new} to join", add)
        cluster.members.append(new)
        leaving = self._victim(rng)
        with self._claims[leaving], self._noted(leaving, "removal"):
            until(f"the removal of {leaving}", lambda: self._change("remove", leaving.number))
            cluster.members.remove(leaving)
            self._ending.wait(rng.uniform(0, 3))
            leaving.kill()
        self._changes.append(("remove", leaving.number))

    def _change(self, *words: object) -> None:
        self._watcher.raise_failure()
        self._watcher.leader.request(*words, timeout_s=LONG_TIMEOUT_S / 4)

"""What the faults of one storm share: its end, its victims, and the processes of the members."""

import random
import signal
import threading
import time
from collections import defaultdict
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Callable, Iterator, NamedTuple

from driver.cluster import Cluster
from driver.member import Member, Program
from soak.plan import Plan
from soak.watcher import Watcher
from waiting import until

OWN_TRANSPORT_SHARE = 0.4  # Of the restarts, if members move in and out.


class Kind(NamedTuple):
    """A kind of fault."""
    disturb: Callable[["Storm", random.Random, Member, float], None]  # Takes so many seconds.
    duration: Callable[[random.Random], float]

    def hit(self, storm: "Storm", rng: random.Random, member: Member) -> None:
        self.disturb(storm, rng, member, self.duration(rng))


class Storm:
    """Each fault of a storm has a thread, and all of them use this object."""

    def __init__(self, cluster: Cluster, watcher: Watcher, plan: Plan, name: str,
                 note: Callable[[str], None], own: Path | None) -> None:
        """Unless `own` is None, members can restart with that program, and without Hawser."""
        self.cluster = cluster
        self.watcher = watcher
        self.plan = plan
        self.note = note
        self.ending = threading.Event()
        self.link_claims: dict[Member, threading.Lock] = defaultdict(threading.Lock)
        self.removed: list[Member] = []
        self._claims: dict[Member, threading.Lock] = defaultdict(threading.Lock)
        self._own = own
        self._with_hawser: dict[Member, Program] = {}  # What each member ran before its moves.
        self._name = name
        self._transports = self.generator("transports")

    def generator(self, purpose: str) -> random.Random:
        return self.plan.generator(f"{self._name} {purpose}")

    def victim(self, rng: random.Random) -> Member:
        """Prefers the leader, and members that have another fault at this time."""
        members = list(self.cluster.members)
        kind, position = rng.random(), rng.random()
        if kind < 0.4 and self.watcher.leader in members:
            return self.watcher.leader
        if kind < 0.8:
            members = list(filter(self.watcher.disturbances.has_fault, members)) or members
        return members[int(position * len(members))]

    def follower(self, rng: random.Random, preferred: Member) -> Member:
        followers = [each for each in self.cluster.members if each is not self.watcher.leader]
        return preferred if preferred in followers else rng.choice(followers)

    @contextmanager
    def noted(self, member: Member, fault: str, silences: bool = False,
              disturbs: list[Member] | None = None) -> Iterator[None]:
        """Records a fault, which by default disturbs only its member. See Disturbances."""
        role = "leader" if member is self.watcher.leader else "follower"
        self.note(f"{member} ({role}): {fault}")
        self.watcher.faults += 1
        disturbed = [member] if disturbs is None else list(disturbs)
        for each in disturbed:
            self.watcher.disturbances.begin(each, silences)
        yield
        for each in disturbed:
            self.watcher.disturbances.end(each, silences, time.monotonic())
        self.note(f"{member}: end of {fault}")

    @contextmanager
    def claimed(self, member: Member, outlasts: bool = False) -> Iterator[bool]:
        """Keeps other faults from stopping a member. Yields False if it is too late for a fault.

        Waits beyond the end of the storm only if the caller `outlasts` it. Another caller can hold
        a slow link, which could keep the removal that it waits for from being committed.
        """
        claim = self._claims[member]
        while not claim.acquire(timeout=0.05):
            if self.ending.is_set() and not outlasts:
                yield False
                return
        try:
            yield member in self.cluster.members and not self.ending.is_set()
        finally:
            claim.release()

    def wait_for(self, is_done: Callable[[], bool], seconds: float) -> None:
        """Waits for a step of a fault, but not for long: other faults can prevent it."""
        end = time.monotonic() + seconds
        while not is_done() and time.monotonic() < end and not self.ending.wait(0.02):
            pass

    def stop_process(self, rng: random.Random, member: Member, seconds: float) -> None:
        fault = rng.choice((*2 * (self._kill, self._freeze), self._terminate, self._interrupt))
        self._stop(fault, member, seconds)

    def shut_down(self, _: random.Random, member: Member, seconds: float) -> None:
        self._stop(self._terminate, member, seconds)

    def move(self, rng: random.Random, member: Member, seconds: float) -> None:
        """Restarts a member as an operator does. The restart chooses its transport."""
        self._stop(rng.choice((self._terminate, self._interrupt)), member, seconds)

    def restore_transports(self) -> None:
        """Restarts the members that have left Hawser. The storm must have ended."""
        for member in self.cluster.members:
            if member.program.transport != self.cluster.program.transport:
                self.cluster.check_histories()  # Also of the members without Hawser.
                self._interrupt(member, 0)

    def kill(self, member: Member) -> None:
        self.watcher.check_exit(member)
        self.watcher.raise_failure()
        member.kill()

    def restart(self, *members: Member) -> None:
        self.watcher.raise_failure()
        for member in members:
            if self._own:
                self._choose_transport(member, self._own)
            self.cluster.restart(member)
        for member in members:
            until(f"the start of {member}", member.status)

    def _choose_transport(self, member: Member, own: Path) -> None:
        """Chooses the program for the next start. After the storm, that is the one with Hawser."""
        usual = self._with_hawser.setdefault(member, member.program)
        is_due = not self.watcher.moves or self._transports.random() < OWN_TRANSPORT_SHARE
        leaves = is_due and not self.ending.is_set()
        # Also for a member of an earlier release, `own` is built with the current installation.
        stock = replace(usual, prefix=self.cluster.program.prefix, path=own, transport="own")
        program = stock if leaves else usual
        if program.transport != member.program.transport:
            self.note(f"{member}: moves {'out of' if leaves else 'to'} Hawser")
            self.watcher.moves += 1
        member.program = program

    def _stop(self, fault: Callable[[Member, float], None], member: Member, seconds: float) -> None:
        with self.claimed(member) as is_in_time:
            if is_in_time:
                with self.noted(member, fault.__name__.strip("_"),
                                silences=fault in (self._kill, self._freeze)):
                    fault(member, seconds)

    def _kill(self, member: Member, seconds: float) -> None:
        self.kill(member)
        self.ending.wait(seconds)
        self.restart(member)

    def _begin_shutdown(self, member: Member, seconds: float) -> None:
        assert member.process
        self.watcher.may_exit.add(member.process)
        member.send_signal(signal.SIGTERM)
        self.ending.wait(seconds)

    def _terminate(self, member: Member, seconds: float) -> None:
        """Lets a member shut down, which must finish unless the member has left Hawser."""
        self._begin_shutdown(member, seconds)
        if not self._own or member.program.transport == "hawser":
            member.await_end()
            self.watcher.shutdowns += 1
        self._kill(member, 0)

    def _interrupt(self, member: Member, seconds: float) -> None:
        """Kills a member that may still be shutting down."""
        self._begin_shutdown(member, seconds)
        self._kill(member, 0)

    def _freeze(self, member: Member, seconds: float) -> None:
        member.set_frozen(True)
        self.ending.wait(seconds)
        member.set_frozen(False)

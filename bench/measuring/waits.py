"""Measures how long clients that write all the time wait when the leader fails."""

import math
import queue
import random
import threading
import time
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field, replace
from typing import Iterator

from driver.cluster import Cluster
from driver.member import Member
from driver.setups import Setup
from measuring import pauses
from measuring.pauses import Kind
from measuring.wait_table import FAILED, SURVIVING, Wait
from waiting import PATIENCE_S, Broken, NotYet, until

KINDS = ("freeze", "cut", "kill")
# In these Rafts, a follower forwards a write to its leader. The others refuse it.
FORWARDING_RAFTS = ("etcd",)
CLIENTS_PER_MEMBER = 2
# The range of the pause between an acknowledgement and the next write.
CLIENT_PAUSE_S = (0, 0.04)
# The libraries without forwarding have no client with a default, so this is the one of etcdctl.
DEADLINE_S = 5


@dataclass
class Trial:
    """What the clients of one fault share. They use `fault_at` only to know when they can end."""
    cluster: Cluster
    leader: Member
    term: int
    fault_at: float = math.inf
    ended: threading.Event = field(default_factory=threading.Event)


class Client(threading.Thread):
    """Writes one entry after the other, until one succeeds that has begun after the fault."""

    def __init__(self, trial: Trial, home: Member) -> None:
        super().__init__(daemon=True)
        self.has_written = threading.Event()
        self._trial = trial
        self._home = home
        self._begin = 0.0  # Of the current write.
        self._longest_s = 0.0
        self._errors = 0

    def result(self) -> Wait:
        member = FAILED if self._home is self._trial.leader else SURVIVING
        return Wait(member, round(self._longest_s * 1000, 2), self._errors)

    def run(self) -> None:
        jitter = random.Random()  # The times of the faults depend only on the seed.
        while not self._trial.ended.wait(jitter.uniform(*CLIENT_PAUSE_S)):
            self._begin = time.monotonic()
            while not self._write() and not self._trial.ended.wait(self._retry_s()):
                pass
            self.has_written.set()
            if (end := time.monotonic()) > self._trial.fault_at:
                self._longest_s = max(self._longest_s, end - self._begin)
            if self._begin > self._trial.fault_at:
                return

    def _write(self) -> bool:
        """Returns true after an acknowledgement. Counts the errors that an application gets."""
        raise NotImplementedError

    def _retry_s(self) -> float:
        """Returns a pause that grows with the wait, so that the clients overload no member."""
        return max(pauses.LONG_POLL_S, pauses.POLL_SHARE * (time.monotonic() - self._begin))

    def _send(self, member: Member) -> "queue.SimpleQueue[bool]":
        result: queue.SimpleQueue[bool] = queue.SimpleQueue()
        self._trial.cluster.begin_write(member, lambda: result.put(True), lambda: result.put(False))
        return result

    def _next_after(self, member: Member) -> Member:
        members = self._trial.cluster.members
        return members[(members.index(member) + 1) % len(members)]


class ForwardedClient(Client):
    """Writes at its member, and has the deadline of that member."""

    def __init__(self, trial: Trial, home: Member) -> None:
        super().__init__(trial, home)
        self._member = home

    def _write(self) -> bool:
        is_connected = self._member.is_alive()
        with suppress(queue.Empty):
            # A frozen member cannot end the wait.
            if self._send(self._member).get(timeout=self._deadline_s()):
                return True
        self._errors += is_connected
        if self._member is self._trial.leader:
            self._member = self._next_after(self._member)
        return False

    def _deadline_s(self) -> float:
        return DEADLINE_S if self._member is self._trial.leader else PATIENCE_S


class RedirectedClient(Client):
    """Writes at the leader, and tries the other members if that refuses.

    A client of a follower also gives up the leader when that follower is in a later term.
    """

    def __init__(self, trial: Trial, home: Member) -> None:
        super().__init__(trial, home)
        self._target = trial.leader

    def _write(self) -> bool:
        for _ in self._trial.cluster.members:
            if not self._is_deposed() and self._write_at_target():
                return True
            self._target = self._next_after(self._target)
        return False

    def _write_at_target(self) -> bool:
        result, deadline = self._send(self._target), time.monotonic() + DEADLINE_S
        while time.monotonic() < deadline:
            with suppress(queue.Empty):
                return result.get(timeout=self._retry_s())
            if self._is_deposed():
                return False
        self._errors += 1
        return False

    def _is_deposed(self) -> bool:
        """True if the member of this client has left the term of the target."""
        if self._target is self._trial.leader and self._home is not self._trial.leader:
            with suppress(NotYet):
                return self._home.status().term > self._trial.term
        return False


def _fail(trial: Trial, kind: Kind) -> None:
    with ExitStack() as stack:
        if is_short := pauses.relies_on_refusal(kind, trial.leader):
            stack.enter_context(pauses.quiet)
        status = until(f"the status of {trial.leader}", trial.leader.status)
        if not status.leads or status.term != trial.term:
            raise NotYet("the leader has changed without a fault")
        pauses.cause(kind, trial.leader)
        trial.fault_at = time.monotonic()
        if is_short:
            time.sleep(pauses.QUIET_S)


def _attempt(cluster: Cluster, kind: Kind, forwards: bool) -> list[Wait]:
    """Lets the leader of a complete cluster fail and return."""
    trial = Trial(cluster, *cluster.settle())
    make_client = ForwardedClient if forwards else RedirectedClient
    clients = [make_client(trial, member) for member in cluster.members * CLIENTS_PER_MEMBER]
    try:
        for client in clients:
            client.start()
        if not all(client.has_written.wait(DEADLINE_S) for client in clients):
            raise NotYet("a client cannot write before the fault")
        time.sleep(random.uniform(*pauses.LEAD_S))
        _fail(trial, kind)
        for client in clients:
            client.join(trial.fault_at + PATIENCE_S - time.monotonic())
            if client.is_alive():
                raise Broken(f"a client waits {PATIENCE_S} s after the fault of {trial.leader}")
    finally:
        trial.ended.set()
    pauses.repair(cluster, kind, trial.leader)
    return [client.result() for client in clients]


def measure(name: str, setup: Setup, kind: Kind, count: int,
            forwards: bool) -> Iterator[list[Wait]]:
    """Yields the waits of all clients for each of `count` faults in one cluster."""
    if forwards:
        setup = replace(setup, log="disk")  # With "durable", etcd's member writes only as leader.
    with setup.started(name) as cluster:
        for _ in range(count):
            yield until("a fault and its repair", lambda: _attempt(cluster, kind, forwards))

"""Measures the time from a fault of the leader to the first write that its successor commits.

A pause lasts from the fault until a leader of a later term has acknowledged a write. The cases are
`kill`, `sigterm`, `freeze` and `cut` with `fast_election=direct`, and `kill_proxies` and
`sigterm_proxies` with `on` and a TCP proxy in front of each member.
"""

import queue
import random
import signal
import time
from contextlib import ExitStack, suppress
from functools import partial
from typing import Iterator, NamedTuple

from checks.election_log import ElectionLog
from driver import faults
from driver.cluster import Cluster
from driver.member import Member
from driver.setups import Setup
from driver.side_by_side import FORK
from measuring.pause_table import Pause
from waiting import PATIENCE_S, Broken, NotYet, expect, until

# The interval between two attempts is this share of the pause so far, but has a minimum.
POLL_SHARE = 0.03
SHORT_POLL_S, LONG_POLL_S = 0.003, 0.01
# How long a client writes before a fault. The range covers whole periods of the Rafts' ticks.
LEAD_S = (0.1, 0.4)
WRITES_PER_S = 15
# The last write begins at most this long before the fault, so the followers' logs can differ.
IN_FLIGHT_S = 0.002
QUIET_S = 0.15

# All clusters share this lock, so that none starts a process while another measures a short pause.
# A cluster holds it for about QUIET_S at most.
quiet = FORK.Lock()


class Kind(NamedTuple):
    """A fault of the leader."""
    signal: int | None  # None for a cut.
    proxies: bool = False


# The kinds that take longest come first, so that clusters side by side end at similar times.
KINDS = {
    "cut": Kind(None),
    "freeze": Kind(signal.SIGSTOP),
    "kill_proxies": Kind(signal.SIGKILL, proxies=True),
    "kill": Kind(signal.SIGKILL),
    "sigterm_proxies": Kind(signal.SIGTERM, proxies=True),
    "sigterm": Kind(signal.SIGTERM),
}


class Search:
    """A client that looks for the successor of a leader. It never waits for a single member.

    It writes only at a member that leads in a later term. A follower could forward a write to an
    old leader that has not yet reacted to SIGTERM, which would hide the pause.
    """

    def __init__(self, cluster: Cluster, leader: Member, term: int) -> None:
        self._cluster = cluster
        self._others = [member for member in cluster.members if member is not leader]
        self._term = term
        self._results: queue.SimpleQueue[tuple[float, int]] = queue.SimpleQueue()
        self._begin = time.monotonic()

    def poll(self, interval_s_min: float, end_s: float) -> tuple[float, int] | None:
        """Returns the seconds and the terms until a write has succeeded, or None after `end_s`."""
        while (elapsed_s := time.monotonic() - self._begin) < end_s:
            for member in self._others:
                member.send("status", on_success=partial(self._on_status, member))
            interval_s = max(interval_s_min, POLL_SHARE * elapsed_s)
            with suppress(queue.Empty):
                return self._results.get(timeout=interval_s * random.uniform(0.8, 1.2))
        return None

    def _on_status(self, member: Member, status: list[int]) -> None:
        leads, term, _ = status
        if leads and term > self._term:
            self._cluster.begin_write(member, partial(self._on_written, term))

    def _on_written(self, term: int) -> None:
        self._results.put((time.monotonic() - self._begin, term - self._term))


def _write_for_a_while(cluster: Cluster, leader: Member) -> None:
    end = time.monotonic() + random.uniform(*LEAD_S)
    while (left_s := end - time.monotonic()) > 0:
        cluster.begin_write(leader)
        time.sleep(min(left_s, random.expovariate(WRITES_PER_S)))


def relies_on_refusal(kind: Kind, leader: Member) -> bool:
    return kind.signal == signal.SIGKILL and leader.program.fast_election == "direct"


def cause(kind: Kind, leader: Member) -> None:
    if kind.signal:
        leader.send_signal(kind.signal)
    else:
        faults.namespace(leader).set_cut(True)


def _fail(cluster: Cluster, kind: Kind, leader: Member, term: int) -> Pause | None:
    """Causes a fault and returns its pause. Returns None if `leader` no longer leads `term`."""
    is_short = kind.signal == signal.SIGTERM or relies_on_refusal(kind, leader)
    with ExitStack() as stack:
        if is_short:
            stack.enter_context(quiet)
        status = until(f"the status of {leader}", leader.status)
        if not status.leads or status.term != term:
            return None
        log = ElectionLog(member.log for member in cluster.members)
        cluster.begin_write(leader)
        time.sleep(random.uniform(0, IN_FLIGHT_S))
        search = Search(cluster, leader, term)
        cause(kind, leader)
        result = search.poll(SHORT_POLL_S, QUIET_S) if is_short else None
    result = result or search.poll(LONG_POLL_S, PATIENCE_S)
    if not result:
        raise Broken(f"no write has succeeded within {PATIENCE_S} s after the fault of {leader}")
    seconds, terms = result
    return Pause(round(seconds * 1000, 2), terms, log.lines().campaigns, leader.number, term)


def _await_retransmissions(member: Member) -> None:
    """Waits for TCP's backoff, during which a connection is still cut in effect."""
    until("the recovery of TCP", lambda: expect(
        not any(faults.namespace(member).connections().values()), f"{member} retransmits"))


def repair(cluster: Cluster, kind: Kind, member: Member) -> None:
    if kind.signal is None:
        faults.namespace(member).set_cut(False)
        for each in cluster.members:
            _await_retransmissions(each)
    elif kind.signal == signal.SIGSTOP:
        member.set_frozen(False)
    else:
        if kind.signal == signal.SIGTERM:
            member.await_end()
        else:
            member.kill()
        with quiet, suppress(NotYet):
            cluster.restart(member)
            member.request("status", timeout_s=QUIET_S)


def measure_one(cluster: Cluster, kind: Kind) -> Pause:
    """Lets the leader of a complete cluster fail and return."""
    def attempt() -> Pause:
        leader, term = cluster.settle()
        _write_for_a_while(cluster, leader)
        pause = _fail(cluster, kind, leader, term)
        if not pause:
            raise NotYet("the leader has changed without a fault")
        repair(cluster, kind, leader)
        return pause

    return until("a fault and its repair", attempt)


def measure(name: str, setup: Setup, kind: Kind, count: int) -> Iterator[Pause]:
    """Yields the pauses of `count` faults in one cluster."""
    with setup.started(name) as cluster:
        for _ in range(count):
            yield measure_one(cluster, kind)

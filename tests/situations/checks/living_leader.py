"""Disturbs a cluster whose leader lives, and checks that fast_election causes no election.

This is `failover.py living`. The cluster has fast_election=direct, and is disturbed by resets and
brief freezes, for example. C-Raft needs `--election-ms=5000` for large entries, because its
heartbeats wait behind one.
"""

import random
import time
from contextlib import ExitStack, suppress
from dataclasses import replace
from functools import partial
from typing import Callable, Iterator, NamedTuple

from checks import situations
from checks.election_log import ElectionLog, Lines
from driver import faults, sidecars, stalls
from driver.cluster import LONG_TIMEOUT_S, Cluster
from driver.faults import MIB, Fault
from driver.setups import Setup
from waiting import Broken, NotYet, expect, until

# One count scales all disturbances. These take longer than a reset, so they are rarer.
RESETS_PER_PAUSE, RESETS_PER_CUT = 20, 200
PAUSE_S = 0.25
# Below the Rafts' election timeouts, above them, and above Hawser's peer_silent_ms.
CUTS_S = (0.9, 3, 6)
FILL_MIB = 32
FILL_RATE = "100mbit"
RUNS_WITHOUT_OPTION = 3
# Stalls of the leader and of a proxy can add up to peer_suspect_ms, which is twice this time.
STALL_S = 0.3


def _resets(cluster: Cluster, count: int) -> str:
    def reset() -> int:
        found = sidecars.reset_connections(cluster, cluster.current_leader())
        expect(found, "the leader has none")
        return found

    connections = 0
    for _ in range(count):
        connections += until("a connection to reset", reset)
        cluster.settle()  # A follower that can never connect would be right to report silence.
        time.sleep(random.uniform(0, 0.04))
    return f"{count} resets, of {connections} connections in all"


def _follower_cut(fault: Fault, cluster: Cluster, count: int) -> str:
    rounds = max(1, count // RESETS_PER_CUT)
    for turn in range(rounds):
        situations.outage(fault, Cluster.follower, CUTS_S[turn % len(CUTS_S)], cluster)
        cluster.settle()
    return f"{rounds} cuts"


def _pauses(cluster: Cluster, count: int) -> str:
    rounds = max(3, count // RESETS_PER_PAUSE)
    for turn in range(rounds):
        leader, _ = cluster.settle()
        everyone = set(cluster.members)
        time.sleep(random.uniform(0, PAUSE_S))
        with ExitStack() as stack:
            for member in ({leader}, everyone - {leader}, everyone)[turn % 3]:
                stack.enter_context(faults.frozen(cluster, member))
            time.sleep(PAUSE_S)
    return f"{rounds} pauses"


def _appends(entries: int, cluster: Cluster, _: int) -> str:
    entry_bytes = FILL_MIB * MIB // entries
    leader = cluster.leader()
    before = {member: member.host.received_bytes() for member in set(cluster.members) - {leader}}

    def fill() -> str:
        result = "not acknowledged"
        with suppress(NotYet):  # The Raft can give up a write, or its leadership.
            cluster.write_at(cluster.leader(), entries, entry_bytes, entries, LONG_TIMEOUT_S)
            result = "acknowledged"
        cluster.settle()
        mib = max(member.host.received_bytes() - count for member, count in before.items()) // MIB
        expect(mib >= FILL_MIB, f"the followers have received only {mib} MiB")
        return f"{mib} MiB for a follower, {result}"

    with ExitStack() as stack:
        for follower in before:
            stack.enter_context(faults.slow_link(cluster, follower, FILL_RATE))
        remark = until("full links", fill)
    return remark


def _snapshot(cluster: Cluster, _: int) -> str:
    follower = cluster.follower()
    before = follower.host.received_bytes()
    with faults.receiving_snapshot(cluster, follower, FILL_MIB):
        cluster.check_histories()
    return f"{(follower.host.received_bytes() - before) // MIB} MiB for a follower"


def _certificates(cluster: Cluster, _: int) -> str:
    host = faults.namespace(cluster.leader())
    old = set(host.connections())
    for member in cluster.members:
        member.certify()
    until("connections with the new certificates",
          lambda: expect(old.isdisjoint(host.connections()), "the leader has an old one"))
    return f"{len(old)} connections of the leader replaced"


def _card(cluster: Cluster, _: int) -> str:
    assert cluster.program.card
    situations.card_cut(cluster.program.card, cluster)
    return "from RDMA to gRPC and back"


class Disturbance(NamedTuple):
    cause: Callable[[Cluster, int], str]
    proxies: bool = False
    silences_leader: bool = False  # True if one follower is right to lose its leader.


DISTURBANCES = {
    "resets": Disturbance(_resets, proxies=True),
    "follower_deaf": Disturbance(partial(_follower_cut, faults.deaf), silences_leader=True),
    "follower_mute": Disturbance(partial(_follower_cut, faults.mute), silences_leader=True),
    "pauses": Disturbance(_pauses),
    "appends": Disturbance(partial(_appends, FILL_MIB)),
    "entries_8_mib": Disturbance(partial(_appends, FILL_MIB // 8)),
    "entry_32_mib": Disturbance(partial(_appends, 1)),
    "snapshot": Disturbance(_snapshot),
    "certificates": Disturbance(_certificates),
    "card": Disturbance(_card),
}


class Outcome(NamedTuple):
    remark: str
    terms: int  # A term has one leader, so 0 also means that the leader is the same.
    lines: Lines
    stall_s: float  # The longest time for which a process has not responded.

    def __str__(self) -> str:
        return (f"{self.remark}; {self.terms} new terms; Hawser has logged {self.lines}; "
                f"longest stall {self.stall_s:.2f} s")


def _observe(name: str, setup: Setup, count: int) -> Outcome:
    with setup.started(name) as cluster:
        cluster.start_clients()
        with stalls.measured(cluster) as intervals:
            _, term_before = cluster.settle()
            log = ElectionLog(member.log for member in cluster.members)
            remark = DISTURBANCES[name].cause(cluster, count)
            cluster.await_writes()
            _, term = cluster.settle()
            lines = log.lines()
        outcome = Outcome(remark, term - term_before, lines, max(intervals))
        if setup.program.fast_election != "off":
            _check_option_works(cluster)
    return outcome


def _check_option_works(cluster: Cluster) -> None:
    """Kills leaders until Hawser logs a campaign. Without that, a quiet log proves nothing."""
    log = ElectionLog(member.log for member in cluster.members)

    def look() -> None:
        leader, term = cluster.settle()
        with faults.killed(cluster, leader):
            cluster.write(1, 64, 1)
        expect(log.lines().campaigns, f"no member has logged one after term {term}")

    until("a fast election after the leader was killed", look)


def _judge(name: str, setup: Setup, count: int, outcome: Outcome) -> tuple[bool, str]:
    """Returns whether the option has done no harm, and what was seen."""
    if outcome.lines.campaigns or (outcome.lines.losses and not DISTURBANCES[name].silences_leader):
        return False, str(outcome)
    if not outcome.terms:
        return True, str(outcome)
    for _ in range(RUNS_WITHOUT_OPTION):
        if terms := _observe(name, setup.with_option("off"), count).terms:
            return True, f"{outcome}; the Raft's timers elect: {terms} new terms without the option"
    return False, f"{outcome}; no new term in {RUNS_WITHOUT_OPTION} runs without the option"


def check(name: str, setup: Setup, count: int, attempts: int) -> Iterator[str]:
    """Yields what one disturbance has caused. Only a stall permits a further attempt."""
    setup = replace(setup, proxies=DISTURBANCES[name].proxies)
    failures: list[str] = []
    for _ in range(attempts):
        # "direct" accepts all kinds of evidence. It is safe here, because no proxy refuses.
        outcome = _observe(name, setup.with_option("direct"), count)
        is_harmless, seen = _judge(name, setup, count, outcome)
        if is_harmless:
            yield f"{seen}; failed attempts: {failures}" if failures else seen
            return
        failures.append(seen)
        if outcome.stall_s < STALL_S:
            break
    raise Broken("\n    ".join(failures))

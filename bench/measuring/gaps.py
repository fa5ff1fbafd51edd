"""Measures what gaps in the network and lost packets cost a cluster whose clients write.

This is `failover.py gaps`. Two clients write to three members, and elections are counted. Each case
has a disturbance, and a time that is measured:
- `leader`: The leader's packets are dropped for 100 to 400 ms. The time runs from the end of the
  outage until a write succeeds.
- `follower`: A follower's packets are dropped for 0.3 to 10 s. The time runs from the end of the
  outage until it applies an entry.
- `proxy`: All proxies reset their connections, and refuse new ones for 100 to 400 ms. The time is
  measured as for `leader`.
- `loss`: 1 % or 10 % of all packets are dropped for 10 s. The result is the latency of writes.
"""

import random
import time
from contextlib import ExitStack
from functools import partial
from typing import Callable, Iterator, NamedTuple

from checks import operator_view
from driver import drops, emulated_path, faults, sidecars
from driver.cluster import CLIENT_TIMEOUT_S, Cluster
from driver.emulated_path import Shape
from driver.member import Member
from driver.setups import Setup
from measuring import gap_table
from measuring.gap_table import Gap, Loss, Trial
from measuring.pauses import POLL_SHARE, SHORT_POLL_S
from waiting import PATIENCE_S, Broken, until

# The router alone has about this round trip.
ROUTER_ROUND_TRIP_MS = 0.1
# The time before a trial. The range covers whole periods of the Rafts' heartbeats.
LEAD_S = (0.3, 0.5)
# The time after a trial in which it can still cause an election, and its writes end.
AFTERMATH_S = CLIENT_TIMEOUT_S + 0.2
LOSS_S = 10


def _ms(seconds: float) -> float:
    return round(seconds * 1000, 2)


def _sleep_until(moment: float) -> None:
    time.sleep(max(0, moment - time.monotonic()))


class Trials:
    """Disturbs one cluster. Each public method runs one trial."""

    def __init__(self, cluster: Cluster, lose: Callable[[float], None]) -> None:
        self._cluster = cluster
        self._lose = lose
        self._term = 0
        self._connections = 0

    def cut_leader(self, length_ms: int) -> Gap:
        flows = drops.both_directions(self._begin().host.ip)
        begin = time.monotonic()
        with drops.dropped(flows):
            _sleep_until(begin + length_ms / 1000)
        end = time.monotonic()
        return Gap(length_ms, _ms(end - begin), self._await_write(end), *self._end(end))

    def cut_follower(self, length_ms: int) -> Gap:
        leader = self._begin()
        follower = random.choice([each for each in self._cluster.members if each is not leader])
        begin = time.monotonic()
        with drops.dropped(drops.both_directions(follower.host.ip)):
            _sleep_until(begin + length_ms / 2000)  # It applies what it has received before.
            applied = until(f"the status of {follower}", follower.status).applied
            _sleep_until(begin + length_ms / 1000)
        end = time.monotonic()
        ms = self._await_entry(follower, applied, end)
        return Gap(length_ms, _ms(end - begin), ms, *self._end(end))

    def restart_proxies(self, length_ms: int) -> Gap:
        self._begin()
        begin = time.monotonic()
        with sidecars.all_away(self._cluster):
            _sleep_until(begin + length_ms / 1000)
        end = time.monotonic()
        return Gap(length_ms, _ms(end - begin), self._await_write(end), *self._end(end))

    def lose_packets(self, percent: int) -> Loss:
        before = self._disconnects()
        self._begin()
        begin = time.monotonic()
        self._lose(percent / 100)
        time.sleep(LOSS_S)
        self._lose(0)
        end = time.monotonic()
        terms, connections = self._end(end)
        times, failed = gap_table.latencies_ms(self._cluster.writes.times().values(), begin, end)
        disconnects = self._disconnects() - before if self._cluster.is_observable() else None
        return Loss(percent, times, failed, terms, connections, disconnects)

    def _begin(self) -> Member:
        """Returns the leader of a cluster whose members and clients all work."""
        self._cluster.await_writes(2)
        leader, self._term = self._cluster.settle()
        self._connections = self._accepted()
        time.sleep(random.uniform(*LEAD_S))
        return leader

    def _end(self, end: float) -> tuple[int, int]:
        """Returns how many terms and connections are new since the trial has begun."""
        _sleep_until(end + AFTERMATH_S)
        _, term = self._cluster.settle()
        return term - self._term, self._accepted() - self._connections

    def _await_write(self, end: float) -> float:
        """Returns the ms from `end` until a client has received an acknowledgement."""
        self._cluster.await_writes(1)
        writes = self._cluster.writes.times().values()
        return _ms(gap_table.next_acknowledgement(writes, end) - end)

    def _await_entry(self, member: Member, applied: int, end: float) -> float:
        """Returns the ms from `end` until the member has applied more than `applied` entries."""
        while until(f"the status of {member}", member.status).applied <= applied:
            if (elapsed_s := time.monotonic() - end) > PATIENCE_S:
                raise Broken(f"{member} has applied nothing within {PATIENCE_S} s after a gap")
            time.sleep(max(SHORT_POLL_S, POLL_SHARE * elapsed_s))
        return _ms(time.monotonic() - end)

    def _accepted(self) -> int:
        return sum(faults.namespace(member).tcp_counters()["PassiveOpens"]
                   for member in self._cluster.members)

    def _disconnects(self) -> int:
        members = self._cluster.members if self._cluster.is_observable() else []
        return sum(map(operator_view.disconnects, members))


class Case(NamedTuple):
    run: Callable[[Trials, int], Trial]
    amounts: tuple[int, ...]
    unit: str = "ms"
    proxies: bool = False
    loses_packets: bool = False


# The cases that take longest come first, so that clusters side by side end at similar times.
CASES = {
    "follower": Case(Trials.cut_follower, (300, 1000, 3000, 10000)),
    "loss": Case(Trials.lose_packets, (1, 10), "%", loses_packets=True),
    "leader": Case(Trials.cut_leader, tuple(range(100, 401, 50))),
    "proxy": Case(Trials.restart_proxies, (100, 200, 300, 400), proxies=True),
}


def measure(name: str, setup: Setup, case: Case, round_trip_ms: float,
            count: int) -> Iterator[Trial]:
    """Yields `count` trials for each amount of a case in one cluster, and the discarded ones."""
    with ExitStack() as stack:
        delay_ms = round_trip_ms if round_trip_ms > ROUTER_ROUND_TRIP_MS else 0
        if delay_ms or case.loses_packets:
            reshape = stack.enter_context(emulated_path.between_hosts(Shape(delay_ms)))
        drops.prepare()
        cluster = stack.enter_context(setup.started(name))
        cluster.start_clients()
        trials = Trials(cluster, lambda share: reshape(Shape(delay_ms, loss=share)))
        for amount in case.amounts * count:
            yield from gap_table.repeated_if_discarded(partial(case.run, trials, amount))

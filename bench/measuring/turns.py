"""Compares the rates of clusters that run at the same time and take short turns.

docs/internals/benchmarks.md describes the method.
"""

import math
import random
import statistics
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Callable

from driver import network
from driver.card import Card
from driver.cluster import LONG_TIMEOUT_S, Cluster
from driver.member import Program
from measuring import cores, measurements
from measuring.contests import MIB, Contest, Raft
from measuring.measurements import Setup
from measuring.results import Figures, Round, figures_of_times, latencies_of, quantile
from waiting import NotYet, expect, until

STARTS = 3
ROUNDS = 12
# A start gets further rounds until the median of its control has at most this standard error.
ROUNDS_MAX = 36
STANDARD_ERROR = 0.03
TURN_S = 0.025
# No log is shortened, so a start ends early when one has this size.
LOG_BYTES_MAX = 128 * MIB
ELECTION_MS = 1000
CATCH_UP_POLL_S = 0.001
# Hawser uses no RDMA on a loopback address. No packet is sent to this one.
CARD_ADDRESS = "192.0.2.1"


def over_card(program: Program, library: Path) -> Program:
    """Returns a program that polls under load, as a member with a core of its own should.

    The program cannot fall back to gRPC, which would falsify its row.
    """
    options = {"rdma_spin_us_max": "500", **program.options, "link_policy": "rdma"}
    return replace(program, card=Card(library, strict=False), rdma_addresses=(CARD_ADDRESS,),
                   options=options)


class Contestant:
    """A cluster that takes turns. Its members run on the cores of their roles."""

    def __init__(self, setup: Setup, cluster: Cluster, placed: list[set[int]]) -> None:
        self._setup = setup
        self._cluster = cluster
        cluster.start(setup.contest.members)
        self._leader, self._term = cluster.settle()
        self._followers = [member for member in cluster.members if member is not self._leader]
        for member, its_cores in zip([self._leader, *self._followers], placed):
            cores.move(member.pid, its_cores)
        self._latencies_us: list[list[int]] = []  # For each turn.
        self._entries = 0

    def is_full(self) -> bool:
        return self._entries * self._setup.contest.entry_bytes >= LOG_BYTES_MAX

    def take_turn(self) -> Figures | None:
        """Returns the rate and the costs of a request, or None if the turn has failed."""
        contest = self._setup.contest
        try:
            before = measurements.costs(self._cluster)
            times_us = measurements.load(self._setup, self._leader, self._setup.seconds)
            expect(times_us, "no client has started in time")
            self._await_followers()
            after = measurements.costs(self._cluster)
        except NotYet as lost:
            print(f"{contest.name}: a turn has failed ({lost})", file=sys.stderr)
            for member in self._cluster.members:  # Raises Broken after a crash.
                until(f"the status of {member}", member.status)
            return None
        self._latencies_us.append(latencies_of(times_us, contest.clients))
        count = len(times_us) // 2 + 1  # With the entry of _await_followers.
        self._entries += count
        return (figures_of_times(times_us, contest.clients)
                | {name: (after[name] - before[name]) / count for name in after})

    def _await_followers(self) -> None:
        """Waits for the slower follower, whose work must not fall into the next turn."""
        status = self._leader.status()
        expect(status.term == self._term, "there was an election")
        # Some Rafts announce a commit only with the next entry or heartbeat.
        self._leader.request("load", 1000, 1, self._setup.contest.entry_bytes, 1,
                             timeout_s=LONG_TIMEOUT_S)
        for member in self._followers:
            measurements.poll(f"the entries at {member}",
                              lambda: member.status().applied >= status.applied, CATCH_UP_POLL_S)

    def overall_figures(self) -> Figures:
        """Returns the figures for which one turn is too short. The first turn is a warm-up."""
        latencies_us = [each for turn in self._latencies_us[1:] for each in turn]
        tail = {"p99_us": quantile(latencies_us, 0.99)} if latencies_us else {}
        return tail | measurements.short_forms(self._setup, self._leader)


@dataclass(frozen=True)
class Comparison:
    """How the programs of a Raft are compared on one machine."""
    raft: Raft
    programs: dict[str, Program]  # By the keys of rate_table.TRANSPORTS.
    directory: Path
    starts: int = STARTS
    rounds: int | None = None  # By default, as many as the noise requires.
    seconds: float = TURN_S
    make_host: Callable[[int], network.AnyHost] = network.LoopbackHost
    keeps_awake: bool = True

    def run(self, contest: Contest) -> list[Round]:
        """Returns the rounds of all starts. The figure "start" has the number of each one's."""
        return [each for start in range(self.starts) for each in self._run_once(contest, start)]

    def _run_once(self, contest: Contest, start: int) -> list[Round]:
        placed = cores.of_members(contest.placement, contest.members)
        with ExitStack() as stack:
            contestants = self._start(stack, contest, placed)
            if self.keeps_awake:
                stack.enter_context(cores.awake(set().union(*placed)))
            rounds = take_turns(contestants, self.rounds)
            for name, contestant in contestants.items():
                overall = contestant.overall_figures()
                for figures in filter(None, (each[name] for each in rounds)):
                    figures.update(overall, start=start)
        return rounds

    def _start(self, stack: ExitStack, contest: Contest,
               placed: list[set[int]]) -> dict[str, Contestant]:
        """Starts all clusters together, because most Rafts first wait for an election timeout."""
        def hosts_after(offset: int) -> Callable[[int], network.AnyHost]:
            return lambda number: self.make_host(offset + number)

        starting = {}
        with ThreadPoolExecutor(len(self.programs)) as pool:
            for position, (name, program) in enumerate(self.programs.items()):
                # Go and tokio count their cores when they start.
                program = replace(program, cores=tuple(placed),
                                  election_ms=program.election_ms or ELECTION_MS)
                setup = Setup(self.raft, program, contest, self.seconds, self.directory)
                cluster = stack.enter_context(
                    measurements.new_cluster(setup, hosts_after(position * contest.members)))
                starting[name] = pool.submit(Contestant, setup, cluster, placed)
        return {name: future.result() for name, future in starting.items()}


def _is_precise(rounds: list[Round]) -> bool:
    """True if the control scatters little. Its value must not decide, or it would prove nothing."""
    logs = [math.log(again["per_s"] / own["per_s"]) for each in rounds
            if (again := each.get("again")) and (own := each.get("own"))]
    if len(logs) < 2:
        return True
    low, _, high = statistics.quantiles(logs)
    return (high - low) / math.sqrt(len(logs)) <= STANDARD_ERROR


def take_turns(contestants: dict[str, Contestant], count: int | None) -> list[Round]:
    """Returns the rounds after a warm-up. Each round has a new random order."""
    def one_round() -> Round:
        order = random.sample(list(contestants), len(contestants))
        return {name: contestants[name].take_turn() for name in order}

    one_round()
    rounds = []
    for number in range(1, (count or ROUNDS_MAX) + 1):
        rounds.append(one_round())
        is_enough = count is None and number >= ROUNDS and _is_precise(rounds)
        if is_enough or any(each.is_full() for each in contestants.values()):
            break
    return rounds

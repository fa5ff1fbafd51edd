"""Runs one draw over one transport, in a new cluster."""

import os
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import replace
from multiprocessing.synchronize import Lock
from pathlib import Path
from typing import Iterator

from checks import operator_view
from draws import events
from draws.plan import JOINS, Draw
from draws.verdict import Run
from draws.writers import Writers
from driver import competing_flow, emulated_path, faults
from driver.certificates import Authority
from driver.cluster import MEMBERS, Cluster
from driver.member import Program
from driver.network import Host
from measuring.contests import Raft
from measuring.measurements import await_entries
from measuring.results import quantile
from waiting import Broken, NotYet, expect

# The default of hashicorp/raft, etcd and C-Raft. Those of the others are too short for a long path.
ELECTION_MS = 1000
# TCP gets this time to find its rate, before the measurement begins.
WARM_UP_S, WARM_UP_TURNS, WARM_UP_S_MAX = 0.4, 10, 2
EVENT_SHARE = 0.15  # The part of the measurement before the event.
LEADER_POLL_S = 0.2
PARTNER_PATIENCE_S = 120
REPORT_S = 0.3  # A member reports a commit only with the last one of its request.


@contextmanager
def _cluster(raft: Raft, draw: Draw, program: Program, parent: Path) -> Iterator[Cluster]:
    def make_host(number: int) -> Host:
        host = Host(number)
        host.use_congestion_control(draw.tcp)
        return host

    in_tmpfs = draw.log == "memory" and raft.log_is_always_in_files
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(
            prefix="draw_", dir="/dev/shm" if in_tmpfs else parent)))
        stack.enter_context(emulated_path.between_hosts(draw.shape()))
        variables = {"MEMBER_HANDED": os.environ.get("MEMBER_HANDED", "1"),
                     "MEMBER_SYNC_MS": str(draw.sync_ms)}
        cluster = Cluster(replace(program, log=draw.log, election_ms=ELECTION_MS,
                                  authority=Authority(directory) if draw.tls else None,
                                  variables=variables), directory, make_host)
        stack.callback(cluster.close)
        try:
            cluster.start(MEMBERS)
            yield cluster
        except (Broken, NotYet):
            cluster.print_logs()
            raise


def _cpu_ticks() -> tuple[int, int]:
    """Returns the idle time and the whole time of the machine's CPUs."""
    ticks = list(map(int, Path("/proc/stat").read_text(encoding="ascii").split()[1:9]))
    return ticks[3] + ticks[4], sum(ticks)


def _term(cluster: Cluster) -> int:
    return max(member.status().term for member in cluster.members)


def _keep_writing(cluster: Cluster, writers: Writers, end: float) -> None:
    """Waits until `end`, and meanwhile leads the clients to each new leader."""
    while (left_s := end - time.monotonic()) > 0:
        time.sleep(min(left_s, LEADER_POLL_S))
        with suppress(NotYet):
            writers.follow(cluster.current_leader())


def _measure(draw: Draw, cluster: Cluster, writers: Writers, event: events.Event,
             flows: ExitStack) -> Run:
    """Runs the load and the event. Closes `flows` at the end of the load."""
    def delayed_event() -> float | None:
        time.sleep(EVENT_SHARE * draw.seconds)
        return event()

    term = _term(cluster)
    warm_up_s = min(WARM_UP_S + WARM_UP_TURNS * draw.turn_s(), WARM_UP_S_MAX)
    # The load ends before the event must, because a new member cannot catch up on a full path.
    with ThreadPoolExecutor(1) as pool, flows, writers.running():
        _keep_writing(cluster, writers, time.monotonic() + warm_up_s)
        begin, before = time.monotonic(), _cpu_ticks()
        happening = pool.submit(delayed_event)
        end = begin + draw.seconds
        _keep_writing(cluster, writers, end + REPORT_S)
        idle, total = (now - then for now, then in zip(_cpu_ticks(), before))
    cluster.leader()  # An election that is under way counts.
    event_s = happening.result() or 0
    if draw.event not in JOINS:
        event_s = 0 if draw.event == "none" else writers.longest_pause_s(begin, end)
    latencies_us = writers.latencies_us(begin, end)
    expect(latencies_us, f"nothing was committed in {draw.seconds:g} s")
    return Run(len(latencies_us) / draw.seconds, quantile(latencies_us, 0.5) / 1000,
               quantile(latencies_us, 0.99) / 1000, _term(cluster) - term, writers.failures,
               event_s, 1 - idle / max(total, 1))


def run(raft: Raft, draw: Draw, program: Program, directory: Path,
        start: threading.Barrier, turn: Lock) -> Run:
    """Measures from the time at which the other transport has also reached `start`, or failed."""
    def await_partner() -> None:
        with suppress(threading.BrokenBarrierError):
            start.wait()

    with _cluster(raft, draw, program, directory) as cluster, ExitStack() as stack:
        cluster.settle()
        event = events.prepare(draw, cluster)
        await_partner()
        if draw.full_load:  # Otherwise, the transport with more threads would get more CPU time.
            expect(turn.acquire(timeout=PARTNER_PATIENCE_S + draw.seconds), "the other run hangs")
            stack.callback(await_partner)  # The start of the next cluster would disturb its turn.
            stack.callback(turn.release)
        leader = cluster.leader()
        if draw.late_ms:
            stack.enter_context(events.late(leader, draw.late_ms))
        flows = stack.enter_context(ExitStack())
        if draw.flows:
            flows.enter_context(competing_flow.leaving(faults.namespace(leader), draw.flows))
        result = _measure(draw, cluster, Writers(draw, leader), event, flows)
        await_entries(cluster)
        if cluster.is_observable():  # Some adapters can fall back to the stock transport.
            expect(operator_view.appends_in_short_form(leader)[1], "no append has used Hawser")
    return result

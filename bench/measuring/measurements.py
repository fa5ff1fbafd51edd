"""Runs a contest once, in a new cluster, and returns its figures."""

import math
import statistics
import subprocess
import tempfile
import time
from collections import Counter
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Callable, Iterator

from checks import operator_view
from driver import emulated_path, network
from driver.certificates import Authority
from driver.cluster import LONG_TIMEOUT_S, Cluster
from driver.member import Member, Program, Unsupported
from measuring import entry_files
from measuring.contests import MIB, Contest, Raft
from measuring.results import Figures, figures_of_times, quantile
from waiting import PATIENCE_S, Broken, NotYet, expect, until

# No log is shortened during a measurement.
LOG_BYTES_MAX = 256 * MIB
WARM_UP_SHARE = 0.15
COMPRESSED_ENTRIES_PER_S = 2000
HEARTBEAT_PAUSE_S = 0.01
POLL_S = 0.005
RECOVERY_QUEUE_MS = 50
RECOVERY_PAUSE_S = 0.03
# By the name of a transport in the contests "slow_link": that of the member, and its compression.
SLOW_LINK_TRANSPORTS = {"hawser": ("hawser", "stream"), "on": ("hawser", "on"),
                        "own": ("own", "off"), "zstd": ("zstd", "off")}


@dataclass(frozen=True)
class Setup:
    raft: Raft
    program: Program
    contest: Contest
    seconds: float
    directory: Path


@contextmanager
def _uplinks(contest: Contest) -> Iterator[Callable[[int], network.AnyHost]]:
    """Yields a function that makes hosts whose connections share one queue for sending."""
    def make(number: int) -> network.Host:
        host = network.Host(number)
        host.use_congestion_control(contest.tcp)
        if contest.queue == "kernel":
            subprocess.run(host.inside("tc", "qdisc", "add", "dev", "eth", "root", "tbf", "rate",
                                       f"{contest.mbit}mbit", "burst", "32kb", "latency",
                                       f"{RECOVERY_QUEUE_MS}ms"), check=True)
        return host

    mbit = contest.mbit if contest.queue == "network" else 0
    with emulated_path.between_hosts(
            emulated_path.Shape(contest.round_trip_ms, mbit, RECOVERY_QUEUE_MS)):
        yield make


@contextmanager
def new_cluster(setup: Setup, make_host: Callable[[int], network.AnyHost]) -> Iterator[Cluster]:
    """Yields a cluster that has not started yet, and removes it afterwards."""
    contest, variables = setup.contest, dict(setup.program.variables)
    if contest.sync_ms:
        if not setup.raft.can_delay_syncs or contest.sync_ms % 1 and not setup.raft.has_short_syncs:
            raise Unsupported("sync_ms")
        variables["MEMBER_SYNC_MS"] = f"{contest.sync_ms:g}"
    if contest.parallel:
        variables["MEMBER_PARALLEL"] = "1"
    if contest.round_trip_ms:
        variables["MEMBER_LONG_PATH"] = "1"
    if contest.asynchronous:
        variables["MEMBER_ASYNCHRONOUS"] = "1"
    in_tmpfs = contest.sync_ms or contest.log == "memory" and setup.raft.log_is_always_in_files
    with tempfile.TemporaryDirectory(prefix="contest_",
                                     dir="/dev/shm" if in_tmpfs else setup.directory) as directory:
        authority = Authority(Path(directory)) if contest.tls else None
        program = replace(setup.program, log=contest.log, authority=authority, variables=variables)
        with closing(Cluster(program, Path(directory), make_host)) as cluster:
            try:
                yield cluster
            except Broken:
                cluster.print_logs()
                raise


@contextmanager
def _cluster(setup: Setup, members: int | None = None) -> Iterator[Cluster]:
    """Yields a cluster whose members are connected. Raises NotYet if it changes its leader."""
    contest = setup.contest
    hosts = (_uplinks(contest) if contest.kind == "recovery" else
             network.hosts(contest.round_trip_ms, contest.mbit))
    with hosts as make_host, new_cluster(setup, make_host) as cluster:
        cluster.start(members or contest.members)
        cluster.write(1, contest.entry_bytes, 1)
        await_entries(cluster)
        term = cluster.leader().status().term
        yield cluster
        expect(cluster.current_leader().status().term == term, "there was an election")


def await_entries(cluster: Cluster) -> None:
    """Fails unless each member gets all entries, so that no transport wins by neglecting one."""
    applied = cluster.leader().status().applied
    for member in cluster.members:
        until(f"the entries at {member}",
              lambda: expect(member.status().applied >= applied, "it is behind"))


def load(setup: Setup, leader: Member, seconds: float, share: float = 1) -> list[int]:
    """Returns the microseconds at which each request has begun and ended, in pairs."""
    contest = setup.contest
    limits = math.ceil(seconds * share * 1000), int(LOG_BYTES_MAX * share) // contest.entry_bytes
    if contest.kind == "verify":
        return leader.request("verify", *limits, contest.clients, timeout_s=PATIENCE_S + seconds)
    return leader.request("load", *limits, contest.entry_bytes, contest.clients,
                          timeout_s=PATIENCE_S + seconds)


def costs(cluster: Cluster) -> Figures:
    """Returns what all members have used since their start."""
    members = cluster.members
    used = {"cpu_us": sum(member.cpu_seconds() for member in members) * 1e6}
    if not cluster.program.rdma_addresses:
        used["bytes"] = network.received_bytes([member.host for member in members])
    if cluster.program.log == "disk":
        with suppress(Unsupported):
            used["syncs"] = sum(member.request("syncs")[0] for member in members)
    return used | {"sleeps": sum(member.sleeps() for member in members)}


def short_forms(setup: Setup, leader: Member) -> Figures:
    """Returns the share of appends with a short form of the codec, if hawserctl can show it."""
    if (setup.program.transport != "hawser" or setup.contest.kind != "writes"
            or not (setup.program.prefix / "bin/hawserctl").exists()):
        return {}
    short, appends = until("hawserctl", lambda: operator_view.appends_in_short_form(leader))
    return {"short_percent": 100 * short / appends}


def requests(setup: Setup, warm_up_share: float = WARM_UP_SHARE) -> Figures:
    """Measures writes or verifications of the leadership, with the costs of one."""
    with _cluster(setup) as cluster:
        leader = cluster.leader()
        load(setup, leader, setup.seconds, warm_up_share)
        await_entries(cluster)
        before = costs(cluster)
        times_us = load(setup, leader, setup.seconds)
        expect(times_us, "no client has started in time")
        count = len(times_us) / 2
        await_entries(cluster)  # The work of the slower follower counts, too.
        figures = {name: (cost - before[name]) / count for name, cost in costs(cluster).items()}
        figures |= short_forms(setup, leader)
    return figures | figures_of_times(times_us, setup.contest.clients)


def slow_link(setup: Setup) -> Figures:
    """Measures writes of the contest's entries. A long warm-up lets each compression learn them."""
    if not setup.raft.takes_entries:
        raise Unsupported("given entries")
    transport, mode = SLOW_LINK_TRANSPORTS[setup.program.transport]
    entries = entry_files.content(setup.contest.entries)
    with tempfile.NamedTemporaryFile(prefix="entries_", dir=setup.directory) as file:
        file.write(entries)
        file.flush()
        program = replace(setup.program, transport=transport, compression=mode,
                          variables={"MEMBER_ENTRIES": file.name})
        figures = requests(replace(setup, program=program), warm_up_share=1)
    return figures | {"entry_bytes": statistics.mean(entry_files.sizes(entries))}


def take_snapshot(cluster: Cluster, leader: Member, mib: int) -> None:
    """Lets the leader drop its log. Some Rafts do that only while they apply entries."""
    cluster.write_at(leader, 100, 64, 50, LONG_TIMEOUT_S)  # More than a Raft keeps of its log.
    with ThreadPoolExecutor() as pool:
        taken = pool.submit(lambda: until(
            "a snapshot", lambda: leader.request("snapshot", mib, timeout_s=LONG_TIMEOUT_S)))
        while not taken.done():
            cluster.write_at(leader, 1, 64, 1, LONG_TIMEOUT_S)
            time.sleep(HEARTBEAT_PAUSE_S)
        taken.result()
    await_entries(cluster)  # etcd fills its database with entries, which would share the uplink.


def poll(what: str, is_met: Callable[[], bool], pause_s: float = POLL_S) -> float:
    """Returns the time at which a condition is met, more exactly than `until` would."""
    deadline = time.monotonic() + PATIENCE_S
    while not is_met():
        if time.monotonic() > deadline:
            raise Broken(f"waited {PATIENCE_S} s for {what}")
        time.sleep(pause_s)
    return time.monotonic()


@contextmanager
def _new_member(cluster: Cluster, mib: int) -> Iterator[tuple[Member, Future[float]]]:
    """Yields a member that has begun to receive a snapshot, and the time at which it has it."""
    leader = cluster.leader()
    take_snapshot(cluster, leader, mib)
    applied = leader.status().applied
    member = cluster.new_member(cluster.new_host())
    member.start("join", [*cluster.members, member])
    until(f"the start of {member}", member.status)
    before = member.host.received_bytes()
    with ThreadPoolExecutor() as pool:
        pool.submit(cluster.ask_leader, "add", member.number, member.host.address)
        # The Rafts need different times to connect, and to notice that a snapshot is needed.
        poll("a snapshot", lambda: member.host.received_bytes() > before + MIB // 8)
        yield member, pool.submit(poll, "the end of a snapshot", lambda: _has(member, applied))


def _has(member: Member, applied: int) -> bool:
    with suppress(NotYet):
        return member.status().applied >= applied
    return False


def snapshot(setup: Setup) -> Figures:
    """Measures the time from the first bytes of a snapshot until a new member has installed it."""
    mib = setup.contest.snapshot_mib
    with _cluster(setup) as cluster, _new_member(cluster, mib) as (_, installed):
        begin = time.monotonic()
        seconds = installed.result() - begin
    return {"per_s": mib / seconds, "p50_us": seconds * 1e6}


def recovery(setup: Setup) -> Figures:
    """Measures single commits while a new member's snapshot shares the leader's uplink."""
    contest, latencies_us = setup.contest, []
    with _cluster(setup) as cluster, _new_member(cluster, contest.snapshot_mib) as joining:
        member, installed = joining
        leader, begin = cluster.leader(), time.monotonic()
        end = member.host.received_bytes() + 0.9 * contest.snapshot_mib * MIB
        while not installed.done() and member.host.received_bytes() < end:
            begin_us, end_us = leader.request("load", 1000, 1, contest.entry_bytes, 1,
                                              timeout_s=LONG_TIMEOUT_S)
            latencies_us.append(end_us - begin_us)
            time.sleep(RECOVERY_PAUSE_S)
        expect(latencies_us, "the snapshot has ended before the first commit")
        seconds = installed.result() - begin
    return {"p50_ms": quantile(latencies_us, 0.5) / 1000,
            "p90_ms": quantile(latencies_us, 0.9) / 1000, "snapshot_s": seconds}


def compression(setup: Setup) -> Figures:
    """Measures the CPU time in which the leader compresses the same entries for its followers."""
    contest, figures = setup.contest, {}
    count = math.ceil(COMPRESSED_ENTRIES_PER_S * setup.seconds)
    compressing = replace(setup, program=replace(setup.program, compression="on"))
    for followers in (2, 4):
        with _cluster(compressing, followers + 1) as cluster:
            leader = cluster.leader()
            cluster.write_at(leader, count, contest.entry_bytes, contest.clients, PATIENCE_S)
            await_entries(cluster)
            cpu_us, share = operator_view.compression(leader)
        figures[f"cpu_us_{followers}"] = cpu_us / count
        figures[f"compressed_percent_{followers}"] = 100 * share
    return figures


def _pings(setup: Setup, leader: Member) -> Counter[int]:
    return operator_view.round_trips(leader) if setup.program.transport == "hawser" else Counter()


def _watch_heartbeats(setup: Setup, leader: Member, follower: Member, pings_before: Counter[int],
                      is_over: Callable[[], bool]) -> Figures:
    """Measures round trips, and the rate of the link to a follower, until the traffic is over."""
    begin = end = time.monotonic()
    first = last = follower.host.received_bytes()
    verified_us = []
    while not is_over():
        if setup.raft.can_verify:
            begin_us, end_us = leader.request("verify", 1000, 1, 1, timeout_s=LONG_TIMEOUT_S)
            verified_us.append(end_us - begin_us)
        time.sleep(HEARTBEAT_PAUSE_S)
        end, last = time.monotonic(), follower.host.received_bytes()
    figures = {"mbit": (last - first) * 8e-6 / max(end - begin, 1e-9),
               "verify_p50_ms": quantile(verified_us, 0.5) / 1000,
               "verify_p99_ms": quantile(verified_us, 0.99) / 1000}
    pings_us = list((_pings(setup, leader) - pings_before).elements())
    figures["ping_p50_ms"] = quantile(pings_us, 0.5) / 1000
    figures["ping_max_ms"] = quantile(pings_us, 1) / 1000
    return {name: value for name, value in figures.items() if not math.isnan(value)}


def heartbeats(setup: Setup) -> Figures:
    """Measures heartbeats to the only follower, while entries or a snapshot fill its link."""
    if mib := setup.contest.snapshot_mib:
        with _cluster(setup, 1) as cluster, _new_member(cluster, mib) as (member, installed):
            end = member.host.received_bytes() + 0.9 * mib * MIB
            leader = cluster.members[0]
            return _watch_heartbeats(setup, leader, member, _pings(setup, leader),
                                     lambda: installed.done() or member.host.received_bytes() > end)
    with _cluster(setup, 2) as cluster, ThreadPoolExecutor() as pool:
        leader, follower = cluster.leader(), cluster.follower()
        pings = _pings(setup, leader)
        writes = pool.submit(load, setup, leader, 2 * setup.seconds)
        figures = _watch_heartbeats(setup, leader, follower, pings, writes.done)
        writes.result()
    return figures


BY_KIND: dict[str, Callable[[Setup], Figures]] = {
    "writes": requests, "verify": requests, "snapshot": snapshot, "compression": compression,
    "heartbeats": heartbeats, "slow_link": slow_link, "recovery": recovery}

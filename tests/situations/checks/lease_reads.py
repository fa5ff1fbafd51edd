"""Records writes and reads from a lease during mixed faults, and lets Porcupine check them.

This is `failover.py reads`. Each member of hashicorp/raft or etcd has a client that writes and one
that reads from the lease, through crashes, freezes, cuts and resets. Porcupine
(https://github.com/anishathalye/porcupine) checks their history; build the `--checker` with
`cd tests/situations/porcupine && go build -o CHECKER`. The cases `on` (behind proxies) and `direct`
(without) must be linearizable. The case `unsafe` uses `direct` behind proxies, and must find a
stale read.
"""

import random
import threading
import time
from collections import Counter
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Callable, Iterator, NamedTuple

from checks import register
from checks.election_log import ElectionLog
from checks.register import Read
from driver import faults, sidecars
from driver.cluster import CLIENT_ENTRY_BYTES, Cluster
from driver.faults import Fault
from driver.member import Member
from driver.setups import Setup
from waiting import NotYet, expect, until

READ_PAUSE_S, WRITE_PAUSE_S = 0.04, 0.08
# Readers give up soon. A frozen leader then finds a read that has begun after it was replaced.
READ_TIMEOUT_S = 0.25
# Writers that gave up as soon would overload a slow cluster.
WRITE_TIMEOUT_S = 2
LEADER_SHARE = 0.8
# Faults end before, during and after the election that silence causes.
FAULT_S = (0.05, 1.5)

FAULTS: dict[str, Fault] = {
    "kill": faults.killed, "sigterm": faults.terminated, "freeze": faults.frozen,
    "cut": faults.cut, "deaf": faults.deaf, "mute": faults.mute}
PROXY_FAULTS: dict[str, Fault] = {"reset": sidecars.reset, "outage": sidecars.outage}


class Verdict(NamedTuple):
    is_linearizable: bool
    stale_reads: int
    text: str


class Clients:
    """A reader and a writer at each member, whether it leads or not."""

    def __init__(self, cluster: Cluster) -> None:
        self.reads: list[Read] = []
        self._cluster = cluster
        self._stopping = threading.Event()

    @contextmanager
    def running(self) -> Iterator[None]:
        roles = ((self._read, READ_PAUSE_S), (self._write, WRITE_PAUSE_S))
        threads = [threading.Thread(target=self._repeat, args=(member, *role))
                   for member in self._cluster.members for role in roles]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            self._stopping.set()
            for thread in threads:
                thread.join()

    def await_read(self) -> None:
        count = len(self.reads)
        until("a read from a lease", lambda: expect(len(self.reads) > count, "all reads fail"))

    def _repeat(self, member: Member, operation: Callable[[Member], None], pause_s: float) -> None:
        jitter = random.Random()  # The choice of faults depends only on the seed.
        while not self._stopping.wait(jitter.uniform(0, 2 * pause_s)):
            with suppress(NotYet):
                operation(member)

    def _read(self, member: Member) -> None:
        begin = time.monotonic()
        value = member.request("read", timeout_s=READ_TIMEOUT_S)[0]
        self.reads.append(Read(begin, time.monotonic(), value))

    def _write(self, member: Member) -> None:
        self._cluster.write_at(member, 1, CLIENT_ENTRY_BYTES, 1, WRITE_TIMEOUT_S)


def _cause_faults(cluster: Cluster, clients: Clients, kinds: dict[str, Fault],
                  count: int) -> dict[float, str]:
    """Returns the names of the faults by their times. A fault does not wait for a full recovery."""
    names = (list(kinds) * count)[:count]
    random.shuffle(names)
    caused = {}
    for name in names:
        member = cluster.leader() if random.random() < LEADER_SHARE else cluster.follower()
        caused[time.monotonic()] = name
        with kinds[name](cluster, member):
            time.sleep(random.uniform(*FAULT_S))
        cluster.await_writes(1)
        clients.await_read()
    return caused


def _stale_reads(cluster: Cluster, clients: Clients) -> list[Read]:
    reads = list(clients.reads)
    leader, _ = cluster.settle()
    entries = until("the history", lambda: leader.request("history"))
    return register.stale_reads(cluster.writes.times(), reads, entries)


def _provoke_stale_read(cluster: Cluster, clients: Clients, count: int) -> dict[float, str]:
    """Repeats the fault that makes a living leader look dead, until a read is stale."""
    caused: dict[float, str] = {}
    while len(caused) < count and not _stale_reads(cluster, clients):
        caused |= _cause_faults(cluster, clients, {"outage": sidecars.outage}, 1)
    return caused


def _describe(stale: list[Read], caused: dict[float, str]) -> str:
    def last_fault(read: Read) -> str:
        earlier = [name for at, name in caused.items() if at < read.end]
        return earlier[-1] if earlier else "the start"

    counts = Counter(map(last_fault, stale))
    return "".join(f"; {count} stale reads after {name}" for name, count in counts.items())


def check(name: str, setup: Setup, count: int, checker: Path,
          is_control: bool = False) -> Iterator[Verdict]:
    """Yields the verdict on the history of one cluster with `count` faults.

    A control has an unsafe setup, and ends at its first stale read.
    """
    with setup.started(name) as cluster:
        _, first_term = cluster.settle()
        log = ElectionLog(member.log for member in cluster.members)
        clients = Clients(cluster)
        with clients.running():
            clients.await_read()
            kinds = PROXY_FAULTS | FAULTS if setup.proxies else FAULTS
            caused = (_provoke_stale_read(cluster, clients, count) if is_control
                      else _cause_faults(cluster, clients, kinds, count))
        leader, term = cluster.settle()
        writes = cluster.writes.times()
        history = leader.log.with_name("history.json")
        is_linearizable = register.is_linearizable(writes, clients.reads, checker, history)
        stale = _stale_reads(cluster, clients)
        text = (f"{len(caused)} faults, {term - first_term} terms, "
                f"{log.lines().campaigns} campaigns, "
                f"{cluster.writes.acknowledged_count()} writes, {len(clients.reads)} reads")
        yield Verdict(is_linearizable, len(stale), text + _describe(stale, caused))

"""The clients of a soak: they write bursts of similar commands, and read."""

import itertools
import random
import threading
import time
from functools import partial
from typing import Callable

from cluster import Cluster
from member import Member
from soak.commands import SIZE_SHIFT, Commands, Read
from soak.plan import MIB, Plan, log_uniform
from soak.watcher import Watcher
from waiting import NotYet

# Each writer stands for up to 64 clients.
WRITERS = 3
CLIENTS = (1, 1, 4, 16, 64, 64)
BURST_COMMANDS_MAX = 128
BURST_BYTES_MAX = 2 * MIB
BURST_TIMEOUT_S = 1.5
# The members keep their logs in memory, and the driver checks each command many times.
BYTES_PER_S_MAX = 8 * MIB
COMMANDS_PER_S_MAX = 4000
# The writers together keep their sizes for up to this many bursts.
BURSTS_OF_SIZES_MAX = 8
RETRY_PAUSE_S = 0.05
READ_PAUSE_S = 0.03


class Clients:
    """Writes and reads with threads of its own, inside a `with` block."""

    def __init__(self, cluster: Cluster, commands: Commands, watcher: Watcher, plan: Plan,
                 name: str) -> None:
        self._cluster = cluster
        self._commands = commands
        self._watcher = watcher
        self._plan = plan
        self._ending = threading.Event()
        self._lock = threading.Lock()  # Guards the next three.
        self._rng = plan.generator(f"{name} sizes")
        self._bursts: list[tuple[int, int, int]] = []
        self._allowed_at = 0.0
        self._work: list[Callable[[], None]] = [self._read]
        self._work += [partial(self._write, plan.generator(f"{name} writer {number}"))
                       for number in range(WRITERS)]
        self._threads: list[threading.Thread] = []

    def __enter__(self) -> None:
        self._threads = [self._watcher.start_thread(each) for each in self._work]

    def __exit__(self, *_: object) -> None:
        self._ending.set()
        for thread in self._threads:
            thread.join()

    def _next_burst(self) -> tuple[int, int, int]:
        """Returns the size of the commands, their number, and how many are written at a time."""
        with self._lock:
            rng = self._rng
            if not self._bursts:
                sizes = [self._plan.choose_size(rng) for _ in range(rng.choice((1, 1, 2, 3)))]
                for _ in range(rng.randint(2, BURSTS_OF_SIZES_MAX)):
                    size, clients = rng.choice(sizes), rng.choice(CLIENTS)
                    count = int(log_uniform(rng, clients, min(16 * clients, BURST_COMMANDS_MAX)))
                    count = max(1, min(count, BURST_BYTES_MAX // max(size, 1)))
                    self._bursts.append((size, count, min(clients, count)))
            return self._bursts.pop()

    def _pace(self, size: int, count: int) -> None:
        """Waits so that the limits for the rate hold on average, but bursts still overlap."""
        with self._lock:
            now = time.monotonic()
            seconds = max(count * size / BYTES_PER_S_MAX, count / COMMANDS_PER_S_MAX)
            self._allowed_at = max(self._allowed_at, now - 1) + seconds
            pause_s = self._allowed_at - now
        self._ending.wait(pause_s)

    def _write(self, rng: random.Random) -> None:
        """Stays with a member until it fails, so that a deposed leader still gets commands."""
        member = self._watcher.leader
        while not self._ending.is_set():
            size, count, clients = self._next_burst()
            serials = self._commands.begin_sized(count, size)
            try:
                member.request("write", size << SIZE_SHIFT | serials[0], count, size, clients,
                               timeout_s=BURST_TIMEOUT_S)
                self._commands.acknowledge(serials)
                self._pace(size, count)
            except NotYet:
                self._ending.wait(RETRY_PAUSE_S)
                # Some Rafts forward the commands that a follower gets.
                asks_anybody = rng.random() < 0.2
                member = rng.choice(self._members()) if asks_anybody else self._watcher.leader

    def _members(self) -> list[Member]:
        return list(self._cluster.members)

    def _read(self) -> None:
        """Asks each member in turn, also one that is frozen or cut off."""
        def record(begin: float, numbers: list[int]) -> None:
            self._commands.reads.append(Read(begin, time.monotonic(), numbers[0]))

        for turn in itertools.count():
            if self._ending.wait(READ_PAUSE_S):
                return
            members = self._members()
            members[turn % len(members)].send("length",
                                              on_success=partial(record, time.monotonic()))

"""The clients of a soak: they write bursts of similar commands, and read."""

import itertools
import queue
import random
import threading
import time
from contextlib import suppress
from functools import partial
from typing import Callable

from driver.cluster import Cluster
from driver.member import Member
from soak.commands import SIZE_SHIFT, Commands, Read
from soak.plan import MIB, Plan, log_uniform
from soak.progress import Service
from soak.watcher import Watcher

# Each writer stands for up to 64 clients.
WRITERS = 3
CLIENTS = (1, 1, 4, 16, 64, 64)
BURST_COMMANDS_MAX = 128
BURST_S = 0.25  # A burst has at most the bytes that the writers may send in this time.
BURST_TIMEOUT_S = 1.5
# The members keep their logs in memory, and the driver checks each command many times.
BYTES_PER_S_MAX = 8 * MIB
COMMANDS_PER_S_MAX = 4000
# The writers together keep their sizes for up to this many bursts.
BURSTS_OF_SIZES_MAX = 8
RETRY_PAUSE_S = 0.05
READ_PAUSE_S = 0.03
# The steady writer waits for no response, like the many independent clients of a service.
STEADY_PER_S, PATH_STEADY_PER_S = 8, 25
STEADY_BYTES = 64
# On an emulated path, the writers use these shares of what TCP can carry to each follower.
PATH_STEADY_SHARE, PATH_BURST_SHARE = 0.45, 0.15
# After a storm, the load leaves room for a follower to catch up, also with small limits.
RECOVERY_BYTES_PER_S, RECOVERY_COMMANDS_PER_S = MIB // 2, 250


class Clients:
    """Writes and reads with threads of its own, inside a `with` block."""

    def __init__(self, cluster: Cluster, commands: Commands, watcher: Watcher, plan: Plan,
                 name: str, service: Service, is_storming: Callable[[], bool]) -> None:
        self._is_storming = is_storming
        self._service = service
        self._cluster = cluster
        self._commands = commands
        self._watcher = watcher
        self._plan = plan
        self._ending = threading.Event()
        self._lock = threading.Lock()  # Guards the next three.
        self._rng = plan.generator(f"{name} sizes")
        self._bursts: list[tuple[int, int, int]] = []
        self._allowed_at = 0.0
        self._bytes_per_s = PATH_BURST_SHARE * self._capacity() if plan.path else BYTES_PER_S_MAX
        self._steady = (STEADY_BYTES, STEADY_PER_S)
        self._work: list[Callable[[], None]] = [self._write_steadily, self._check_service]
        self._work += [partial(self._read, request)
                       for request in plan.read_requests(cluster.program.transport)]
        self._work += [partial(self._write, plan.generator(f"{name} writer {number}"))
                       for number in range(WRITERS)]
        self._threads: list[threading.Thread] = []

    def __enter__(self) -> None:
        self._threads = [self._watcher.start_thread(each) for each in self._work]

    def __exit__(self, *_: object) -> None:
        self._ending.set()
        for thread in self._threads:
            thread.join()

    def fill_path(self, seconds: float) -> None:
        """Lets the steady writer use its share of the emulated path for a time."""
        usual = self._steady
        size = int(PATH_STEADY_SHARE * self._capacity() / PATH_STEADY_PER_S)
        self._steady = (min(size - size % 8, self._plan.command_bytes_max()), PATH_STEADY_PER_S)
        self._watcher.ending.wait(seconds)
        self._steady = usual

    def _capacity(self) -> float:
        assert self._plan.path
        return self._plan.path.tcp_bytes_per_s(self._plan.members - 1 + self._plan.competing_flow)

    def _next_burst(self) -> tuple[int, int, int]:
        """Returns the size of the commands, their number, and how many are written at a time."""
        with self._lock:
            rng = self._rng
            if not self._bursts:
                sizes = [self._plan.choose_size(rng) for _ in range(rng.choice((1, 1, 2, 3)))]
                for _ in range(rng.randint(2, BURSTS_OF_SIZES_MAX)):
                    size, clients = rng.choice(sizes), rng.choice(CLIENTS)
                    count = int(log_uniform(rng, clients, min(16 * clients, BURST_COMMANDS_MAX)))
                    count = max(1, min(count, int(BURST_S * self._bytes_per_s / max(size, 1))))
                    self._bursts.append((size, count, min(clients, count)))
            return self._bursts.pop()

    def _pace(self, size: int, count: int) -> None:
        """Waits so that the limits for the rate hold on average, but bursts still overlap."""
        with self._lock:
            now = time.monotonic()
            seconds = max(count * size / self._bytes_per_s, count / COMMANDS_PER_S_MAX)
            if not self._is_storming():
                seconds = max(seconds, count * size / RECOVERY_BYTES_PER_S,
                              count / RECOVERY_COMMANDS_PER_S)
            self._allowed_at = max(self._allowed_at, now - 1) + seconds
            pause_s = self._allowed_at - now
        self._wait(pause_s)

    def _wait(self, seconds: float) -> bool:
        """Waits, and then also for the end of a common pause. True if the clients must end."""
        self._ending.wait(seconds)
        return self._ending.wait(self._plan.pause_left_s(time.monotonic()))

    def _write(self, rng: random.Random) -> None:
        """Stays with a member until it fails, so that a deposed leader still gets commands."""
        member = self._watcher.leader
        while not self._ending.is_set():
            size, count, clients = self._next_burst()
            has_succeeded = self._write_burst(member, size, count, clients)
            if has_succeeded or self._plan.path:  # Failed commands can fill a path too.
                self._pace(size, count)
            if not has_succeeded:
                self._ending.wait(RETRY_PAUSE_S)
                # Some Rafts forward the commands that a follower gets.
                asks_anybody = rng.random() < 0.2
                member = rng.choice(self._members()) if asks_anybody else self._watcher.leader

    def _write_burst(self, member: Member, size: int, count: int, clients: int) -> bool:
        """Gives up only during faults. Otherwise, further bursts would overload a slow machine."""
        def acknowledge(_: list[int]) -> None:
            self._commands.acknowledge(serials)
            results.put(True)

        results: queue.SimpleQueue[bool] = queue.SimpleQueue()
        serials = self._commands.begin_sized(count, size)
        member.send("write", size << SIZE_SHIFT | serials[0], count, size, clients,
                    on_success=acknowledge, on_failure=lambda: results.put(False))
        while True:
            with suppress(queue.Empty):
                return results.get(timeout=BURST_TIMEOUT_S)
            if (self._ending.is_set() or member is not self._watcher.leader
                    or (self._watcher.disturbances.has_fault(member) and self._is_storming())):
                return False

    def _members(self) -> list[Member]:
        return list(self._cluster.members)

    def _write_steadily(self) -> None:
        def record(serials: range, begin: float, _: list[int]) -> None:
            self._commands.acknowledge(serials)
            self._service.record_success("write", begin)

        per_s = STEADY_PER_S
        while not self._wait(1 / per_s):
            size, per_s = self._steady
            serials = self._commands.begin_sized(1, size)
            self._watcher.leader.send("write", size << SIZE_SHIFT | serials[0], 1, size, 1,
                                      on_success=partial(record, serials, time.monotonic()))

    def _read(self, request: str) -> None:
        """Asks each member in turn, also one that is frozen or cut off."""
        def record(begin: float, numbers: list[int]) -> None:
            self._commands.reads.append(Read(begin, time.monotonic(), numbers[0]))
            self._service.record_success(request, begin)

        for turn in itertools.count():
            if self._wait(READ_PAUSE_S):
                return
            members = self._members()
            members[turn % len(members)].send(request, on_success=partial(record, time.monotonic()))

    def _check_service(self) -> None:
        watcher = self._watcher
        while not self._ending.wait(RETRY_PAUSE_S):
            now = time.monotonic()
            calm_since = watcher.disturbances.calm_since(self._members(), watcher.leader, now)
            self._service.check(calm_since, now,
                                self._plan.path_is_long and watcher.awaits_snapshot())

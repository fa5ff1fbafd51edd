"""The clients of a draw, which offer entries to the current leader."""

import math
import random
import threading
import time
from contextlib import contextmanager
from functools import partial
from typing import Iterator

from draws.plan import Draw
from driver.member import Member

# Above this rate, several clients write at the same moment, and share a request of the driver.
REQUESTS_PER_S_MAX = 100
REQUEST_MS_MAX = 60000
RETRY_PAUSE_S = 0.05
# At full load, all clients share one request, during which the member repeats their writes.
FULL_LOAD_MS, FULL_LOAD_ENTRIES_MAX = 100, 10 ** 9


class Writers:
    """Each client waits for its entry before it writes the next. Thread-safe."""

    def __init__(self, draw: Draw, leader: Member) -> None:
        self.failures = 0
        self._draw = draw
        if draw.full_load:
            self._group, self._pause_s = draw.clients, RETRY_PAUSE_S
            self._limits = (FULL_LOAD_MS, FULL_LOAD_ENTRIES_MAX)
        else:
            self._group = min(draw.clients, math.ceil(draw.per_s / REQUESTS_PER_S_MAX))
            self._pause_s = self._group / draw.per_s
            self._limits = (REQUEST_MS_MAX, self._group)
        self._commits: list[tuple[float, int]] = []  # When each has ended, and its microseconds.
        self._ending = threading.Event()
        self._target = (leader, self._idle_groups())

    def follow(self, leader: Member) -> None:
        """Moves the clients, without waiting for the responses of an earlier leader."""
        if leader is not self._target[0]:
            self._target = (leader, self._idle_groups())

    def latencies_us(self, begin: float, end: float) -> list[int]:
        """Returns the times that the members have measured for the commits in a period."""
        return [latency for at, latency in list(self._commits) if begin <= at < end]

    def longest_pause_s(self, begin: float, end: float) -> float:
        times = sorted(at for at, _ in list(self._commits) if begin <= at < end)
        return max(later - earlier for earlier, later in zip([begin, *times], [*times, end]))

    @contextmanager
    def running(self) -> Iterator[None]:
        thread = threading.Thread(target=self._run)
        thread.start()
        try:
            yield
        finally:
            self._ending.set()
            thread.join()

    def _idle_groups(self) -> threading.Semaphore:
        return threading.Semaphore(self._draw.clients // self._group)

    def _run(self) -> None:
        rng = random.Random(self._draw.seed)  # Both transports get the same pauses.
        due = time.monotonic()
        while not self._ending.wait(due - time.monotonic()):
            leader, idle = self._target
            if idle.acquire(timeout=RETRY_PAUSE_S):
                leader.send("load", *self._limits, self._draw.entry_bytes, self._group,
                            on_success=partial(self._on_success, idle),
                            on_failure=partial(self._on_failure, idle))
                due = max(due + rng.uniform(0.5, 1.5) * self._pause_s, time.monotonic())

    def _on_success(self, idle: threading.Semaphore, times_us: list[int]) -> None:
        origin = time.monotonic() - max(times_us, default=0) / 1e6
        idle.release()
        self._commits += [(origin + end / 1e6, end - begin)
                          for begin, end in zip(times_us[::2], times_us[1::2])]

    def _on_failure(self, idle: threading.Semaphore) -> None:
        self.failures += self._group
        idle.release()

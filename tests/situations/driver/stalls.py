"""Measures for how long a busy machine keeps the processes of a cluster from running."""

import threading
import time
from contextlib import contextmanager, suppress
from functools import partial
from typing import Callable, Iterator

from driver.cluster import Cluster
from driver.sidecars import ProxiedHost
from waiting import NotYet

PROBE_PAUSE_S = 0.02


@contextmanager
def measured(cluster: Cluster) -> Iterator[list[float]]:
    """Yields a list that gets the seconds between the responses of each member and proxy."""
    def repeat(ask: Callable[[], object]) -> None:
        last = time.monotonic()
        while not ending.wait(PROBE_PAUSE_S):
            with suppress(NotYet):
                ask()
            before, last = last, time.monotonic()
            intervals.append(last - before)

    intervals, ending = [0.0], threading.Event()
    probes = [partial(member.request, "status") for member in cluster.members]
    probes += [partial(member.host.ask_proxy, "status") for member in cluster.members
               if isinstance(member.host, ProxiedHost)]
    threads = [threading.Thread(target=repeat, args=(probe,)) for probe in probes]
    for thread in threads:
        thread.start()
    try:
        yield intervals
    finally:
        ending.set()
        for thread in threads:
            thread.join()

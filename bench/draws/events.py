"""The events of a draw. Each is prepared before the load begins, and happens during it."""

import threading
import time
from contextlib import contextmanager
from functools import partial
from typing import Callable, Iterator

from draws.plan import JOINS, Draw
from driver import drops
from driver.cluster import Cluster
from driver.member import Member
from measuring import measurements
from waiting import expect, until

JOIN_POLL_S = 0.03
# A snapshot can be far larger than snapshot_mib: etcd sends its whole database, with the load.
JOIN_PATIENCE_S = 90
LATE_RUNS_S = 0.005

# Returns at the end of its event. A join returns its duration in seconds.
Event = Callable[[], float | None]


@contextmanager
def late(member: Member, milliseconds: int) -> Iterator[None]:
    """Stops a process again and again. Its kernel goes on sending what the sockets hold."""
    def repeat() -> None:
        while not ending.wait(LATE_RUNS_S):
            member.set_frozen(True)
            ending.wait(milliseconds / 1000)
            member.set_frozen(False)

    ending, thread = threading.Event(), threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        ending.set()
        thread.join()


def _outage(member: Member, milliseconds: int) -> None:
    with drops.dropped(drops.both_directions(member.host.ip)):
        time.sleep(milliseconds / 1000)


def _join(cluster: Cluster, new: Member) -> float:
    """Adds a voter. Returns the seconds from that request until it has the earlier entries."""
    applied = cluster.leader().status().applied
    new.start("join", [*cluster.members, new])
    until(f"the start of {new}", new.status)
    asked = time.monotonic()
    cluster.ask_leader("add", new.number, new.address)
    cluster.members.append(new)
    until(f"the entries at {new}", lambda: expect(new.status().applied >= applied, "it is behind"),
          patience_s=JOIN_PATIENCE_S, pause_s_max=JOIN_POLL_S)
    return time.monotonic() - asked


def _renew_certificates(cluster: Cluster) -> None:
    for member in cluster.members:
        member.renew_certificate()


def prepare(draw: Draw, cluster: Cluster) -> Event:
    """Returns a function that causes the event."""
    if draw.event == "snapshot":
        measurements.take_snapshot(cluster, cluster.leader(), draw.snapshot_mib)
    if draw.event in JOINS:
        return partial(_join, cluster, cluster.new_member(cluster.new_host()))
    if draw.event == "certificates":
        return partial(_renew_certificates, cluster)
    if draw.event == "none":
        return lambda: None
    drops.prepare()
    victim = cluster.leader if draw.event == "leader_outage" else cluster.follower
    return lambda: _outage(victim(), draw.outage_ms)

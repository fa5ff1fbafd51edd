"""The faults of one member. Each lasts for a `with` block, after which the member runs."""

import signal
from contextlib import contextmanager
from typing import Callable, ContextManager, Iterator

from driver.cluster import LONG_TIMEOUT_S, Cluster
from driver.member import Member, Unsupported
from driver.network import BOTH_DIRECTIONS, Host
from waiting import expect, until

MIB = 1 << 20
# More than the 4 MiB that Hawser sends ahead. It takes 3 s at SNAPSHOT_RATE.
SNAPSHOT_MIB = 8
# etcd keeps its log while it sends a snapshot, and for 30 s more.
DROP_LOG_PATIENCE_S = 120
SNAPSHOT_RATE = "24mbit"
SLOW_DISK_MS = 40

Fault = Callable[[Cluster, Member], ContextManager[None]]


def namespace(member: Member) -> Host:
    assert isinstance(member.host, Host), "a member on loopback has no link of its own"
    return member.host


@contextmanager
def killed(cluster: Cluster, member: Member) -> Iterator[None]:
    member.kill()
    yield
    cluster.restart(member)


@contextmanager
def terminated(cluster: Cluster, member: Member) -> Iterator[None]:
    member.send_signal(signal.SIGTERM)
    yield
    member.await_end()
    cluster.restart(member)


@contextmanager
def frozen(_: Cluster, member: Member) -> Iterator[None]:
    member.set_frozen(True)
    yield
    member.set_frozen(False)


@contextmanager
def cut(_: Cluster, member: Member,
        directions: tuple[str, ...] = BOTH_DIRECTIONS) -> Iterator[None]:
    namespace(member).set_cut(True, directions)
    try:
        yield
    finally:  # The rules of the router outlast the cluster.
        namespace(member).set_cut(False, directions)


def deaf(cluster: Cluster, member: Member) -> ContextManager[None]:
    return cut(cluster, member, ("to",))


def mute(cluster: Cluster, member: Member) -> ContextManager[None]:
    return cut(cluster, member, ("from",))


@contextmanager
def slow_link(_: Cluster, member: Member, rate: str = "8mbit") -> Iterator[None]:
    namespace(member).limit_rate(rate)
    yield
    namespace(member).remove_limit()


@contextmanager
def slow_disk(cluster: Cluster, member: Member) -> Iterator[None]:
    """Lets a member store 25 entries in a second. If its program cannot, its link is that slow."""
    try:
        until("a slow disk", lambda: member.request("disk", SLOW_DISK_MS))
    except Unsupported:
        with slow_link(cluster, member, "400kbit"):
            yield
        return
    yield
    if member.process:
        until("a fast disk", lambda: member.request("disk", 0))


def drop_logs(cluster: Cluster, snapshot_mib: int) -> None:
    """Makes the running members replace their logs by snapshots."""
    cluster.await_writes()
    cluster.check_histories()
    for member in cluster.running():
        until(f"a snapshot of {member}",
              lambda: member.request("snapshot", snapshot_mib, timeout_s=LONG_TIMEOUT_S),
              DROP_LOG_PATIENCE_S)


@contextmanager
def receiving_snapshot(cluster: Cluster, member: Member,
                       snapshot_mib: int = SNAPSHOT_MIB) -> Iterator[None]:
    """Restarts a member behind a slow link, and waits until it has a part of a snapshot."""
    with killed(cluster, member):
        cluster.write(200, 64, 8)  # More than an append has that waits for the connection.
        drop_logs(cluster, snapshot_mib)
        namespace(member).limit_rate(SNAPSHOT_RATE)
        before = member.host.received_bytes()
    until("the beginning of a snapshot", lambda: expect(
        member.host.received_bytes() > before + 2 * MIB, f"{member} has not received it"))
    yield
    namespace(member).remove_limit()


@contextmanager
def stalled_snapshot(cluster: Cluster, member: Member) -> Iterator[None]:
    with receiving_snapshot(cluster, member), cut(cluster, member):
        yield

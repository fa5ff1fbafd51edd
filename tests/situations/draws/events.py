"""The events of a draw. Each is prepared before the load begins, and happens during it."""

import time
from functools import partial
from typing import Callable

from draws.plan import Draw
from driver import drops
from driver.cluster import Cluster
from driver.member import Member
from measuring import measurements
from waiting import expect, until


def _outage(member: Member, milliseconds: int) -> None:
    with drops.dropped(drops.both_directions(member.host.ip)):
        time.sleep(milliseconds / 1000)


def _join(cluster: Cluster, new: Member) -> None:
    """Adds a voter, and waits until it has the entries that were there before."""
    applied = cluster.leader().status().applied
    new.start("join", [*cluster.members, new])
    until(f"the start of {new}", new.status)
    cluster.ask_leader("add", new.number, new.address)
    cluster.members.append(new)
    until(f"the entries at {new}", lambda: expect(new.status().applied >= applied, "it is behind"))


def _renew_certificates(cluster: Cluster) -> None:
    for member in cluster.members:
        member.renew_certificate()


def prepare(draw: Draw, cluster: Cluster) -> Callable[[], None]:
    """Returns a function that causes the event, and returns at its end."""
    if draw.event == "snapshot":
        measurements.take_snapshot(cluster, cluster.leader(), draw.snapshot_mib)
    if draw.event in ("member", "snapshot"):
        return partial(_join, cluster, cluster.new_member(cluster.new_host()))
    if draw.event == "certificates":
        return partial(_renew_certificates, cluster)
    if draw.event == "none":
        return lambda: None
    drops.prepare()
    victim = cluster.leader if draw.event == "leader_outage" else cluster.follower
    return lambda: _outage(victim(), draw.outage_ms)

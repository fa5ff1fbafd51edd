"""The situations. Each begins and ends with three running members, and can return a remark."""

import shutil
import time
from contextlib import suppress
from functools import partial
from typing import Callable

from checks import operator_view
from driver import faults
from driver.card import Card
from driver.cluster import LONG_TIMEOUT_S, Cluster
from driver.faults import MIB, Fault
from driver.member import Member, Program, Unsupported
from driver.network import AnyHost
from waiting import Broken, Late, NotYet, expect, until

# Longer than the election timeouts, Hawser's peer_silent_ms, and the 10 s of hashicorp/raft.
OUTAGE_S = 12
# Takes 6 s, so that it still travels after a compaction.
LONG_SNAPSHOT_MIB = 2 * faults.SNAPSHOT_MIB
# Two are needed. A busy machine can cause another election.
SNAPSHOTS_MAX = 4
STEP_DOWN_S = 4

Situation = Callable[[Cluster], str | None]
Role = Callable[[Cluster], Member]


def steady(cluster: Cluster) -> str | None:
    """Writes entries of several sizes without a fault."""
    for count, entry_bytes, clients in ((100, 128, 1), (400, 128, 16), (2, MIB, 2)):
        cluster.write(count, entry_bytes, clients)
    return operator_view.check_short_form(cluster) if cluster.is_observable() else None


def outage(fault: Fault, role: Role, seconds: float, cluster: Cluster) -> None:
    """Takes a member away. Writes must continue without it."""
    with fault(cluster, role(cluster)):
        time.sleep(seconds)
        cluster.await_writes()


def slow_link(cluster: Cluster) -> None:
    """A follower must get large entries while its link is slow."""
    with faults.slow_link(cluster, cluster.follower()):
        cluster.write(32, 64 << 10, 8)
        cluster.write(2, MIB, 2)
        cluster.check_histories()


def slow_follower(cluster: Cluster) -> str | None:
    """A follower falls behind, which hawserctl must show."""
    follower = cluster.follower()
    with faults.slow_disk(cluster, follower):
        cluster.write(800, 2048, 16)
        if cluster.is_observable():
            return operator_view.check_distance(cluster, follower)
        time.sleep(OUTAGE_S)
    return None


def _add(cluster: Cluster, host: AnyHost) -> None:
    member = cluster.new_member(host)
    member.start("join", [*cluster.members, member])
    cluster.ask_leader("add", member.number, host.address)
    cluster.members.append(member)
    cluster.await_writes()
    cluster.check_histories()


def _remove(cluster: Cluster, member: Member) -> None:
    cluster.ask_leader("remove", member.number)
    cluster.members.remove(member)
    cluster.await_writes()


def added_and_removed(role: Role, cluster: Cluster) -> None:
    """A fourth member joins at a new address. Another one is removed while it runs."""
    leaving = role(cluster)
    _add(cluster, cluster.new_host())
    _remove(cluster, leaving)
    leaving.shut_down()


def replaced(cluster: Cluster) -> None:
    """A member dies. One with another id and without data takes its address."""
    dead = cluster.follower()
    dead.kill()
    _remove(cluster, dead)
    faults.drop_logs(cluster, 1)
    _add(cluster, dead.host)


def wiped(cluster: Cluster) -> None:
    """A follower keeps its id, and returns without its data. Not every Raft allows that."""
    member = cluster.follower()
    member.kill()
    faults.drop_logs(cluster, 1)
    shutil.rmtree(member.directory)
    member.directory.mkdir()
    member.start("join", cluster.members)


def renamed(cluster: Cluster) -> None:
    """A member keeps its id and its data, and gets another address."""
    member = cluster.follower()
    member.shut_down()
    member.host = cluster.new_host()
    try:
        cluster.ask_leader("move", member.number, member.host.address)
        cluster.restart(member)
    except Unsupported:
        cluster.ask_leader("remove", member.number)
        cluster.restart(member)
        cluster.ask_leader("add", member.number, member.host.address)


def snapshot_with(fault: Fault | None, at_sender: bool, seconds: float, cluster: Cluster) -> str:
    """A snapshot over a slow link meets a fault. It, or another one, must arrive."""
    receiver = cluster.follower()
    before = receiver.host.received_bytes()
    with faults.receiving_snapshot(cluster, receiver):
        if fault:
            with fault(cluster, cluster.leader() if at_sender else receiver):
                time.sleep(seconds)
        cluster.check_histories()
    received_mib = (receiver.host.received_bytes() - before) / MIB
    return f"{received_mib:.0f} MiB received"


def _compact(cluster: Cluster, receiver: Member) -> None:
    cluster.write(200, 64, 8)
    for member in cluster.running():
        if member is not receiver:
            until(f"a snapshot of {member}",
                  partial(member.request, "snapshot", LONG_SNAPSHOT_MIB, timeout_s=LONG_TIMEOUT_S),
                  faults.DROP_LOG_PATIENCE_S)


def _reelect(cluster: Cluster, receiver: Member) -> None:
    """Lets the leader lose its quorum. It usually wins again, because its log is the longest."""
    leader = cluster.leader()
    (other,) = (member for member in cluster.members if member not in (leader, receiver))
    with faults.frozen(cluster, receiver), faults.frozen(cluster, other):
        with suppress(Late):  # Not every Raft's leader steps down.
            until("the leader to step down",
                  lambda: expect(not leader.status().leads, "it leads"), STEP_DOWN_S)


def snapshot_outdated(event: Callable[[Cluster, Member], None], cluster: Cluster) -> str:
    """An event during a snapshot can cause a second one. Its result must not cause more."""
    receiver = cluster.follower()
    before, term = receiver.host.received_bytes(), cluster.leader().status().term
    with faults.receiving_snapshot(cluster, receiver, LONG_SNAPSHOT_MIB):
        event(cluster, receiver)
        cluster.await_writes()
        cluster.check_histories()
    snapshots = (receiver.host.received_bytes() - before) / MIB / LONG_SNAPSHOT_MIB
    remark = f"the bytes of {snapshots:.1f} snapshots received"
    if snapshots > SNAPSHOTS_MAX:
        raise Broken(remark)
    return f"{remark}, {cluster.leader().status().term - term} new terms"


def shutdown_during(fault: Fault, of_leader: bool, cluster: Cluster) -> str:
    """The leader or a follower shuts down while entries or a snapshot wait for this follower."""
    follower, leader = cluster.follower(), cluster.leader()
    member = leader if of_leader else follower
    with fault(cluster, follower):
        with suppress(NotYet):  # The leadership can have changed.
            cluster.write_at(leader, 64, 64 << 10, 16, LONG_TIMEOUT_S)
        begin = time.monotonic()
        member.shut_down()
        seconds = time.monotonic() - begin
    cluster.restart(member)
    return f"shut down in {seconds:.1f} s"


def other_version(other: Program, cluster: Cluster) -> None:
    """All members change to another program and back. Each needs a snapshot when it returns."""
    for program in (other, cluster.program):
        leader = cluster.leader()
        for member in sorted(cluster.members, key=lambda member: member is leader):
            member.shut_down()
            faults.drop_logs(cluster, faults.SNAPSHOT_MIB)
            member.program = program
            cluster.restart(member)
            cluster.write(200, 128, 8)
            cluster.write(2, MIB, 2)
            cluster.check_histories()


def _commit_on(link: str, cluster: Cluster) -> None:
    """Waits until entries reach all members, and only gRPC has sent them through the network."""
    count, entry_bytes = 32, 32 << 10

    def look() -> None:
        before = sum(member.host.received_bytes() for member in cluster.members)
        cluster.write(count, entry_bytes, 4)
        cluster.check_histories()
        received = sum(member.host.received_bytes() for member in cluster.members) - before
        expect((received >= count * entry_bytes) == (link == "LINK_GRPC"),
               f"the network has carried {received} bytes")

    operator_view.await_link(cluster, link)
    until(f"commits on {link}", look)


def card_cut(card: Card, cluster: Cluster) -> None:
    """Commits move from RDMA to gRPC when the card is cut, and return when it is repaired."""
    _commit_on("LINK_RDMA", cluster)
    with card.cut():
        _commit_on("LINK_GRPC", cluster)
    _commit_on("LINK_RDMA", cluster)


def by_name(other: Program | None, card: Card | None) -> dict[str, Situation]:
    """Returns all situations. `other` is a member program of another version of Hawser."""
    found: dict[str, Situation] = {
        "steady": steady, "slow_link": slow_link, "slow_follower": slow_follower,
        "replaced": replaced, "renamed": renamed,
        "snapshot_slow": partial(snapshot_with, None, False, 0),
        "snapshot_compacted": partial(snapshot_outdated, _compact),
        "snapshot_reelected": partial(snapshot_outdated, _reelect)}
    outages: dict[str, tuple[Fault, float]] = {
        "killed": (faults.killed, 0), "frozen": (faults.frozen, OUTAGE_S),
        "cut": (faults.cut, OUTAGE_S)}
    for name, role in (("follower", Cluster.follower), ("leader", Cluster.leader)):
        found[f"{name}_removed"] = partial(added_and_removed, role)
        for kind, (fault, seconds) in outages.items():
            found[f"{name}_{kind}"] = partial(outage, fault, role, seconds)
    for kind, (fault, seconds) in outages.items():
        found[f"snapshot_receiver_{kind}"] = partial(snapshot_with, fault, False, seconds)
        found[f"snapshot_sender_{kind}"] = partial(snapshot_with, fault, True, seconds)
    troubles: dict[str, Fault] = {
        "killed": faults.killed, "frozen": faults.frozen, "cut": faults.cut,
        "slow_link": faults.slow_link, "slow_disk": faults.slow_disk,
        "snapshot": faults.receiving_snapshot, "stalled_snapshot": faults.stalled_snapshot}
    for kind, fault in troubles.items():
        found[f"shutdown_leader_{kind}"] = partial(shutdown_during, fault, True)
        if kind not in ("killed", "frozen"):
            found[f"shutdown_follower_{kind}"] = partial(shutdown_during, fault, False)
    if other:
        found["other_version"] = partial(other_version, other)
    if card:
        found["card_cut"] = partial(card_cut, card)
    return found

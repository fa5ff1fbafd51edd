"""What an operator or an orchestrator does to a running cluster."""

import random
from contextlib import contextmanager, suppress
from typing import Callable, Iterator

from checks import operator_view
from driver.cluster import LONG_TIMEOUT_S
from driver.member import Member
from soak.plan import log_uniform
from soak.progress import CATCH_UP_S
from soak.storm import Storm
from waiting import Late, NotYet, Stalled, expect, until

NAMES_LATE_S = (0.3, 4)


def renew_certificates(storm: Storm, _: random.Random, __: Member, seconds: float) -> None:
    for member in list(storm.cluster.members):
        with storm.claimed(member) as is_in_time, suppress(NotYet):
            # A start needs a key that fits its certificate. A member without a term still starts.
            if is_in_time and member.status().term > 0:
                with storm.noted(member, "new certificate", disturbs=[]):
                    member.renew_certificate()
        storm.ending.wait(seconds)


@contextmanager
def _peer_of(storm: Storm, rng: random.Random, member: Member) -> Iterator[str | None]:
    """Claims a member, and yields Hawser's id of one of its peers, if it has any."""
    position = rng.random()
    with storm.claimed(member) as is_in_time:
        peers = []
        if is_in_time and member.program.transport == "hawser":
            with suppress(NotYet):
                peers = operator_view.peers_of(member)
        yield peers[int(position * len(peers))] if peers else None


def drain(storm: Storm, rng: random.Random, member: Member, seconds: float) -> None:
    with _peer_of(storm, rng, member) as peer:
        if peer:
            with storm.noted(member, f"drain {peer}"):
                operator_view.change_stream(member, storm.watcher.removal, "drain", peer)
                storm.ending.wait(seconds)
                operator_view.change_stream(member, storm.watcher.removal, "resume", peer)


def pin(storm: Storm, rng: random.Random, member: Member, seconds: float) -> None:
    link = rng.choice(("grpc", "grpc", "rdma")) if storm.plan.card else "grpc"
    with _peer_of(storm, rng, member) as peer:
        if peer:
            with storm.noted(member, f"pin {peer} {link}", disturbs=[]):
                operator_view.change_stream(member, storm.watcher.removal, "pin", peer, link)
                storm.ending.wait(seconds)
                operator_view.change_stream(member, storm.watcher.removal, "release", peer)


def _publish(reader: Member, members: list[Member]) -> None:
    assert reader.hosts_file
    reader.hosts_file.update({member.number: member.host.ip for member in members})


def exchange_addresses(storm: Storm, rng: random.Random) -> None:
    """Restarts members at each other's addresses. Each member learns of that at another time.

    No other fault may be under way, because it would end at the wrong host.
    """
    members = storm.cluster.members
    movers = rng.sample(members, rng.choice((2, len(members))))
    hosts = [member.host for member in movers]
    late_s = log_uniform(rng, *NAMES_LATE_S)
    fault = f"exchange of addresses with {', '.join(map(str, movers[1:]))}"
    with storm.noted(movers[0], fault, disturbs=members):
        for member, host in zip(movers, hosts[1:] + hosts[:1]):
            storm.kill(member)
            member.host = host
            member.certify()
        for member in members:
            # With outdated names, a stock transport can count one follower twice.
            _publish(member, [member] if member.program.transport == "hawser" else members)
        storm.restart(*movers)
        storm.ending.wait(late_s / 2)
        for member in rng.sample(members, len(members)):
            storm.ending.wait(late_s / 2 / len(members))
            _publish(member, members)


def _await_change(what: str, look: Callable[[], None]) -> None:
    try:
        until(what, look, CATCH_UP_S)
    except Late as late:
        raise Stalled("change of members", str(late)) from None


def replace_member(storm: Storm, rng: random.Random, seconds: float, is_required: bool) -> None:
    """Adds a member and removes another one. This can go on after the other faults."""
    if storm.ending.wait(rng.uniform(0, seconds / 2)) and not is_required:
        return
    cluster = storm.cluster
    new = cluster.new_member(cluster.new_host())
    if new.hosts_file:
        _publish(new, cluster.created)

    def change(*words: object) -> None:
        storm.watcher.raise_failure()
        storm.watcher.leader.request(*words, timeout_s=LONG_TIMEOUT_S / 4)

    def add() -> None:
        # The watcher does not know a leader that is not among the members yet.
        with suppress(NotYet):
            if new.status().leads and new.status().applied:
                return
        change("add", new.number, new.address)
        expect(new.status().applied, "it has applied nothing")

    # During a change, the driver does not know which members are a majority.
    with storm.noted(new, "joining", disturbs=[*cluster.members, new]):
        new.start("join", [*cluster.members, new])
        _await_change(f"{new} to join", add)
    cluster.members.append(new)
    leaving = storm.victim(rng)
    storm.watcher.removal.set()
    with (storm.claimed(leaving, outlasts=True),
          storm.noted(leaving, "removal", disturbs=cluster.members)):
        _await_change(f"the removal of {leaving}", lambda: change("remove", leaving.number))
        cluster.members.remove(leaving)
        storm.ending.wait(rng.uniform(0, 3))
        leaving.kill()
    storm.removed.append(leaving)

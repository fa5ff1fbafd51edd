"""The faults of the network in a storm."""

import random
import time
from contextlib import contextmanager
from typing import Iterator

from driver import drops, faults, sidecars
from driver.member import Member
from soak.plan import log_uniform
from soak.storm import Kind, Storm

CONNECTION_WAIT_S = 0.15
CONNECTION_POLL_S = 0.0002
LARGE_ENTRY_POLL_S = 0.02


def _await_connection(member: Member) -> None:
    """Returns as soon as TCP has opened a connection of the member, or after a short time."""
    host = faults.namespace(member)
    end = time.monotonic() + CONNECTION_WAIT_S
    fewest = host.tcp_counters()["CurrEstab"]
    while time.monotonic() < end and (count := host.tcp_counters()["CurrEstab"]) <= fewest:
        fewest = count
        time.sleep(CONNECTION_POLL_S)


def cut(storm: Storm, rng: random.Random, member: Member, seconds: float) -> None:
    packets, flows = _flows(storm, rng, member)
    silences = flows == drops.both_directions(member.host.ip)
    with storm.noted(member, f"cut {packets}", silences), drops.dropped(flows):
        storm.ending.wait(seconds)


def _flows(storm: Storm, rng: random.Random, member: Member) -> tuple[str, list[drops.Flow]]:
    """Chooses the packets that a cut drops. Returns their description, and their flows."""
    other, is_for_one = storm.victim(rng), rng.random() < 0.3
    peers, ip = "all", drops.ALL_HOSTS
    if is_for_one and other is not member:
        peers, ip = str(other), other.host.ip
    sent, received = drops.both_directions(member.host.ip, ip)
    directions, flows = rng.choice([*2 * [("to and from", [sent, received])],
                                    ("to", [sent]), ("from", [received])])
    return f"{directions} {peers}", flows


def gaps(storm: Storm, rng: random.Random, member: Member, seconds: float) -> None:
    """Causes gaps in quick succession. Most aim at the handshake of a new connection."""
    own = random.Random(rng.random())
    end = time.monotonic() + seconds
    with storm.noted(member, "series of gaps"):
        while time.monotonic() < end and not storm.ending.is_set():
            with drops.dropped(_flows(storm, own, member)[1]):
                storm.ending.wait(log_uniform(own, 0.05, 0.6))
            if own.random() < 0.7:
                _await_connection(member)
                time.sleep(own.choice((0, log_uniform(own, 0.0001, 0.01))))
            else:
                time.sleep(log_uniform(own, 0.001, 0.1))


def in_large_entry(others: list[Kind], storm: Storm, rng: random.Random, member: Member,
                   seconds: float) -> None:
    """Lets one of `others` hit while the link of a follower is full, if it is within `seconds`.

    Without a slow link, a large entry is under way for too short a time to be hit.
    """
    own = random.Random(rng.random())
    receiver = storm.follower(own, member)
    mbit = own.uniform(10, 50)
    full_bytes = mbit * 1e6 / 8 * LARGE_ENTRY_POLL_S
    with limited(storm, receiver, mbit):
        end = time.monotonic() + seconds
        received = receiver.host.received_bytes()
        while not storm.ending.wait(LARGE_ENTRY_POLL_S) and time.monotonic() < end:
            before, received = received, receiver.host.received_bytes()
            if received - before > full_bytes / 2:
                other, victim = own.choice(others), own.choice((storm.watcher.leader, receiver))
                other.hit(storm, own, victim)
                return


def slow_link(storm: Storm, rng: random.Random, member: Member, seconds: float) -> None:
    with limited(storm, member, log_uniform(rng, 2, 200)):
        storm.ending.wait(seconds)


@contextmanager
def limited(storm: Storm, member: Member, mbit: float) -> Iterator[None]:
    rate = f"{int(mbit)}mbit"
    with storm.link_claims[member], storm.noted(member, f"link of {rate}"):
        with faults.slow_link(storm.cluster, member, rate):
            yield


def resets(storm: Storm, rng: random.Random, member: Member, seconds: float) -> None:
    """Lets the proxies reset the connections of a member, once or in quick succession."""
    own = random.Random(rng.random())
    end = time.monotonic() + seconds
    with storm.noted(member, "resets"):
        while time.monotonic() < end and not storm.ending.is_set():
            sidecars.reset_connections(storm.cluster, member)
            storm.ending.wait(log_uniform(own, 0.01, 0.5))

"""The faults of the emulated RDMA card, and the check that they lose nothing by themselves."""

import random
import time
from collections import Counter

from checks import operator_view
from driver.card import Card, Fault
from driver.member import Member
from soak.plan import Plan, log_uniform
from soak.storm import Storm
from waiting import Broken

FAULTS_ALONE = 3
# Under load, gRPC can be the faster link for a while.
RDMA_WAIT_S = 3
# A loss is counted when the other node has reported what it has received.
REPORT_WAIT_S = 0.3


def disturb(storm: Storm, rng: random.Random, member: Member, seconds: float) -> None:
    """Causes one fault of the card for all members, once or in quick succession."""
    own = random.Random(rng.random())
    fault, flaps = own.choice(list(Fault)), own.random() < 0.3
    card, end = storm.cluster.program.card, time.monotonic() + seconds
    if not card:
        return
    name = f"{'flapping ' * flaps}{fault.name.lower().replace('_', ' ')}"
    with storm.noted(member, f"card: {name}, for all members", disturbs=[]):
        if flaps:
            _flap(storm, own, card, fault, end)
        else:
            with card.faulty(fault):
                storm.ending.wait(seconds)


def _flap(storm: Storm, rng: random.Random, card: Card, fault: Fault, end: float) -> None:
    while time.monotonic() < end and not storm.ending.is_set():
        with card.faulty(fault):
            storm.ending.wait(log_uniform(rng, 0.005, 0.3))
        storm.ending.wait(log_uniform(rng, 0.005, 0.3))


def must_lose_nothing(plan: Plan) -> bool:
    """True if the members can carry frames over, and none ends a link for lack of memory."""
    return plan.card and "memory_bytes_max" not in plan.options


def _lost_with_links(members: list[Member]) -> Counter[str]:
    return Counter({str(member): operator_view.lost_messages(member)["link_lost"]
                    for member in members})


def check_alone(storm: Storm) -> None:
    """Raises Broken if faults of the card lose a message. The cluster must have had no others."""
    rng, members = storm.generator("card alone"), storm.cluster.members
    before = _lost_with_links(members)
    for _ in range(FAULTS_ALONE):
        storm.wait_for(lambda: any(map(operator_view.sends_over_rdma, members)), RDMA_WAIT_S)
        disturb(storm, rng, storm.watcher.leader, log_uniform(rng, 0.05, 1))
        storm.ending.wait(REPORT_WAIT_S)
        storm.watcher.raise_failure()
        if lost := _lost_with_links(members) - before:
            raise Broken(f"a fault of only the card has lost messages: {dict(lost)}")
